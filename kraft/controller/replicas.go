package controller

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// PlaceReplicas is an operator's explicit assignment of a shard to nodes, with the preferred leader first. It pins the
// shard. Without nodes it cancels the move in progress. The shard's leader changes the raft configuration, and reports
// completion with SettleReplicas. Its result is nil.
type PlaceReplicas struct {
	Shard image.ShardID
	Nodes []image.NodeID
}

// Kind implements Command.
func (*PlaceReplicas) Kind() Kind { return KindPlaceReplicas }

func (c *PlaceReplicas) fields(e *enc.Codec) {
	enc.NonNegative(e, &c.Shard)
	nodeFields(e, &c.Nodes)
}

func (c *PlaceReplicas) decide(d *draft) any {
	s, ok := d.img.Shard(c.Shard)
	if !ok {
		return reject(ErrUnknownShard, "shard %d does not exist", c.Shard)
	}
	nodes := c.Nodes
	if len(nodes) == 0 {
		if s.Before == nil {
			return reject(ErrNoReassignment, "shard %q has no reassignment in progress", s.Name)
		}
		nodes = s.Before
	}
	next, err := reassigned(d.img, s, nodes)
	switch {
	case err != nil:
		return err
	case !Balances(d.img):
		if next != s {
			d.put(append(legacyDrained(d.img, s, nodes), next)...)
		}
	case next != s || !s.Pinned:
		pinned := *next
		pinned.Pinned = true
		d.put(&pinned)
		d.followAssignment(s, nodes)
	}
	return nil
}

// MoveReplicas is a move that the placement policy has planned. It is rejected with ErrStalePlan if the shard has
// changed since, or if a new node no longer takes replicas. Its result is nil.
type MoveReplicas struct {
	Shard   image.ShardID
	Version uint64 // the shard's version when the move was planned
	Nodes   []image.NodeID
	// Optional moves only improve the balance. They also require that the shard is not pinned and no shard is moving.
	Optional bool
}

// Kind implements Command.
func (*MoveReplicas) Kind() Kind { return KindMoveReplicas }

func (c *MoveReplicas) fields(e *enc.Codec) {
	enc.NonNegative(e, &c.Shard)
	enc.Uint(e, &c.Version)
	nodeFields(e, &c.Nodes)
	enc.Bool(e, &c.Optional)
}

func (c *MoveReplicas) decide(d *draft) any {
	s, ok := d.img.Shard(c.Shard)
	if !ok {
		return reject(ErrUnknownShard, "shard %d does not exist", c.Shard)
	}
	if s.Version != c.Version || c.Optional && s.Pinned {
		return reject(ErrStalePlan, "shard %q was reassigned after the move was planned", s.Name)
	}
	for other := range d.img.Shards() {
		if c.Optional && other.Moving() {
			return reject(ErrStalePlan, "shard %q is being moved", other.Name)
		}
	}
	for _, id := range c.Nodes {
		if _, has := s.ReplicaOn(id); !has && !takesReplicas(d.img, id) {
			return reject(ErrStalePlan, "node %d no longer accepts replicas", id)
		}
	}
	next, err := reassigned(d.img, s, c.Nodes)
	if err != nil || next == s {
		return err
	}
	d.put(next)
	return nil
}

// UnpinShards lets the balancer move all shards and partitions again. Its result is nil.
type UnpinShards struct{}

// Kind implements Command.
func (*UnpinShards) Kind() Kind { return KindUnpinShards }

func (*UnpinShards) fields(*enc.Codec) {}

func (*UnpinShards) decide(d *draft) any {
	for s := range d.img.Shards() {
		if s.Pinned {
			next := *s
			next.Pinned = false
			d.put(&next)
		}
	}
	d.unpinPartitions()
	return nil
}

// reassigned validates the nodes and returns the shard with its replicas on them; s itself if nothing changes.
func reassigned(img *image.Image, s *image.Shard, nodes []image.NodeID) (*image.Shard, error) {
	if n := len(nodes); n != 1 && n != 3 && n != 5 {
		return nil, reject(ErrInvalidReplicas, "shard %q: %d replicas requested, but a shard must have 1, 3 or 5",
			s.Name, n)
	}
	for i, node := range nodes {
		if slices.Contains(nodes[:i], node) {
			return nil, reject(ErrInvalidReplicas, "shard %q: node %d is listed twice", s.Name, node)
		}
		// A node that is rejoining with a new disk is not registered, and must not block the move of another replica.
		if _, stays := s.ReplicaOn(node); stays && Balances(img) && !img.Removed(node) {
			continue
		}
		if err := checkHolder(img, s, node); err != nil {
			return nil, err
		}
	}
	if slices.Equal(nodes, s.Nodes()) {
		return s, nil
	}
	next := moved(img, s, nodes)
	if Balances(img) {
		next.Retiring = slices.DeleteFunc(next.Retiring, func(r image.Replica) bool { return img.Removed(r.Node) })
	}
	if len(next.Retiring) > image.MaxReplicas {
		return nil, reject(ErrInvalidReplicas,
			"%d replicas of shard %q are already retiring; wait until they are removed", len(s.Retiring), s.Name)
	}
	return next, nil
}

// moved returns a shard with its replicas on other nodes. A node without a replica gets a new, empty one. A retiring
// replica is taken back under its old id, because the shard's raft configuration may still count on it. Only the
// shard's leader knows whether that id was removed already; it then proposes RenewReplica.
func moved(img *image.Image, s *image.Shard, nodes []image.NodeID) *image.Shard {
	next := *s
	next.Replicas, next.Retiring = nil, nil
	for _, node := range nodes {
		replica, kept := s.KeptOn(node)
		if !kept {
			replica = image.Replica{Node: node, ID: next.NextReplica}
			next.NextReplica++
		}
		next.Replicas = append(next.Replicas, replica)
	}
	next.Version++
	next.Behind = laggingReplicas(img, s, next.Replicas)
	if img.FeatureLevel() < movesLevel {
		return &next
	}
	for _, r := range slices.Concat(s.Replicas, s.Retiring) {
		if !slices.Contains(next.Replicas, r) {
			next.Retiring = append(next.Retiring, r)
		}
	}
	if next.Before == nil {
		for _, r := range s.Replicas {
			next.Before = append(next.Before, r.Node)
		}
	}
	if slices.Equal(next.Before, nodes) {
		next.Before = nil // the move was cancelled
	}
	return &next
}

// resetReplica returns a shard that no longer relies on a node's data: the node's replica restarts empty under a new
// id.
func resetReplica(img *image.Image, s *image.Shard, node image.NodeID) *image.Shard {
	next := *s
	next.Replicas, next.Retiring = slices.Clone(s.Replicas), without(s.Retiring, node)
	for i := range next.Replicas {
		if next.Replicas[i].Node == node {
			next.Replicas[i].ID = next.NextReplica
			next.NextReplica++
		}
	}
	next.Version++
	next.Behind = laggingReplicas(img, s, next.Replicas)
	return &next
}

func without(replicas []image.Replica, node image.NodeID) (others []image.Replica) {
	for _, r := range replicas {
		if r.Node != node {
			others = append(others, r)
		}
	}
	return others
}

// SettleReplicas is a shard leader's report that its raft configuration matches a version of the desired replicas. Its
// result is nil; a stale version has no effect.
type SettleReplicas struct {
	Shard   image.ShardID
	Version uint64
}

// Kind implements Command.
func (*SettleReplicas) Kind() Kind { return KindSettleReplicas }

func (c *SettleReplicas) fields(e *enc.Codec) {
	enc.NonNegative(e, &c.Shard)
	enc.Uint(e, &c.Version)
}

func (c *SettleReplicas) decide(d *draft) any {
	s, ok := d.img.Shard(c.Shard)
	if !ok {
		return reject(ErrUnknownShard, "shard %d does not exist", c.Shard)
	}
	if c.Version != s.Version || s.Settled == s.Version {
		return nil
	}
	next := *s
	next.Settled = c.Version
	next.Retiring = nil
	next.Before = nil
	d.put(&next)
	return nil
}

// RenewReplica gives a replica a new id, because it may have lost acknowledged entries or the shard's log no longer
// accepts its id. The replica restarts empty, or is dropped if it is retiring. The command is accepted only while
// another node leads the shard; otherwise the other replicas might need this one's data. Its result is nil, also if the
// replica already has a new id.
type RenewReplica struct {
	Shard   image.ShardID
	Node    image.NodeID
	Replica uint64
}

// Kind implements Command.
func (*RenewReplica) Kind() Kind { return KindRenewReplica }

func (c *RenewReplica) fields(e *enc.Codec) {
	enc.NonNegative(e, &c.Shard)
	enc.NonNegative(e, &c.Node)
	enc.Uint(e, &c.Replica)
}

func (c *RenewReplica) decide(d *draft) any {
	s, ok := d.img.Shard(c.Shard)
	if !ok {
		return reject(ErrUnknownShard, "shard %d does not exist", c.Shard)
	}
	if r, kept := s.KeptOn(c.Node); !kept || r.ID != c.Replica {
		return nil
	}
	if leader, ok := d.img.Node(s.Leader); !ok || leader.Fenced || s.Leader == c.Node {
		return reject(ErrNodeInUse,
			"shard %q has no leader on another node, so the data of its replica on node %d may still be needed", s.Name,
			c.Node)
	}
	d.put(resetReplica(d.img, s, c.Node))
	return nil
}

package shards

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/fitness"
	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
)

// A partition accepts writes while a majority of its replicas is reachable. Otherwise the node reports the outage
// everywhere: in /readyz, /healthz, the metrics, the log and responses to clients.

// outageInterval is the interval between checks for unavailable partitions.
const outageInterval = 500 * time.Millisecond

// outage describes the shards that are unavailable for writes, as seen from this node.
type outage struct {
	shards     map[image.ShardID]bool
	names      []string // shard names
	partitions []string // the names of the first few partitions
	count, all int
	held       int            // affected partitions with a local replica
	lost       bool           // one of the shards was in a log directory that is missing
	local      bool           // this node has a replica of one of the shards
	down       []image.NodeID // the nodes that must come back
}

// maxNamedPartitions limits how many partitions an outage message lists.
const maxNamedPartitions = 3

// outageChecks is the number of checks for which an outage must persist before it is logged.
const outageChecks = 3

// watchOutage checks for unavailable partitions until ctx is done.
func (s *Set) watchOutage(ctx context.Context) {
	var unavailable health.Condition
	for range ticks.Every(ctx, outageInterval) {
		before, now := s.outage.Load(), s.findOutage()
		switch raised, cleared := unavailable.Update(now.String(), outageChecks); {
		case raised && !s.health.Stopping():
			s.log.Error("shards are unavailable for writes", "why", now.String())
		case cleared:
			s.log.Info("all shards are available for writes again")
		}
		s.outage.Store(now)
		if (before == nil) != (now == nil) {
			s.leaderChanged.Notify()
		}
	}
}

// Outage describes the shards that were unavailable for writes at the last check, or returns "".
func (s *Set) Outage() string { return s.outage.Load().String() }

// UnavailablePartitions counts the partitions of those shards, and the ones among them with a local replica.
func (s *Set) UnavailablePartitions() (all, local int) {
	if o := s.outage.Load(); o != nil {
		return o.count, o.held
	}
	return 0, 0
}

// findOutage returns nil if all shards are available.
func (s *Set) findOutage() *outage {
	img := s.meta.Image()
	down := s.unreachableNodes(img)
	o := &outage{shards: map[image.ShardID]bool{}}
	for shard := range img.Shards() {
		if s.acceptsWrites(shard, down) {
			continue
		}
		o.shards[shard.ID], o.names = true, append(o.names, shard.Name)
		if _, here := s.Store(shard.ID); here {
			o.local = true
		} else if own, kept := shard.KeptOn(s.id()); kept && s.dirs.Missing(shard.ID, own) != nil {
			o.lost = true
		}
		for _, r := range shard.Replicas {
			if slices.Contains(down, r.Node) && !slices.Contains(o.down, r.Node) {
				o.down = append(o.down, r.Node)
			}
		}
	}
	if len(o.shards) == 0 {
		return nil
	}
	slices.Sort(o.down)
	o.countPartitions(img, s)
	return o
}

// unreachableNodes returns the nodes that do not respond. Normally these are the nodes that the quorum leader has
// fenced; without a reachable quorum leader, this node uses its own connections.
func (s *Set) unreachableNodes(img *image.Image) (nodes []image.NodeID) {
	alone := s.peers != nil && !s.meta.QuorumReachable()
	for n := range img.Nodes() {
		if n.ID != s.id() && (n.Fenced || alone && s.peers.Mesh().ConnError(int32(n.ID)) != nil) {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// acceptsWrites reports whether a shard has a leader with a majority. A local replica that hears from a leader proves
// that it has. A replica that does not may be partitioned, or not a member yet, while the others continue; the metadata
// then decides, as for remote shards.
func (s *Set) acceptsWrites(shard *image.Shard, down []image.NodeID) bool {
	if _, witnessed := s.fitness.WitnessedLeader(shard.ID); witnessed {
		return true
	}
	if store, here := s.Store(shard.ID); here {
		own, member := shard.ReplicaOn(s.id())
		switch {
		case !store.Log().NoMajority():
			return true
		case !s.meta.QuorumReachable() || member && !shard.Lags(own):
			return false
		}
	} else if own, kept := shard.KeptOn(s.id()); kept && s.dirs.Missing(shard.ID, own) != nil {
		// A node can stop before it has reported its leadership of a new shard.
		ledElsewhere := shard.Leader != own.Node && shard.Leader != image.NoNode
		if !ledElsewhere {
			return false
		}
	}
	return fitness.HasMajority(shard, down)
}

func (o *outage) countPartitions(img *image.Image, s *Set) {
	held := map[image.ShardID]bool{}
	for shard := range o.shards {
		_, held[shard] = s.Store(shard)
	}
	for t := range img.Topics() {
		o.all += len(t.Queues)
		for n, home := range t.Queues {
			if !o.shards[home.Shard] {
				continue
			}
			o.count++
			if held[home.Shard] {
				o.held++
			}
			if len(o.partitions) < maxNamedPartitions {
				o.partitions = append(o.partitions, fmt.Sprintf("%s-%d", t.Name, n))
			}
		}
	}
}

// String describes the unavailable partitions, the cause and the remedy. It returns "" for nil.
func (o *outage) String() string {
	if o == nil {
		return ""
	}
	description := "no partition accepts writes"
	switch {
	case o.count == 0 && len(o.names) == 1: // a shard without partitions may still coordinate groups and transactions
		description = fmt.Sprintf("shard %s is unavailable (it has no partitions)", o.names[0])
	case o.count == 0:
		description = fmt.Sprintf("shards %s are unavailable (they have no partitions)", strings.Join(o.names, ", "))
	case o.count < o.all:
		description = fmt.Sprintf("%d of %d partitions are unavailable for writes (%s", o.count, o.all,
			strings.Join(o.partitions, ", "))
		if o.count > len(o.partitions) {
			description += ", …"
		}
		description += ")"
	}
	if len(o.down) == 0 && o.lost {
		return description + ": a log directory with their data is offline or missing"
	}
	if len(o.down) == 0 {
		return description + ": the replicas have not elected a leader; check the logs of their nodes"
	}
	return description + ": " + peers.DescribeUnreachable(o.down)
}

// StopBlocker returns the reason why no other node can safely be stopped, or "": this node is unfit, its replicas are
// lagging, or too few other replicas are left.
func (s *Set) StopBlocker() string {
	var reasons []string
	if unfit := s.fitness.UnfitReason(); unfit != "" {
		reasons = append(reasons, unfit)
	}
	if o := s.outage.Load(); o != nil && o.local {
		reasons = append(reasons, o.String())
	}
	if len(reasons) > 0 {
		return strings.Join(reasons, "; ")
	}
	lagging := s.catchingUp()
	if full := s.dirs.FullDisks(); lagging != "" && full != "" {
		return full + "; " + lagging // a replica cannot catch up on a full disk
	}
	return lagging
}

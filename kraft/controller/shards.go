package controller

import (
	"fmt"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// CreateShard adds a shard with the next free id. Its result is *CreateShardResult. If the UID already exists, it
// returns the existing shard.
type CreateShard struct{ Shard NewShard }

// CreateShardResult holds the shard's id.
type CreateShardResult struct{ ID image.ShardID }

// Kind implements Command.
func (*CreateShard) Kind() Kind { return KindCreateShard }

func (c *CreateShard) fields(e *enc.Codec) { c.Shard.fields(e) }

func (c *CreateShard) decide(d *draft) any {
	next := image.ShardID(0)
	for s := range d.img.Shards() {
		if s.UID == c.Shard.UID {
			return &CreateShardResult{ID: s.ID}
		}
		next = s.ID + 1
	}
	for r := range d.img.Retirements() {
		next = max(next, r.Shard+1)
	}
	shard, err := c.Shard.record(next)
	if err != nil {
		return err
	}
	if d.img.RetiredName(shard.Name) {
		return reject(ErrShardExists, "a retired shard had the name %q", shard.Name)
	}
	for s := range d.img.Shards() {
		if err := checkDistinct(shard, s); err != nil {
			return err
		}
	}
	for _, r := range shard.Replicas {
		if err := checkHolder(d.img, shard, r.Node); err != nil {
			return err
		}
	}
	d.put(shard)
	return &CreateShardResult{ID: next}
}

// checkHolder checks that a node can host a replica of a shard.
func checkHolder(img *image.Image, s *image.Shard, node image.NodeID) error {
	n, ok := img.Node(node)
	if !ok {
		return reject(ErrUnknownNode, "shard %q: node %d is not registered", s.Name, node)
	}
	if n.Role == image.ControllerRole {
		return reject(ErrInvalidReplicas, "shard %q: node %d has process.roles=controller and cannot host replicas",
			s.Name, node)
	}
	return nil
}

// record validates the shard and returns its first record.
func (s *NewShard) record(id image.ShardID) (*image.Shard, error) {
	name := s.Name
	if name == "" {
		name = fmt.Sprintf("broker-%d", id)
	}
	if !image.RocketMQLegal(name) {
		return nil, reject(ErrInvalidRequest, "shard name %q: must be 1 to %d letters, digits, \"_\" or \"-\"", name,
			image.MaxRocketMQName)
	}
	if n := len(s.Replicas); n != 1 && n != 3 && n != 5 {
		return nil, reject(ErrInvalidReplicas, "shard %q: %d replicas requested, but a shard must have 1, 3 or 5", name,
			n)
	}
	shard := &image.Shard{
		ID: id, UID: s.UID, Name: name, Version: 1,
		Founders: uint64(len(s.Replicas)), NextReplica: uint64(len(s.Replicas)) + 1, Leader: image.NoNode,
	}
	for i, node := range s.Replicas {
		if slices.Contains(s.Replicas[:i], node) {
			return nil, reject(ErrInvalidReplicas, "shard %q: node %d is listed twice", name, node)
		}
		shard.Replicas = append(shard.Replicas, image.Replica{Node: node, ID: uint64(i) + 1})
	}
	return shard, nil
}

// checkDistinct rejects a new shard whose name or UID equals another's.
func checkDistinct(shard, other *image.Shard) error {
	if shard.Name == other.Name {
		return reject(ErrShardExists, "shard %d already has the name %q", other.ID, other.Name)
	}
	if shard.UID == other.UID {
		return reject(ErrShardExists, "shard %d already has the uid %s", other.ID, image.FormatUUID(other.UID))
	}
	return nil
}

// ReportLeader records a shard's raft leader. The highest term wins, and a repeated report has no effect. Its result is
// nil.
type ReportLeader struct {
	Shard image.ShardID
	Node  image.NodeID
	Term  int64
}

// Kind implements Command.
func (*ReportLeader) Kind() Kind { return KindReportLeader }

func (c *ReportLeader) fields(e *enc.Codec) {
	enc.NonNegative(e, &c.Shard)
	enc.NonNegative(e, &c.Node)
	enc.NonNegative(e, &c.Term)
}

func (c *ReportLeader) decide(d *draft) any {
	shard, ok := d.img.Shard(c.Shard)
	if !ok {
		return reject(ErrUnknownShard, "shard %d does not exist", c.Shard)
	}
	if shard.Term == c.Term && shard.Leader == c.Node {
		return nil
	}
	if _, ok := shard.KeptOn(c.Node); !ok {
		return reject(ErrInvalidRequest, "node %d is reported as leader of shard %d, but has no replica of it", c.Node,
			c.Shard)
	}
	if c.Term <= shard.Term && shard.Leader != image.NoNode {
		return reject(ErrStaleTerm, "shard %d is led by node %d in term %d; the report of node %d in term %d is stale",
			c.Shard, shard.Leader, shard.Term, c.Node, c.Term)
	}
	next := *shard
	next.Leader, next.Term = c.Node, c.Term
	d.put(&next)
	return nil
}

// AssignSlots atomically assigns coordinator slots to shards. Its result is nil.
type AssignSlots struct{ Slots []image.Slot }

// Kind implements Command.
func (*AssignSlots) Kind() Kind { return KindAssignSlots }

func (c *AssignSlots) fields(e *enc.Codec) {
	enc.List(e, &c.Slots, image.MaxSlots, func(s *image.Slot) {
		enc.NonNegative(e, &s.Number)
		enc.NonNegative(e, &s.Shard)
	})
}

func (c *AssignSlots) decide(d *draft) any {
	var records []image.Record
	for _, s := range c.Slots {
		if int(s.Number) >= d.img.SlotCount() {
			return reject(ErrUnknownSlot, "coordinator slot %d does not exist; the slots are 0 to %d", s.Number,
				d.img.SlotCount()-1)
		}
		if _, ok := d.img.Shard(s.Shard); !ok {
			return reject(ErrUnknownShard, "slot %d is assigned to shard %d, which does not exist", s.Number, s.Shard)
		}
		if d.img.SlotShard(int(s.Number)) != s.Shard {
			records = append(records, &s)
		}
	}
	d.put(records...)
	return nil
}

package controller

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// RetireShard is a step in the retirement of a surplus shard. Its result is nil.
type RetireShard struct {
	Shard image.ShardID
	Step  RetireStep
}

// RetireStep is a step of RetireShard.
type RetireStep uint8

// The steps. Their numbers are stored in commands.
const (
	// CloseShard stops placing queues and coordinator slots on the shard.
	CloseShard RetireStep = iota
	// ReopenShard reverses CloseShard.
	ReopenShard
	// RemoveShard removes a closed shard. It fails with ErrStalePlan unless ShardInUse returns "".
	RemoveShard
)

// Kind implements Command.
func (*RetireShard) Kind() Kind { return KindRetireShard }

func (c *RetireShard) fields(e *enc.Codec) {
	enc.NonNegative(e, &c.Shard)
	enc.UintUpTo(e, &c.Step, RemoveShard)
}

func (c *RetireShard) decide(d *draft) any {
	s, ok := d.img.Shard(c.Shard)
	switch closing := d.img.Closing(c.Shard); {
	case !ok:
		return reject(ErrUnknownShard, "shard %d does not exist", c.Shard)
	case c.Shard == 0:
		return reject(ErrInvalidRequest, "shard %q serves the listener's own port and cannot be retired", s.Name)
	case c.Step == CloseShard && !closing:
		d.put(&image.Retirement{Shard: s.ID, UID: s.UID, Name: s.Name})
	case c.Step == ReopenShard && closing:
		d.put(image.RemoveRetirement(s.ID))
	case c.Step == RemoveShard:
		if use := ShardInUse(d.img, s.ID); use != "" {
			return reject(ErrStalePlan, "shard %q cannot be removed: %s", s.Name, use)
		}
		d.rehomeOffsets(s.ID)
		d.rehomeMoved(s.ID)
		d.put(image.RemoveShard(s.ID))
	}
	return nil
}

// ShardInUse explains why a shard cannot be removed yet, or returns "".
func ShardInUse(img *image.Image, id image.ShardID) string {
	queues := img.QueuesOn(id)
	if t, ok := img.Topic(image.OffsetsTopic); ok {
		queues -= len(t.OnShard(id))
	}
	switch {
	case !img.Closing(id):
		return "it is not closed"
	case queues > 0:
		return "it has partitions"
	case img.SlotsOn(id) > 0:
		return "it coordinates groups"
	}
	for t := range img.Topics() {
		if t.AnchorsHomes() && len(t.OnBroker(id)) > 0 {
			return "RocketMQ clients address partitions by its name"
		}
	}
	for t := range img.TopicsWithMoves() {
		if slices.ContainsFunc(t.Moves, func(m image.Move) bool { return m.To == id }) {
			return "a partition is moving to it"
		}
		if slices.ContainsFunc(t.Departures, func(d image.Departure) bool { return d.From == id }) {
			return "clients may still have routes to it"
		}
	}
	return ""
}

// rehomeOffsets gives a shard's partitions of the offsets topic to shard 0. They store nothing, and stay as empty
// partitions, because Kafka clients do not expect a topic to shrink.
func (d *draft) rehomeOffsets(id image.ShardID) {
	t, ok := d.img.Topic(image.OffsetsTopic)
	if !ok {
		return
	}
	e := newMoveEdit(d, t)
	for i, partition := range t.OnShard(id) {
		e.next.Queues[partition] = image.Placement{
			LocalID: int32(len(t.OnShard(0)) + i), EpochBase: movedEpochBase(d.img, t.Queues[partition], 0, 0),
		}
	}
	e.save()
}

// rehomeMoved gives the partitions that have left a shard a new address, on the shard that stores them. The shard's
// name is never reused, so the old addresses denote no partition afterwards.
func (d *draft) rehomeMoved(id image.ShardID) {
	for t := range d.img.Topics() {
		if len(t.OnBroker(id)) == 0 {
			continue
		}
		e := newMoveEdit(d, t)
		added := map[image.ShardID]int{}
		for _, partition := range t.OnBroker(id) {
			p := &e.next.Queues[partition]
			p.Away, p.AwayFrom = false, 0
			p.LocalID = int32(len(t.OnBroker(p.Shard)) + added[p.Shard])
			added[p.Shard]++
		}
		e.save()
	}
}

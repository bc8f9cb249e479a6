package group

import (
	"math"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// Owned is the set of partitions that a member reports as owned.
type Owned struct {
	Known  bool            // false: omitted because unchanged
	Queues []message.Queue // sorted
}

// any reports whether the member may still own any of these partitions.
func (o *Owned) any(of []ownedPartition) bool {
	if !o.Known {
		return len(of) > 0
	}
	return slices.ContainsFunc(of, func(h ownedPartition) bool {
		_, has := slices.BinarySearchFunc(o.Queues, h.Queue, message.Queue.Compare)
		return has
	})
}

// reconcile advances a member one step toward its target, if possible (Kafka's CurrentAssignmentBuilder).
func (c *consumerGroup) reconcile(mem *consumerMember, owned *Owned) {
	if c.share {
		if !slices.EqualFunc(mem.has, mem.target, func(h ownedPartition, q message.Queue) bool {
			return h.Queue == q
		}) {
			mem.has, mem.dirty = held(mem.target, c.assigned), true
		}
		mem.enter(c.assigned, reconciled)
		return
	}
	epoch := mem.epoch
	switch {
	case mem.phase == reconciled && epoch == c.assigned, mem.phase == revoking && owned.any(mem.revoking):
		return
	case mem.phase == revoking:
		c.release(mem, mem.revoking)
		mem.revoking, mem.dirty = nil, true
		epoch = nextEpoch(epoch)
	}
	keep, revoke := mem.compare()
	if owned.any(revoke) {
		mem.has, mem.revoking = keep, revoke
		mem.enter(epoch, revoking)
		c.g.m.timers.set(&mem.late, c.g.m.now.Add(mem.rebalance))
		return
	}
	c.release(mem, revoke)
	free, unreleased := c.free(mem)
	if len(free) > 0 || len(revoke) > 0 {
		mem.has, mem.dirty = append(keep, free...), true
		slices.SortFunc(mem.has, func(a, b ownedPartition) int { return a.Compare(b.Queue) })
	}
	if unreleased {
		mem.enter(c.assigned, acquiring)
	} else {
		mem.enter(c.assigned, reconciled)
	}
	if mem.classic == nil {
		c.g.m.timers.stop(&mem.late)
	}
}

// held marks queues as owned since an epoch.
func held(queues []message.Queue, since int32) []ownedPartition {
	all := make([]ownedPartition, len(queues))
	for i, q := range queues {
		all[i] = ownedPartition{q, since}
	}
	return all
}

// compare splits a member's partitions into those to keep and those to revoke.
func (mem *consumerMember) compare() (keep, revoke []ownedPartition) {
	for _, h := range mem.has {
		if _, stays := slices.BinarySearchFunc(mem.target, h.Queue, message.Queue.Compare); stays {
			keep = append(keep, h)
		} else {
			revoke = append(revoke, h)
		}
	}
	return keep, revoke
}

// free assigns a member its unowned target partitions, and reports whether other members still own some.
func (c *consumerGroup) free(mem *consumerMember) (taken []ownedPartition, unreleased bool) {
	for _, q := range mem.target {
		switch holder := c.held[q]; {
		case holder == nil, holder != mem && c.g.m.opts.InjectedFaults.GiveUnreleased:
			c.held[q] = mem
			taken = append(taken, ownedPartition{q, c.assigned})
		case holder != mem:
			unreleased = true
		}
	}
	return taken, unreleased
}

func (mem *consumerMember) enter(epoch int32, p phase) {
	if mem.epoch != epoch {
		mem.previous = mem.epoch
	}
	mem.dirty = mem.dirty || mem.epoch != epoch || mem.phase != p
	mem.epoch, mem.phase = epoch, p
}

// nextEpoch increments an epoch, wrapping to 1.
func nextEpoch(epoch int32) int32 {
	if epoch == math.MaxInt32 {
		return 1
	}
	return epoch + 1
}

package clients

import (
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kraft/image"
)

// Nodes learn of a slot's move at different times, so for a while neither coordinator's list may have all members of
// the slot's groups. A member that seemed to have left would lose its queues to the others. During that handover, a
// node therefore reports its clients to both coordinators, and removes no remote member of these groups.

// handoverTime is how long a handover lasts. A node whose metadata lags by more is about to be fenced.
const handoverTime = 5 * time.Second

// slotView is the assignment of groups to coordinators by which this node lists clients.
type slotView struct {
	image   func() *image.Image
	current atomic.Pointer[slotAssignment] // nil until the first advance, and on a standalone node
}

// slotAssignment is immutable.
type slotAssignment struct {
	img       *image.Image
	handovers map[int]handover // by slot
}

type handover struct {
	from  image.ShardID
	until time.Time
}

// shardsOf returns the shard that coordinates a group, and the previous one during a handover or else the same.
func (v *slotView) shardsOf(group string) (current, previous image.ShardID) {
	a := v.current.Load()
	if a == nil {
		current = v.image().Slot(group)
		return current, current
	}
	slot := a.img.SlotNumber(group)
	current = a.img.SlotShard(slot)
	if h, ok := a.handovers[slot]; ok {
		return current, h.from
	}
	return current, current
}

// advance follows the image. It reports whether the view has changed, and returns the shards that have completed the
// handover of a slot. Calls must not overlap.
func (v *slotView) advance(img *image.Image, now time.Time) (changed bool, settled []image.ShardID) {
	was, next := v.current.Load(), &slotAssignment{img: img, handovers: map[int]handover{}}
	if was == nil {
		v.current.Store(next)
		return true, nil
	}
	for s := range img.Slots() {
		slot := int(s.Number)
		h, handingOver := was.handovers[slot]
		switch from := was.img.SlotShard(slot); {
		case from != s.Shard:
			changed = true
			if from != image.NoShard {
				next.handovers[slot] = handover{from, now.Add(handoverTime)}
			}
		case handingOver && now.Before(h.until):
			next.handovers[slot] = h
		case handingOver:
			changed, settled = true, append(settled, s.Shard)
		}
	}
	v.current.Store(next)
	return changed, settled
}

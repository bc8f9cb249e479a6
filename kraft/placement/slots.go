package placement

import (
	"cmp"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// SlotMove is a planned move of a coordinator slot.
type SlotMove struct {
	Slot *image.Slot
	To   image.ShardID
	// Required means that the slot's shard is leaving. Other moves only improve the balance.
	Required bool
}

// slotLoad is a shard's part in a plan.
type slotLoad struct {
	id      image.ShardID
	node    *int          // the slots of all shards with the same preferred leader
	slots   int           // after the moves in progress and the planned ones
	movable []*image.Slot // the next one to move is last
}

func (l *slotLoad) add(slots int) {
	l.slots += slots
	*l.node += slots
}

func compareSlotLoads(a, b *slotLoad) int {
	return cmp.Or(cmp.Compare(a.slots, b.slots), cmp.Compare(*a.node, *b.node))
}

// PlanSlots returns the moves that empty the leaving shards of coordinator slots, followed by the fewest moves that
// leave the other shards at most one slot apart. A slot that has moved less often goes first, so the balancer does not
// undo an operator's move.
func PlanSlots(img *image.Image, leaving func(*image.Shard) bool) (moves []SlotMove) {
	loads, nodes := map[image.ShardID]*slotLoad{}, map[image.NodeID]*int{}
	var staying, sources []*slotLoad
	for s := range img.Shards() {
		leader := image.NoNode
		if len(s.Replicas) > 0 {
			leader = s.Replicas[0].Node
		}
		if nodes[leader] == nil {
			nodes[leader] = new(int)
		}
		loads[s.ID] = &slotLoad{id: s.ID, node: nodes[leader]}
		if leaving(s) {
			sources = append(sources, loads[s.ID])
		} else {
			staying = append(staying, loads[s.ID])
		}
	}
	if len(staying) == 0 {
		return nil
	}
	byEpoch := slices.SortedStableFunc(img.Slots(), func(a, b *image.Slot) int { return cmp.Compare(b.Epoch, a.Epoch) })
	for _, s := range byEpoch {
		l := loads[s.Destination()]
		if l == nil {
			continue
		}
		l.add(1)
		if s.Phase == image.SlotStable {
			l.movable = append(l.movable, s)
		}
	}
	move := func(from, to *slotLoad, required bool) {
		last := len(from.movable) - 1
		moves = append(moves, SlotMove{from.movable[last], to.id, required})
		from.movable = from.movable[:last]
		from.add(-1)
		to.add(1)
	}
	for _, from := range sources {
		for len(from.movable) > 0 {
			move(from, slices.MinFunc(staying, compareSlotLoads), true)
		}
	}
	for {
		from := slices.MaxFunc(staying, compareSlotLoads)
		to := slices.MinFunc(staying, compareSlotLoads)
		if from.slots-to.slots <= 1 || len(from.movable) == 0 {
			return moves
		}
		move(from, to, false)
	}
}

package image

import (
	"fmt"
	"hash/fnv"
	"iter"
	"slices"

	"github.com/duolog/duolog/kraft/internal/enc"
)

// Slot assigns a coordinator slot to the shard that stores its groups, transactional ids and MQTT sessions.
type Slot struct {
	Number int32
	Shard  ShardID
	// Epoch grows with each phase of each move. It is 0 if the slot has never moved.
	Epoch uint64
	Phase SlotPhase
	// Peer is the other shard of a move, and 0 in SlotStable.
	Peer ShardID
}

// SlotPhase is the progress of a slot's move; see docs/decisions/coordinator-slots.md.
type SlotPhase uint8

// The phases. Their numbers are stored in records.
const (
	SlotStable    SlotPhase = 0
	SlotCopying   SlotPhase = 1 // Shard copies the slot's state to Peer
	SlotFinishing SlotPhase = 2 // Shard opens the slot, and Peer deletes its copy
)

// String returns the phase's name as it appears in a dump.
func (p SlotPhase) String() string { return [...]string{"stable", "copying", "finishing"}[p] }

// Destination is the slot's shard after its move, if the move succeeds.
func (s *Slot) Destination() ShardID {
	if s.Phase == SlotCopying {
		return s.Peer
	}
	return s.Shard
}

// Involves reports whether a shard may store state of the slot.
func (s *Slot) Involves(shard ShardID) bool {
	return s.Shard == shard || s.Phase != SlotStable && s.Peer == shard
}

func (s *Slot) fields(e *enc.Codec) {
	enc.NonNegative(e, &s.Shard)
	if e.Version >= slotEpochVersion {
		enc.Uint(e, &s.Epoch)
		enc.UintUpTo(e, &s.Phase, SlotFinishing)
		enc.NonNegative(e, &s.Peer)
	}
}

func describeSlot(s *Slot) string {
	text := fmt.Sprintf("slot %d shard=%d", s.Number, s.Shard)
	if s.Epoch > 0 {
		text += fmt.Sprintf(" epoch=%d", s.Epoch)
	}
	if s.Phase != SlotStable {
		text += fmt.Sprintf(" phase=%v peer=%d", s.Phase, s.Peer)
	}
	return text
}

// putSlot assigns a slot. An unassigned slot has no record, so slots are never removed.
func (i *Image) putSlot(s *Slot) error {
	if int(s.Number) >= len(i.slots) || s.Shard < 0 {
		return fmt.Errorf("%w: slot %d of %d is assigned to shard %d", ErrBadRecord, s.Number, len(i.slots), s.Shard)
	}
	if old := i.slots[s.Number]; old != nil {
		i.slotEpochs -= old.Epoch
	}
	i.slots = slices.Clone(i.slots)
	i.slots[s.Number] = s
	i.slotEpochs += s.Epoch
	return nil
}

// SlotCount is the number of coordinator slots, fixed at bootstrap; 0 before.
func (i *Image) SlotCount() int { return len(i.slots) }

// SlotNumber is the coordinator slot of a group: the 64-bit FNV-1a hash of its name, modulo the number of slots. It is
// -1 before bootstrap. This function must never change, because a group's offsets are stored in its slot's shard.
func (i *Image) SlotNumber(group string) int {
	if len(i.slots) == 0 {
		return -1
	}
	return SlotOf(group, len(i.slots))
}

// SlotOf is SlotNumber for a positive number of slots.
func SlotOf(group string, slots int) int {
	h := fnv.New64a()
	h.Write([]byte(group))
	return int(h.Sum64() % uint64(slots))
}

// Slot is the shard that coordinates a group and stores its offsets, or NoShard if none is assigned.
func (i *Image) Slot(group string) ShardID { return i.SlotShard(i.SlotNumber(group)) }

// SlotShard is the shard of a coordinator slot, NoShard if there is none.
func (i *Image) SlotShard(slot int) ShardID {
	if s, ok := i.SlotByNumber(slot); ok {
		return s.Shard
	}
	return NoShard
}

// SlotByNumber finds an assigned slot.
func (i *Image) SlotByNumber(slot int) (*Slot, bool) {
	if slot < 0 || slot >= len(i.slots) {
		return nil, false
	}
	return i.slots[slot], i.slots[slot] != nil
}

// Slots yields the assigned slots, by number.
func (i *Image) Slots() iter.Seq[*Slot] {
	return func(yield func(*Slot) bool) {
		for _, s := range i.slots {
			if s != nil && !yield(s) {
				return
			}
		}
	}
}

// SlotsOn is the number of slots of which a shard may store state, including unfinished moves from and to it.
func (i *Image) SlotsOn(shard ShardID) (n int) {
	for s := range i.Slots() {
		if s.Involves(shard) {
			n++
		}
	}
	return n
}

// MovingSlots is the number of slots whose move is not finished.
func (i *Image) MovingSlots() (n int) {
	for s := range i.Slots() {
		if s.Phase != SlotStable {
			n++
		}
	}
	return n
}

// SlotEpochs is the sum of the slots' epochs. It grows whenever a move starts, switches or is cancelled.
func (i *Image) SlotEpochs() uint64 { return i.slotEpochs }

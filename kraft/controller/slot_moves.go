package controller

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// MoveSlots starts to move coordinator slots to other shards, all or none. Its result is nil.
type MoveSlots struct{ Moves []SlotMove }

// SlotMove is the move of one slot, planned at the slot's Epoch.
type SlotMove struct {
	Slot  int32
	Epoch uint64
	To    image.ShardID
}

// Kind implements Command.
func (*MoveSlots) Kind() Kind { return KindMoveSlots }

func (c *MoveSlots) fields(e *enc.Codec) {
	enc.List(e, &c.Moves, image.MaxSlots, func(m *SlotMove) {
		enc.NonNegative(e, &m.Slot)
		enc.Uint(e, &m.Epoch)
		enc.NonNegative(e, &m.To)
	})
}

func (c *MoveSlots) decide(d *draft) any {
	var records []image.Record
	for _, m := range c.Moves {
		s, err := slotAt(d.img, m.Slot, m.Epoch, image.SlotStable)
		if err != nil {
			return err
		}
		if _, ok := d.img.Shard(m.To); !ok {
			return reject(ErrUnknownShard, "slot %d cannot move to shard %d, which does not exist", m.Slot, m.To)
		}
		if d.img.Closing(m.To) {
			return reject(ErrStalePlan, "slot %d cannot move to shard %d, which is being retired", m.Slot, m.To)
		}
		if s.Shard != m.To {
			records = append(records,
				&image.Slot{Number: s.Number, Shard: s.Shard, Epoch: s.Epoch + 1, Phase: image.SlotCopying, Peer: m.To})
		}
	}
	d.put(records...)
	return nil
}

// slotAt returns a slot if it has the expected epoch and phase.
func slotAt(img *image.Image, number int32, epoch uint64, phase image.SlotPhase) (*image.Slot, error) {
	s, ok := img.SlotByNumber(int(number))
	switch {
	case !ok:
		return nil, reject(ErrUnknownSlot, "coordinator slot %d is not assigned", number)
	case s.Epoch != epoch || s.Phase != phase:
		return nil, reject(ErrStalePlan, "coordinator slot %d is %v at epoch %d; expected %v at epoch %d", number,
			s.Phase, s.Epoch, phase, epoch)
	}
	return s, nil
}

// AdvanceSlots ends the current phase of moving slots, all or none. Its result is nil.
type AdvanceSlots struct {
	Step  SlotStep
	Slots []SlotEpoch
}

// SlotEpoch is a slot with the epoch of the phase that ends.
type SlotEpoch struct {
	Number int32
	Epoch  uint64
}

// SlotStep is the end of a phase.
type SlotStep uint8

// The steps. Their numbers are stored in commands.
const (
	SwitchSlots SlotStep = 0 // the target has the state, and becomes the slots' shard
	CancelSlots SlotStep = 1 // the slots stay in the source
	FinishSlots SlotStep = 2 // the slots are open, and the other shard's copy is deleted
)

// Kind implements Command.
func (*AdvanceSlots) Kind() Kind { return KindAdvanceSlots }

func (c *AdvanceSlots) fields(e *enc.Codec) {
	enc.UintUpTo(e, &c.Step, FinishSlots)
	enc.List(e, &c.Slots, image.MaxSlots, func(s *SlotEpoch) {
		enc.NonNegative(e, &s.Number)
		enc.Uint(e, &s.Epoch)
	})
}

func (c *AdvanceSlots) decide(d *draft) any {
	phase := image.SlotCopying
	if c.Step == FinishSlots {
		phase = image.SlotFinishing
	}
	var records []image.Record
	for _, at := range c.Slots {
		s, err := slotAt(d.img, at.Number, at.Epoch, phase)
		if err != nil {
			return err
		}
		records = append(records, c.Step.Apply(s))
	}
	d.put(records...)
	return nil
}

// Apply returns a slot's record after the step.
func (step SlotStep) Apply(s *image.Slot) *image.Slot {
	next := &image.Slot{Number: s.Number, Shard: s.Shard, Epoch: s.Epoch + 1, Phase: image.SlotFinishing, Peer: s.Peer}
	switch step {
	case SwitchSlots:
		next.Shard, next.Peer = s.Peer, s.Shard
	case FinishSlots:
		next.Epoch = s.Epoch
		next.Phase = image.SlotStable
		next.Peer = 0
	}
	return next
}

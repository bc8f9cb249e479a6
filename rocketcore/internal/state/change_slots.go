package state

import (
	"slices"
	"sync"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/records"
)

// ChangeSlots is a step of a move of coordinator slots; see docs/decisions/coordinator-slots.md. It can be repeated.
// It fails with ErrSlotMoved if one of its slots has had a step of a later epoch.
type ChangeSlots struct {
	storesNothing
	Action SlotAction
	Count  int32 // of the cluster's slots
	Slots  []SlotEpoch
	// Floor and State are for CloseSlots in the target: the source's coordinator epoch, and a chunk of the slots' state
	// from ExportSlots.
	Floor uint64
	State []byte
}

// SlotEpoch is a slot with the epoch of its move's phase.
type SlotEpoch struct {
	Number int32
	Epoch  uint64
}

// SlotAction is the effect of a ChangeSlots.
type SlotAction uint8

// The actions.
const (
	CloseSlots SlotAction = 1 // reject changes of the slots' state, and store State
	OpenSlots  SlotAction = 2 // accept changes, in a coordinator epoch above the floor
	DropSlots  SlotAction = 3 // close the slots and delete their state
)

var slotActionNames = [...]string{CloseSlots: "close", OpenSlots: "open", DropSlots: "drop"}

// maxSlots is the limit of the metadata (image.MaxSlots).
const maxSlots = 4096

// Kind returns the command's kind.
func (*ChangeSlots) Kind() uint8 { return KindChangeSlots }

func (c *ChangeSlots) fields(f *fields.Codec) {
	fields.Int8(f, &c.Action)
	fields.Int32(f, &c.Count)
	f.Require(c.Action >= CloseSlots && c.Action <= DropSlots && c.Count > 0 && c.Count <= maxSlots)
	fields.List(f, &c.Slots, 4+8, func(s *SlotEpoch) {
		fields.Int32(f, &s.Number)
		fields.Int64(f, &s.Epoch)
		f.Require(s.Number >= 0 && s.Number < c.Count)
	})
	fields.Int64(f, &c.Floor)
	f.Bytes(&c.State)
}

func (c *ChangeSlots) imported() (Coordinate, error) {
	if len(c.State) == 0 {
		return Coordinate{}, nil
	}
	return DecodeCoordinate(c.State)
}

func (c *ChangeSlots) apply(s *applyContext) any {
	imported, err := c.imported()
	if err != nil || s.Slots.exists() && len(s.Slots.rows) != int(c.Count) {
		return ErrUndecodable
	}
	next := Slots{Offset: s.Slots.Offset, rows: make([]slotRow, c.Count)}
	copy(next.rows, s.Slots.rows)
	for _, slot := range c.Slots {
		row := &next.rows[slot.Number]
		if row.epoch > slot.Epoch {
			return ErrSlotMoved
		}
		closed := c.Action != OpenSlots
		if closed != row.closed {
			next.Offset = max(next.Offset, s.Slots.Offset+1)
		}
		*row = slotRow{slot.Epoch, max(row.floor, c.Floor), closed}
		if !closed && s.term+next.Offset <= row.floor {
			next.Offset = row.floor + 1 - s.term
		}
	}
	s.Slots = next
	s.mix(uint64(c.Action), next.Offset, c.Floor)
	for _, slot := range c.Slots {
		s.mix(uint64(slot.Number), slot.Epoch)
	}
	if s.faults.SkipImports {
		imported.Steps = nil
	}
	for i := range imported.Steps {
		imported.Steps[i].apply(s)
	}
	if c.Action == DropSlots {
		s.dropSlots(c.selection())
	}
	return nil
}

// selection returns the Slots that holds exactly the names outside the command's slots.
func (c *ChangeSlots) selection() *Slots {
	others := &Slots{rows: make([]slotRow, c.Count)}
	for _, slot := range c.Slots {
		others.rows[slot.Number].closed = true
	}
	return others
}

// dropSlots deletes the state that others does not hold. It records no changes: the groups still exist elsewhere, and
// readers of __consumer_offsets would take tombstones for their deletion.
func (s *applyContext) dropSlots(others *Slots) {
	keys := slices.DeleteFunc(slices.Collect(s.Records.inScope(records.Slot)), others.HoldsRecord)
	for _, key := range keys {
		s.Records.remove(key)
		s.Numbers.remove(key)
	}
	groups := slices.DeleteFunc(s.Offsets.Groups(), others.Holds)
	for _, group := range groups {
		for _, q := range s.Offsets.Queues(group) {
			s.Offsets.delete(OffsetKey{group, q})
		}
	}
	s.mix(uint64(len(keys)), uint64(len(groups)))
}

// exportedAtOnce is the number of rows scanned per lock acquisition.
const exportedAtOnce = 1024

// ExportSlots returns the state of the slots that c has closed, in chunks for ChangeSlots.State. A chunk exceeds
// chunkBytes only if it has a single record. There is at least one chunk. The state of other slots may change whenever
// lock is not held.
func (s *State) ExportSlots(lock sync.Locker, c *ChangeSlots, chunkBytes int) [][]byte {
	others := c.selection()
	chunks := [][]byte{AppendTerm(nil, 0)}
	var encoded []byte
	add := func(step *Step) {
		encoded = AppendStep(encoded[:0], step)
		if len(chunks[len(chunks)-1])+len(encoded) > chunkBytes {
			chunks = append(chunks, AppendTerm(nil, 0))
		}
		chunks[len(chunks)-1] = append(chunks[len(chunks)-1], encoded...)
	}
	scan(lock, &s.Records.table, func(key string, value *[]byte) {
		if !others.HoldsRecord(key) {
			add(&Step{Kind: StepPut, Name: key, Value: *value})
		}
	})
	scan(lock, &s.Offsets.table, func(k OffsetKey, o *Offset) {
		if !others.Holds(k.Group) {
			add(&Step{
				Kind: StepCommit, Name: k.Group, Queue: k.Queue, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch,
				Expires: o.Expires, Metadata: o.Metadata,
			})
		}
	})
	return chunks
}

func scan[K comparable, V any](lock sync.Locker, t *table[K, V], yield func(K, *V)) {
	for next, more := uint32(0), true; more; {
		lock.Lock()
		next, more = t.Some(next, exportedAtOnce, yield)
		lock.Unlock()
	}
}

func (c *ChangeSlots) describe(d *Description, _ []byte, _ bool) {
	d.add("action", slotActionNames[c.Action])
	d.add("count", c.Count)
	d.add("floor", c.Floor)
	for _, slot := range c.Slots {
		d.part("slot", Field{"number", slot.Number}, Field{"epoch", slot.Epoch})
	}
	if imported, err := c.imported(); err == nil {
		imported.describeSteps(d)
	}
}

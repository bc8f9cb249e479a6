package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/records"
)

// Slots records the coordinator slots that are closed in this shard. It is empty until a slot moves from or to the
// shard. A copy is immutable: a change replaces the rows.
type Slots struct {
	// Offset is added to the raft term to give the coordinator epoch. It grows whenever a slot is closed or opened.
	Offset uint64
	rows   []slotRow // by slot number
}

type slotRow struct {
	epoch  uint64 // of the latest step
	floor  uint64 // the highest coordinator epoch of the slot's previous shard
	closed bool
}

// slotOf hashes a name with 64-bit FNV-1a, like the metadata (image.SlotNumber).
func slotOf(name string, count int) int {
	h := uint64(14695981039346656037)
	for i := range len(name) {
		h = (h ^ uint64(name[i])) * 1099511628211
	}
	return int(h % uint64(count))
}

// Holds reports whether the slot of a group, transactional id or MQTT client id is open.
func (t *Slots) Holds(name string) bool {
	return len(t.rows) == 0 || !t.rows[slotOf(name, len(t.rows))].closed
}

// HoldsRecord reports whether a coordinator record belongs to an open slot, or to none.
func (t *Slots) HoldsRecord(key string) bool {
	if len(t.rows) == 0 {
		return true
	}
	name, ok := records.SlotName(key)
	return !ok || t.Holds(name)
}

// holdsStep reports whether a step changes no closed slot.
func (t *Slots) holdsStep(s *Step) bool {
	if s.Kind == StepPut || s.Kind == StepDelete {
		return t.HoldsRecord(s.Name)
	}
	return t.Holds(s.Name)
}

// epoch returns the coordinator epoch at the current command.
func (s *applyContext) epoch() uint64 { return s.term + s.Slots.Offset }

func (t *Slots) exists() bool { return len(t.rows) > 0 }

func (t *Slots) fields(f *fields.Codec) {
	f.Version(1)
	fields.Int64(f, &t.Offset)
	fields.List(f, &t.rows, 8+8+1, func(r *slotRow) {
		fields.Int64(f, &r.epoch, &r.floor)
		f.Bool(&r.closed)
	})
}

func (t *Slots) describe() Description {
	d := Description{Name: "slots", Fields: []Field{{"count", len(t.rows)}, {"epoch-offset", t.Offset}}}
	for number, r := range t.rows {
		if r.epoch > 0 {
			d.part("slot", Field{"number", number}, Field{"epoch", r.epoch}, Field{"floor", r.floor},
				Field{"closed", r.closed})
		}
	}
	return d
}

package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// Coordinate atomically applies a coordinator's update: its own records, and committed offsets of groups. It is
// rejected if the coordinator epoch is not Term, because the coordinator then has been replaced, and if it would change
// a closed slot. Term 0 matches any epoch.
type Coordinate struct {
	storesNothing
	Term  uint64
	Steps []Step
}

// Step is one change. The step kinds list the fields that they use.
type Step struct {
	Kind        uint8
	Name        string // the record's key, or the group
	Value       []byte
	Queue       message.Queue
	Offset      message.Offset
	LeaderEpoch int32
	Expires     int64
	Time        int64
	Metadata    string
}

// Kinds of steps.
const (
	StepPut       = 1 // Name, Value (not empty)
	StepDelete    = 2 // Name
	StepCommit    = 3 // Name, Queue, Offset, LeaderEpoch, Expires, Metadata
	StepForget    = 4 // Name, Queue, Time (commit time to match; 0 matches any)
	StepForgetAll = 5 // Name
)

// stepNames are for inspectors.
var stepNames = [...]string{
	StepPut: "put", StepDelete: "delete", StepCommit: "commit", StepForget: "forget", StepForgetAll: "forget-all",
}

// Kind returns the command's kind.
func (*Coordinate) Kind() uint8 { return KindCoordinate }

func (c *Coordinate) encode() (head, body []byte) {
	b := AppendTerm(nil, c.Term)
	for i := range c.Steps {
		b = AppendStep(b, &c.Steps[i])
	}
	return nil, b
}

// AppendTerm begins a command: the term (8). Steps follow.
func AppendTerm(b []byte, term uint64) []byte { return binary.LittleEndian.AppendUint64(b, term) }

// AppendStep writes a step: kind (1), length of the name (2), the name, and then for a put: length (4) and value; a
// commit: queue (20), offset (8), leader epoch (4), expires (8), length of metadata (2), metadata; a forget: queue
// (20), time (8).
func AppendStep(b []byte, s *Step) []byte {
	le := binary.LittleEndian
	b = fields.AppendText(append(b, s.Kind), s.Name)
	switch s.Kind {
	case StepPut:
		b = le.AppendUint32(b, uint32(len(s.Value)))
		b = append(b, s.Value...)
	case StepCommit:
		b = appendQueue(b, s.Queue)
		b = le.AppendUint64(b, uint64(s.Offset))
		b = le.AppendUint32(b, uint32(s.LeaderEpoch))
		b = le.AppendUint64(b, uint64(s.Expires))
		b = fields.AppendText(b, s.Metadata)
	case StepForget:
		b = appendQueue(b, s.Queue)
		b = le.AppendUint64(b, uint64(s.Time))
	}
	return b
}

// DecodeCoordinate reads a command. Values share b's memory.
func DecodeCoordinate(b []byte) (c Coordinate, err error) {
	err = c.decode(nil, b)
	return c, err
}

func (c *Coordinate) decode(head, body []byte) error {
	r := read(head, body)
	c.Term = r.U64()
	for len(r.Rest) > 0 && !r.Failed {
		s := Step{Kind: r.U8(), Name: r.Text()}
		switch s.Kind {
		case StepPut:
			s.Value = r.Bytes(r.Count(1))
			r.Failed = r.Failed || len(s.Value) == 0
		case StepCommit:
			s.Queue = r.queue()
			s.Offset = message.Offset(r.I64())
			s.LeaderEpoch = int32(r.U32())
			s.Expires = r.I64()
			s.Metadata = r.Text()
		case StepForget:
			s.Queue = r.queue()
			s.Time = r.I64()
		case StepDelete, StepForgetAll:
		default:
			r.Failed = true
		}
		c.Steps = append(c.Steps, s)
	}
	return r.end()
}

func (c *Coordinate) apply(s *applyContext) any {
	if c.Term != 0 && c.Term != s.epoch() {
		return ErrNotLeader
	}
	for i := range c.Steps {
		if !s.Slots.holdsStep(&c.Steps[i]) {
			return ErrSlotMoved
		}
	}
	var deleted []OffsetKey
	for i := range c.Steps {
		step := &c.Steps[i]
		if step.forgets(s) {
			deleted = append(deleted, OffsetKey{Group: step.Name, Queue: step.Queue})
		}
		step.apply(s)
	}
	s.adjustBaselines(deleted)
	return nil
}

// forgets reports whether the step is a StepForget whose condition holds.
func (c *Step) forgets(s *applyContext) bool {
	if c.Kind != StepForget {
		return false
	}
	had, ok := s.Offsets.Get(OffsetKey{Group: c.Name, Queue: c.Queue})
	return c.Time == 0 || ok && c.Time == had.Time
}

func (c *Step) apply(s *applyContext) {
	s.mix(uint64(c.Kind))
	s.mixBytes(c.Name)
	k := OffsetKey{Group: c.Name, Queue: c.Queue}
	switch c.Kind {
	case StepPut:
		s.Numbers.set(c.Name, s.changed(Change{Record: c.Name, Value: s.Records.put(c.Name, c.Value)}))
		s.mix(uint64(checksum(c.Value)), uint64(len(c.Value)))
	case StepDelete:
		if s.Records.remove(c.Name) {
			s.Numbers.remove(c.Name)
			s.changed(Change{Record: c.Name, Gone: true})
		}
	case StepCommit:
		if k.IsBaseline() {
			s.commitBaseline(k, c.Offset)
			return
		}
		o := Offset{
			Offset: c.Offset, LeaderEpoch: c.LeaderEpoch, order: s.nextOrder(), Time: s.time, Expires: c.Expires,
			Metadata: c.Metadata,
		}
		s.Offsets.commit(k, o, true)
		s.mixCommit(k, &o)
		s.mix(uint64(c.Expires))
		s.changed(Change{Key: k, Committed: o})
	case StepForget:
		if c.forgets(s) {
			s.forget(k)
		}
	case StepForgetAll:
		for _, q := range s.Offsets.Queues(c.Name) {
			s.forget(OffsetKey{Group: c.Name, Queue: q})
		}
	}
}

func (c *Coordinate) describe(d *Description, _ []byte, _ bool) {
	d.add("term", c.Term)
	c.describeSteps(d)
}

func (c *Coordinate) describeSteps(d *Description) {
	for _, s := range c.Steps {
		fields := []Field{{"name", s.Name}}
		switch s.Kind {
		case StepPut:
			fields = append(fields, Field{"value", bytesOrNull(s.Value)})
		case StepCommit:
			fields = append(append(fields, queueFields(s.Queue)...), Field{"offset", int64(s.Offset)},
				Field{"leader-epoch", s.LeaderEpoch}, Field{"expires", s.Expires}, Field{"metadata", s.Metadata})
		case StepForget:
			fields = append(append(fields, queueFields(s.Queue)...), Field{"time", s.Time})
		}
		d.part(stepNames[s.Kind], fields...)
	}
}

package state

import (
	"iter"
	"slices"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

// MirroredQueue is the state of a queue that is or was a copy of another log. It outlives the promotion, because
// readers still need the leader epochs of the copied records.
type MirroredQueue struct {
	Generation uint64
	Active     bool           // the queue accepts only Mirror commands
	Frozen     bool           // the queue accepts no new messages; it need not have been a copy
	Promoted   message.Offset // the queue's end when it was promoted
	Time       int64          // store time of the last batch at the source, ms
	Epochs     []EpochStart   // ascending; copy-on-write
}

// EpochStart is the first offset of one of the source's leader epochs.
type EpochStart struct {
	Epoch int32
	Start message.Offset
}

// note records a stored batch. start is the queue's start offset.
func (m *MirroredQueue) note(o *Origin, start message.Offset) {
	m.Time = max(m.Time, o.Time)
	if n := len(m.Epochs); o.Epoch < 0 || n > 0 && o.Epoch <= m.Epochs[n-1].Epoch {
		return
	}
	for len(m.Epochs) > 1 && m.Epochs[1].Start <= start {
		m.Epochs = m.Epochs[1:]
	}
	m.Epochs = append(slices.Clip(m.Epochs), EpochStart{o.Epoch, o.Base})
}

func (m *MirroredQueue) fields(f *fields.Codec) {
	fields.Int64(f, &m.Generation)
	f.Flags(1, &m.Active, &m.Frozen)
	fields.Int64(f, &m.Promoted)
	fields.Int64(f, &m.Time)
	fields.Rest(f, &m.Epochs, func(e *EpochStart) {
		fields.Int32(f, &e.Epoch)
		fields.Int64(f, &e.Start)
	})
}

// Mirrors is the table of mirrored queues.
type Mirrors struct {
	table[message.Queue, MirroredQueue]
}

func newMirrors() Mirrors {
	return Mirrors{newTable(rowCodec[message.Queue, MirroredQueue]{
		kind: 'M', key: queueKey, value: encodeRow(64, (*MirroredQueue).fields),
		parse: parseRow(parseQueueKey, (*MirroredQueue).fields),
		describe: func(k message.Queue, m *MirroredQueue) Description {
			d := Description{Name: "mirror", Fields: append(queueFields(k), Field{"generation", m.Generation},
				Field{"active", m.Active}, Field{"promoted", int64(m.Promoted)}, Field{"time", m.Time})}
			if m.Frozen {
				d.add("frozen", true)
			}
			for _, e := range m.Epochs {
				d.part("epoch", Field{"leader-epoch", e.Epoch}, Field{"start", int64(e.Start)})
			}
			return d
		},
	})}
}

// Get returns the mirror state of a queue, or nil. The result must not be modified.
func (t *Mirrors) Get(k message.Queue) *MirroredQueue {
	if t.Len() == 0 { // the common case, on the path of every append and read
		return nil
	}
	return t.get(k)
}

// Until returns the offset below which a queue's batches were copied, or 0.
func (t *Mirrors) Until(k message.Queue, q *Queue) message.Offset {
	switch m := t.Get(k); {
	case m == nil:
		return 0
	case m.Active:
		return q.End
	default:
		return m.Promoted
	}
}

// EpochsOf returns the source's leader epochs of a queue. The result must not be modified.
func (t *Mirrors) EpochsOf(k message.Queue) []EpochStart {
	if m := t.Get(k); m != nil {
		return m.Epochs
	}
	return nil
}

// writable returns an error if a queue does not accept the records of clients.
func (s *State) writable(k message.Queue) error {
	if err := s.settled(k); err != nil {
		return err
	}
	if m := s.Mirrors.Get(k); m != nil && m.Active {
		return ErrReadOnly
	}
	return nil
}

// acceptsNew is writable for a new message, as opposed to the outcome of a transaction.
func (s *applyContext) acceptsNew(k message.Queue) error {
	if m := s.Mirrors.Get(k); m != nil && m.Frozen && !records.PassesFreeze(s.onceKey) {
		return errFrozen
	}
	return s.writable(k)
}

// OpenIn yields the producers with an open transaction in a queue, oldest transaction first.
func (t *Producers) OpenIn(q *Queue) iter.Seq2[int64, *Producer] {
	return func(yield func(int64, *Producer) bool) {
		c := t.open[q.ID]
		for r := t.first(&c); r != nil && yield(r.key.ID, &r.value); {
			r = t.next(r)
		}
	}
}

package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// The first byte of a checkpoint record's key is its kind: one kind per table, plus some singleton records. New lists
// all kinds; docs/format/commands.md specifies the keys and values.

// recordKind writes and reads one kind of a checkpoint's records.
type recordKind interface {
	kind() byte
	freeze()
	write(lock sync.Locker, emit func(key, value []byte) error) error
	release(published bool)
	restore(key, value []byte) error
	restored() // called after all records are restored
	explain(key, value []byte) (Description, error)
}

// ErrRecord means that a checkpoint record is malformed.
var ErrRecord = errors.New("malformed checkpoint record")

// Freeze begins a checkpoint of the current state, in constant time.
func (s *State) Freeze() {
	for _, k := range s.kinds {
		k.freeze()
	}
}

// Write emits the records that had changed when Freeze was called: each key once, with a nil value if it was deleted.
// The state may change concurrently whenever lock is not held.
func (s *State) Write(lock sync.Locker, emit func(key, value []byte) error) error {
	for _, k := range s.kinds {
		if err := k.write(lock, emit); err != nil {
			return err
		}
	}
	return nil
}

// Release ends a checkpoint. If it was not published, the next checkpoint includes its changes.
func (s *State) Release(published bool) {
	for _, k := range s.kinds {
		k.release(published)
	}
}

// Restore loads one checkpoint record; records may come in any order. known is false if the record does not belong to
// the state.
func (s *State) Restore(key, value []byte) (known bool, err error) {
	k := s.kindOf(key)
	if k == nil {
		return false, nil
	}
	return true, k.restore(key[1:], value)
}

// RestoreTiers is Restore for readers that need only the queues and their tiered ranges. It ignores other records.
func (s *State) RestoreTiers(key, value []byte) error {
	switch k := s.kindOf(key); k {
	case &s.Queues, &s.Tiers, &s.Tiers.evictions:
		return k.restore(key[1:], value)
	}
	return nil
}

// Restored completes a restore.
func (s *State) Restored() {
	for _, k := range s.kinds {
		k.restored()
	}
	if s.Numbers.last == 0 && s.Time > 0 {
		s.Numbers.last = FirstNumber(s.Time) + numbersPerMs/2 // above the numbers already used in this millisecond
	}
}

func (s *State) kindOf(key []byte) recordKind {
	for _, k := range s.kinds {
		if len(key) > 0 && k.kind() == key[0] {
			return k
		}
	}
	return nil
}

// DescribeRecord decodes a checkpoint record. known is false if it does not belong to the state.
func DescribeRecord(key, value []byte) (d Description, known bool, err error) {
	k := New(Faults{}).kindOf(key)
	if k == nil {
		return d, false, nil
	}
	d, err = k.explain(key[1:], value)
	return d, true, err
}

// single is a record kind with at most one record.
type single struct {
	name     byte
	exists   func() bool
	fields   func(*fields.Codec)
	describe func() Description
	frozen   []byte
}

func (r *single) kind() byte { return r.name }
func (r *single) freeze() {
	r.frozen = nil
	if r.exists() {
		r.frozen = fields.Encode(nil, r.fields)
	}
}
func (r *single) release(bool) { r.frozen = nil }
func (r *single) restored()    {}

func (r *single) write(_ sync.Locker, emit func(key, value []byte) error) error {
	if r.frozen == nil {
		return nil
	}
	return emit([]byte{r.name}, r.frozen)
}

func (r *single) restore(key, value []byte) error {
	if len(key) != 0 || !fields.Decode(value, r.fields) {
		return ErrRecord
	}
	return nil
}

func (r *single) explain(key, value []byte) (Description, error) {
	if err := r.restore(key, value); err != nil {
		return Description{}, err
	}
	return r.describe(), nil
}

// metaVersion is the version of the checkpoint format. In version 2, committed offsets have an expiry time.
const metaVersion = 2

func (s *State) metaFields(f *fields.Codec) {
	f.Version(metaVersion)
	fields.Int64(f, &s.hash, &s.NextQueue)
	fields.Int64(f, &s.Time)
	fields.Rest(f, (*[]Leadership)(&s.Leaderships), func(l *Leadership) {
		fields.Int64(f, &l.Term)
		fields.Int64(f, &l.First)
		fields.Int64(f, &l.Time)
	})
}

func (s *State) describeMeta() Description {
	d := Description{Name: "meta", Fields: []Field{
		{"hash", fmt.Sprintf("%016x", s.hash)}, {"next-queue", s.NextQueue}, {"time", s.Time},
	}}
	for _, l := range s.Leaderships {
		d.part("term", Field{"term", uint64(l.Term)}, Field{"first", l.First}, Field{"time", l.Time})
	}
	return d
}

// Keys of records have big-endian numbers, so that they sort.

func queueKey(b []byte, q message.Queue) []byte {
	return binary.BigEndian.AppendUint32(append(b, q.Topic[:]...), uint32(q.Number))
}

func parseQueueKey(b []byte) (message.Queue, error) {
	if len(b) != queueBytes {
		return message.Queue{}, ErrRecord
	}
	return message.Queue{Topic: message.TopicID(b[:16]), Number: int32(binary.BigEndian.Uint32(b[16:]))}, nil
}

// pairKey appends a key of two numbers.
func pairKey[A, B ~int64 | ~uint64](key []byte, a A, b B) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, uint64(a)), uint64(b))
}

func parsePairKey[A, B ~int64 | ~uint64](key []byte, a *A, b *B) error {
	if len(key) != 16 {
		return ErrRecord
	}
	*a, *b = A(binary.BigEndian.Uint64(key)), B(binary.BigEndian.Uint64(key[8:]))
	return nil
}

func positionKey(b []byte, p message.Position) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(p))
}

package rocketcore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// memLog is an in-memory log with explicit segment rolls, which a machine applies and reads.
type memLog struct {
	segments [][]byte // by sequence-1
	infos    []raftlog.SegmentInfo
	entries  []raftlog.Entry
	files    *sealed.Dir
}

func newMemLog() *memLog {
	files, err := sealed.Open(sealed.Config{FS: vfs.NewMemory(), Dir: "files"})
	if err != nil {
		panic(err)
	}
	l := &memLog{files: files}
	l.roll()
	return l
}

// roll closes the segment and begins the next.
func (l *memLog) roll() {
	if n := len(l.infos); n > 0 {
		l.infos[n-1].Closed = true
	}
	first := raftlog.Index(2 + len(l.entries))
	l.segments = append(l.segments, make([]byte, 64))
	l.infos = append(l.infos, raftlog.SegmentInfo{Sequence: uint64(len(l.segments)), First: first, Last: first - 1})
}

// add puts commands into an entry; they are copied.
func (l *memLog) add(time int64, commands ...raftlog.Command) *raftlog.Entry {
	info := &l.infos[len(l.infos)-1]
	info.Last++
	if info.FirstTime == 0 {
		info.FirstTime = time
	}
	info.LastTime = time
	e := raftlog.Entry{Index: raftlog.Index(2 + len(l.entries)), Term: 1, Time: time}
	segment := &l.segments[len(l.segments)-1]
	for _, c := range commands {
		*segment = append(*segment, "command."...)
		at := len(*segment)
		*segment = append(append(*segment, c.Head...), c.Body...)
		whole := bytes.Clone((*segment)[at:])
		e.Commands = append(e.Commands, raftlog.Applied{
			Kind: c.Kind, Version: c.Version, Head: whole[:len(c.Head):len(c.Head)], Body: whole[len(c.Head):],
			Location: raftlog.Location{Segment: info.Sequence, Offset: uint32(at), Length: uint32(len(whole))},
		})
	}
	info.Bytes = int64(len(*segment))
	l.entries = append(l.entries, e)
	return &l.entries[len(l.entries)-1]
}

func (l *memLog) Files() *sealed.Dir { return l.files }

func (l *memLog) ReadAt(_ context.Context, p raftlog.Location, off int, buf []byte) error {
	s := l.segments[p.Segment-1]
	if from := int(p.Offset) + off; from+len(buf) <= len(s) {
		copy(buf, s[from:])
		return nil
	}
	return fmt.Errorf("segment %d ends before %+v", p.Segment, p)
}

func (l *memLog) ReadEntry(_ context.Context, i raftlog.Index) (raftlog.Entry, error) {
	if i < 2 || int(i-2) >= len(l.entries) {
		return raftlog.Entry{}, fmt.Errorf("no entry %d", i)
	}
	return l.entries[i-2], nil
}

func (l *memLog) ScanTo(from, to raftlog.Index, fn func(*raftlog.Entry) error) error {
	for i := from; i <= to && int(i-2) < len(l.entries); i++ {
		e := l.entries[i-2]
		if err := fn(&e); err != nil {
			return err
		}
	}
	return nil
}

func (l *memLog) Segments() []raftlog.SegmentInfo { return slices.Clone(l.infos) }

func (l *memLog) SegmentFile(sequence uint64) string { return fmt.Sprintf("segment-%d", sequence) }

// memCheckpoint is a published checkpoint.
type memCheckpoint struct {
	index   raftlog.Index
	records map[string][]byte
}

func (c *memCheckpoint) Index() raftlog.Index { return c.index }

func (c *memCheckpoint) Records(yield func(k, v []byte) error) error {
	for _, k := range slices.Sorted(maps.Keys(c.records)) {
		if err := yield([]byte(k), c.records[k]); err != nil {
			return err
		}
	}
	return nil
}

// take merges the records of a frozen state into the checkpoint, as the log does.
func (c *memCheckpoint) take(f raftlog.Frozen, at raftlog.Index) (*memCheckpoint, error) {
	next := &memCheckpoint{index: at, records: maps.Clone(c.records)}
	seen := map[string]bool{}
	err := f.Records(func(k, v []byte) error {
		if seen[string(k)] {
			return fmt.Errorf("key %q is emitted twice", k)
		}
		seen[string(k)] = true
		if v == nil {
			delete(next.records, string(k))
		} else {
			next.records[string(k)] = bytes.Clone(v)
		}
		return nil
	})
	return next, err
}

// machineStore returns a store without raft: the test applies entries, and reads go to log.
func machineStore(t testing.TB, fs vfs.FS, log *memLog, c *memCheckpoint) *Store {
	t.Helper()
	s := newStore(Config{FS: fs, Dir: "shard", UID: testUID, Options: Options{}.WithDefaults()})
	if err := s.openIndex(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.machine.index.Close() })
	if err := s.machine.Restore(c); err != nil {
		t.Fatal(err)
	}
	if err := s.attach(log); err != nil {
		t.Fatal(err)
	}
	s.search = read.NewSearch(s.reads, nil, fromLog)
	return s
}

func emptyCheckpoint() *memCheckpoint { return &memCheckpoint{index: 1, records: map[string][]byte{}} }

// apply applies an entry and returns its results.
func (s *Store) apply(e *raftlog.Entry) []any {
	results := make([]any, len(e.Commands))
	// The machine must not retain the entry's memory, so it is overwritten afterwards.
	borrowed := *e
	borrowed.Commands = slices.Clone(e.Commands)
	for i := range borrowed.Commands {
		c := &borrowed.Commands[i]
		c.Head, c.Body = bytes.Clone(c.Head), bytes.Clone(c.Body)
	}
	s.machine.Apply(&borrowed, results)
	for _, c := range borrowed.Commands {
		for i := range c.Head {
			c.Head[i] = 0xdd
		}
		for i := range c.Body {
			c.Body[i] = 0xdd
		}
	}
	return results
}

// replay applies the entries after a checkpoint, and reports closed segments as the log does.
func (s *Store) replay(t testing.TB, log *memLog, covered raftlog.Index) {
	t.Helper()
	for i := range log.entries {
		if e := &log.entries[i]; e.Index > covered {
			s.apply(e)
			for _, g := range log.infos {
				if g.Closed && g.Last == e.Index {
					s.machine.SegmentClosed(g)
				}
			}
		}
	}
	if err := s.machine.reconcile(); err != nil {
		t.Fatal(err)
	}
}

// dump formats the machine's whole state as text, including locations.
func (m *machine) dump() string {
	m.mu.RLock()
	var b bytes.Buffer
	now := m.state
	fmt.Fprintf(&b, "hash %016x next %d leaderships %v\n", now.Hash(), now.NextQueue, now.Leaderships)
	ids := map[uint64]bool{}
	for _, k := range slices.SortedFunc(maps.Keys(maps.Collect(now.Queues.All())), message.Queue.Compare) {
		q := *now.Queues.Get(k)
		fmt.Fprintf(&b, "queue %s id %d opened %d range %d-%d bytes %d-%d max %d\n", k, q.ID, q.Opened, q.Start, q.End,
			q.Trimmed, q.Bytes, q.MaxTime)
		ids[q.ID] = true
	}
	for _, g := range now.Offsets.Groups() {
		for _, q := range now.Offsets.Queues(g) {
			o, _ := now.Offsets.Get(state.OffsetKey{Group: g, Queue: q})
			fmt.Fprintf(&b, "offset %s %s %+v\n", g, q, o)
		}
	}
	for _, k := range now.Records.Keys("") {
		v, _ := now.Records.Get(k)
		fmt.Fprintf(&b, "record %s %q\n", k, v)
	}
	fmt.Fprintf(&b, "producers %d refused %v\n", now.Producers.Len(),
		slices.Sorted(maps.Keys(now.Rejected.Within(0, now.Applied))))
	prepared, decided := now.Prepared.Counts()
	fmt.Fprintf(&b, "transactional messages %d decided %d\n", prepared, decided)
	for at, h := range now.Prepared.All() {
		fmt.Fprintf(&b, "waits %s %+v\n", at, h)
	}
	for _, k := range slices.SortedFunc(maps.Keys(maps.Collect(now.LeasedQueues.All())),
		func(a, b state.OffsetKey) int {
			return cmp.Or(cmp.Compare(a.Group, b.Group), a.Queue.Compare(b.Queue))
		}) {
		q := now.LeasedQueues.Get(k)
		earliest, _ := now.Leases.Earliest(q)
		fmt.Fprintf(&b, "lent %s %s: %d next %d at %d by %d %d, settled %d, earliest %d\n", k.Group, k.Queue, q.ID,
			q.Next, q.Acquired, q.Attempt, q.Holder, now.Leases.Acknowledged(q), earliest)
		for at, l := range now.Leases.Of(q) {
			fmt.Fprintf(&b, "lease %d until %d since %d by %d, %d times, rejected %t\n", at, l.Until, l.Since, l.Holder,
				l.Count, l.Rejected)
		}
	}
	m.mu.RUnlock()
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		err := m.index.Visit(id, -1, nil, func(l index.Leaf, r index.Run) (bool, error) {
			return true, l.EachEntry(r, 0, func(e *index.Entry) bool {
				time, _, _, _ := l.TimeOf(e.Index)
				fmt.Fprintf(&b, "entry %d in %d at %d: %+v\n", id, l.Sequence(), time, *e)
				return true
			})
		})
		if err != nil {
			fmt.Fprintf(&b, "entries of %d: %v\n", id, err)
		}
	}
	return b.String()
}

func (l *memLog) ReportCorruption(_ string, err error) error { return err }

package index

import (
	"testing"

	"github.com/duolog/duolog/internal/vfs"
)

// TestLongRuns gives a queue as many entries as a segment of small single messages holds, interleaved with another
// queue's.
func TestLongRuns(t *testing.T) {
	const long, every = 300_000, 1000
	s := openSet(t, vfs.NewMemory(), newModel())
	if err := s.Reconcile(nil, 0); err != nil {
		t.Fatal(err)
	}
	m := s.Begin(1, 2, noLock{})
	at := func(queue uint64, i int) Entry {
		e := Entry{
			Base: int64(i), Count: 1, Index: uint64(i) + 2, Offset: uint32(i * 100), Size: 100 + i%50 + int(queue),
			MaxTime: 1000,
		}
		if queue == 2 {
			e.Index, e.Ordinal = uint64(i*every)+2, 1
		}
		return e
	}
	for i := range long {
		e := at(1, i)
		m.Add(1, &e, 0, 0)
		if i%every == 0 {
			e := at(2, i/every)
			m.Add(2, &e, 0, 0)
		}
		m.Tick(uint64(i)+2, 1000)
	}
	for _, sealed := range []bool{false, true} {
		if sealed {
			s.Seal(1, 2, long+2)
			settle(t, s)
		}
		for queue, count := range map[uint64]int{1: long, 2: long / every} {
			next := 0
			err := s.Visit(queue, 0, nil, func(leaf Leaf, r Run) (bool, error) {
				got := make([]Entry, r.Count)
				n, err := leaf.Entries(r, 0, got)
				for _, e := range got[:n] {
					if want := at(queue, next); e != want {
						t.Fatalf("sealed %t, queue %d: entry %d is %+v, want %+v", sealed, queue, next, e, want)
					}
					next++
				}
				return true, err
			})
			if err != nil || next != count {
				t.Errorf("sealed %t, queue %d: %d entries, want %d; %v", sealed, queue, next, count, err)
			}
		}
	}
}

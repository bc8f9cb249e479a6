package state

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
)

func testTable() table[int, string] {
	return newTable(rowCodec[int, string]{
		kind:  'x',
		key:   func(b []byte, k int) []byte { return fmt.Append(b, k) },
		value: func(v *string) []byte { return []byte(*v) },
		parse: func(key, value []byte) (k int, v string, err error) {
			_, err = fmt.Sscan(string(key), &k)
			return k, string(value), err
		},
	})
}

// TestCheckpointIsPointInTime changes a table at random during checkpoints. Each published checkpoint must have the
// rows as of the time it began.
func TestCheckpointIsPointInTime(t *testing.T) {
	const keys = 3 * writtenAtOnce
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		table, published := testTable(), map[string]string{}
		change := func(n int) {
			for range n {
				k, v := r.IntN(keys), fmt.Sprint(r.IntN(1000))
				if r.IntN(4) == 0 {
					table.remove(k)
				} else if old := table.change(k); old != nil {
					*old = v
				} else {
					table.add(k, v)
				}
			}
		}
		for range 30 {
			change(r.IntN(2 * keys))
			want := map[string]string{}
			for k, v := range table.all() {
				want[fmt.Sprint("x", k)] = *v
			}
			table.freeze()
			written := map[string][]byte{}
			err := table.write(&sync.Mutex{}, func(key, value []byte) error {
				if _, twice := written[string(key)]; twice {
					t.Fatalf("seed %d: key %s is written twice", seed, key)
				}
				written[string(key)] = value
				change(r.IntN(4))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			publish := r.IntN(3) > 0
			table.release(publish)
			if !publish {
				continue
			}
			for k, v := range written {
				if v == nil {
					delete(published, k)
				} else {
					published[k] = string(v)
				}
			}
			if !maps.Equal(published, want) {
				t.Fatalf("seed %d: published %v, want %v", seed, published, want)
			}
		}
	}
}

// A row that is added and removed between two checkpoints leaves no state behind.
func TestShortLivedRowsLeaveNothing(t *testing.T) {
	table := testTable()
	for k := range 1000 {
		table.add(k, "")
		table.remove(k)
	}
	table.freeze()
	if err := table.write(&sync.Mutex{}, func(key, _ []byte) error {
		return fmt.Errorf("%s is written", key)
	}); err != nil {
		t.Error(err)
	}
}

// TestSome scans a table with free row IDs, a few rows at a time.
func TestSome(t *testing.T) {
	table := testTable()
	for k := range 9 {
		table.add(k, "")
	}
	for k := 1; k < 9; k += 2 {
		table.remove(k)
	}
	table.add(100, "")
	for count := uint32(1); count < 12; count++ {
		got := map[int]bool{}
		for from, more := uint32(0), true; more; {
			from, more = table.Some(from, count, func(k int, _ *string) { got[k] = true })
		}
		if !maps.Equal(got, map[int]bool{0: true, 2: true, 4: true, 6: true, 8: true, 100: true}) {
			t.Fatalf("%d at a time: %v", count, got)
		}
	}
}

// restored writes a state to a checkpoint and restores it.
func restored(t testing.TB, s *State) *State {
	t.Helper()
	next := New(Faults{})
	next.Producers.limit = s.Producers.limit
	s.touchAll()
	s.Freeze()
	err := s.Write(&sync.Mutex{}, func(key, value []byte) error {
		if value == nil {
			return nil
		}
		known, err := next.Restore(key, value)
		if !known {
			t.Errorf("record %q is unknown", key)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Release(false)
	next.Restored()
	return next
}

// touchAll makes the next checkpoint write every row.
func (s *State) touchAll() {
	touchAll(&s.Queues.table)
	touchAll(&s.Producers.table)
	touchAll(&s.Offsets.table)
	touchAll(&s.Records.table)
	touchAll(&s.Rejected.table)
	touchAll(&s.Scheduled.table)
	touchAll(&s.Prepared.table)
}

func touchAll[K comparable, V any](t *table[K, V]) {
	for _, rowID := range t.rowIDs {
		t.touch(t.at(rowID))
	}
}

func BenchmarkTouchAgain(b *testing.B) {
	table := testTable()
	r := table.add(1, "")
	for b.Loop() {
		table.touch(r)
	}
}

package index

import (
	"sort"
	"sync"
)

// Leaf is the index of one segment, which may be in memory, in its sidecar, or missing and rebuilt on first use. It
// stays valid as long as the segment exists.
type Leaf struct {
	set      *Set
	memory   *Memory // nil for a sidecar
	sequence uint64
}

// Sequence is the segment's number.
func (l Leaf) Sequence() uint64 { return l.sequence }

// InMemory reports whether the segment's sidecar does not exist yet, so that the leaf may still grow.
func (l Leaf) InMemory() bool { return l.memory != nil }

// Find returns the queue's first run in the segment that ends beyond offset after.
func (l Leaf) Find(queue uint64, after int64) (r Run, ok bool, err error) {
	if l.memory != nil {
		return l.memory.Find(queue, after)
	}
	err = l.set.with(Name{0, l.sequence}, func(f *file) error {
		r, ok, err = f.find(queue, after)
		return err
	})
	return r, ok, err
}

// Entries copies a run's entries from the i-th into dst and returns how many; fewer than len(dst) means the run's end.
// The run must come from this leaf.
func (l Leaf) Entries(r Run, i int, dst []Entry) (n int, err error) {
	if l.memory != nil {
		return l.memory.Entries(r, i, dst)
	}
	err = l.set.with(Name{0, l.sequence}, func(f *file) error {
		n, err = f.entries(r, i, dst)
		return err
	})
	return n, err
}

// EachEntry visits a run's entries from the i-th on until visit returns false. The run must come from this leaf.
func (l Leaf) EachEntry(r Run, i int, visit func(*Entry) bool) error {
	memory := parts.Get().(*[entriesPart]Entry)
	defer parts.Put(memory)
	for part := memory[:firstPart]; ; part = memory[:min(4*len(part), entriesPart)] {
		n, err := l.Entries(r, i, part)
		if err != nil {
			return err
		}
		for j := range part[:n] {
			if !visit(&part[j]) {
				return nil
			}
		}
		i += n
		if n < len(part) {
			return nil
		}
	}
}

// Entries are copied in chunks of increasing size, because many readers need only one or two.
const firstPart, entriesPart = 8, 64

var parts = sync.Pool{New: func() any { return new([entriesPart]Entry) }}

// TimeOf returns the log time of the entry at index, which must be one of this leaf's, and the index up to which,
// exclusive, it stays the same.
func (l Leaf) TimeOf(index uint64) (time int64, until uint64, ok bool, err error) {
	if l.memory != nil {
		return l.memory.TimeOf(index)
	}
	err = l.set.with(Name{0, l.sequence}, func(f *file) error {
		time, until, ok, err = f.timeOf(index)
		return err
	})
	return time, until, ok, err
}

// FirstAt returns the leaf's first index whose log time is at or after time.
func (l Leaf) FirstAt(time int64) (index uint64, ok bool, err error) {
	if l.memory != nil {
		return l.memory.FirstAt(time)
	}
	err = l.set.with(Name{0, l.sequence}, func(f *file) error {
		index, ok, err = f.firstAt(time)
		return err
	})
	return index, ok, err
}

// SearchOffset returns the number of the run's first entry that ends beyond offset.
func (l Leaf) SearchOffset(r Run, offset int64) (int, error) {
	if offset <= r.Base {
		return 0, nil
	}
	// The batches of a queue usually have similar record counts.
	guess := float64(offset-r.Base) / float64(max(r.End-r.Base, 1)) * float64(r.Count)
	return l.search(r, int(min(guess, float64(r.Count))), func(e *Entry) bool { return e.End() > offset })
}

// SearchPosition returns the number of the run's first entry at or after a log index and ordinal.
func (l Leaf) SearchPosition(r Run, index uint64, ordinal int) (int, error) {
	return l.search(r, r.Count/2, func(e *Entry) bool {
		return e.Index > index || e.Index == index && e.Ordinal+e.Count > ordinal
	})
}

// search returns the first of a run's entries for which beyond is true, or r.Count.
func (l Leaf) search(r Run, guess int, beyond func(*Entry) bool) (int, error) {
	var failed error
	var probe [1]Entry
	i := searchFrom(r.Count, guess, func(i int) bool {
		n, err := l.Entries(r, i, probe[:])
		if err != nil || n == 0 {
			failed = err
			return true
		}
		return beyond(&probe[0])
	})
	return i, failed
}

// searchFrom is sort.Search with doubling steps from a guess: two probes if the guess is right, and at worst twice as
// many as sort.Search.
func searchFrom(n, guess int, beyond func(int) bool) int {
	low, high := 0, n // the result is in [low, high]
	for at, step := min(guess, n-1), 1; low <= at && at < high; step *= 2 {
		if beyond(at) {
			high, at = at, at-step
		} else {
			low, at = at+1, at+step
		}
	}
	return low + sort.Search(high-low, func(i int) bool { return beyond(low + i) })
}

// Runs visits the runs of a segment's sidecar in queue order, until visit returns false.
func (l Leaf) Runs(visit func(Run) bool) error {
	if l.memory != nil {
		for i := 0; ; i++ {
			if r, ok := l.memory.runAt(i); !ok || !visit(r) {
				return nil
			}
		}
	}
	return l.set.with(Name{0, l.sequence}, func(f *file) error {
		c := runCursor{file: f}
		for {
			r, ok, err := c.peek()
			if err != nil || !ok || !visit(r) {
				return err
			}
			c.next()
		}
	})
}

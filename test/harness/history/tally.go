package history

import (
	"context"
	"fmt"
	"iter"
	"sync"
)

// Tally counts the deliveries of each record to a running consumer. Records are identified by any unique string. It is
// safe for concurrent use.
type Tally struct {
	mu     sync.Mutex // guards the rest
	times  map[string]int
	all    int
	failed error
	change chan struct{} // closed and replaced when something changes
}

// NewTally returns an empty Tally.
func NewTally() *Tally { return &Tally{times: map[string]int{}, change: make(chan struct{})} }

// Got counts a delivery.
func (t *Tally) Got(record string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.times[record]++
	t.all++
	t.changed()
}

// Fail makes Await return an error. The first error is kept.
func (t *Tally) Fail(reason error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failed == nil {
		t.failed = reason
	}
	t.changed()
}

// changed wakes waiters. The caller holds mu.
func (t *Tally) changed() {
	close(t.change)
	t.change = make(chan struct{})
}

// Times returns a record's delivery count.
func (t *Tally) Times(record string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.times[record]
}

// Records returns the number of distinct records received.
func (t *Tally) Records() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.times)
}

// Again returns the number of duplicate deliveries.
func (t *Tally) Again() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.all - len(t.times)
}

// Await waits until the given number of distinct records is received.
func (t *Tally) Await(ctx context.Context, records int) error {
	for {
		t.mu.Lock()
		came := len(t.times)
		failed := t.failed
		change := t.change
		t.mu.Unlock()
		if failed != nil || came >= records {
			return failed
		}
		select {
		case <-change:
		case <-ctx.Done():
			return fmt.Errorf("%d of %d records came: %w", came, records, ctx.Err())
		}
	}
}

// Check verifies that each given record has the given delivery count. Use Records to detect additional records.
func (t *Tally) Check(times int, records iter.Seq[string]) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failed != nil {
		return t.failed
	}
	for r := range records {
		if n := t.times[r]; n != times {
			return fmt.Errorf("record %s came %d times, want %d; %d different ones came", r, n, times, len(t.times))
		}
	}
	return nil
}

// Numbers yields the records numbered from (inclusive) to to (exclusive).
func Numbers(from, to int) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := from; i < to && yield(fmt.Sprint(i)); i++ {
		}
	}
}

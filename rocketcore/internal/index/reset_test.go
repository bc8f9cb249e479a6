package index

import (
	"math/rand/v2"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
)

// TestReset checks that the files of a replaced log are not used, even if the worker has not run before the new
// segments are reconciled.
func TestReset(t *testing.T) {
	bubble.Test(t, func(t *testing.T) { // in a bubble, the worker does not run until the test blocks
		r, log, next := rand.New(rand.NewPCG(1, 2)), newModel(), newModel()
		for sequence := uint64(1); sequence <= 17; sequence++ { // the first ones get a merged file
			log.fill(r, sequence, 3, 4, nil)
			next.fill(r, sequence, 3, 4, nil)
		}
		s := openSet(t, vfs.NewMemory(), log)
		if err := s.Reconcile(log.segments, log.next-1); err != nil {
			t.Fatal(err)
		}
		settle(t, s)
		if err := s.Reset(); err != nil {
			t.Fatal(err)
		}
		log.ends, log.bytes, log.entries, log.segments, log.moments = next.ends, next.bytes, next.entries,
			next.segments, next.moments
		if err := s.Reconcile(log.segments, next.next-1); err != nil {
			t.Fatal(err)
		}
		log.check(t, s, 1)
		settle(t, s)
		log.check(t, s, 1)
	})
}

// TestBelongTo checks that the files of another log are removed, also after a crash, and that an index without a log ID
// gets one.
func TestBelongTo(t *testing.T) {
	fs, l := vfs.NewMemory(), newModel()
	l.fill(rand.New(rand.NewPCG(1, 2)), 1, 3, 4, nil)
	for _, c := range []struct {
		log      string
		rebuilds int
	}{{"", 1}, {"1", 1}, {"1", 1}, {"2", 2}, {"2", 2}} {
		s := openSet(t, fs, l)
		if c.log != "" { // legacy indexes have no log ID
			if err := s.BelongTo(c.log); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Reconcile(l.segments, l.next-1); err != nil {
			t.Fatal(err)
		}
		settle(t, s)
		l.check(t, s, 1)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if len(l.rebuilds) != c.rebuilds {
			t.Errorf("log %q: the index was made %d times, want %d", c.log, len(l.rebuilds), c.rebuilds)
		}
	}
}

package index

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/must"
	"github.com/duolog/duolog/internal/vfs"
)

// A sidecar that cannot be rewritten is served from memory while its old file remains. The runs of a leaf must then
// address the entries in memory, not those in the file.
func TestLeafRunsMatchEntriesOnFullDisk(t *testing.T) {
	l, fs := newModel(), vfs.NewFault(1)
	r := rand.New(rand.NewPCG(7, 7))
	for sequence := uint64(1); sequence <= 3; sequence++ {
		l.fill(r, sequence, 200, 10, nil)
	}
	build(t, fs, l)
	s := openSet(t, fs, l)
	must.OK(t, s.Reconcile(l.segments, l.next-1))
	check := func(inMemory bool) {
		t.Helper()
		leaves, err := s.Leaf(2)
		must.OK(t, err)
		if len(leaves) != 1 || leaves[0].InMemory() != inMemory {
			t.Fatalf("leaves %+v, want one with InMemory %t", leaves, inMemory)
		}
		got := map[uint64][]Entry{}
		must.OK(t, leaves[0].Runs(func(run Run) bool {
			must.OK(t, leaves[0].EachEntry(run, 0, func(e *Entry) bool {
				got[run.Queue] = append(got[run.Queue], *e)
				return true
			}))
			return true
		}))
		for queue, all := range l.entries {
			var want []Entry
			for _, e := range all {
				if e.sequence == 2 {
					want = append(want, e.Entry)
				}
			}
			if !slices.Equal(got[queue], want) {
				t.Errorf("queue %d: entries %+v, want %+v", queue, got[queue], want)
			}
		}
	}
	check(false)
	fs.Inject(vfs.Rule{Kind: vfs.OpCreate, Times: -1, Err: vfs.ErrNoSpace})
	if err := s.Renew(2); !errors.Is(err, vfs.ErrNoSpace) {
		t.Fatalf("Renew returned %v, want ErrNoSpace", err)
	}
	check(true)
}

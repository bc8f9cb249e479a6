package checkpoint

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// largeState publishes a checkpoint of a thousand records, and returns them.
func largeState(t *testing.T, s *Store) map[string]string {
	t.Helper()
	state := map[string]string{}
	for i := range 1000 {
		state[fmt.Sprintf("k%03d", i)] = strings.Repeat("v", 100)
	}
	must.OK(t, s.Write(Meta{Index: 1}, emitAll(state)))
	return state
}

func TestSmallChangesDoNotRewriteLargeState(t *testing.T) {
	fs := vfs.NewMemory()
	s := open(t, fs)
	want := largeState(t, s)
	first := s.Newest().runs[0]
	written := map[string]int64{}
	const rounds = 200
	for i := range rounds {
		gone, changed := fmt.Sprintf("k%03d", i), fmt.Sprintf("k%03d", 999-i)
		delete(want, gone)
		want[changed] = strings.Repeat("w", 100)
		must.OK(t, s.Write(Meta{Index: uint64(2 + i)}, emitAll(map[string]string{gone: "-", changed: want[changed]})))
		if i%50 == 0 {
			s = open(t, fs)
		}
		runs := s.Newest().runs
		if runs[0] != first || len(runs) > maxRuns {
			t.Fatalf("after %d changes the runs are %v; the first was %v", i+1, runs, first)
		}
		for _, r := range runs[1:] {
			written[r.name] = r.bytes
		}
		if got := contents(t, s.Newest()); !maps.Equal(got, want) {
			t.Fatalf("after %d changes there are %d records, want %d; %s is %q", i+1, len(got), len(want), gone,
				got[gone])
		}
	}
	var sum int64
	for _, bytes := range written {
		sum += bytes
	}
	if changes := int64(rounds * 120); sum > 6*changes {
		t.Errorf("%d bytes were written for %d bytes of changes", sum, changes)
	}
}

// The same key changes repeatedly, so the later runs never exceed the first.
func TestDeletedRecordsLeaveTheDisk(t *testing.T) {
	s := open(t, vfs.NewMemory())
	deletions := largeState(t, s)
	for key := range deletions {
		deletions[key] = "-"
	}
	must.OK(t, s.Write(Meta{Index: 2}, emitAll(deletions)))
	for i := range 110 {
		must.OK(t, s.Write(Meta{Index: uint64(3 + i)}, emitAll(map[string]string{"busy": strings.Repeat("x", 1000)})))
	}
	if first := s.Newest().runs[0]; first.records != 1 {
		t.Errorf("the first run has %d records, want the one that is left", first.records)
	}
}

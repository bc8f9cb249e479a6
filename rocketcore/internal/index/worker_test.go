package index

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// A reader triggers the rebuild of a corrupt sidecar, and retention drops the segment before the reader opens the new
// file.
func TestSegmentDroppedAfterRepair(t *testing.T) {
	s, err := Open(Config{FS: vfs.NewMemory(), Dir: "shard/index", UID: testUID, CacheBytes: 1 << 20, Files: 20,
		Rebuild: func(g Segment, _ uint64) (*Memory, error) { return NewMemory(g.Sequence, g.First), nil }})
	must.OK(t, err)
	defer func() { must.OK(t, s.Close()) }()
	s.Begin(1, 2, noLock{})
	s.Seal(1, 2, 11)
	must.OK(t, s.Settle(t.Context()))
	looks := 0
	err = s.with(Name{0, 1}, func(f *file) error {
		looks++
		if looks == 2 {
			s.Drop(2, nil)
		}
		return f.corruptf(reasonMissing)
	})
	if !IsGone(err) || looks != 2 {
		t.Errorf("after %d looks: %v, want that the segment is gone", looks, err)
	}
}

package diskspace

import (
	"errors"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

func TestState(t *testing.T) {
	tests := []struct {
		name                          string
		free, total, configured       int64
		level                         Level
		reserve, segmentBytes, pieces int64
	}{
		{"large and empty", 900 * gib, 1000 * gib, 0, Normal, 2 * gib, 256 * mib, 512 * mib},
		{"large, at the low watermark", 100 * gib, 1000 * gib, 0, Low, 2 * gib, 256 * mib, 512 * mib},
		{"large, at the high watermark", 50 * gib, 1000 * gib, 0, Full, 2 * gib, 256 * mib, 512 * mib},
		{"large, filled by another program", 80 * mib, 1000 * gib, 0, Critical, 2 * gib, 4 * mib, 16 * mib},
		{"configured reserve", 200 * gib, 1000 * gib, 300 * gib, Full, 300 * gib, 256 * mib, gib},
		{"tiny configured reserve", 900 * gib, 1000 * gib, 1, Normal, 1, 256 * mib, 512 * mib},
		{"medium, below the high watermark", 700 * mib, 10 * gib, 0, Low, 512 * mib, 32 * mib, 128 * mib},
		{"small and empty", 96 * mib, 96 * mib, 0, Normal, 12 * mib, mib, 3 * mib},
		{"small, near the reserve", 17 * mib, 96 * mib, 0, Low, 12 * mib, mib, 3 * mib},
		{"small, in the reserve", 35 * mib / 4, 96 * mib, 0, Full, 12 * mib, mib / 2, 2 * mib},
		{"exhausted", 0, 96 * mib, 0, Critical, 12 * mib, minBytes, minBytes},
	}
	for _, test := range tests {
		s := newState(test.free, test.total, Limits{LowPercent: 90, HighPercent: 95, Reserve: test.configured}, 3)
		if s.Level != test.level || s.Reserve != test.reserve || s.SegmentBytes(256*mib) != test.segmentBytes ||
			s.PieceBytes() != test.pieces {
			t.Errorf("%s: %+v, segments of %d bytes, pieces of %d", test.name, s, s.SegmentBytes(256*mib),
				s.PieceBytes())
		}
		if (s.Writable == 0) != (s.Level >= Full) {
			t.Errorf("%s: %d bytes are writable at level %d", test.name, s.Writable, s.Level)
		}
		if s.Level < Full && !s.FitsData(3*s.Window) {
			t.Errorf("%s: three windows of %d bytes do not fit", test.name, s.Window)
		}
	}
}

func TestWorkspaceLeavesFreeSpace(t *testing.T) {
	fs := vfs.NewFault(1)
	fs.SetCapacity(32 * mib)
	m := New(t.Context(), fs, ".", func() Limits { return Limits{LowPercent: 90, HighPercent: 95} })
	f, err := m.Workspace(fs).Create("pack")
	must.OK(t, err)
	block := make([]byte, 100<<10)
	for at := int64(0); err == nil; at += int64(len(block)) {
		_, err = f.WriteAt(block, at)
	}
	s := m.State()
	if !errors.Is(err, vfs.ErrNoSpace) || s.Level != Critical || s.Free < s.Reserve/16 || s.Free > s.Reserve/8 {
		t.Errorf("writing ended with %v in state %+v", err, s)
	}
	select {
	case <-m.LevelRose():
	default:
		t.Error("the rise of the level was not signalled")
	}
}

package rocketcore

import (
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// The backlog is the uncompacted records in closed segments, whether or not they are due for compaction.
func TestBacklog(t *testing.T) {
	cfg, q := testConfig(vfs.NewMemory()), testQueue(1, 0)
	policy := compacting()
	cfg.Retention = func(message.Queue) RetentionPolicy { return *policy }
	s := openStore(t, cfg)
	if err := s.Queues().Open(t.Context(), []message.Queue{q}); err != nil {
		t.Fatal(err)
	}
	var written []int64 // after each batch
	for _, step := range []struct {
		name             string
		ratio            float64
		key              string
		waiting, written int // batch numbers that bound the expected backlog
		left             bool
	}{
		{"one segment, which is open", 0, "a=1", 0, 0, false},
		{"a second one", 1, "b=1", 0, 1, false},
		{"a third one", 1, "b=2", 0, 2, false},
		{"all but the newest are compacted", 0, "c=1", 3, 3, false},
		{"records appended since then", 1, "c=2", 3, 4, true},
	} {
		policy.Compact.MinDirtyRatio = step.ratio
		mustAppend(t, s, Append{Queue: q, Batch: versions(1000, step.key)})
		b, err := s.Bounds(q)
		if err != nil {
			t.Fatal(err)
		}
		written = append(written, b.Written)
		if err := s.Compactor().Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
		upTo := func(batches int) int64 {
			if batches == 0 {
				return 0
			}
			return written[batches-1]
		}
		got, ok := s.Compactor().Backlog(q)
		if want := upTo(step.written) - upTo(step.waiting); !ok || got.Bytes != want || (got.Ratio > 0) != (want > 0) ||
			(got.Ratio > 0 && got.Ratio < 1) != step.left {
			t.Errorf("%s: %+v, %v; want %d bytes", step.name, got, ok, want)
		}
		if all := s.Compactor().Backlogs(); all.Ratio != got.Ratio || all.Failed != 0 || all.LastCheck.IsZero() {
			t.Errorf("%s: %+v", step.name, all)
		}
	}
	policy.Compact = nil
	if err := s.Compactor().Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, ok := s.Compactor().Backlog(q); ok {
		t.Errorf("of a queue that is not compacted any more: %+v", got)
	}
}

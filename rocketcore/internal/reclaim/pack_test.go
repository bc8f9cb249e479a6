package reclaim

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/raftlog"
)

func TestWorthPacking(t *testing.T) {
	for name, tc := range map[string]struct {
		unit unit
		want bool
	}{
		"all live":           {unit{bytes: 1000, live: 1000, longLived: true}, false},
		"almost enough dead": {unit{bytes: 1000, live: 751, longLived: true}, false},
		"a quarter dead":     {unit{bytes: 1000, live: 750, longLived: true}, true},
		"expires soon":       {unit{bytes: 1000, live: 10}, false},
		"all dead":           {unit{bytes: 1000}, true},
	} {
		if got := tc.unit.worthPacking(); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestLiveBytes(t *testing.T) {
	for name, tc := range map[string]struct {
		estimate liveEstimate
		packed   bool
		want     int64
	}{
		"a segment":               {liveEstimate{live: 390, batches: 10, written: 400}, false, 390},
		"a pack before a restart": {liveEstimate{live: 390, batches: 10}, true, 390},
		"a new pack":              {liveEstimate{live: 390, batches: 10, written: 400}, true, 1000},
		"a half expired pack":     {liveEstimate{live: 195, batches: 5, written: 400}, true, 500},
	} {
		if got := tc.estimate.liveBytes(&raftlog.SegmentInfo{Packed: tc.packed, Kept: 1000}); got != tc.want {
			t.Errorf("%s: %d live bytes, want %d", name, got, tc.want)
		}
	}
}

// A deleted record is gone after two successful passes, and failed passes count as overdue after one period.
func TestErasureStatus(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		feed, failure := &Feed{}, errors.New("pinned")
		e := NewEraser(New(Config{Feed: feed, Guard: &sync.Mutex{}}), EraserConfig{
			Delay: erasePasses * time.Hour, Dead: func() int64 { return 500 },
		})
		for i, step := range []struct {
			freed int64
			want  ErasureStatus
		}{
			{100, ErasureStatus{PendingBytes: 100}},
			{20, ErasureStatus{PendingBytes: 20}},
			{0, ErasureStatus{PendingBytes: 20, Failure: failure}},
			{900, ErasureStatus{PendingBytes: 500, Overdue: time.Hour, Failure: failure}},
			{0, ErasureStatus{PendingBytes: 500}},
			{0, ErasureStatus{}},
		} {
			feed.Freed(step.freed, false)
			e.record(feed.Total(), step.want.Failure)
			bubble.Sleep(time.Hour)
			if got := e.Status(); got != step.want {
				t.Errorf("after pass %d: %+v, want %+v", i, got, step.want)
			}
		}
	})
}

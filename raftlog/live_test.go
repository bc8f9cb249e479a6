package raftlog

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// TestFlushModeChangesAtRunTime checks that whether a replica is unclean after a machine crash depends on its flush
// mode at the time of the crash, not on the options of the next start.
func TestFlushModeChangesAtRunTime(t *testing.T) {
	for _, last := range []Flush{FlushAsync, FlushSync} {
		runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
			_, l := w.awaitLeader(t)
			n := w.followers()[0]
			follower, _ := n.running()
			for _, flush := range slices.Compact([]Flush{FlushAsync, last}) {
				w.write(t, l, 10, 10)
				must.OK(t, follower.Configure(Live{Flush: flush, SegmentBytes: follower.opt.SegmentBytes}))
			}
			acknowledged := follower.seg().Last()
			n.crash(vfs.DropUnsynced)
			again, err := prepare(n.config(n.disk, newSimMachine(w.ledger, n.id), n.life))
			if errors.Is(err, ErrUnclean) != (last == FlushAsync) {
				t.Fatalf("flushed in mode %s: %v", last, err)
			}
			if err == nil {
				if got := again.seg().Last(); got < acknowledged {
					t.Errorf("entry %d was acknowledged, %d is the last", acknowledged, got)
				}
				again.seg().Abandon()
			}
		})
	}
}

// TestSegmentSizeChangesAtRunTime checks that a new size applies from the next segment on, even if spare files have
// already been prepared.
func TestSegmentSizeChangesAtRunTime(t *testing.T) {
	fs := vfs.NewMemory()
	l, _ := openLone(t, fs)
	defer closeLog(t, l)
	fill := func(want int64) {
		t.Helper()
		began := len(l.seg().Segments())
		for len(l.seg().Segments()) < began+3 {
			mustPropose(t, l, set("key", strings.Repeat("x", 5000)))
		}
		if s := l.seg().Segments(); s[len(s)-1].FileBytes != want {
			t.Errorf("%+v, want a file of %d bytes", s[len(s)-1], want)
		}
	}
	fill(64 << 10)
	for _, size := range []int64{200_000, 64 << 10} {
		must.OK(t, l.Configure(Live{SegmentBytes: size}))
		fill(wholeBlocks(size))
	}
	if err := l.Configure(Live{SegmentBytes: 1}); err == nil {
		t.Error("segments of one byte are taken")
	}
}

// TestSnapshotRateChangesAtRunTime checks that a new rate limit applies to downloads in progress.
func TestSnapshotRateChangesAtRunTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, _ := openLone(t, vfs.NewMemory())
		defer closeLog(t, l)
		copying := &throttle{perSecond: &l.pullRate}
		for _, test := range []struct {
			perSecond int64
			want      time.Duration
		}{{1 << 20, 4 * time.Second}, {4 << 20, time.Second}, {-1, 0}} {
			must.OK(t, l.Configure(Live{SnapshotBytesPerSecond: test.perSecond}))
			began := time.Now()
			copying.spend(4 << 20)
			if err := copying.wait(nil); err != nil || time.Since(began) != test.want {
				t.Errorf("4 MiB at %d bytes a second take %v, want %v (%v)", test.perSecond, time.Since(began),
					test.want, err)
			}
		}
	})
}

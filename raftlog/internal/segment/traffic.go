package segment

import (
	"sync/atomic"
	"time"
)

const (
	// trafficWindow is how long the log is watched for one decision.
	trafficWindow = 100 * time.Millisecond
	// directRate is from how many bytes a second on direct writes pay. Below it the page cache costs little. A disk that is slower brings
	// the log below it, and so back to the page cache.
	directRate = 100e6
	// Each direct write waits for the device, so writes have to be large on average: directWrite if a sync follows them anyway, which is taken
	// to be so from one sync in syncedShare writes on, and else unsyncedWrite.
	directWrite   = 128 << 10
	unsyncedWrite = 768 << 10
	syncedShare   = 4
	// Readers lag when they take more than one part in laggingShare of what is written from further back than the ring reaches. The page cache
	// then gets everything until they have not done so for laggingPause.
	laggingShare = 8
	laggingPause = 2 * time.Second
)

// traffic decides whether the log is written past the page cache: while it grows fast, by large writes, and no reader would miss the cache.
type traffic struct {
	lagging atomic.Int64 // bytes that were read in this window from further back than the ring reaches
	syncs   atomic.Int64 // in this window

	// Owned by the holder of Log.writeMu.
	began         time.Time // this window
	bytes, writes int64
	paused        time.Time // until
	direct        bool
}

// write counts a write, and says whether it shall be a direct one.
func (t *traffic) write(now time.Time, bytes int64) bool {
	if took := now.Sub(t.began); took >= trafficWindow || took < 0 {
		fast := took > 0 && float64(t.bytes) >= directRate*took.Seconds()
		if lagging := t.lagging.Swap(0); fast && lagging > t.bytes/laggingShare {
			t.pause(now)
		}
		paused := now.Before(t.paused) && t.paused.Sub(now) <= laggingPause // else the clock was set back
		large := int64(directWrite)
		if t.syncs.Swap(0)*syncedShare < t.writes {
			large = unsyncedWrite
		}
		t.direct = fast && !paused && t.bytes >= t.writes*large
		t.began, t.bytes, t.writes = now, 0, 0
	}
	t.bytes += bytes
	t.writes++
	return t.direct
}

// pause leaves everything to the page cache for laggingPause.
func (t *traffic) pause(now time.Time) { t.paused, t.direct = now.Add(laggingPause), false }

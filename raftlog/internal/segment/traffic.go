package segment

import (
	"sync/atomic"
	"time"
)

const (
	// trafficWindow is the measurement interval for one decision.
	trafficWindow = 100 * time.Millisecond
	// directRate is the write rate, in bytes per second, from which direct I/O pays off. Below it the page cache is
	// cheap. A slower disk pushes the rate below it, which returns the log to the page cache.
	directRate = 100e6
	// Each direct write waits for the device, so writes must be large on average: directWrite if a sync follows them
	// anyway, which is assumed from one sync per syncedShare writes, and otherwise unsyncedWrite.
	directWrite   = 128 << 10
	unsyncedWrite = 768 << 10
	syncedShare   = 4
	// Readers count as lagging when their reads from beyond the ring exceed 1/laggingShare of the bytes written. All
	// writes then use the page cache until no reader has lagged for laggingPause.
	laggingShare = 8
	laggingPause = 2 * time.Second
)

// traffic decides whether the log uses direct I/O: while it grows fast, with large writes, and no reader needs the page
// cache.
type traffic struct {
	lagging atomic.Int64 // bytes read from beyond the ring in this window
	syncs   atomic.Int64 // in this window

	// Owned by the holder of Log.writeMu.
	began         time.Time // start of this window
	bytes, writes int64
	paused        time.Time // end of the pause
	direct        bool
}

// write records a write and reports whether it should use direct I/O.
func (t *traffic) write(now time.Time, bytes int64) bool {
	if took := now.Sub(t.began); took >= trafficWindow || took < 0 {
		fast := took > 0 && float64(t.bytes) >= directRate*took.Seconds()
		if lagging := t.lagging.Swap(0); fast && lagging > t.bytes/laggingShare {
			t.pause(now)
		}
		// a longer pause means that the clock was set back
		paused := now.Before(t.paused) && t.paused.Sub(now) <= laggingPause
		large := int64(directWrite)
		if t.syncs.Swap(0)*syncedShare < t.writes {
			large = unsyncedWrite
		}
		t.direct = fast && !paused && t.bytes >= t.writes*large
		t.began = now
		t.bytes = 0
		t.writes = 0
	}
	t.bytes += bytes
	t.writes++
	return t.direct
}

// pause disables direct I/O for laggingPause.
func (t *traffic) pause(now time.Time) { t.paused, t.direct = now.Add(laggingPause), false }

// Package recovery reports the progress of opening a log. A log that was not closed cleanly is verified from the newest
// checkpoint on, and then replayed.
package recovery

import (
	"sync/atomic"

	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Tracker follows one call of raftlog.Open. The zero value is ready for use.
type Tracker struct {
	// Verification is advanced by the log while it verifies its segments.
	Verification segment.VerifyProgress

	replay atomic.Pointer[replay] // set when verification is complete
}

type replay struct {
	from          entry.Index // applied index at the start
	applied, last func() entry.Index
}

// Progress is the progress of a log's recovery.
type Progress struct {
	Checked, Bytes   int64 // log bytes verified, and total
	Applied, Entries int64 // entries replayed, and total; set once verification is complete
}

// Progress returns the current progress. It may be called from any goroutine.
func (t *Tracker) Progress() (p Progress) {
	p.Checked, p.Bytes = t.Verification.Bytes()
	if r := t.replay.Load(); r != nil {
		last := r.last()
		p.Checked = p.Bytes
		p.Entries = int64(last - min(r.from, last))
		p.Applied = min(int64(r.applied()-r.from), p.Entries)
	}
	return p
}

// BeginReplay records that the log's files are open and its state machine is restored from the checkpoint. The
// functions return the log's last applied and last stored entry.
func (t *Tracker) BeginReplay(applied, last func() entry.Index) {
	t.replay.Store(&replay{from: applied(), applied: applied, last: last})
}

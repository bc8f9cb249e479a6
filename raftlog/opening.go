package raftlog

import (
	"sync/atomic"

	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Opening reports the progress of Open. A log that was not closed cleanly is verified from the newest checkpoint on,
// and then replayed. The zero value is ready for use as Config.Opening.
type Opening struct {
	checking segment.VerifyProgress
	log      atomic.Pointer[Log] // set when verification is complete
	from     atomic.Uint64       // applied index at the start of the replay
}

// Recovery is the progress of a log's recovery.
type Recovery struct {
	Checked, Bytes   int64 // log bytes verified, and total
	Applied, Entries int64 // entries replayed, and total; set once verification is complete
}

// Recovery returns the current progress. It may be called from any goroutine.
func (o *Opening) Recovery() (r Recovery) {
	r.Checked, r.Bytes = o.checking.Bytes()
	if l := o.log.Load(); l != nil {
		r.Checked = r.Bytes
		from := o.from.Load()
		r.Entries = int64(l.seg().Last() - min(from, l.seg().Last()))
		r.Applied = min(int64(l.applied.Load()-from), r.Entries)
	}
	return r
}

// markVerified records that a log's files are open and its state machine is restored from the checkpoint.
func (o *Opening) markVerified(l *Log) {
	if o != nil {
		o.from.Store(l.applied.Load())
		o.log.Store(l)
	}
}

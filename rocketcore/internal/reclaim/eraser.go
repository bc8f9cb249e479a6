package reclaim

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/duolog/duolog/raftlog"
)

// Deleted records share segments and packs with retained ones, which may be kept for ever. Each replica therefore
// erases them in periodic passes. One pass closes the open segment, and the next one copies the retained records out of
// it, so a record is gone two periods after its deletion. A recycled file can keep it for a third. The newest entries
// stay in the log, so that a replica that lags a little needs no snapshot.

const (
	// erasePasses is the number of periods in EraserConfig.Delay.
	erasePasses = 4
	// eraseRetry is the longest delay after a failed pass, and before an overdue pass at startup.
	eraseRetry = 5 * time.Minute
)

// EraserConfig holds the settings of an Eraser.
type EraserConfig struct {
	// Delay is the time within which deleted records leave the disk.
	Delay time.Duration
	// Dead estimates the bytes of deleted records in the log, and DeadInClosed those in its closed files.
	Dead, DeadInClosed func() int64
	Logger             *slog.Logger
}

// Eraser runs the passes of one replica.
type Eraser struct {
	cfg       EraserConfig
	log       *raftlog.Log
	reclaimer *Reclaimer

	mu sync.Mutex
	// erased and closed are the shard's freed bytes when the last two successful passes began.
	erased, closed int64
	failingSince   time.Time
	failure        error
}

// NewEraser returns an Eraser for the shard of a Reclaimer.
func NewEraser(r *Reclaimer, cfg EraserConfig) *Eraser {
	return &Eraser{cfg: cfg, log: r.cfg.Log, reclaimer: r}
}

// ErasureStatus describes the deleted records that are still in a replica's log.
type ErasureStatus struct {
	// PendingBytes estimates their size.
	PendingBytes int64
	// Overdue is the time by which failed passes may have exceeded the erase delay. Failure is the last error.
	Overdue time.Duration
	Failure error
}

// Status returns the state of erasure on this replica.
func (e *Eraser) Status() ErasureStatus {
	freed := e.reclaimer.freed()
	dead := e.cfg.Dead()
	e.mu.Lock()
	defer e.mu.Unlock()
	status := ErasureStatus{PendingBytes: min(max(freed-e.erased, 0), dead), Failure: e.failure}
	if e.failure != nil {
		status.Overdue = max(time.Since(e.failingSince)-e.cfg.Delay/erasePasses, 0)
	}
	return status
}

// Run runs passes until ctx is done. It requires a positive delay.
func (e *Eraser) Run(ctx context.Context) {
	period := e.cfg.Delay / erasePasses
	retry := min(period, eraseRetry)
	// The time of the last pass is not stored. A restart repeats it, unless the whole log is younger than a period.
	now := e.log.LogTime()
	age := time.Duration(now-cmp.Or(e.log.Segments()[0].FirstTime, now)) * time.Millisecond
	unknown := -e.cfg.DeadInClosed()
	e.mu.Lock()
	e.erased, e.closed = unknown, 0
	e.mu.Unlock()
	timer := time.NewTimer(min(max(period-age, retry), period))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		began, freed := time.Now(), e.reclaimer.freed()
		err := e.erase(ctx, e.log.LogTime()-period.Milliseconds()/2)
		e.record(freed, err)
		if err == nil {
			timer.Reset(max(period-time.Since(began), retry))
			continue
		}
		if ctx.Err() == nil {
			e.cfg.Logger.Warn("cannot erase deleted records, will retry", "err", err)
		}
		timer.Reset(retry)
	}
}

func (e *Eraser) record(freed int64, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err == nil {
		e.erased, e.closed = e.closed, freed
	} else if e.failure == nil {
		e.failingSince = time.Now()
	}
	e.failure = err
}

// erase is one pass. It removes the deleted records that were appended before a log time.
func (e *Eraser) erase(ctx context.Context, before int64) error {
	// The spare files go first, so that the next segment does not begin with their content. The last step repeats this
	// one, and reports its error.
	_ = e.log.EraseUnused()
	closeErr := e.log.CloseSegment()
	if err := e.reclaimer.cfg.Index.Settle(ctx); err != nil {
		return err
	}
	packErr := e.reclaimer.Erase(ctx, before)
	return cmp.Or(packErr, closeErr, e.log.EraseUnused())
}

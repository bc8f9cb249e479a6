package rocketcore

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// Deleted records share segments and packs with retained ones, which may be kept for ever. Each replica therefore
// erases them in periodic passes. One pass closes the open segment, and the next one copies the retained records out of
// it, so a record is gone two periods after its deletion. A recycled file can keep it for a third. The newest entries
// stay in the log, so that a replica that lags a little needs no snapshot.

const (
	// erasePasses is the number of periods in Options.EraseDelay.
	erasePasses = 4
	// eraseRetry is the longest delay after a failed pass, and before an overdue pass at startup.
	eraseRetry = 5 * time.Minute
)

// erasure is the progress of the passes.
type erasure struct {
	mu sync.Mutex
	// erased and closed are the shard's freed bytes when the last two successful passes began.
	erased, closed int64
	failingSince   time.Time
	failure        error
}

// ErasureStatus describes the deleted records that are still in a replica's log.
type ErasureStatus struct {
	// PendingBytes estimates their size.
	PendingBytes int64
	// Overdue is the time by which failed passes may have exceeded Options.EraseDelay. Failure is the last error.
	Overdue time.Duration
	Failure error
}

// ErasureStatus returns the state of erasure on this replica.
func (s *Store) ErasureStatus() ErasureStatus {
	freed := s.freedBytes()
	dead := max(s.Space().LogBytes()-s.machine.retainedBytes(), 0)
	e := &s.erasure
	e.mu.Lock()
	defer e.mu.Unlock()
	status := ErasureStatus{PendingBytes: min(max(freed-e.erased, 0), dead), Failure: e.failure}
	if e.failure != nil {
		status.Overdue = max(time.Since(e.failingSince)-s.options.EraseDelay/erasePasses, 0)
	}
	return status
}

func (s *Store) freedBytes() int64 {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return s.machine.space.Total()
}

func (s *Store) eraseLoop() {
	period := s.options.EraseDelay / erasePasses
	retry := min(period, eraseRetry)
	// The time of the last pass is not stored. A restart repeats it, unless the whole log is younger than a period.
	age := time.Duration(s.Now()-cmp.Or(s.log.Segments()[0].FirstTime, s.Now())) * time.Millisecond
	unknown := -s.Space().Dropped()
	s.erasure.mu.Lock()
	s.erasure.erased, s.erasure.closed = unknown, 0
	s.erasure.mu.Unlock()
	timer := time.NewTimer(min(max(period-age, retry), period))
	defer timer.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-timer.C:
		}
		began, freed := time.Now(), s.freedBytes()
		err := s.erase(s.ctx, s.Now()-period.Milliseconds()/2)
		s.erasure.record(freed, err)
		if err == nil {
			timer.Reset(max(period-time.Since(began), retry))
			continue
		}
		if s.ctx.Err() == nil {
			s.logger.Warn("cannot erase deleted records, will retry", "err", err)
		}
		timer.Reset(retry)
	}
}

func (e *erasure) record(freed int64, err error) {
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
func (s *Store) erase(ctx context.Context, before int64) error {
	// The spare files go first, so that the next segment does not begin with their content. The last step repeats this
	// one, and reports its error.
	_ = s.log.EraseUnused()
	closeErr := s.log.CloseSegment()
	if err := s.machine.index.Settle(ctx); err != nil {
		return err
	}
	packErr := s.reclaimer.Erase(ctx, before)
	return cmp.Or(packErr, closeErr, s.log.EraseUnused())
}

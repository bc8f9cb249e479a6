package rocketcore

import (
	"errors"

	"github.com/duolog/duolog/internal/ticks"
)

// housekeepingLoop is the goroutine that runs retention, frees segments and expires idle producers.
func (s *Store) housekeepingLoop() {
	retention := ticks.NewPulse(s.limits.Load().RetentionInterval)
	defer func() { retention.Stop() }()
	producers := ticks.NewPulse(s.options.ProducerInterval)
	defer producers.Stop()
	for {
		var err error
		select {
		case <-s.ctx.Done():
			return
		case <-retention.C:
			err = s.space.Retain(s.ctx)
			retention.Next()
		case <-s.retention.wake:
			err = s.retention.trimExpired(s.ctx)
		case <-s.limitsChanged:
			if now := s.limits.Load().RetentionInterval; now != retention.Interval() {
				retention.Stop()
				retention = ticks.NewPulse(now)
			}
		case <-s.machine.space.Wanted:
			err = s.reclaimer.Free()
		case <-producers.C:
			err = s.queues.expireProducers(s.ctx)
			producers.Next()
		}
		if err != nil && s.ctx.Err() == nil && !errors.Is(err, ErrNotLeader) {
			s.logger.Warn("housekeeping failed, will retry", "err", err)
		}
	}
}

package rocketcore

import (
	"errors"
	"math/rand/v2"
	"time"
)

// housekeepingLoop is the goroutine that runs retention, frees segments and expires idle producers.
func (s *Store) housekeepingLoop() {
	retention := newPulse(s.limits.Load().RetentionInterval)
	defer func() { retention.stop() }()
	producers := newPulse(s.options.ProducerInterval)
	defer producers.stop()
	for {
		var err error
		select {
		case <-s.ctx.Done():
			return
		case <-retention.c:
			err = s.space.Retain(s.ctx)
			retention.next()
		case <-s.retention.wake:
			err = s.retention.trimExpired(s.ctx)
		case <-s.limitsChanged:
			if now := s.limits.Load().RetentionInterval; now != retention.interval {
				retention.stop()
				retention = newPulse(now)
			}
		case <-s.machine.space.Wanted:
			err = s.reclaimer.Free()
		case <-producers.c:
			err = s.queues.expireProducers(s.ctx)
			producers.next()
		}
		if err != nil && s.ctx.Err() == nil && !errors.Is(err, ErrNotLeader) {
			s.logger.Warn("housekeeping failed, will retry", "err", err)
		}
	}
}

// pulse is a periodic timer with 10% jitter, so that shards do not work in lockstep.
type pulse struct {
	c        <-chan time.Time
	timer    *time.Timer
	interval time.Duration
}

func newPulse(interval time.Duration) *pulse {
	p := &pulse{interval: interval}
	if interval > 0 {
		p.timer = time.NewTimer(p.spread())
		p.c = p.timer.C
	}
	return p
}

func (p *pulse) spread() time.Duration {
	return p.interval - p.interval/20 + time.Duration(rand.Int64N(int64(p.interval)/10+1))
}

func (p *pulse) next() { p.timer.Reset(p.spread()) }

func (p *pulse) stop() {
	if p.timer != nil {
		p.timer.Stop()
	}
}

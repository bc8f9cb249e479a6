package ticks

import (
	"math/rand/v2"
	"time"
)

// Pulse is a periodic timer with 10% jitter, so that tasks with the same interval do not work in lockstep.
type Pulse struct {
	// C receives one tick, after which the caller calls Next or Reset. It is nil if the interval is not positive.
	C        <-chan time.Time
	timer    *time.Timer
	interval time.Duration
}

// NewPulse starts a Pulse. The caller must stop it.
func NewPulse(interval time.Duration) *Pulse {
	p := &Pulse{interval: interval}
	if interval > 0 {
		p.timer = time.NewTimer(p.spread())
		p.C = p.timer.C
	}
	return p
}

func (p *Pulse) spread() time.Duration {
	return p.interval - p.interval/20 + time.Duration(rand.Int64N(int64(p.interval)/10+1))
}

// Interval returns the mean time between ticks.
func (p *Pulse) Interval() time.Duration { return p.interval }

// Next schedules the next tick after about one interval, which must be positive.
func (p *Pulse) Next() { p.timer.Reset(p.spread()) }

// Reset is Next with an exact delay.
func (p *Pulse) Reset(delay time.Duration) { p.timer.Reset(delay) }

// Stop cancels the next tick.
func (p *Pulse) Stop() {
	if p.timer != nil {
		p.timer.Stop()
	}
}

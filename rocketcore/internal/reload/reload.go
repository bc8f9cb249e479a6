// Package reload is the loop that the group and transaction coordinators share. A coordinator decides from state in
// memory and never rolls it back: after a failed write, it discards the state and loads it from the shard again.
package reload

import (
	"context"
	"time"

	"github.com/duolog/duolog/internal/notify"
)

const (
	// Interval is the pause after a failed load.
	Interval = time.Second
	// Timeout limits a load's wait for the entries that were committed in earlier terms.
	Timeout = 10 * time.Second
)

// Loop keeps the state of one coordinator loaded.
type Loop struct {
	failed func(error)
	retry  notify.Signal
}

// New returns a loop that passes the errors of loads to failed, except those after the end of the leadership.
func New(failed func(error)) *Loop { return &Loop{failed: failed, retry: notify.NewSignal()} }

// Run loads the state and serves it, again and again until ctx is done. serve returns when the state is discarded.
func (l *Loop) Run(ctx context.Context, load func() (serve func(), err error)) {
	for ctx.Err() == nil {
		serve, err := load()
		if err == nil {
			serve()
			continue
		}
		if ctx.Err() == nil {
			l.failed(err)
		}
		select {
		case <-ctx.Done():
		case <-l.retry:
		case <-time.After(Interval):
		}
	}
}

// Retry ends the current or next pause, because a request needs the state. It never blocks.
func (l *Loop) Retry() { l.retry.Notify() }

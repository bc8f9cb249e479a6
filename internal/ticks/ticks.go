// Package ticks provides an iterator and a timer for periodic work.
package ticks

import (
	"context"
	"iter"
	"time"
)

// Every yields after each interval until ctx is done. While the loop body runs, one tick is buffered and further ones
// are dropped.
func Every(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-ticker.C:
				if ctx.Err() != nil || !yield(now) {
					return
				}
			}
		}
	}
}

package cleaner

import (
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// While no processor is idle, a cleaner thread is throttled, less with each minute. It speeds up again when a processor
// is idle.
func TestCleanerYieldsToClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		left, looked, worked := 0., time.Now(), time.Duration(0) // idle processors; last sample time; work since then
		c := NewPool(PoolOptions{IdleProcessors: func() float64 {
			own := worked.Seconds() / time.Since(looked).Seconds()
			looked, worked = time.Now(), 0
			return max(left-own, 0)
		}})
		c.reserve = idleReserve(1)
		thread, err := c.begin(t.Context())
		must.OK(t, err)
		defer thread.end()
		for _, step := range []struct{ left, least, most float64 }{ // expected duty cycle
			{2, .95, 1}, {0, .06, .1}, {.3, .06, .08}, {0, .12, .14}, {0, .12, .14}, {.75, .45, .55}, {1, .7, .8},
			{4, .95, 1}, {0, .25, .35},
		} {
			left = step.left
			began, all := time.Now(), time.Duration(0)
			for time.Since(began) < 20*time.Second {
				time.Sleep(time.Millisecond) // simulated work
				worked, all = worked+time.Millisecond, all+time.Millisecond
				must.OK(t, thread.pay(t.Context(), 1<<16))
			}
			if share := all.Seconds() / time.Since(began).Seconds(); share < step.least || share > step.most {
				t.Errorf("where others leave %v processors it works for %.3f of its time", step.left, share)
			}
		}
	})
}

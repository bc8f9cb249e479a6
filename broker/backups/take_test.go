package backups

import (
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

func TestRateLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		throttle := RateLimit(1 << 20)
		read := func(bytes int64) time.Duration {
			began := time.Now()
			for bytes > 0 {
				allowed, err := throttle(t.Context(), bytes)
				must.OK(t, err)
				bytes -= allowed
			}
			return time.Since(began)
		}
		for range 2 { // idle time must not allow a burst
			if took := read(10 << 20); took != 10*time.Second-time.Second/4 {
				t.Errorf("10 MiB took %v", took)
			}
			time.Sleep(time.Minute)
		}
	})
}

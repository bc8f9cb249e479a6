package scrub

import (
	"log/slog"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

func TestScrubberKeepsItsRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := config.Options{Storage: config.StorageOptions{Scrub: config.ScrubOptions{BytesPerSecond: 1 << 20}}}
		s := New(func() *config.Options { return &o }, slog.New(slog.DiscardHandler), metrics.New())
		began := time.Now()
		for _, size := range []int{4 << 10, 1 << 20} {
			for range 5 << 20 / size {
				must.OK(t, s.throttle(t.Context(), size))
			}
		}
		if took := time.Since(began); took != 10*time.Second {
			t.Errorf("10 MiB at 1 MiB/s take %v", took)
		}
	})
}

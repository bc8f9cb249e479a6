package reload

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

func TestLoadTimes(t *testing.T) {
	const served, never = 300 * time.Millisecond, time.Hour
	failure := errors.New("no quorum")
	for _, c := range []struct {
		name     string
		first    error // the result of the first load; the second ends the leadership
		retryAt  time.Duration
		second   time.Duration
		reported []error
	}{
		{"discarded state is reloaded at once", nil, never, served, nil},
		{"failed load is repeated after a pause", failure, never, Interval, []error{failure}},
		{"request ends the pause", failure, Interval / 4, Interval / 4, []error{failure}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var reported []error
				loop := New(func(err error) { reported = append(reported, err) })
				defer time.AfterFunc(c.retryAt, loop.Retry).Stop()
				began := time.Now()
				var loads []time.Duration
				loop.Run(ctx, func() (func(), error) {
					loads = append(loads, time.Since(began))
					if len(loads) == 1 {
						return func() { time.Sleep(served) }, c.first
					}
					cancel()
					return nil, ctx.Err()
				})
				if !slices.Equal(loads, []time.Duration{0, c.second}) || !slices.Equal(reported, c.reported) {
					t.Errorf("loads at %v, reported errors %v", loads, reported)
				}
			})
		})
	}
}

package ticks

import (
	"context"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

// TestEvery checks that one tick is buffered, further ones are dropped, and none follows cancellation.
func TestEvery(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		began := time.Now()
		var came []time.Duration
		for range Every(ctx, time.Second) {
			came = append(came, time.Since(began))
			switch len(came) {
			case 1:
				<-time.After(2500 * time.Millisecond)
			case 4:
				<-time.After(time.Second) // the next tick is already pending
				cancel()
			}
		}
		want := []time.Duration{1000, 3500, 4000, 5000}
		if len(came) != len(want) {
			t.Fatalf("ticks came after %v, want %v ms", came, want)
		}
		for i := range want {
			if came[i] != want[i]*time.Millisecond {
				t.Errorf("ticks came after %v, want %v ms", came, want)
			}
		}
	})
}

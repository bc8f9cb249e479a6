package group

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

func TestAwaitFollower(t *testing.T) {
	const limit = time.Minute
	tests := []struct {
		name     string
		followed bool
		apply    time.Duration // how long the follower takes to apply a change
		want     time.Duration
	}{
		{"no follower", false, 0, 0},
		{"fast follower", true, 0, 0},
		{"slow follower", true, 300 * time.Millisecond, 300 * time.Millisecond},
		{"stalled follower", true, 2 * limit, limit},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				list := NewClients(1)
				if test.followed {
					go NewFollower().Follow(t.Context(), list.After, func(changed []Client) {
						if len(changed) == 0 {
							return
						}
						select {
						case <-time.After(test.apply):
						case <-t.Context().Done():
						}
					})
				}
				synctest.Wait()

				start := time.Now()
				list.Set(Client{ID: "c", Details: []byte("{}")})
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				list.AwaitFollower(ctx)
				if waited := time.Since(start); waited != test.want {
					t.Errorf("waited %v, want %v", waited, test.want)
				}
			})
		})
	}
}

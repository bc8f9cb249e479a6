package main

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

func TestDuplicateSignalDoesNotForceExit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, signal := context.WithCancel(t.Context())
		var kills atomic.Bool
		allowForcedExit(ctx, func() { kills.Store(true) })
		time.Sleep(time.Minute)
		signal()
		time.Sleep(100 * time.Millisecond)
		if kills.Load() {
			t.Error("a duplicate of the first signal would kill the process")
		}
		time.Sleep(time.Second)
		if !kills.Load() {
			t.Error("a second signal would be ignored")
		}
	})
}

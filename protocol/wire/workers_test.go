package wire

import (
	"runtime"
	"sync"
	"testing"
)

// Every task starts immediately, however many are running. The pool keeps some idle goroutines, shrinks over time, and
// has none after it stops.
func TestWorkers(t *testing.T) {
	var c workers
	for range 3 {
		var all, done sync.WaitGroup
		const many = 2 * maxIdle
		all.Add(many)
		done.Add(many)
		for range many {
			c.run(func() {
				all.Done()
				all.Wait() // until all tasks run concurrently
				done.Done()
			})
		}
		done.Wait()
		for idle := 0; idle < maxIdle; runtime.Gosched() {
			c.mu.Lock()
			idle = len(c.idle)
			c.mu.Unlock()
		}
	}
	for range 2 * shrinkRuns { // sequentially
		done := make(chan struct{})
		c.run(func() { close(done) })
		<-done
	}
	c.mu.Lock()
	if len(c.idle) > maxIdle/10 {
		t.Errorf("%d goroutines wait long after the burst that needed them", len(c.idle))
	}
	c.mu.Unlock()
	c.stop()
	if len(c.idle) > 0 {
		t.Errorf("%d goroutines wait after the end", len(c.idle))
	}
}

package bubble

import (
	"sync"
	"testing"
	"time"
)

// TestTimersDueAtOnce crashes under the race detector if two processors run the timers.
func TestTimersDueAtOnce(t *testing.T) {
	Test(t, func(*testing.T) {
		var waiting sync.WaitGroup
		for range 4 {
			waiting.Go(func() {
				for range 5000 {
					<-time.After(0)
				}
			})
		}
		waiting.Wait()
	})
}

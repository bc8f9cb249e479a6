// Package diskactivity times the writes and syncs on a disk, so that a node can detect a slow or blocked one.
package diskactivity

import (
	"slices"
	"sync"
	"time"
)

// Tracker times the writes and syncs on one disk, whose logs share it. The zero value is ready for use.
type Tracker struct {
	mu       sync.Mutex  // guards the fields below; never held during an operation
	running  []time.Time // start times of the operations in progress, oldest first
	syncs    int
	syncTime time.Duration
}

// Track runs a file operation, and counts it as in progress meanwhile.
func (a *Tracker) Track(operation func() error) error {
	a.mu.Lock()
	start := time.Now()
	a.running = append(a.running, start)
	a.mu.Unlock()
	err := operation()
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.IndexFunc(a.running, start.Equal)
	a.running = slices.Delete(a.running, i, i+1)
	return err
}

// Sync is Track for a sync, whose duration it also records.
func (a *Tracker) Sync(sync func() error) error {
	start := time.Now()
	if err := a.Track(sync); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.syncs++
	a.syncTime += time.Since(start)
	return nil
}

// Blocked returns the age of the oldest operation in progress, or 0.
func (a *Tracker) Blocked() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.running) == 0 {
		return 0
	}
	return time.Since(a.running[0])
}

// TakeSyncTime returns the mean duration of the syncs since the previous call, and false if there were none.
func (a *Tracker) TakeSyncTime() (time.Duration, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.syncs == 0 {
		return 0, false
	}
	mean := a.syncTime / time.Duration(a.syncs)
	a.syncs, a.syncTime = 0, 0
	return mean, true
}

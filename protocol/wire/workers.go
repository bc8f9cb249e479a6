package wire

import (
	"slices"
	"sync"
)

// workers is a pool of goroutines for short tasks, such as waiting for a response. Goroutines are reused because
// growing a new goroutine's stack costs more than most tasks. Goroutines that only a burst needed exit later.
type workers struct {
	working sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	idle  []chan func()
	ended bool
	runs  int // runs since the last shrink
	spare int // minimum number of idle goroutines since then, excluding the one about to be used
}

// maxIdle limits the idle goroutines of a listener.
const maxIdle = 256

// shrinkRuns is the number of runs after which a goroutine that stayed idle is stopped.
const shrinkRuns = 1 << 14

func (w *workers) run(f func()) {
	w.mu.Lock()
	w.shrink()
	if n := len(w.idle); n > 0 {
		latest := w.idle[n-1] // its stack is most likely to be cached
		w.idle = w.idle[:n-1]
		w.mu.Unlock()
		latest <- f
		return
	}
	w.mu.Unlock()
	w.working.Add(1)
	go w.work(f)
}

// shrink stops the goroutines that stayed idle for the last shrinkRuns runs. The caller must hold mu.
func (w *workers) shrink() {
	w.spare = min(w.spare, max(len(w.idle)-1, 0))
	w.runs++
	if w.runs < shrinkRuns {
		return
	}
	for _, next := range w.idle[:w.spare] {
		close(next)
	}
	w.idle = slices.Delete(w.idle, 0, w.spare)
	w.runs, w.spare = 0, len(w.idle)
}

func (w *workers) work(f func()) {
	defer w.working.Done()
	next := make(chan func(), 1)
	for f != nil {
		f()
		f = w.awaitTask(next)
	}
}

// awaitTask waits for the next task. It returns nil if the goroutine should exit.
func (w *workers) awaitTask(next chan func()) func() {
	w.mu.Lock()
	if w.ended || len(w.idle) == maxIdle {
		w.mu.Unlock()
		return nil
	}
	w.idle = append(w.idle, next)
	w.mu.Unlock()
	return <-next
}

// stop stops all goroutines. No tasks may be submitted afterwards.
func (w *workers) stop() {
	w.mu.Lock()
	w.ended = true
	for _, next := range w.idle {
		close(next)
	}
	w.idle = nil
	w.mu.Unlock()
	w.working.Wait()
}

package memory

import (
	"runtime"
	"slices"
	"sync"
)

// Idle small buffers are kept in one sync.Pool per class. That would retain too many large ones: one per processor and
// class, and in each class as many as were ever in use at once, while a client's request sizes drift through all
// classes.

const (
	// largeFrom is the first class of large buffers: 256 KiB.
	largeFrom = 4 * 9
	// largerBy is how many classes above the requested one a large buffer may be, so that at most half of it is unused.
	largerBy = 3
	// spareBytes is the size of idle large buffers that may be kept even when none of them fits a request.
	spareBytes = 8 << 20
)

var (
	small [largeFrom]sync.Pool
	large largePool
)

// take returns an idle buffer for a class, or nil.
func take(class int) *buffer {
	if class >= largeFrom {
		return large.take(class)
	}
	p, _ := small[class].Get().(*buffer)
	return p
}

func put(p *buffer) {
	if p.class >= largeFrom {
		large.put(p)
		return
	}
	small[p.class].Put(p)
}

// largePool holds the idle large buffers of all processors. As in a sync.Pool, a buffer that stays idle for a whole GC
// cycle is dropped. Collections are rare while all buffers come from the pool, so allocating a new buffer also drops
// the oldest idle ones.
type largePool struct {
	mu       sync.Mutex
	idle     [classes][]*buffer // most recently added last
	stale    [classes]int       // number idle since the last collection
	bytes    int                // total size of idle buffers
	puts     uint64
	watching bool // collected will be called
}

func (s *largePool) take(class int) *buffer {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := class; c <= class+largerBy && c < classes; c++ {
		if last := len(s.idle[c]) - 1; last >= 0 {
			p := s.idle[c][last]
			s.idle[c][last] = nil
			s.idle[c], s.stale[c] = s.idle[c][:last], min(s.stale[c], last)
			s.bytes -= classSize(c)
			return p
		}
	}
	s.shrink(max(s.bytes-classSize(class), spareBytes))
	return nil
}

// shrink drops the longest-idle buffers until at most bytes remain. The caller must hold mu.
func (s *largePool) shrink(bytes int) {
	for s.bytes > bytes {
		oldest := -1
		for c, idle := range &s.idle {
			if len(idle) > 0 && (oldest < 0 || idle[0].put < s.idle[oldest][0].put) {
				oldest = c
			}
		}
		s.drop(oldest, 1)
	}
}

// drop removes the oldest buffers of a class. The caller must hold mu.
func (s *largePool) drop(class, count int) {
	s.idle[class] = slices.Delete(s.idle[class], 0, count)
	s.stale[class] = max(s.stale[class]-count, 0)
	s.bytes -= count * classSize(class)
}

func (s *largePool) put(p *buffer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.puts++
	p.put = s.puts
	s.bytes += classSize(p.class)
	s.idle[p.class] = append(s.idle[p.class], p)
	s.watch()
}

// watch schedules a call of collected after the next collection. The caller must hold mu.
func (s *largePool) watch() {
	if !s.watching {
		s.watching = true
		runtime.AddCleanup(new(*byte), (*largePool).collected, s)
	}
}

func (s *largePool) collected() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watching = false
	if s.age() {
		s.watch()
	}
}

// age drops the stale buffers, marks the remaining ones as stale, and reports whether any remain. The caller must hold
// mu.
func (s *largePool) age() (left bool) {
	for c := range s.idle {
		s.drop(c, s.stale[c])
		s.stale[c] = len(s.idle[c])
		left = left || s.stale[c] > 0
	}
	return left
}

package memory

import (
	"runtime"
	"slices"
	"sync"
)

// Small pieces wait for their next use in a sync.Pool of their class. That would keep too many large ones: a piece for each processor in each class,
// and in each class as many as it has ever needed at once, while the sizes of a client's requests wander through all of them.

const (
	// largeFrom is the first class of large pieces: 256 KiB.
	largeFrom = 4 * 9
	// largerBy is how many classes above the one that is asked for a large piece may come from, so that half of it is unused at most.
	largerBy = 3
	// spareBytes of idle large pieces may stay although none of them fits.
	spareBytes = 8 << 20
)

var (
	small [largeFrom]sync.Pool
	large shelf
)

// take returns an idle piece that serves a class, or nil.
func take(class int) *piece {
	if class >= largeFrom {
		return large.take(class)
	}
	p, _ := small[class].Get().(*piece)
	return p
}

func put(p *piece) {
	if p.class >= largeFrom {
		large.put(p)
		return
	}
	small[p.class].Put(p)
}

// shelf has the idle large pieces of all processors. As in a sync.Pool, a piece that lies there from one garbage collection to the next is let go.
// Collections are rare while all comes from here. So a piece that has to be made also takes the place of the oldest idle ones.
type shelf struct {
	mu       sync.Mutex
	idle     [classes][]*piece // the one that was put last comes last
	stale    [classes]int      // how many of them have lain there since the last collection
	bytes    int               // of all of them
	puts     uint64
	watching bool // collected will be called
}

func (s *shelf) take(class int) *piece {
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

// shrink lets go of the pieces that have been idle longest, until no more than so many bytes are left. It needs mu.
func (s *shelf) shrink(bytes int) {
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

// drop lets go of the oldest pieces of a class. It needs mu.
func (s *shelf) drop(class, count int) {
	s.idle[class] = slices.Delete(s.idle[class], 0, count)
	s.stale[class] = max(s.stale[class]-count, 0)
	s.bytes -= count * classSize(class)
}

func (s *shelf) put(p *piece) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.puts++
	p.put = s.puts
	s.bytes += classSize(p.class)
	s.idle[p.class] = append(s.idle[p.class], p)
	s.watch()
}

// watch has collected called after the next collection. It needs mu.
func (s *shelf) watch() {
	if !s.watching {
		s.watching = true
		runtime.AddCleanup(new(*byte), (*shelf).collected, s)
	}
}

func (s *shelf) collected() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watching = false; s.age() {
		s.watch()
	}
}

// age lets the stale pieces go, and says whether others are left, which are stale from now on. It needs mu.
func (s *shelf) age() (left bool) {
	for c := range s.idle {
		s.drop(c, s.stale[c])
		s.stale[c] = len(s.idle[c])
		left = left || s.stale[c] > 0
	}
	return left
}

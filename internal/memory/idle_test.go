package memory

import (
	"cmp"
	"runtime"
	"testing"
	"weak"
)

// unwatched returns a pool that ages only when the test tells it to.
func unwatched() *largePool { return &largePool{watching: true} }

func TestLargePoolReturnsSmallestFit(t *testing.T) {
	const class = largeFrom + 8
	s := unwatched()
	for _, c := range []int{class - 1, class + largerBy + 1, class + largerBy, class} {
		s.put(&buffer{class: c})
	}
	for _, want := range []int{class, class + largerBy} {
		if p := s.take(class); p == nil || p.class != want {
			t.Fatalf("took %+v, want one of class %d", p, want)
		}
	}
	if p := s.take(class); p != nil {
		t.Errorf("took one of class %d for class %d", p.class, class)
	}
	if p := s.take(classes - 1); p != nil {
		t.Errorf("took one of class %d for the last class", p.class)
	}
}

func TestLargePoolKeepsRecentlyUsed(t *testing.T) {
	s := unwatched()
	s.put(&buffer{class: largeFrom})
	s.put(&buffer{class: largeFrom})
	s.age()
	used := s.take(largeFrom)
	s.put(used)
	s.age()
	if first, second := s.take(largeFrom), s.take(largeFrom); first != used || second != nil {
		t.Errorf("took %p and %p, want %p alone", first, second, used)
	}
}

// Request sizes grow through all classes, without a collection.
func TestLargePoolDropsUnusedClasses(t *testing.T) {
	const atOnce = 8
	s := unwatched()
	last := classOf(4 << 20)
	for class := largeFrom; class <= last; class++ {
		var used []*buffer
		for range atOnce {
			used = append(used, cmp.Or(s.take(class), &buffer{class: class}))
		}
		for _, p := range used {
			s.put(p)
		}
	}
	idle := 0
	for class, pieces := range &s.idle {
		idle += len(pieces) * classSize(class)
	}
	if most := atOnce*classSize(last) + spareBytes; idle > most || idle != s.bytes {
		t.Errorf("%d bytes are idle, and %d counted; want %d at most", idle, s.bytes, most)
	}
	if len(s.idle[last]) != atOnce || len(s.idle[largeFrom]) != 0 {
		t.Errorf("%d of the newest pieces are left and %d of the oldest, want all and none", len(s.idle[last]),
			len(s.idle[largeFrom]))
	}
}

// The test hangs if the pool is not notified of collections.
func TestIdleBuffersAreCollected(t *testing.T) {
	s, p := new(largePool), &buffer{class: largeFrom}
	seen := weak.Make(p)
	s.put(p)
	for seen.Value() != nil {
		runtime.GC()
	}
	runtime.KeepAlive(s)
}

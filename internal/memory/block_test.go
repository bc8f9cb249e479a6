package memory

import (
	"bytes"
	"sync"
	"testing"
)

func TestClassesHoldTheirSizes(t *testing.T) {
	for class := range classes {
		size := classSize(class)
		if got := classOf(size); got != class {
			t.Errorf("%d bytes are of class %d, want %d", size, got, class)
		}
		if got := classOf(size + 1); got != class+1 {
			t.Errorf("%d bytes are of class %d, want %d", size+1, got, class+1)
		}
	}
	if largest := classSize(classes - 1); largest != 32<<20 {
		t.Errorf("the largest class has %d bytes", largest)
	}
	for _, size := range []int{0, 1, smallest, smallest + 1, 1 << 20, 32 << 20, 32<<20 + 1} {
		var b Block
		if got := b.Allocate(size); len(got) != size || cap(got) != size {
			t.Errorf("requested %d bytes, got %d with capacity %d", size, len(got), cap(got))
		}
		b.Release()
	}
}

// A block is overwritten when its last holder releases it, and not before.
func TestReleasedMemoryIsPoisoned(t *testing.T) {
	Poison(true)
	b := New(1000)
	seen := b.Bytes()
	seen[0], seen[999] = 1, 2
	b.Hold()
	b.Release()
	if seen[0] != 1 || seen[999] != 2 {
		t.Fatal("a block changed while it was held")
	}
	piece := b.piece
	b.Release()
	if piece.bytes[0] == 1 || piece.bytes[999] == 2 { // nothing else in this test takes it from the pool
		t.Fatal("a released block keeps its bytes")
	}
	defer func() {
		if recover() == nil {
			t.Fatal("released once too often, without a word")
		}
	}()
	b.Release()
}

// Under concurrency, each holder reads back its own writes.
func TestHoldersSeeTheirOwnBytes(t *testing.T) {
	Poison(true)
	var group sync.WaitGroup
	for worker := range 8 {
		group.Go(func() {
			for i := range 100 {
				b := New(600 + i%5*700)
				memory, mark := b.Bytes(), byte(worker*31+i)
				fill(memory, mark)
				b.Hold()
				read := make(chan bool)
				go func() {
					defer b.Release()
					read <- bytes.Count(memory, []byte{mark}) == len(memory)
				}()
				b.Release()
				if !<-read {
					t.Error("a held block was used for something else")
					return
				}
			}
		})
	}
	group.Wait()
}

func TestGrowPreservesContents(t *testing.T) {
	Poison(true)
	for _, sizes := range [][2]int{{600, 700}, {100, 5000}, {64 << 10, 33 << 20}, {33 << 20, 34 << 20}} {
		var b Block
		small := b.Allocate(sizes[0])
		fill(small, 7)
		if got := b.Grow(sizes[1], small); len(got) != sizes[1] || bytes.Count(got[:sizes[0]], []byte{7}) != sizes[0] {
			t.Errorf("growing %d bytes to %d changed the contents", sizes[0], sizes[1])
		}
		b.Release()
	}
}

func TestNilBlock(t *testing.T) {
	var b *Block
	b.Hold()
	b.Release()
}

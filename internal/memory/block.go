// Package memory keeps large pieces of memory in use that would otherwise be allocated and cleared anew for every request.
//
// A [Block] is used again when the last of its holders has released it. A holder that cannot say when it is done never releases,
// and then the garbage collector has the block, as it has any other memory.
//
//	b := memory.New(size) // one holder: who made it
//	b.Hold()              // before somebody else gets to see the bytes
//	b.Release()           // by each holder, after its last look at them
//
// So a release that is missing costs an allocation, and one too many corrupts data: it panics where it can be noticed. Race
// builds, and tests that call [Poison], overwrite what is released, so that nobody who still looks at it finds what he expects.
package memory

import (
	"math/bits"
	"sync/atomic"
)

// Block is a piece of memory that several may hold. All methods may be called on nil, which is memory of the garbage collector's,
// and on the zero Block, which is none.
type Block struct {
	piece   *piece
	holders atomic.Int32
}

// piece is what is used again.
type piece struct {
	bytes []byte
	class int
	put   uint64 // orders the pieces on the shelf
}

// New returns a block of size bytes, whatever they are, with one holder.
func New(size int) *Block {
	b := &Block{}
	b.Allocate(size)
	return b
}

// Allocate gives a zero Block its memory and one holder, and returns its bytes, whatever they are. It is for blocks that are
// part of something else.
func (b *Block) Allocate(size int) []byte {
	b.holders.Store(1)
	class := classOf(size)
	if size < smallest || class == classes {
		return make([]byte, size)
	}
	if b.piece = take(class); b.piece == nil {
		b.piece = &piece{bytes: make([]byte, classSize(class)), class: class}
	}
	return b.piece.bytes[:size:size]
}

// Grow moves the block to memory of size bytes that begins with keep, its bytes so far. Only its one holder may
// do so.
func (b *Block) Grow(size int, keep []byte) []byte {
	var old Block
	old.piece, b.piece = b.piece, nil
	old.holders.Store(1)
	grown := b.Allocate(size)
	copy(grown, keep)
	old.Release()
	return grown
}

// Bytes is all of the block's memory, which may be more than was asked for.
func (b *Block) Bytes() []byte {
	if b.piece == nil {
		return nil
	}
	return b.piece.bytes
}

// Hold adds a holder. The caller is one itself, or holds back those who are.
func (b *Block) Hold() {
	if b != nil {
		b.holders.Add(1)
	}
}

// Release ends one holder's use.
func (b *Block) Release() {
	if b == nil {
		return
	}
	left := b.holders.Add(-1)
	if left > 0 {
		return
	}
	if left < 0 {
		panic("memory: a block was released more often than it was held")
	}
	if p := b.piece; p != nil {
		b.piece = nil
		if poisoned.Load() {
			overwrite(p.bytes)
		}
		put(p)
	}
}

// Classes are four to a doubling, so that at most a fifth of a new piece is unused.
const (
	smallest = 512      // bytes of the first class; less is allocated as fast as it is found here
	classes  = 4*16 + 1 // up to 32 MiB; what is larger is the garbage collector's
)

func classSize(class int) int {
	return smallest / 4 * (4 + class%4) << (class / 4)
}

// classOf is the smallest class that holds size bytes, or classes if none does.
func classOf(size int) int {
	if size <= smallest {
		return 0
	}
	doublings := bits.Len(uint(size-1)) - bits.Len(uint(smallest))
	step := smallest / 4 << doublings
	return min(doublings*4+(size-1)/step-3, classes)
}

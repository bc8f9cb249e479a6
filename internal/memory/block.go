// Package memory pools large buffers that would otherwise be allocated and zeroed for every request.
//
// A [Block] is reference-counted and is reused after its last holder releases it. A holder that cannot tell when it is
// done never releases, and the block is then garbage-collected like any other memory.
//
//	b := memory.New(size) // one holder: the creator
//	b.Hold()              // before sharing the bytes with another holder
//	b.Release()           // by each holder, after its last access
//
// A missing release therefore costs an allocation, while an extra release corrupts data; it panics when detected. Race
// builds, and tests that call [Poison], overwrite released memory to expose use after release.
package memory

import (
	"math/bits"
	"sync/atomic"
)

// Block is a reference-counted buffer. All methods may be called on nil, which stands for garbage-collected memory, and
// on the zero Block, which has no memory.
type Block struct {
	piece   *buffer
	holders atomic.Int32
}

// buffer is the pooled memory of a Block.
type buffer struct {
	bytes []byte
	class int
	put   uint64 // sequence number in the large pool
}

// New returns a block of size uninitialized bytes, with one holder.
func New(size int) *Block {
	b := &Block{}
	b.Allocate(size)
	return b
}

// Allocate gives a zero Block its memory and one holder, and returns the uninitialized bytes. It is for blocks embedded
// in another struct.
func (b *Block) Allocate(size int) []byte {
	b.holders.Store(1)
	class := classOf(size)
	if size < smallest || class == classes {
		return make([]byte, size)
	}
	b.piece = take(class)
	if b.piece == nil {
		b.piece = &buffer{bytes: make([]byte, classSize(class)), class: class}
	}
	return b.piece.bytes[:size:size]
}

// Grow reallocates the block to size bytes and copies keep, its current contents, to the start. The caller must be the
// only holder.
func (b *Block) Grow(size int, keep []byte) []byte {
	var old Block
	old.piece, b.piece = b.piece, nil
	old.holders.Store(1)
	grown := b.Allocate(size)
	copy(grown, keep)
	old.Release()
	return grown
}

// Bytes returns the block's whole memory, which may exceed the requested size.
func (b *Block) Bytes() []byte {
	if b.piece == nil {
		return nil
	}
	return b.piece.bytes
}

// Hold adds a holder. The caller must be a holder, or must prevent the holders from releasing.
func (b *Block) Hold() {
	if b != nil {
		b.holders.Add(1)
	}
}

// Release drops one holder's reference.
func (b *Block) Release() {
	if b == nil {
		return
	}
	left := b.holders.Add(-1)
	if left > 0 {
		return
	}
	if left < 0 {
		panic("memory: block released more often than it was held")
	}
	if p := b.piece; p != nil {
		b.piece = nil
		if poisoned.Load() {
			overwrite(p.bytes)
		}
		put(p)
	}
}

// There are four size classes per doubling, so at most a fifth of a new buffer is unused.
const (
	smallest = 512      // size of the first class; smaller buffers are cheaper to allocate than to pool
	classes  = 4*16 + 1 // up to 32 MiB; larger buffers are not pooled
)

func classSize(class int) int {
	return smallest / 4 * (4 + class%4) << (class / 4)
}

// classOf returns the smallest class that holds size bytes, or classes if none does.
func classOf(size int) int {
	if size <= smallest {
		return 0
	}
	doublings := bits.Len(uint(size-1)) - bits.Len(uint(smallest))
	step := smallest / 4 << doublings
	return min(doublings*4+(size-1)/step-3, classes)
}

package raftlib

import "github.com/duolog/duolog/internal/memory"

// Buffers tracks the buffers given to the raft library since the last Ready: payloads received from peers, and
// payloads that it read from the segments. The library passes on only the bytes, so buffers are looked up by the
// address of their first byte.
//
// No buffer stays longer than that. Entries that the library retains until they are written arrive in the next Ready
// and are then pending in the host. The library rereads any other entry that it needs.
type Buffers map[*byte]Buffer

// Buffer is the memory and checksum of one payload.
type Buffer struct {
	Memory *memory.Block // one reference
	CRC    uint32        // checksum of the payload
}

// Add records a non-empty payload and takes over the caller's reference to its memory.
func (b Buffers) Add(payload []byte, crc uint32, m *memory.Block) {
	if _, twice := b[&payload[0]]; twice {
		m.Release()
		return
	}
	b[&payload[0]] = Buffer{m, crc}
}

// Lookup finds a payload and acquires a reference to its memory for the caller.
func (b Buffers) Lookup(payload []byte) (Buffer, bool) {
	if len(payload) == 0 {
		return Buffer{}, false
	}
	found, ok := b[&payload[0]]
	found.Memory.Hold()
	return found, ok
}

// ReleaseAll releases all buffers.
func (b Buffers) ReleaseAll() {
	for _, one := range b {
		one.Memory.Release()
	}
	clear(b)
}

package raftlog

import "github.com/duolog/duolog/internal/memory"

// raftBuffers tracks the buffers given to the raft library since the last Ready: payloads received from peers, and
// payloads that it read from the segments. The library passes on only the bytes, so buffers are looked up by the
// address of their first byte.
//
// No buffer stays longer than that. Entries that the library retains until they are written arrive in the next Ready
// and are then in host.pending. The library rereads any other entry that it needs.
type raftBuffers map[*byte]buffer

type buffer struct {
	memory *memory.Block // one reference
	crc    uint32        // checksum of the payload
}

// add records a non-empty payload and takes over the caller's reference to its memory.
func (b raftBuffers) add(payload []byte, crc uint32, m *memory.Block) {
	if _, twice := b[&payload[0]]; twice {
		m.Release()
		return
	}
	b[&payload[0]] = buffer{m, crc}
}

// lookup finds a payload and acquires a reference to its memory for the caller.
func (b raftBuffers) lookup(payload []byte) (buffer, bool) {
	if len(payload) == 0 {
		return buffer{}, false
	}
	found, ok := b[&payload[0]]
	found.memory.Hold()
	return found, ok
}

// releaseAll releases all buffers.
func (b raftBuffers) releaseAll() {
	for _, one := range b {
		one.memory.Release()
	}
	clear(b)
}

package segment

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/crc32c"
)

const (
	frameBytes = 56 // size of a frame header
	frameAlign = 8

	// Internal frame types. The caller's types are 0 to MaxType.
	typeHard  = 0x80 // hard state
	typeBoot  = 0x81 // the log was opened
	typeClean = 0x82 // the log was closed cleanly

	hardPayloadBytes  = 24
	bootPayloadBytes  = 56
	cleanPayloadBytes = 8
)

var le = binary.LittleEndian

// frame is a decoded frame header.
type frame struct {
	crc    uint32 // seeded checksum of the header
	length uint32 // payload bytes, without padding
	link   uint32 // crc of the previous frame, or of the segment header
	typ    uint8
	index  uint64 // the entry's index; for internal frames, the last index at the time of writing
	term   uint64
	time   int64  // log time, ms
	commit uint64 // commit index known before this frame was written
	check  uint32 // CRC32C of the payload
	// synced is the number of bytes of this segment that were durable when the frame was written. Recovery relies on
	// it: a power loss cannot have affected any byte below it.
	synced uint32
}

// frameSpan is how many bytes a frame takes in the file.
func frameSpan(payloadBytes int) int64 {
	return (frameBytes + int64(payloadBytes) + frameAlign - 1) &^ (frameAlign - 1)
}

// frameSeed returns a header CRC seed that is unique to one segment of one log, so that stale frames in a recycled file
// are never mistaken for data.
func frameSeed(uid [16]byte, sequence uint64) uint32 {
	var b [24]byte
	copy(b[:], uid[:])
	le.PutUint64(b[16:], sequence)
	return crc32c.Sum(b[:])
}

// encode writes the header into b and returns its CRC, which it also stores in f.
func (f *frame) encode(b []byte, seed uint32) uint32 {
	_ = b[frameBytes-1]
	le.PutUint32(b[4:], f.length)
	le.PutUint32(b[8:], f.link)
	b[12] = f.typ
	b[13] = 0
	b[14] = 0
	b[15] = 0
	le.PutUint64(b[16:], f.index)
	le.PutUint64(b[24:], f.term)
	le.PutUint64(b[32:], uint64(f.time))
	le.PutUint64(b[40:], f.commit)
	le.PutUint32(b[48:], f.check)
	le.PutUint32(b[52:], f.synced)
	f.crc = crc32c.Update(seed, b[4:frameBytes])
	le.PutUint32(b, f.crc)
	return f.crc
}

// decodeFrame decodes the header in b and reports whether it is intact. It checks neither the link nor the payload.
func decodeFrame(b []byte, seed uint32) (frame, bool) {
	_ = b[frameBytes-1]
	f := frame{
		crc:    le.Uint32(b),
		length: le.Uint32(b[4:]),
		link:   le.Uint32(b[8:]),
		typ:    b[12],
		index:  le.Uint64(b[16:]),
		term:   le.Uint64(b[24:]),
		time:   int64(le.Uint64(b[32:])),
		commit: le.Uint64(b[40:]),
		check:  le.Uint32(b[48:]),
		synced: le.Uint32(b[52:]),
	}
	whole := b[13] == 0 && b[14] == 0 && b[15] == 0 && f.length <= MaxPayloadBytes &&
		f.crc == crc32c.Update(seed, b[4:frameBytes])
	return f, whole
}

// isEntry reports whether the frame is a caller's entry.
func (f *frame) isEntry() bool { return f.typ <= MaxType }

// knownType reports whether the frame's type is known and its payload has the right length for that type.
func (f *frame) knownType() bool {
	switch f.typ {
	case typeHard:
		return f.length == hardPayloadBytes
	case typeBoot:
		return f.length == bootPayloadBytes
	case typeClean:
		return f.length == cleanPayloadBytes
	}
	return f.isEntry()
}

// checksum returns the CRC32C of a list of buffers.
func checksum(payload [][]byte) uint32 {
	var crc uint32
	for _, p := range payload {
		crc = crc32c.Update(crc, p)
	}
	return crc
}

func encodeHard(h HardState) []byte {
	b := make([]byte, hardPayloadBytes)
	le.PutUint64(b, h.Term)
	le.PutUint64(b[8:], h.Vote)
	le.PutUint64(b[16:], h.Commit)
	return b
}

func decodeHard(b []byte) HardState {
	_ = b[hardPayloadBytes-1]
	return HardState{Term: le.Uint64(b), Vote: le.Uint64(b[8:]), Commit: le.Uint64(b[16:])}
}

// boot is the payload of a boot frame.
type boot struct {
	opened int64 // wall clock, ms
	cut    int64 // bytes of torn tail truncated before this frame was written
	id     string
}

func (t boot) encode() []byte {
	b := make([]byte, bootPayloadBytes)
	le.PutUint64(b, uint64(t.opened))
	le.PutUint64(b[8:], uint64(t.cut))
	le.PutUint32(b[16:], uint32(copy(b[20:], t.id)))
	return b
}

func decodeBoot(b []byte) boot {
	_ = b[bootPayloadBytes-1]
	n := min(le.Uint32(b[16:]), maxBootID)
	return boot{opened: int64(le.Uint64(b)), cut: int64(le.Uint64(b[8:])), id: string(b[20 : 20+n])}
}

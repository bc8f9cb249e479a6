package message

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// In format 0, Kafka clients include the frame's magic in the checksum of an lz4 frame descriptor (KAFKA-3160). The
// checksum is corrected in frames from these clients, and made incorrect in frames for them.

const lz4FlagContentSize = 0x08

// lz4Descriptor returns the offset of the descriptor's checksum, or 0 if the descriptor is incomplete.
func lz4Descriptor(frame []byte) int {
	if len(frame) < 7 || binary.LittleEndian.Uint32(frame) != lz4FrameMagic {
		return 0
	}
	at := 6
	if frame[4]&lz4FlagContentSize != 0 {
		at += 8
	}
	if at >= len(frame) {
		return 0
	}
	return at
}

// mendLZ4 returns a copy of the frame with the correct checksum.
func mendLZ4(frame []byte) []byte {
	at := lz4Descriptor(frame)
	if at == 0 {
		return frame
	}
	frame = slices.Clone(frame)
	frame[at] = byte(xxh32(frame[4:at]) >> 8)
	return frame
}

// breakLZ4 writes the incorrect checksum that clients of format 0 expect.
func breakLZ4(frame []byte) {
	if at := lz4Descriptor(frame); at == 6 { // frames written here have no content size
		frame[at] = byte(xxh32(frame[:at]) >> 8)
	}
}

// xxh32 is XXH32 with seed 0, for inputs under 16 bytes, which do not need its main loop.
func xxh32(b []byte) uint32 {
	const p1, p2, p3, p4, p5 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
	h := uint32(p5) + uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(b)*p3, 17) * p4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*p5, 11) * p1
	}
	h = (h ^ h>>15) * p2
	h = (h ^ h>>13) * p3
	return h ^ h>>16
}

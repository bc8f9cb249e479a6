package crc32c

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
)

// The checksum is linear: a change to the data changes the checksum by that change, shifted through the register once
// for each following byte. Running the register backwards therefore finds the change that yields a given checksum.

// unshift reverses the effect of one zero byte on the register.
func unshift(r uint32) uint32 {
	for range 8 {
		if r&(1<<31) != 0 {
			r = (r^crc32.Castagnoli)<<1 | 1
		} else {
			r <<= 1
		}
	}
	return r
}

// Force changes the four bytes at b[at:] so that Update(seed, b) is want.
func Force(seed uint32, b []byte, at int, want uint32) {
	r := Update(seed, b) ^ want
	for range len(b) - at {
		r = unshift(r)
	}
	binary.LittleEndian.PutUint32(b[at:], binary.LittleEndian.Uint32(b[at:])^r)
}

// Corrections yields every position and mask for which b[at] ^= mask makes Update(seed, b) equal to want. If more than
// one byte is wrong, each position still matches by chance with a probability of 2^-24: callers must limit the
// positions that they accept.
func Corrections(seed uint32, b []byte, want uint32) iter.Seq2[int, byte] {
	return func(yield func(int, byte) bool) {
		r := Update(seed, b) ^ want
		for at := len(b) - 1; at >= 0 && r != 0; at-- {
			r = unshift(r)
			if r < 1<<8 && !yield(at, byte(r)) {
				return
			}
		}
	}
}

package crc32c

import (
	"hash/crc32"

	"golang.org/x/sys/cpu"
)

// The standard library reads three places in turn, which a processor does not fetch ahead: a batch that has left the caches takes it three times
// as long as folding, which reads from front to back.

// foldBytes are what one step of folding takes.
const foldBytes = 256

// Processors multiply without carry in registers of 512 bits, of 256 bits (AMD's Zen 3, Intel's Alder Lake), or in neither.
var (
	canFold256 = cpu.X86.HasAVX2 && cpu.X86.HasSSE42 && hasVPCLMULQDQ()
	canFold512 = canFold256 && cpu.X86.HasAVX512F
)

// hasVPCLMULQDQ asks a processor that has AVX2. Package cpu tells it only of those with AVX-512.
func hasVPCLMULQDQ() bool

// foldBy moves the low and the high word of a 16-byte lane forward by foldBytes.
var foldBy = [2]uint64{power(8*foldBytes + 32), power(8*foldBytes - 32)}

// power is x^n modulo the polynomial, with its bits in the order in which a carry-less multiplication of reflected data needs them.
func power(n int) uint64 {
	p := uint32(1) << 31
	for range n {
		p = p>>1 ^ crc32.Castagnoli*(p&1)
	}
	return uint64(p) << 1
}

// fold512 and fold256 return the checksum register after b, whose length is a multiple of foldBytes and not 0.
//
//go:noescape
func fold512(register uint32, b []byte, by *[2]uint64) uint32

//go:noescape
func fold256(register uint32, b []byte, by *[2]uint64) uint32

// updateLarge adds as much of b to a checksum as it is fast for, and returns the rest.
func updateLarge(c uint32, b []byte) (uint32, []byte) {
	const most = 1 << 20 // at a time: the scheduler can't interrupt assembly
	for canFold256 && len(b) >= 4*foldBytes {
		n := min(len(b), most) &^ (foldBytes - 1)
		if canFold512 {
			c = ^fold512(^c, b[:n], &foldBy)
		} else {
			c = ^fold256(^c, b[:n], &foldBy)
		}
		b = b[n:]
	}
	return c, b
}

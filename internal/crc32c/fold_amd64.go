package crc32c

import (
	"hash/crc32"

	"golang.org/x/sys/cpu"
)

// The standard library reads three interleaved streams, which the CPU does not prefetch. For a batch that is no longer
// cached it takes three times as long as folding, which reads sequentially.

// foldBytes is the number of bytes processed per folding step.
const foldBytes = 256

// A CPU supports carry-less multiplication in 512-bit registers, in 256-bit registers (AMD Zen 3, Intel Alder Lake), or
// in neither.
var (
	canFold256 = cpu.X86.HasAVX2 && cpu.X86.HasSSE42 && hasVPCLMULQDQ()
	canFold512 = canFold256 && cpu.X86.HasAVX512F
)

// hasVPCLMULQDQ queries CPUID on a CPU with AVX2. Package cpu reports the feature only for CPUs with AVX-512.
func hasVPCLMULQDQ() bool

// foldBy moves the low and the high word of a 16-byte lane forward by foldBytes.
var foldBy = [2]uint64{power(8*foldBytes + 32), power(8*foldBytes - 32)}

// power returns x^n modulo the polynomial, in the bit order needed for carry-less multiplication of reflected data.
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

// updateLarge adds to a checksum the prefix of b for which folding is faster, and returns the rest.
func updateLarge(c uint32, b []byte) (uint32, []byte) {
	const maxChunk = 1 << 20 // the scheduler cannot preempt assembly
	for canFold256 && len(b) >= 4*foldBytes {
		n := min(len(b), maxChunk) &^ (foldBytes - 1)
		if canFold512 {
			c = ^fold512(^c, b[:n], &foldBy)
		} else {
			c = ^fold256(^c, b[:n], &foldBy)
		}
		b = b[n:]
	}
	return c, b
}

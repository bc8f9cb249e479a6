package memory

import "unsafe"

// lineBytes is the CPU cache line size.
const lineBytes = 64

// copyPastCaches requires slices of equal length, at least coldFrom.
func copyPastCaches(dst, src []byte) {
	head := int(-uintptr(unsafe.Pointer(&dst[0])) % lineBytes)
	lines := (len(dst) - head) / lineBytes
	tail := head + lines*lineBytes
	copy(dst[:head], src)
	copyLines(&dst[head], &src[head], lines)
	copy(dst[tail:], src[tail:])
}

// copyLines copies one line or more by non-temporal stores. dst is the beginning of a line.
//
//go:noescape
func copyLines(dst, src *byte, lines int)

package memory

// coldFrom is the least that is worth copying past the caches: each such copy waits at its end until memory has it.
const coldFrom = 4 << 10

// CopyCold is copy to memory that is in no cache of the processor. An ordinary copy would read each line of it first, and push out lines that are
// in use. Who reads the bytes afterwards gets them from memory. The two must not overlap.
func CopyCold(dst, src []byte) int {
	n := min(len(dst), len(src))
	if n < coldFrom || raceBuild { // the race detector does not see what assembly writes
		return copy(dst, src)
	}
	copyPastCaches(dst[:n], src[:n])
	return n
}

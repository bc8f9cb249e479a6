package memory

// coldFrom is the minimum size for a non-temporal copy, which ends by waiting for its stores to reach memory.
const coldFrom = 4 << 10

// CopyCold is copy for a destination that is not in the CPU caches. An ordinary copy would first read each destination
// line and evict lines that are in use. Later reads of dst come from memory. dst and src must not overlap.
func CopyCold(dst, src []byte) int {
	n := min(len(dst), len(src))
	if n < coldFrom || raceBuild { // the race detector does not see writes in assembly
		return copy(dst, src)
	}
	copyPastCaches(dst[:n], src[:n])
	return n
}

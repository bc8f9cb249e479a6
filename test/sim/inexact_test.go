//go:build !exact

package sim

// seedRuntime does nothing in this build; see the package comment.
func seedRuntime(uint64) {}

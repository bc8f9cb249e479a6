//go:build !amd64

package memory

func copyPastCaches(dst, src []byte) { copy(dst, src) }

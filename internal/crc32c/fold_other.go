//go:build !amd64

package crc32c

// updateLarge leaves everything to the standard library.
func updateLarge(c uint32, b []byte) (uint32, []byte) { return c, b }

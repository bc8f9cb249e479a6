//go:build !unix

package wire

// canRead reports whether this platform can read a socket's file descriptor directly.
const canRead = false

func (in *input) tryRead(uintptr) bool { panic("not reached: canRead is false") }

//go:build unix

package wire

import (
	"io"
	"syscall"

	"github.com/duolog/duolog/internal/nowait"
)

// canRead reports whether this platform can read a socket's file descriptor directly.
const canRead = true

// tryRead performs one non-blocking read. Returning false makes the runtime call it again when the socket is readable;
// until then the buffer is returned to the pool.
func (in *input) tryRead(fd uintptr) bool {
	n, err := nowait.Read(fd, in.freeSpace())
	in.advance(n)
	switch {
	case err == syscall.EAGAIN:
		return false
	case err != nil:
		in.err = err
	case n == 0:
		in.err = io.EOF
	}
	return true
}

//go:build unix

package wire

import (
	"io"
	"syscall"

	"github.com/duolog/duolog/internal/nowait"
)

// canRead says that a socket's file descriptor can be read here.
const canRead = true

// tryRead reads once, without waiting. False asks the runtime to call it again when there is something to read; until
// then the buffer is given back.
func (in *input) tryRead(fd uintptr) bool {
	n, err := nowait.Read(fd, in.room())
	in.grown(n)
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

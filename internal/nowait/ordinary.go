//go:build !linux || race

package nowait

import (
	"errors"
	"io"
	"net"
)

// Socket returns the connection unchanged.
func Socket(c net.Conn) net.Conn { return c }

// WriteBuffers is pieces.WriteTo(w). It may modify the slice, but not the bytes.
func WriteBuffers(w io.Writer, pieces net.Buffers) (int64, error) { return pieces.WriteTo(w) }

// ReadCached is not supported in this build.
func ReadCached(uintptr, []byte, int64) (int, error) { return 0, errors.ErrUnsupported }

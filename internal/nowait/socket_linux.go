//go:build !race

package nowait

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// Socket wraps a TCP connection so that it uses this package's calls. Other connections are returned unchanged.
// Blocking, deadlines and errors behave as in package net.
func Socket(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	s := &socket{TCPConn: tcp, raw: raw}
	s.reading.try, s.writing.try = s.reading.read, s.writing.write
	return s
}

// WriteBuffers is pieces.WriteTo(w). It may modify the slice, but not the bytes.
func WriteBuffers(w io.Writer, pieces net.Buffers) (int64, error) {
	s, ok := w.(*socket)
	if !ok {
		return pieces.WriteTo(w)
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.writeAll(pieces)
}

type socket struct {
	*net.TCPConn
	raw     syscall.RawConn
	reading readOp
	writing writeOp
}

// readOp is the state of the current Read. A struct avoids allocating a closure for each call.
type readOp struct {
	sync.Mutex
	try  func(fd uintptr) bool // the read method, bound once
	into []byte
	n    int
	err  error
}

// read returns false if it must be called again when the socket is readable.
func (r *readOp) read(fd uintptr) bool {
	r.n, r.err = Read(fd, r.into)
	return r.err != syscall.EAGAIN
}

func (s *socket) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return s.TCPConn.Read(p)
	}
	r := &s.reading
	r.Lock()
	defer r.Unlock()
	r.into = p
	r.n = 0
	r.err = nil
	waited := s.raw.Read(r.try)
	r.into = nil
	if err := s.failure("read", waited, r.err); err != nil {
		return 0, err
	}
	if r.n == 0 {
		return 0, io.EOF
	}
	return r.n, nil
}

// writeOp is the state of the current write.
type writeOp struct {
	sync.Mutex
	try  func(fd uintptr) bool // the write method, bound once
	rest [][]byte
	one  [1][]byte // backing array of rest for Write
	n    int64
	err  error
}

// write returns false if it must be called again when the socket is writable.
func (w *writeOp) write(fd uintptr) bool {
	for w.drop(0); len(w.rest) > 0; {
		var n int
		if n, w.err = write(fd, w.rest); w.err != nil {
			return w.err != syscall.EAGAIN
		}
		w.drop(n)
	}
	return true
}

// drop removes n written bytes, and any empty buffers after them, from rest.
func (w *writeOp) drop(n int) {
	w.n += int64(n)
	for len(w.rest) > 0 && len(w.rest[0]) <= n {
		n, w.rest = n-len(w.rest[0]), w.rest[1:]
	}
	if n > 0 {
		w.rest[0] = w.rest[0][n:]
	}
}

func (s *socket) Write(p []byte) (int, error) {
	w := &s.writing
	w.Lock()
	defer w.Unlock()
	w.one[0] = p
	n, err := s.writeAll(w.one[:])
	return int(n), err
}

// writeAll writes all buffers. The caller must hold the lock of s.writing.
func (s *socket) writeAll(pieces [][]byte) (int64, error) {
	w := &s.writing
	w.rest = pieces
	w.n = 0
	w.err = nil
	waited := s.raw.Write(w.try)
	w.rest, w.one[0] = nil, nil
	return w.n, s.failure("write", waited, w.err)
}

// failure returns the error of the wait or else of the last call, formatted as package net does.
func (s *socket) failure(op string, waited, called error) error {
	cause := errors.Unwrap(waited) // RawConn uses a different operation name
	switch {
	case cause != nil:
	case waited != nil:
		return waited
	case called != nil:
		cause = os.NewSyscallError(op, called)
	default:
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: cause}
}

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

// Socket returns a TCP connection that is read and written by the calls of this package, and any other as it is. Waits, deadlines and errors are
// those of package net.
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

// WriteBuffers is pieces.WriteTo(w), which may change the list, but not the bytes.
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
	reading reading
	writing writing
}

// reading is the Read that is under way. It is no closure, which each call would have to allocate.
type reading struct {
	sync.Mutex
	try  func(fd uintptr) bool // read
	into []byte
	n    int
	err  error
}

// read returns false if it is to be called again when there is something to read.
func (r *reading) read(fd uintptr) bool {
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
	r.into, r.n, r.err = p, 0, nil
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

// writing is the write that is under way.
type writing struct {
	sync.Mutex
	try  func(fd uintptr) bool // write
	rest [][]byte
	one  [1][]byte // rest, of a Write
	n    int64
	err  error
}

// write returns false if it is to be called again when there is room.
func (w *writing) write(fd uintptr) bool {
	for w.drop(0); len(w.rest) > 0; {
		var n int
		if n, w.err = write(fd, w.rest); w.err != nil {
			return w.err != syscall.EAGAIN
		}
		w.drop(n)
	}
	return true
}

// drop takes what was written from rest, and the empty pieces that follow it.
func (w *writing) drop(n int) {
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

// writeAll needs the lock of writing.
func (s *socket) writeAll(pieces [][]byte) (int64, error) {
	w := &s.writing
	w.rest, w.n, w.err = pieces, 0, nil
	waited := s.raw.Write(w.try)
	w.rest, w.one[0] = nil, nil
	return w.n, s.failure("write", waited, w.err)
}

// failure is the error of a wait, or else that of the last call, in the words of package net.
func (s *socket) failure(op string, waited, called error) error {
	cause := errors.Unwrap(waited) // RawConn names the operation otherwise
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

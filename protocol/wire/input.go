package wire

import (
	"net"
	"sync"
	"syscall"
)

const (
	inputBytes = 8 << 10 // read-ahead size, so that many small requests cost one read
	directFrom = 4 << 10 // a frame remainder of at least this size is read directly into the frame
)

var inputBuffers = sync.Pool{New: func() any { return new([inputBytes]byte) }}

// input is the read side of a socket. Its buffer exists only while it holds bytes, so an idle connection needs none.
type input struct {
	socket   net.Conn
	raw      syscall.RawConn // nil if the socket has no file descriptor
	try      func(fd uintptr) bool
	buf      *[inputBytes]byte
	from, to int // valid range of buf
	err      error
}

func newInput(socket net.Conn) *input {
	in := &input{socket: socket}
	if s, ok := socket.(syscall.Conn); ok && canRead {
		if raw, err := s.SyscallConn(); err == nil {
			in.raw, in.try = raw, in.tryRead
		}
	}
	return in
}

// buffered returns the bytes read but not yet consumed. They are valid until the next call.
func (in *input) buffered() []byte {
	if in.buf == nil {
		return nil
	}
	return in.buf[in.from:in.to]
}

// take moves buffered bytes to p and returns their count.
func (in *input) take(p []byte) int {
	n := copy(p, in.buffered())
	in.drop(n)
	return n
}

func (in *input) drop(n int) {
	in.from += n
	if in.from == in.to {
		in.free()
	}
}

func (in *input) free() {
	if in.buf != nil {
		inputBuffers.Put(in.buf)
	}
	in.buf = nil
	in.from = 0
	in.to = 0
}

// fill blocks until it has appended at least one byte to the buffer, which must not be full.
func (in *input) fill() error {
	if in.raw == nil {
		n, err := in.socket.Read(in.freeSpace())
		in.advance(n)
		if n > 0 {
			return nil
		}
		return err
	}
	in.err = nil
	if err := in.raw.Read(in.try); err != nil {
		return err
	}
	return in.err
}

// freeSpace returns the unused part of the buffer.
func (in *input) freeSpace() []byte {
	if in.buf == nil {
		in.buf = inputBuffers.Get().(*[inputBytes]byte)
	}
	if in.from > 0 {
		in.to = copy(in.buf[:], in.buf[in.from:in.to])
		in.from = 0
	}
	return in.buf[in.to:]
}

// advance records that n bytes were read into freeSpace.
func (in *input) advance(n int) {
	in.to += n
	if in.to == in.from {
		in.free()
	}
}

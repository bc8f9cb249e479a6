package wire

import (
	"bufio"
	"cmp"
	"io"
	"net"
	"sync"
)

// corkBytes is the amount of TLS records combined into one system call. It still fits in the CPU cache.
const corkBytes = 256 << 10

var (
	corkBuffers  = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, corkBytes) }}
	aheadBuffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, corkBytes) }}
)

// corkedConn buffers the socket below TLS, which would otherwise make one system call per 16 KiB record.
type corkedConn struct {
	net.Conn

	// Owned by the reader goroutine.
	expected int           // remaining bytes of the current frame
	ahead    *bufio.Reader // nil when empty, so that an idle connection holds no buffer

	mu     sync.Mutex    // the reader goroutine also writes: alerts and key updates
	buffer *bufio.Writer // guarded by mu; nil outside writeThrough, so that an idle connection holds no buffer
}

// expect sets the number of remaining bytes of the current frame.
func (c *corkedConn) expect(bytes int) { c.expected = bytes }

// buffered returns the number of bytes read ahead.
func (c *corkedConn) buffered() int {
	if c.ahead == nil {
		return 0
	}
	return c.ahead.Buffered()
}

func (c *corkedConn) Read(p []byte) (int, error) {
	if c.ahead == nil {
		if c.expected < chunkBytes {
			return c.Conn.Read(p)
		}
		c.ahead = aheadBuffers.Get().(*bufio.Reader)
		c.ahead.Reset(c.Conn)
	}
	n, err := c.ahead.Read(p)
	if c.ahead.Buffered() == 0 {
		c.ahead.Reset(nil)
		aheadBuffers.Put(c.ahead)
		c.ahead = nil
	}
	return n, err
}

func (c *corkedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.buffer != nil {
		return c.buffer.Write(p)
	}
	return c.Conn.Write(p)
}

// writeThrough writes pieces to the TLS connection above c and batches the resulting records.
func (c *corkedConn) writeThrough(secured io.Writer, pieces net.Buffers) (int64, error) {
	buffer := corkBuffers.Get().(*bufio.Writer)
	defer corkBuffers.Put(buffer)
	buffer.Reset(c.Conn)
	defer buffer.Reset(nil)
	c.mu.Lock()
	c.buffer = buffer
	c.mu.Unlock()

	n, err := pieces.WriteTo(secured)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.buffer = nil
	return n, cmp.Or(err, buffer.Flush())
}

package wire

import (
	"bufio"
	"cmp"
	"io"
	"net"
	"sync"
)

// corkBytes of TLS records share a system call. They still fit the processor's cache.
const corkBytes = 256 << 10

var (
	corkBuffers  = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, corkBytes) }}
	aheadBuffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, corkBytes) }}
)

// corked is the socket below TLS, which would read and write each record of 16 KiB by itself.
type corked struct {
	net.Conn

	// Owned by the reading goroutine.
	expected int           // bytes that the frame still lacks
	ahead    *bufio.Reader // nil while it would hold nothing, so that an idle connection has none

	mu     sync.Mutex    // the reading goroutine writes, too: alerts and key updates
	buffer *bufio.Writer // guarded by mu; nil outside of writeThrough, so that an idle connection has none
}

// expect says how many bytes of a frame are still to come.
func (c *corked) expect(bytes int) { c.expected = bytes }

// buffered is how many bytes were read ahead.
func (c *corked) buffered() int {
	if c.ahead == nil {
		return 0
	}
	return c.ahead.Buffered()
}

func (c *corked) Read(p []byte) (int, error) {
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

func (c *corked) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.buffer != nil {
		return c.buffer.Write(p)
	}
	return c.Conn.Write(p)
}

// writeThrough writes pieces to the TLS connection above c, and gathers the records that it makes of them.
func (c *corked) writeThrough(secured io.Writer, pieces net.Buffers) (int64, error) {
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

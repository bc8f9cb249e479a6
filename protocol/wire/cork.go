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

var corkBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, corkBytes) }}

// corked is the socket below TLS, which would write each record of 16 KiB by itself.
type corked struct {
	net.Conn

	mu     sync.Mutex    // the reading goroutine writes, too: alerts and key updates
	buffer *bufio.Writer // guarded by mu; nil outside of writeThrough, so that an idle connection has none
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

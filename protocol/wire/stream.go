package wire

import (
	"bytes"
	"net"
	"time"
)

// Stream checks the client's protocol and hands the connection to a handler that reads and writes it directly. The
// handler should finish when Draining is closed. Close still closes the connection.
func (c *Conn) Stream() (net.Conn, error) {
	if err := c.awaitFirstByte(); err != nil {
		return nil, err
	}
	for len(c.in.buffered()) < lengthBytes {
		if err := c.readMore(c.listener.opts.FrameTimeout); err != nil {
			return nil, c.midFrame(err)
		}
	}
	if err := c.checkProtocol(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.draining {
		return nil, ErrDraining
	}
	c.streamed = true
	first := bytes.Clone(c.in.buffered())
	c.in.free()
	return &stream{Conn: &prefixedConn{Conn: c.stream, first: first}, count: &c.listener.count},
		c.socket.SetDeadline(time.Time{})
}

// stream counts the bytes of a connection that is not read in frames.
type stream struct {
	net.Conn
	count *counters
}

func (s *stream) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	s.count.read.Add(float64(n))
	return n, err
}

func (s *stream) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	s.count.written.Add(float64(n))
	return n, err
}

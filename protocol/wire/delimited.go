package wire

import (
	"bytes"
	"net"
	"time"
)

// ReadDelimited is ReadFrame for a protocol with its own framing. The frame includes its header. sizeOf returns the size
// of the frame that begins with head, or 0 if it needs more bytes, and enforces the size limit. idle replaces the
// listener's idle timeout.
func (c *Conn) ReadDelimited(idle time.Duration, sizeOf func(head []byte) (int, error)) (Frame, error) {
	if err := c.awaitInput(idle); err != nil {
		return Frame{}, err
	}
	if c.framesRead == 0 {
		if err := c.checkProtocol(); err != nil {
			return Frame{}, err
		}
	}
	for {
		switch size, err := sizeOf(c.in.buffered()); {
		case err != nil:
			return Frame{}, err
		case size > 0:
			return c.readSized(size, 0)
		}
		if err := c.readMore(c.listener.opts.FrameTimeout); err != nil {
			return Frame{}, c.midFrame(err)
		}
	}
}

// Interrupt makes the current and all later reads fail with ErrDraining. Replies can still be sent.
func (c *Conn) Interrupt() { c.stopReading() }

// Upgrade puts a transport such as WebSocket between the socket and the frames, if the client begins with an HTTP
// request. It must precede all reads and writes. The handshake has the time of one frame.
func (c *Conn) Upgrade(handshake func(net.Conn) (net.Conn, error)) error {
	limit := c.listener.opts.FrameTimeout
	for len(c.in.buffered()) < lengthBytes {
		if err := c.readMore(limit); err != nil {
			return c.midFrame(err)
		}
	}
	if detected, sure := Sniff(c.in.buffered()); sure && detected != HTTP {
		return c.rejectProtocol(detected)
	}
	first := bytes.Clone(c.in.buffered())
	c.in.free()
	if err := c.socket.SetWriteDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	upgraded, err := handshake(&prefixedConn{Conn: c.stream, first: first})
	if err != nil {
		return c.midFrame(err)
	}
	c.stream = upgraded
	c.in = newInput(upgraded)
	c.cork = nil
	c.upgraded = true
	return nil
}

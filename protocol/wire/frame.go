package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/memory"
)

// Frame is one message without its length prefix.
//
// Bytes is not reused, even after Release, until all references to Memory are released. Parts of it may therefore be
// retained.
type Frame struct {
	Bytes []byte
	held  *heldBytes
}

// Memory returns the block that backs Bytes. The frame's handler holds one reference. It may release that reference
// after the reply if all retained parts of the frame hold their own; otherwise the garbage collector frees the block.
func (f Frame) Memory() *memory.Block {
	if f.held == nil {
		return nil
	}
	return &f.held.memory
}

// Release returns the frame's bytes to the listener's budget. Call it once the request is handled and its reply, if
// any, is queued. Further calls do nothing.
func (f Frame) Release() {
	if f.held != nil {
		f.held.release()
	}
}

func (c *Conn) acquire(grant *frameGrant, bytes int) error {
	return c.listener.budget.acquire(grant, int64(bytes), c.listener.opts.FrameTimeout, c.ctx.Done())
}

type heldBytes struct {
	budget   *Budget
	grant    frameGrant
	exempt   *atomic.Bool // Conn.exempt, if this frame has set it
	slot     *pacerSlot
	released atomic.Bool
	memory   memory.Block
}

func (h *heldBytes) release() {
	if h.released.CompareAndSwap(false, true) {
		h.budget.release(h.grant)
		h.slot.release()
		if h.exempt != nil {
			h.exempt.Store(false)
		}
	}
}

const (
	lengthBytes = 4        // the length prefix
	chunkBytes  = 64 << 10 // most that is allocated for a length prefix alone; also the unit of the frame timeout
	growth      = 16       // a frame's buffer is at most this multiple of the bytes received

	// exemptBytes is the size up to which one frame per connection bypasses an exhausted budget, so that heartbeats and
	// other small requests do not wait behind large frames.
	exemptBytes = 4 << 10
)

// ReadFrame waits for the next frame. Only one goroutine may call it.
//
// Errors: io.EOF between frames, ErrFrameTooLarge, ErrFrameLength, ErrWrongProtocol, ErrIdle, ErrSlowFrame,
// ErrDraining, or a socket error. No frames can be read after an error.
func (c *Conn) ReadFrame() (Frame, error) {
	size, err := c.readLength()
	if err != nil {
		return Frame{}, err
	}
	return c.readSized(size, lengthBytes)
}

// readSized reads a frame whose size is known. prefix is the number of bytes that were consumed before it.
func (c *Conn) readSized(size, prefix int) (Frame, error) {
	c.framesRead++
	held := &heldBytes{budget: c.listener.budget}
	bytes, err := c.readBody(size, held)
	if err != nil {
		held.release()
		return Frame{}, err
	}
	c.listener.count.frames.Inc()
	c.listener.count.read.Add(float64(size + prefix))
	return Frame{Bytes: bytes, held: held}, nil
}

// readLength reads and validates the length prefix. Only the idle timeout applies to its first byte.
func (c *Conn) readLength() (int, error) {
	if err := c.awaitFirstByte(); err != nil {
		return 0, err
	}
	for len(c.in.buffered()) < lengthBytes {
		if err := c.readMore(c.listener.opts.FrameTimeout); err != nil {
			return 0, c.midFrame(err)
		}
	}
	if c.framesRead == 0 {
		if err := c.checkProtocol(); err != nil {
			return 0, err
		}
	}
	size := int32(binary.BigEndian.Uint32(c.in.buffered()))
	if size < 0 {
		return 0, fmt.Errorf("%w: %d", ErrFrameLength, size)
	}
	limit := c.listener.opts.MaxFrameBytes
	if c.maxFrame > 0 {
		limit = min(limit, c.maxFrame)
	}
	if int(size) > limit {
		return 0, fmt.Errorf("%w: %d bytes, limit %d", ErrFrameTooLarge, size, limit)
	}
	c.in.drop(lengthBytes)
	return int(size), nil
}

// awaitFirstByte blocks until a frame starts. A connection with a pending reply is not idle, because its client is
// waiting.
func (c *Conn) awaitFirstByte() error { return c.awaitInput(c.listener.opts.IdleTimeout) }

func (c *Conn) awaitInput(idle time.Duration) error {
	for len(c.in.buffered()) == 0 {
		err := c.readMore(idle)
		switch {
		case err == nil:
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return err
		case c.isDraining():
			return ErrDraining
		case c.Queued() == 0:
			return ErrIdle
		}
	}
	return c.admitFrame()
}

// readMore waits up to limit for more bytes from the client.
func (c *Conn) readMore(limit time.Duration) error {
	if err := c.setReadDeadline(limit); err != nil {
		return err
	}
	return c.in.fill()
}

// readBody reads size bytes into a dedicated buffer.
//
// A frame of up to chunkBytes is allocated at once. A larger frame must first fill chunkBytes; the buffer then grows
// geometrically, so a client pins at most growth times the bytes it has sent. Each step copies the bytes read so far;
// see nextBufferSize.
func (c *Conn) readBody(size int, held *heldBytes) ([]byte, error) {
	have := min(size, chunkBytes)
	switch {
	case c.listener.budget.tryAcquire(&held.grant, int64(have)):
	case size <= exemptBytes && c.exempt.CompareAndSwap(false, true):
		held.exempt = &c.exempt
	default:
		if err := c.acquire(&held.grant, have); err != nil {
			return nil, err
		}
	}
	body := held.memory.Allocate(have)
	if err := c.fillBody(body, 0); err != nil {
		return nil, err
	}
	held.slot = c.listener.pacer.admit(c.ctx, size)
	for have < size {
		next := nextBufferSize(have, size)
		if err := c.acquire(&held.grant, next-have); err != nil {
			return nil, err
		}
		body = held.memory.Grow(next, body)
		if err := c.fillBody(body, have); err != nil {
			return nil, err
		}
		have = next
	}
	held.slot.markRead()
	return body, nil
}

// nextBufferSize returns the next buffer size when have of size bytes have been read. Sizes are computed backwards from
// the final size, so that the last and largest copy is at most 1/growth of the frame.
func nextBufferSize(have, size int) int {
	next := size
	for next > have*growth {
		next = (next + growth - 1) / growth
	}
	return next
}

// fillBody fills body[from:], first from the read-ahead buffer, then from the socket.
func (c *Conn) fillBody(body []byte, from int) error {
	from += c.in.take(body[from:])
	var err error
	if c.inBulk(len(body) - from) {
		end := c.beginBulk()
		from, err = c.readWhile(body, from, c.inBulk)
		end()
		if err != nil {
			return err
		}
	}
	_, err = c.readWhile(body, from, func(remaining int) bool { return remaining > 0 })
	return err
}

// readWhile reads into body[from:] while more returns true, and returns the filled length.
func (c *Conn) readWhile(body []byte, from int, more func(remaining int) bool) (int, error) {
	for more(len(body) - from) {
		n, err := c.readInto(body[from:])
		from += n
		if err != nil && from < len(body) {
			return from, c.midFrame(err)
		}
	}
	return from, nil
}

// readInto reads all available bytes into the rest of a frame, and at least chunkBytes if part is that large. The
// read-ahead buffer must be empty.
func (c *Conn) readInto(part []byte) (int, error) {
	if len(part) < directFrom { // the next frame may arrive together with the end of this one
		err := c.readMore(c.listener.opts.FrameTimeout)
		return c.in.take(part), err
	}
	if err := c.setReadDeadline(c.listener.opts.FrameTimeout); err != nil {
		return 0, err
	}
	if c.cork != nil {
		c.cork.expect(len(part))
		defer c.cork.expect(0)
	}
	return io.ReadAtLeast(c.stream, part, min(len(part), chunkBytes))
}

// midFrame translates an error that occurred in the middle of a frame.
func (c *Conn) midFrame(err error) error {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded) && c.isDraining():
		return ErrDraining
	case errors.Is(err, os.ErrDeadlineExceeded):
		return ErrSlowFrame
	case errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}

// setReadDeadline sets the timeout of the next read. Once the connection is draining, the deadline stays in the past.
func (c *Conn) setReadDeadline(limit time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.draining {
		return ErrDraining
	}
	return c.socket.SetReadDeadline(time.Now().Add(limit))
}

// checkProtocol inspects the first bytes of a connection and rejects clients of another protocol. It runs once.
func (c *Conn) checkProtocol() error {
	expected := c.listener.opts.Protocol
	if expected == "" || c.tool || c.upgraded {
		return nil
	}
	detected, sure := Sniff(c.in.buffered())
	if !sure || detected == expected {
		return nil
	}
	if c.listener.opts.Directory != nil && bytes.HasPrefix(c.in.buffered(), lookupRequest) {
		return c.writeDirectory()
	}
	return c.rejectProtocol(detected)
}

// rejectProtocol returns the error for a client of another protocol, and tells the client if its protocol allows it.
func (c *Conn) rejectProtocol(detected Protocol) error {
	message := c.listener.opts.wrongProtocolMessage(detected)
	switch detected {
	case HTTP:
		c.writeHTTPError(message)
	case GRPC:
		c.serveGRPCRejection(GRPCAdvice(c.listener.opts.Ports))
	}
	return fmt.Errorf("%w: %s", ErrWrongProtocol, message)
}

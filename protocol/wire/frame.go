package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/memory"
)

// Frame is one length-prefixed message, without its length.
//
// Bytes is used for nothing else, also after Release, unless all holders of Memory release that: so parts of it may be kept.
type Frame struct {
	Bytes []byte
	held  *heldBytes
}

// Memory is where Bytes lies. Whoever serves the frame holds it once. If he knows that nothing of the frame is kept without
// holding it, he releases it after the reply; else the garbage collector has it.
func (f Frame) Memory() *memory.Block {
	if f.held == nil {
		return nil
	}
	return &f.held.memory
}

// Release gives the frame's bytes back to the listener's budget: the request is handled and its reply is queued or not
// owed. Calling it again does nothing.
func (f Frame) Release() {
	if f.held != nil {
		f.held.release()
	}
}

// Reserve adds to what the frame holds of the budget, waiting if need be: for memory that decoding it will take. The
// error is ErrClosed or ErrOverBudget. Only the connection's reader may call it, before Release.
func (c *Conn) Reserve(f Frame, bytes int64) error {
	if f.held == nil {
		return nil
	}
	return c.acquire(&f.held.grant, int(bytes))
}

func (c *Conn) acquire(grant *grantOf, bytes int) error {
	return c.listener.budget.acquire(grant, int64(bytes), c.listener.opts.FrameTimeout, c.ctx.Done())
}

// Unreserve gives back what Reserve took, when the memory is free again.
func (c *Conn) Unreserve(f Frame, bytes int64) {
	if f.held != nil {
		f.held.grant.bytes -= bytes
		c.listener.budget.release(grantOf{bytes: bytes})
	}
}

type heldBytes struct {
	budget   *Budget
	grant    grantOf
	place    *place
	released atomic.Bool
	memory   memory.Block
}

func (h *heldBytes) release() {
	if h.released.CompareAndSwap(false, true) {
		h.budget.release(h.grant)
		h.place.leave()
	}
}

const (
	lengthBytes = 4        // the length prefix
	chunkBytes  = 64 << 10 // what a length field alone may make us allocate; also the step of the frame time-out
	growth      = 16       // memory for a frame is at most this many times what has arrived of it
)

// ReadFrame waits for the next frame. Only one goroutine may call it.
//
// Errors: io.EOF between frames, ErrFrameTooLarge, ErrFrameLength, ErrStranger, ErrIdle, ErrSlowFrame, ErrDraining, or
// the socket's own. After an error the connection has no further frames.
func (c *Conn) ReadFrame() (Frame, error) {
	size, err := c.readLength()
	if err != nil {
		return Frame{}, err
	}
	c.framesRead++
	held := &heldBytes{budget: c.listener.budget}
	bytes, err := c.readBody(size, held)
	if err != nil {
		held.release()
		return Frame{}, err
	}
	c.listener.count.frames.Inc()
	c.listener.count.read.Add(float64(size) + lengthBytes)
	return Frame{Bytes: bytes, held: held}, nil
}

// readLength waits, without time limit for its first byte but the idle time-out, and checks the claim.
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
		if err := c.refuseStranger(); err != nil {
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

// awaitFirstByte sleeps until a frame begins. A connection that is owed a reply is not idle: its client waits.
func (c *Conn) awaitFirstByte() error {
	for len(c.in.buffered()) == 0 {
		err := c.readMore(c.listener.opts.IdleTimeout)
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
	if c.isDraining() {
		return ErrDraining
	}
	return nil
}

// readMore waits for bytes of the client, so long at most.
func (c *Conn) readMore(limit time.Duration) error {
	if err := c.setReadDeadline(limit); err != nil {
		return err
	}
	return c.in.fill()
}

// readBody reads size bytes into memory of its own.
//
// Up to chunkBytes there is room for all of it at once. A larger claim first has to fill so much; from then on the memory
// grows by factors, so a client pins no more than growth times the bytes it has sent. What was read so far is copied at
// each step; see grown.
func (c *Conn) readBody(size int, held *heldBytes) ([]byte, error) {
	have := min(size, chunkBytes)
	if err := c.acquire(&held.grant, have); err != nil {
		return nil, err
	}
	body := held.memory.Allocate(have)
	if err := c.fillBody(body, 0); err != nil {
		return nil, err
	}
	held.place = c.listener.pacer.admit(c.ctx, size)
	for have < size {
		next := grown(have, size)
		if err := c.acquire(&held.grant, next-have); err != nil {
			return nil, err
		}
		body = held.memory.Grow(next, body)
		if err := c.fillBody(body, have); err != nil {
			return nil, err
		}
		have = next
	}
	held.place.read()
	return body, nil
}

// grown is the next buffer size while a body is read: have bytes of size are there. The steps are counted from the end, so that the last
// one, which copies the most, copies no more than a part in growth.
func grown(have, size int) int {
	next := size
	for next > have*growth {
		next = (next + growth - 1) / growth
	}
	return next
}

// fillBody fills body from place from on: first out of the read-ahead, then from the socket.
func (c *Conn) fillBody(body []byte, from int) error {
	from += c.in.take(body[from:])
	var err error
	if c.inBulk(len(body) - from) {
		end := c.beginBulk()
		from, err = c.readWhile(body, from, c.inBulk)
		if end(); err != nil {
			return err
		}
	}
	_, err = c.readWhile(body, from, func(lacking int) bool { return lacking > 0 })
	return err
}

// readWhile fills body from place from on as long as more says so, and returns how far it is filled.
func (c *Conn) readWhile(body []byte, from int, more func(lacking int) bool) (int, error) {
	for more(len(body) - from) {
		n, err := c.readInto(body[from:])
		if from += n; err != nil && from < len(body) {
			return from, c.midFrame(err)
		}
	}
	return from, nil
}

// readInto reads into the rest of a frame: chunkBytes at least, if that is so large, and all that has come. The read-ahead is empty.
func (c *Conn) readInto(part []byte) (int, error) {
	if len(part) < directFrom { // what follows the frame may have come with its end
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

// midFrame names an error that came in the middle of a frame.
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

// setReadDeadline gives the next read so much time. Draining moves the deadline into the past for good.
func (c *Conn) setReadDeadline(limit time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.draining {
		return ErrDraining
	}
	return c.socket.SetReadDeadline(time.Now().Add(limit))
}

// refuseStranger looks at the first bytes of a connection, once.
func (c *Conn) refuseStranger() error {
	speaks := c.listener.opts.Speaks
	if speaks == "" || c.tool {
		return nil
	}
	looks, sure := Sniff(c.in.buffered())
	if !sure || looks == speaks {
		return nil
	}
	sentence := c.listener.opts.strangerSentence(looks)
	switch looks {
	case HTTP:
		c.sayInHTTP(sentence)
	case GRPC:
		c.answerGRPC(GRPCAdvice(c.listener.opts.Ports))
	}
	return fmt.Errorf("%w: %s", ErrStranger, sentence)
}

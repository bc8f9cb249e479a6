package wire

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/nowait"
)

// Deferred makes a reply when its turn has come; it may wait. It may append to scratch, an empty slice that lives as long as
// the writer, and return that among the pieces. An error closes the connection.
type Deferred func(scratch []byte) (Reply, error)

// Reply is what a Deferred makes. No pieces mean that no reply is owed after all. Done, where set, is called when the pieces have
// left or never will: the memory they lie in is free again.
type Reply struct {
	Pieces net.Buffers
	Done   func()
}

// queued is one reply: bytes that are ready, or a promise of them.
type queued struct {
	bytes    net.Buffers
	done     func() // see Reply
	deferred Deferred
	frame    Frame // released when the reply is made, or never will be
	size     int64
}

// Replies up to copyBytes are gathered in the write buffer; larger ones are written in steps.
const copyBytes = 16 << 10

// Send queues a reply that is ready. It waits while the queue is over its bounds, at most until the writer finds that
// the client does not read. The bytes belong to the connection from now on.
//
// Errors: ErrSlowReader, ErrClosed, or what broke the socket.
func (c *Conn) Send(bytes ...[]byte) error {
	return c.enqueue(queued{bytes: bytes, size: sizeOf(bytes)}, true)
}

// SendBorrowed is Send for bytes that belong to the connection until done is called: when they have left. If they never will, done
// may not be called at all. Where no other reply is being written, the caller writes them itself, while its processor has them in its cache.
func (c *Conn) SendBorrowed(done func(), bytes ...[]byte) error {
	q := queued{bytes: bytes, done: done, size: sizeOf(bytes)}
	if !c.becomeWriter(q.size) {
		return c.enqueue(q, true)
	}
	buf := writeBuffers.Get().(*writeBuffer)
	defer writeBuffers.Put(buf)
	buf.bytes = buf.bytes[:0]
	err := c.writeOne(buf, q)
	if err == nil {
		err = c.flush(buf)
	}
	if err != nil {
		c.Close(err)
	}
	c.leaveWriting()
	return err
}

// becomeWriter lets the caller write one reply of so many bytes, if nobody writes.
func (c *Conn) becomeWriter(size int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writing || c.writeErr != nil {
		return false
	}
	c.writing, c.owed, c.queuedBytes = true, c.owed+1, c.queuedBytes+size
	return true
}

// leaveWriting follows becomeWriter. What was queued meanwhile is for the writer goroutine.
func (c *Conn) leaveWriting() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writing = false; len(c.queue) > 0 {
		c.startWriter()
	}
	c.wakeWaiting()
}

// startWriter needs mu.
func (c *Conn) startWriter() {
	c.writing = true
	c.listener.running.Add(1)
	c.listener.workers.run(c.writer)
}

// TrySend is Send for messages that nobody waits for: ErrQueueFull at once instead of waiting.
func (c *Conn) TrySend(bytes ...[]byte) error {
	return c.enqueue(queued{bytes: bytes, size: sizeOf(bytes)}, false)
}

// SendDeferred queues a reply whose bytes come when its turn has come. Replies leave in the order of these calls, so a
// reply that waits holds back those behind it, which is Kafka's order. It waits for room as Send does. The frame that is
// answered is released when the reply is made, or when it never will be.
func (c *Conn) SendDeferred(f Frame, reply Deferred) error {
	err := c.enqueue(queued{deferred: reply, frame: f}, true)
	if err != nil {
		f.Release()
	}
	return err
}

// Queued counts the replies that are queued or being made or written.
func (c *Conn) Queued() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.owed
}

func (c *Conn) enqueue(q queued, wait bool) error {
	c.mu.Lock()
	for {
		if c.writeErr != nil {
			err := c.writeErr
			c.mu.Unlock()
			return err
		}
		if c.hasRoom(q.size) {
			break
		}
		if !wait {
			c.mu.Unlock()
			return ErrQueueFull
		}
		if c.room == nil {
			c.room = make(chan struct{})
		}
		room := c.room
		c.mu.Unlock()
		<-room // closed by the writer, which always ends: every write has a deadline
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	c.queue = append(c.queue, q)
	c.queuedBytes += q.size
	c.owed++
	if !c.writing {
		c.startWriter()
	}
	return nil
}

// hasRoom: one reply is always taken, however large, or it could never leave.
func (c *Conn) hasRoom(size int64) bool {
	o := &c.listener.opts
	return c.owed == 0 || c.owed < o.MaxQueuedReplies && c.queuedBytes+size <= o.MaxQueuedBytes
}

// writeBuffer gathers small replies into one write.
type writeBuffer struct {
	bytes   []byte
	scratch []byte      // for Deferred
	pieces  net.Buffers // for the steps of large replies; empty
}

var writeBuffers = sync.Pool{New: func() any {
	return &writeBuffer{bytes: make([]byte, 0, copyBytes), scratch: make([]byte, 0, copyBytes)}
}}

// write is the writer goroutine: it writes until the queue is empty, then ends and leaves no buffer behind.
func (c *Conn) write() {
	defer c.listener.running.Done()
	buf := writeBuffers.Get().(*writeBuffer)
	defer writeBuffers.Put(buf)
	buf.bytes = buf.bytes[:0]
	for {
		if len(buf.bytes) > 0 && c.nothingQueued() {
			runtime.Gosched() // one commit answers many requests: their replies come now, and share a write
		}
		q, more := c.nextQueued(len(buf.bytes) > 0)
		if !more {
			return
		}
		if err := c.writeOne(buf, q); err != nil {
			c.Close(err)
			return
		}
	}
}

func (c *Conn) nothingQueued() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue) == 0
}

// nextQueued takes the next reply. With an empty queue it asks for a flush first (an empty reply), then ends writing.
func (c *Conn) nextQueued(buffered bool) (q queued, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writeErr != nil {
		return queued{}, false
	}
	if len(c.queue) == 0 {
		if buffered {
			return queued{}, true
		}
		c.queue = nil
		c.writing = false
		c.wakeWaiting()
		return queued{}, false
	}
	q = c.queue[0]
	c.queue[0] = queued{}
	c.queue = c.queue[1:]
	return q, true
}

// writeOne writes one reply, or flushes when given the empty one. Before a reply that may wait, it flushes.
func (c *Conn) writeOne(buf *writeBuffer, q queued) error {
	if q.deferred == nil && q.bytes == nil {
		return c.flush(buf)
	}
	reply := Reply{Pieces: q.bytes, Done: q.done}
	if q.deferred != nil {
		err := c.flush(buf)
		if err == nil {
			reply, err = callDeferred(q.deferred, buf.scratch)
		}
		q.frame.Release()
		if err != nil {
			if reply.Done != nil {
				reply.Done()
			}
			return err
		}
	}
	err := c.gather(buf, reply.Pieces)
	if reply.Done != nil {
		reply.Done()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writeErr == nil {
		c.owed--
		c.queuedBytes -= q.size
		c.wakeWaiting()
	}
	return err
}

// callDeferred turns a panic into the end of one connection, as Listener.handle does for the reading side.
func callDeferred(reply Deferred, scratch []byte) (made Reply, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return reply(scratch)
}

// gather copies a small reply into the buffer, and writes a large one.
func (c *Conn) gather(buf *writeBuffer, pieces net.Buffers) error {
	size := sizeOf(pieces)
	if size > copyBytes {
		return c.writeLarge(buf, pieces)
	}
	if len(buf.bytes)+int(size) > copyBytes {
		if err := c.flush(buf); err != nil {
			return err
		}
	}
	for _, piece := range pieces {
		buf.bytes = append(buf.bytes, piece...)
	}
	return nil
}

// writeLarge writes what is buffered and all pieces, in steps that each have their own deadline.
func (c *Conn) writeLarge(buf *writeBuffer, pieces net.Buffers) error {
	var block memory.Block
	s := step{pieces: buf.pieces, joined: block.Allocate(joinedBytes)[:0]}
	defer func() {
		s.reset()
		block.Release()
		buf.bytes, buf.pieces = buf.bytes[:0], s.pieces
	}()
	s.add(buf.bytes) // an empty step has room for it
	for _, piece := range pieces {
		for piece = s.add(piece); len(piece) > 0; piece = s.add(piece) {
			if err := c.writeStep(s.pieces); err != nil {
				return err
			}
			s.reset()
		}
	}
	return c.writeStep(s.pieces)
}

func (c *Conn) flush(buf *writeBuffer) error {
	if len(buf.bytes) == 0 {
		return nil
	}
	if err := c.beginWrite(); err != nil {
		return err
	}
	n, err := c.stream.Write(buf.bytes)
	buf.bytes = buf.bytes[:0]
	return c.wrote(int64(n), err)
}

func (c *Conn) writeStep(pieces net.Buffers) error {
	if err := c.beginWrite(); err != nil {
		return err
	}
	if c.cork != nil {
		return c.wrote(c.cork.writeThrough(c.stream, pieces))
	}
	return c.wrote(nowait.WriteBuffers(c.stream, pieces))
}

func (c *Conn) beginWrite() error {
	return c.socket.SetWriteDeadline(time.Now().Add(c.listener.opts.WriteTimeout))
}

func (c *Conn) wrote(n int64, err error) error {
	c.listener.count.written.Add(float64(n))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return ErrSlowReader
	}
	return err
}

// endWriting refuses further replies, releases the frames of those that will never leave, and wakes who waits for room.
// Called under mu; the first cause stays.
func (c *Conn) endWriting(cause error) {
	if c.writeErr == nil {
		c.writeErr = cause
	}
	for _, q := range c.queue {
		q.frame.Release()
	}
	c.queue, c.queuedBytes, c.owed = nil, 0, 0
	c.wakeWaiting()
}

func (c *Conn) wakeWaiting() {
	if c.room != nil {
		close(c.room)
		c.room = nil
	}
}

// awaitWritten waits until every queued reply has left or the connection is closed.
func (c *Conn) awaitWritten() {
	for {
		c.mu.Lock()
		if c.writeErr != nil || !c.writing {
			c.mu.Unlock()
			return
		}
		if c.room == nil {
			c.room = make(chan struct{})
		}
		room := c.room
		c.mu.Unlock()
		<-room
	}
}

func sizeOf(pieces [][]byte) int64 {
	var n int64
	for _, p := range pieces {
		n += int64(len(p))
	}
	return n
}

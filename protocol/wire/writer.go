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

// Deferred builds a reply when it reaches the head of the queue, and may block. It may append to scratch, an empty
// slice that lives as long as the writer, and return it among the pieces. An error closes the connection.
type Deferred func(scratch []byte) (Reply, error)

// Reply is the result of a Deferred. With no pieces, nothing is sent. Done, if set, is called once the pieces are
// written or discarded, so that their memory can be reused.
type Reply struct {
	Pieces net.Buffers
	Done   func()
}

// queued is one reply, either ready or deferred.
type queued struct {
	bytes    net.Buffers
	done     func() // see Reply
	deferred Deferred
	frame    Frame // released when the reply is built or discarded
	size     int64
}

// Replies up to copyBytes are coalesced in the write buffer; larger ones are written in steps.
const copyBytes = 16 << 10

// Send queues a ready reply and takes ownership of bytes. It blocks while the queue is full, at most until the writer
// times out on a client that does not read.
//
// Errors: ErrSlowReader, ErrClosed, or a socket error.
func (c *Conn) Send(bytes ...[]byte) error {
	return c.enqueue(queued{bytes: bytes, size: sizeOf(bytes)}, true)
}

// SendBorrowed is like Send, but returns ownership of bytes by calling done once they are written. If they are never
// written, done may not be called. If no other reply is being written, the caller writes them itself, while they are
// still in its CPU cache.
func (c *Conn) SendBorrowed(done func(), bytes ...[]byte) error {
	q := queued{bytes: bytes, done: done, size: sizeOf(bytes)}
	if !c.becomeWriter(q.size) {
		return c.enqueue(q, true)
	}
	return c.writeInline(q)
}

// SendInline is like SendDeferred, for a reply that does not block. If no other reply is being written, the caller
// builds and writes it, which saves a goroutine switch.
func (c *Conn) SendInline(f Frame, reply Deferred) error {
	if !c.becomeWriter(0) {
		return c.SendDeferred(f, reply)
	}
	return c.writeInline(queued{deferred: reply, frame: f})
}

// writeInline writes one reply after becomeWriter.
func (c *Conn) writeInline(q queued) error {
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

// becomeWriter makes the caller the writer for one reply of the given size, unless a write is in progress.
func (c *Conn) becomeWriter(size int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writing || c.writeErr != nil {
		return false
	}
	c.writing = true
	c.pendingReplies++
	c.queuedBytes += size
	return true
}

// leaveWriting undoes becomeWriter and starts the writer goroutine for replies queued in the meantime.
func (c *Conn) leaveWriting() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing = false
	if len(c.queue) > 0 {
		c.startWriter()
	}
	c.wakeWaiting()
}

// startWriter starts the writer goroutine. The caller must hold mu.
func (c *Conn) startWriter() {
	c.writing = true
	c.listener.running.Add(1)
	c.listener.workers.run(c.writer)
}

// TrySend is like Send, but returns ErrQueueFull instead of blocking. It is for unsolicited messages.
func (c *Conn) TrySend(bytes ...[]byte) error {
	return c.enqueue(queued{bytes: bytes, size: sizeOf(bytes)}, false)
}

// SendDeferred queues a reply that is built when it reaches the head of the queue. Replies are sent in call order, so a
// waiting reply holds back later ones, as Kafka requires. Like Send, it blocks while the queue is full. The request's
// frame f is released when the reply is built or discarded.
func (c *Conn) SendDeferred(f Frame, reply Deferred) error {
	err := c.enqueue(queued{deferred: reply, frame: f}, true)
	if err != nil {
		f.Release()
	}
	return err
}

// Queued returns the number of replies that are queued, being built or being written.
func (c *Conn) Queued() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pendingReplies
}

func (c *Conn) enqueue(q queued, wait bool) error {
	c.mu.Lock()
	for {
		if c.writeErr != nil {
			err := c.writeErr
			c.mu.Unlock()
			return err
		}
		if c.hasCapacity(q.size) {
			break
		}
		if !wait {
			c.mu.Unlock()
			return ErrQueueFull
		}
		if c.spaceFreed == nil {
			c.spaceFreed = make(chan struct{})
		}
		spaceFreed := c.spaceFreed
		c.mu.Unlock()
		<-spaceFreed // closed by the writer, which always finishes because every write has a deadline
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	c.queue = append(c.queue, q)
	c.queuedBytes += q.size
	c.pendingReplies++
	if !c.writing {
		c.startWriter()
	}
	return nil
}

// hasCapacity reports whether a reply fits in the queue. An empty queue accepts any size, or a large reply could never
// be sent.
func (c *Conn) hasCapacity(size int64) bool {
	o := &c.listener.opts
	return c.pendingReplies == 0 || c.pendingReplies < o.MaxQueuedReplies && c.queuedBytes+size <= o.MaxQueuedBytes
}

// writeBuffer coalesces small replies into one write.
type writeBuffer struct {
	bytes   []byte
	scratch []byte      // for Deferred
	pieces  net.Buffers // reused for the steps of large replies; empty between them
}

var writeBuffers = sync.Pool{New: func() any {
	return &writeBuffer{bytes: make([]byte, 0, copyBytes), scratch: make([]byte, 0, copyBytes)}
}}

// write is the writer goroutine. It writes until the queue is empty, then exits and returns its buffer to the pool.
func (c *Conn) write() {
	defer c.listener.running.Done()
	buf := writeBuffers.Get().(*writeBuffer)
	defer writeBuffers.Put(buf)
	buf.bytes = buf.bytes[:0]
	// An MQTT connection merges its own packets. With thousands of them, yielding only keeps as many buffers in use.
	yields := c.listener.opts.Protocol != MQTT && c.listener.opts.Protocol != MQTTWebSocket
	for {
		if yields && len(buf.bytes) > 0 && c.nothingQueued() {
			runtime.Gosched() // one commit completes many requests; yield so that their replies share a write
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

// nextQueued dequeues the next reply. If the queue is empty, it first requests a flush by returning an empty reply, and
// then stops the writer.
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

// writeOne writes one reply, or flushes if the reply is empty. It also flushes before a deferred reply, which may
// block.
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
		c.pendingReplies--
		c.queuedBytes -= q.size
		c.wakeWaiting()
	}
	return err
}

// callDeferred turns a panic into an error that closes one connection, as Listener.handle does for the read side.
func callDeferred(reply Deferred, scratch []byte) (made Reply, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return reply(scratch)
}

// gather copies a small reply into the buffer, or writes a large one.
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

// writeLarge writes the buffered bytes and all pieces, in steps that each have their own deadline.
func (c *Conn) writeLarge(buf *writeBuffer, pieces net.Buffers) error {
	var block memory.Block
	s := step{pieces: buf.pieces, joined: block.Allocate(joinedBytes)[:0]}
	defer func() {
		s.reset()
		block.Release()
		buf.bytes, buf.pieces = buf.bytes[:0], s.pieces
	}()
	s.add(buf.bytes) // always fits in an empty step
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

// endWriting rejects further replies, releases the frames of discarded ones, and wakes blocked senders. The first cause
// is kept. The caller must hold mu.
func (c *Conn) endWriting(cause error) {
	if c.writeErr == nil {
		c.writeErr = cause
	}
	for _, q := range c.queue {
		q.frame.Release()
	}
	c.queue = nil
	c.queuedBytes = 0
	c.pendingReplies = 0
	c.wakeWaiting()
}

func (c *Conn) wakeWaiting() {
	if c.spaceFreed != nil {
		close(c.spaceFreed)
		c.spaceFreed = nil
	}
}

// AwaitWritten waits until every queued reply is written or the connection is closed.
func (c *Conn) AwaitWritten() {
	for {
		c.mu.Lock()
		if c.writeErr != nil || !c.writing {
			c.mu.Unlock()
			return
		}
		if c.spaceFreed == nil {
			c.spaceFreed = make(chan struct{})
		}
		spaceFreed := c.spaceFreed
		c.mu.Unlock()
		<-spaceFreed
	}
}

func sizeOf(pieces [][]byte) int64 {
	var n int64
	for _, p := range pieces {
		n += int64(len(p))
	}
	return n
}

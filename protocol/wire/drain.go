package wire

import (
	"time"
)

// A client answers a response with its next request, so a connection that closed as soon as its pending requests were
// done would leave that request unanswered. A draining connection therefore has a grace period, in which it serves
// requests until the client is quiet.

const (
	// quietTime is how long a connection must be without requests before its grace period ends.
	quietTime = 100 * time.Millisecond
	// graceTime and graceFrames limit the grace period of a client that is never quiet.
	graceTime   = 3 * quietTime
	graceFrames = 256
)

// grace is the state of a connection's grace period. Conn.mu guards it.
type grace struct {
	begun   bool
	expired bool
	frames  int         // read since the period began
	busy    func() bool // see SetBusy
}

// SetBusy is for a handler whose requests wait outside the reply queue; busy reports whether any is in flight. A
// draining connection keeps reading until none is, so the handler must reject requests once GraceExpired is true.
func (c *Conn) SetBusy(busy func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.grace.busy = busy
}

// GraceExpired reports whether the connection is draining and has used up its grace period.
func (c *Conn) GraceExpired() bool {
	select {
	case <-c.Draining():
	default:
		return false
	}
	return c.currentGrace().expired || c.requests.Err() != nil
}

func (c *Conn) currentGrace() grace {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.grace
}

// hasGrace reports whether a protocol's connections have a grace period. HTTP and gRPC servers drain by themselves.
func (p Protocol) hasGrace() bool {
	return p == Kafka || p == RocketMQ || p == MQTT || p == MQTTWebSocket
}

// drain stops the read side at the end of the grace period. It blocks until then.
func (c *Conn) drain() {
	defer c.stopReading()
	c.mu.Lock()
	c.grace.begun = true
	c.mu.Unlock()
	tick := time.NewTicker(quietTime)
	defer tick.Stop()
	began := time.Now()
	wasIdle := c.Queued() == 0 && !c.currentGrace().isBusy()
	frames := 0
	for {
		select {
		case <-tick.C:
		case <-c.ctx.Done():
			return
		}
		c.mu.Lock()
		c.grace.expired = c.grace.expired || time.Since(began) >= graceTime
		now := c.grace
		c.mu.Unlock()
		busy := now.isBusy()
		idle := !busy && c.Queued() == 0
		if wasIdle && idle && now.frames == frames || now.expired && !busy {
			return
		}
		wasIdle, frames = idle, now.frames
	}
}

func (g grace) isBusy() bool { return g.busy != nil && g.busy() }

// admitFrame is called at the first byte of a frame. It returns ErrDraining if the frame must not be read.
func (c *Conn) admitFrame() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.grace.begun {
		c.grace.frames++
		c.grace.expired = c.grace.expired || c.grace.frames > graceFrames
		c.draining = c.draining || c.grace.expired && c.grace.busy == nil
	}
	if c.draining {
		return ErrDraining
	}
	return nil
}

// stopReading stops the read side. A partially read frame is abandoned; queued replies are still written.
func (c *Conn) stopReading() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.draining = true
	if !c.streamed {
		_ = c.socket.SetReadDeadline(time.Unix(1, 0)) // fails only on a closed socket, whose reader stops anyway
	}
}

func (c *Conn) isDraining() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.draining
}

// resetOnClose makes closing a RocketMQ connection send a TCP reset, and reports whether it will.
//
// A request can always cross the close on the network. Clients of other protocols fail such a request when they see
// the connection end. RocketMQ's Java client does so only after a socket error; after an orderly close it waits for the
// request's timeout, which is 30 seconds for a pull.
func (c *Conn) resetOnClose() bool {
	tcp, ok := c.socket.(interface{ SetLinger(seconds int) error })
	return ok && c.listener.opts.Protocol == RocketMQ && tcp.SetLinger(0) == nil
}

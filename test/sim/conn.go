package sim

import (
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// window is the number of bytes in flight in one direction before a writer blocks.
const window = 1 << 20

// stream is one direction of a connection: bytes in flight, and bytes that have arrived.
type stream struct {
	n        *network
	from, to hostID
	back     *stream     // the other direction
	random   *sharedRand // per stream, because nodes may close their connections in any order

	mu         sync.Mutex // guards the fields below; may be taken under the network's lock
	inFlight   []packet   // oldest first; a timer is set for the first
	arrived    []byte
	size       int           // bytes in both
	readClosed bool          // the reader has closed its side
	err        error         // returned to the reader once the buffer is empty
	broken     error         // returned to the writer
	changed    chan struct{} // closed and replaced at every change
}

// packet is the data of one Write. An empty packet ends the stream.
type packet struct {
	b   []byte
	due time.Time
}

// newStreams returns both directions between two machines.
func newStreams(n *network, a, b hostID, number int) (there, back *stream) {
	there = &stream{n: n, from: a, to: b, changed: make(chan struct{}), random: newSharedRand(n.seed, uint64(2*number))}
	back = &stream{
		n: n, from: b, to: a, changed: make(chan struct{}), random: newSharedRand(n.seed, uint64(2*number+1)),
		back: there,
	}
	there.back = back
	return there, back
}

// latency returns the delay of the next packet. Two packets rarely arrive in the same nanosecond.
func (s *stream) latency() time.Duration { return 20*time.Microsecond + s.random.below(s.n.maxDelay()) }

// notify wakes all waiters. The caller must hold mu.
func (s *stream) notify() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// reset ends the stream as a TCP reset would.
func (s *stream) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = syscall.ECONNRESET
	s.broken = syscall.ECONNRESET
	s.inFlight = nil
	s.notify()
}

// leave closes the read side.
func (s *stream) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readClosed, s.arrived = true, nil
}

// finish closes the write side. The peer is notified only if the writer's machine is alive.
func (s *stream) finish(alive bool, latency time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !alive {
		s.inFlight = nil
	} else if s.broken == nil {
		s.send(nil, latency)
	}
}

// send queues a packet. The caller must hold mu.
func (s *stream) send(b []byte, latency time.Duration) {
	s.inFlight = append(s.inFlight, packet{b, time.Now().Add(latency)})
	s.size += len(b)
	if len(s.inFlight) == 1 {
		time.AfterFunc(latency, s.arrive)
	}
}

// arrive delivers the first packet. If it is lost, it is retransmitted.
func (s *stream) arrive() {
	if known := s.take(s.n.arrives(s.from, s.to), retransmission+s.latency()); !known {
		s.reset()
		s.back.reset()
	}
}

// take returns false if the packet reached a machine that has closed the connection.
func (s *stream) take(passes bool, again time.Duration) (known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.inFlight) == 0 {
		return true
	}
	if !passes {
		time.AfterFunc(again, s.arrive)
		return true
	}
	p := s.inFlight[0]
	if s.readClosed {
		return len(p.b) == 0
	}
	s.inFlight = s.inFlight[1:]
	s.arrived = append(s.arrived, p.b...)
	if len(p.b) == 0 && s.err == nil {
		s.err = io.EOF
	}
	s.notify()
	if len(s.inFlight) > 0 {
		time.AfterFunc(max(time.Until(s.inFlight[0].due), time.Microsecond), s.arrive)
	}
	return true
}

// conn is one end of a connection.
type conn struct {
	owner         *attachment
	in, out       *stream
	local, remote netip.AddrPort

	reading, writing deadline
	closing          sync.Once
	gone             chan struct{} // closed when cause is set
	cause            error
}

func newConn(owner *attachment, in, out *stream, local, remote netip.AddrPort) *conn {
	return &conn{owner: owner, in: in, out: out, local: local, remote: remote, gone: make(chan struct{})}
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		if isClosed(c.gone) {
			return 0, c.cause
		}
		c.in.mu.Lock()
		if len(c.in.arrived) > 0 {
			n := copy(b, c.in.arrived)
			c.in.arrived = c.in.arrived[n:]
			c.in.size -= n
			c.in.notify()
			c.in.mu.Unlock()
			return n, nil
		}
		err, changed := c.in.err, c.in.changed
		c.in.mu.Unlock()
		if err != nil {
			return 0, err
		}
		if err := c.wait(changed, &c.reading); err != nil {
			return 0, err
		}
	}
}

func (c *conn) Write(b []byte) (int, error) {
	latency := c.out.latency()
	for {
		if isClosed(c.gone) {
			return 0, c.cause
		}
		c.out.mu.Lock()
		err, changed := c.out.broken, c.out.changed
		if err == nil && (c.out.size == 0 || c.out.size+len(b) <= window) {
			if len(b) > 0 {
				c.owner.n.sent[byte(c.owner.host)].Add(int64(len(b)))
				c.out.send(append([]byte(nil), b...), latency)
			}
			c.out.mu.Unlock()
			return len(b), nil
		}
		c.out.mu.Unlock()
		if err != nil {
			return 0, err
		}
		if err := c.wait(changed, &c.writing); err != nil {
			return 0, err
		}
	}
}

// wait blocks until the stream changes, the connection closes, or the deadline passes.
func (c *conn) wait(changed chan struct{}, d *deadline) error {
	select {
	case <-changed:
		return nil
	case <-c.gone:
		return c.cause
	case <-d.over():
		return os.ErrDeadlineExceeded
	}
}

// Close sends the written data, followed by EOF.
func (c *conn) Close() error {
	c.end(net.ErrClosed, true)
	return nil
}

// end closes this side of the connection. The peer is notified only if this machine is alive.
func (c *conn) end(cause error, alive bool) {
	c.closing.Do(func() {
		c.cause = cause
		close(c.gone)
		c.in.leave()
		c.owner.n.forget(c)
		c.out.finish(alive, c.out.latency())
	})
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) SetDeadline(t time.Time) error {
	c.reading.set(t)
	c.writing.set(t)
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.reading.set(t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.writing.set(t)
	return nil
}

// deadline closes a channel when it expires. The zero value never expires.
type deadline struct {
	mu     sync.Mutex
	timer  *time.Timer
	passed chan struct{} // guarded by mu
}

func (d *deadline) over() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.passed == nil {
		d.passed = make(chan struct{})
	}
	return d.passed
}

func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer != nil && !d.timer.Stop() || isClosed(d.passed) {
		d.passed = nil // the previous deadline expired
	}
	d.timer = nil
	if d.passed == nil {
		d.passed = make(chan struct{})
	}
	if t.IsZero() {
		return
	}
	passed := d.passed
	if left := time.Until(t); left > 0 {
		d.timer = time.AfterFunc(left, func() { close(passed) })
		return
	}
	close(passed)
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

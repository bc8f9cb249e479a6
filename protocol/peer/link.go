package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"regexp"
	"sync"
	"syscall"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/worktime"
)

// A link is an outbound connection to one node. Its goroutine, run, reconnects whenever the connection breaks.
type link struct {
	m   *Mesh
	key linkKey
	max int64 // maximum queued bytes

	wake notify.Signal // signaled when a frame is queued

	mu        sync.Mutex // guards the fields below
	queue     []outgoing
	bytes     int64
	calls     map[uint64]*call
	number    uint64   // number of the last call
	conn      net.Conn // nil while disconnected
	down      error    // error of the last connection attempt; nothing is queued while it is set
	loggedErr string   // down, as last logged
}

// outgoing is a queued frame.
type outgoing struct {
	frame [][]byte // without the length prefix
	size  int64
	call  *call  // nil for a message
	sent  func() // if not nil, called after the frame is written
}

// call is a request that is waiting for its response.
type call struct {
	done chan struct{} // closed when body and err are set
	sent bool          // the request may have reached the node; guarded by the link's mu
	body []byte
	err  error
}

func newLink(m *Mesh, key linkKey) *link {
	l := &link{m: m, key: key, max: m.opts.FastBytes, wake: notify.NewSignal(), calls: map[uint64]*call{}}
	if key.bulk {
		l.max = m.opts.BulkBytes
	}
	return l
}

// send queues a frame.
func (l *link) send(f outgoing) error {
	for _, piece := range f.frame {
		f.size += int64(len(piece))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wake.Notify() // even while the node is unreachable, to trigger a reconnect
	if l.down != nil {
		l.m.count.dropped.Inc()
		return l.down
	}
	if l.bytes+f.size > l.max && len(l.queue) > 0 {
		l.m.count.dropped.Inc()
		return fmt.Errorf("%w: send queue full (%d bytes)", ErrUnreachable, l.bytes)
	}
	l.m.count.messages.Inc()
	l.queue = append(l.queue, f)
	l.bytes += f.size
	return nil
}

// call sends a request and waits for its response.
func (l *link) call(ctx context.Context, s Service, body []byte) ([]byte, error) {
	r := request{service: s, timeout: maxTimeout}
	if deadline, ok := ctx.Deadline(); ok {
		r.timeout = time.Until(deadline)
	}
	c := &call{done: make(chan struct{})}
	l.mu.Lock()
	l.number++
	r.number = l.number
	l.calls[r.number] = c
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.calls, r.number)
	}()
	l.m.count.calls.Inc()
	if err := l.send(outgoing{frame: [][]byte{r.head(), body}, call: c}); err != nil {
		return nil, err
	}
	defer worktime.Pause(ctx).Resume()
	select {
	case <-c.done:
		return c.body, c.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrNoResponse, context.Cause(ctx))
	}
}

// run connects when a frame is queued, and reconnects eagerly when an established connection breaks. Votes are urgent
// and would be lost if the connection had to be opened first.
func (l *link) run() {
	defer l.fail(ErrClosed)
	pause := time.Duration(0)
	connected, gone := false, false // a connection has been established; the node's exit has been reported
	for {
		select {
		case <-l.wake:
		case <-l.m.ctx.Done():
			return
		}
		conn, err := l.open()
		if err == nil {
			pause = 0
			connected = true
			gone = false
			err = l.serve(conn)
		} else if connected && !gone && isProcessGone(err) {
			gone = true
			l.m.gone(l.key)
		}
		if l.m.ctx.Err() != nil {
			return
		}
		l.m.count.broken.Inc()
		l.fail(fmt.Errorf("%w: node %d: %w", ErrUnreachable, l.key.node, err))
		pause = min(max(2*pause, 10*time.Millisecond), l.m.opts.MaxBackoff)
		select {
		case <-time.After(pause/2 + rand.N(pause/2)):
		case <-l.m.ctx.Done():
			return
		}
		if _, unknown := l.m.cfg.Address(l.key.node); connected && unknown == nil {
			l.wake.Notify()
		}
	}
}

// isProcessGone reports whether err shows that no process listens at the address, or that the host name was removed
// with its machine. A proxy in front of a dead process accepts the connection and closes it without sending anything. A
// timeout is no evidence either way.
func isProcessGone(err error) bool {
	var name *net.DNSError
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF) ||
		errors.As(err, &name) && name.IsNotFound
}

// ownPort matches the local address in an error text. It differs on every attempt and is useless in the log.
var ownPort = regexp.MustCompile(`\S+->`)

// fail drops the queued frames and fails pending calls. Sends return err until the next connection is established.
func (l *link) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	reason := ownPort.ReplaceAllString(err.Error(), "")
	deliberate := errors.Is(err, net.ErrClosed) || l.m.ctx.Err() != nil // this node has joined, or is stopping
	if changed := l.down == nil || l.loggedErr != reason; changed && !l.key.bulk && !deliberate {
		l.m.cfg.Logger.Info("peer unreachable", "node", l.key.node, "err", reason)
	}
	l.loggedErr = reason
	l.conn, l.down = nil, err
	l.queue, l.bytes = nil, 0
	for number, c := range l.calls {
		c.err = err
		if c.sent {
			// err is not wrapped: it matches ErrUnreachable, after which callers repeat a request.
			c.err = fmt.Errorf("%w: %v", ErrNoResponse, err)
		}
		close(c.done)
		delete(l.calls, number)
	}
}

// disconnect closes the current connection.
func (l *link) disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		_ = l.conn.Close() // the reader sees the error
	}
}

// open connects and performs the handshake.
func (l *link) open() (net.Conn, error) {
	address, err := l.m.cfg.Address(l.key.node)
	var conn net.Conn
	if err == nil {
		conn, err = l.openAt(address)
	}
	if err != nil && l.m.cfg.Failed != nil {
		l.m.cfg.Failed(l.key.node, address)
	}
	return conn, err
}

func (l *link) openAt(address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.m.ctx, l.m.opts.DialTimeout)
	defer cancel()
	conn, err := l.m.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	self := l.m.Identity()
	if err := l.handshake(conn, self); err != nil {
		return nil, errors.Join(fmt.Errorf("at %s: %w", address, err), conn.Close())
	}
	l.mu.Lock()
	l.conn, l.down = conn, nil
	l.mu.Unlock()
	// Checked without the link's lock, because SetIdentity disconnects while it holds the mesh's lock.
	if self != l.m.Identity() || l.m.ctx.Err() != nil { // changed meanwhile, and disconnect did not see this connection
		_ = conn.Close()
	}
	return conn, nil
}

func (l *link) handshake(conn net.Conn, self Identity) error {
	w, err := exchangeHello(conn,
		hello{oldest: oldestVersion, newest: newestVersion, identity: self, target: l.key.node}, l.m.opts.DialTimeout)
	switch {
	case err != nil:
		return err
	case w.rejection != "":
		return &RejectedError{Node: w.identity.Node, Message: w.rejection}
	case w.identity.Node != l.key.node:
		return fmt.Errorf("address belongs to node %d", w.identity.Node)
	}
	return nil
}

// exchangeHello sends a hello on a new connection and reads the welcome.
func exchangeHello(conn net.Conn, h hello, timeout time.Duration) (welcome, error) {
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return welcome{}, err
	}
	if err := writeFrames(conn, []outgoing{{frame: [][]byte{h.encode()}}}, timeout); err != nil {
		return welcome{}, err
	}
	b, err := readFrame(conn, maxHello)
	if err != nil {
		return welcome{}, fmt.Errorf("handshake failed: %w", explain(err))
	}
	return decodeWelcome(b)
}

// serve writes queued frames and reads responses until the connection breaks.
func (l *link) serve(conn net.Conn) error {
	broken := make(chan struct{})
	written := make(chan error, 1)
	go func() { written <- l.write(conn, broken) }()
	err := l.read(conn)
	close(broken)
	_ = conn.Close() // stops the writer
	if wrote := <-written; wrote != nil && errors.Is(err, net.ErrClosed) {
		return wrote
	}
	return err
}

// write sends queued frames and periodic pings until broken is closed.
func (l *link) write(conn net.Conn, broken <-chan struct{}) error {
	ping := time.NewTicker(l.m.opts.PingInterval)
	defer ping.Stop()
	for {
		frames := l.take()
		if len(frames) == 0 {
			select {
			case <-broken:
				return nil
			case <-l.wake:
				continue
			case <-ping.C:
				frames = []outgoing{{frame: [][]byte{{framePing}}}}
			}
		}
		if err := writeFrames(conn, frames, l.m.opts.IdleTimeout); err != nil {
			_ = conn.Close() // stops the reader
			return err
		}
		for _, f := range frames {
			if f.sent != nil {
				f.sent()
			}
		}
	}
}

// take empties the queue.
func (l *link) take() []outgoing {
	l.mu.Lock()
	defer l.mu.Unlock()
	frames := l.queue
	for _, f := range frames {
		if f.call != nil {
			f.call.sent = true
		}
	}
	l.queue, l.bytes = nil, 0
	return frames
}

// read processes responses and pongs.
func (l *link) read(conn net.Conn) error {
	in := bufio.NewReaderSize(conn, 16<<10)
	for {
		if err := conn.SetReadDeadline(time.Now().Add(l.m.opts.IdleTimeout)); err != nil {
			return err
		}
		b, err := readFrame(in, l.m.opts.ResponseBytes)
		if err != nil {
			return err
		}
		if len(b) == 1 && b[0] == framePong {
			continue
		}
		a, err := decodeResponse(b)
		if err != nil {
			return err
		}
		l.complete(&a)
	}
}

// complete delivers a response to its call, if the caller is still waiting.
func (l *link) complete(a *response) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.calls[a.number]
	if c == nil {
		return
	}
	delete(l.calls, a.number)
	switch a.outcome {
	case outcomeDone:
		c.body = a.body
	case outcomeBusy:
		c.err = ErrBusy
	default:
		c.err = &RemoteError{Node: l.key.node, Message: string(a.body)}
	}
	close(c.done)
}

// readFrame reads one frame. The buffer grows as data arrives, so a large length prefix alone allocates little.
func readFrame(r io.Reader, limit int) ([]byte, error) {
	var length [lengthBytes]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(length[:]))
	if size > int64(limit) {
		return nil, fmt.Errorf("%w: size %d exceeds limit %d", ErrBadFrame, size, limit)
	}
	const step = 64 << 10
	b := make([]byte, 0, min(size, step))
	for int64(len(b)) < size {
		if len(b) == cap(b) {
			b = append(make([]byte, 0, min(size, 4*int64(cap(b)))), b...)
		}
		n, err := io.ReadFull(r, b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err != nil {
			return nil, err
		}
	}
	return b, nil
}

// writeStep is the number of bytes written under one write deadline.
const writeStep = 1 << 20

// writeFrames writes length-prefixed frames. The buffers are not copied unless the connection uses TLS.
func writeFrames(conn net.Conn, frames []outgoing, timeout time.Duration) error {
	var step net.Buffers
	size := 0
	flush := func() error {
		if err := conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		err := gather(conn, step)
		step, size = nil, 0
		return err
	}
	add := func(piece []byte) error {
		for size+len(piece) > writeStep {
			part := writeStep - size
			step = append(step, piece[:part])
			size = writeStep
			piece = piece[part:]
			if err := flush(); err != nil {
				return err
			}
		}
		step, size = append(step, piece), size+len(piece)
		return nil
	}
	for _, f := range frames {
		if err := add(frameLength(f.frame)); err != nil {
			return err
		}
		for _, piece := range f.frame {
			if err := add(piece); err != nil {
				return err
			}
		}
	}
	return flush()
}

// frameLength returns the length prefix of a frame.
func frameLength(pieces [][]byte) []byte {
	length := 0
	for _, piece := range pieces {
		length += len(piece)
	}
	return binary.BigEndian.AppendUint32(nil, uint32(length))
}

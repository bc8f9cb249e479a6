package client

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// ErrProtocol is returned when the peer's bytes are not valid RocketMQ remoting.
var ErrProtocol = errors.New("the peer does not speak the RocketMQ remoting protocol")

// ResponseError is a response with a code other than Success.
type ResponseError struct {
	Code   remoting.ResponseCode
	Remark string
}

// Error returns the broker's remark, or the response code if the remark is empty.
func (r *ResponseError) Error() string {
	if r.Remark == "" {
		return r.Code.String()
	}
	return r.Remark
}

// conn is a connection to one address.
type conn struct {
	address string
	socket  net.Conn
	as      Identity

	mu      sync.Mutex // guards what follows
	opaque  int32
	waiting map[int32]chan *remoting.Command
	failed  error
	out     []byte // encoded requests not yet written
	spare   []byte // empty buffer that becomes the next out
	writing bool   // a goroutine is writing out
}

// Identity holds the credentials that sign a client's requests. The zero value disables signing.
type Identity struct{ AccessKey, Secret string }

// Dialer connects to an address.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

func tcp(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (d Dialer) dial(ctx context.Context, as Identity, address string) (*conn, error) {
	socket, err := d(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s: %w", address, err)
	}
	c := &conn{address: address, socket: socket, as: as, waiting: map[int32]chan *remoting.Command{}}
	go c.read()
	return c, nil
}

// call sends a request and waits for its response.
func (c *conn) call(ctx context.Context, r *remoting.Command) (*remoting.Command, error) {
	response := make(chan *remoting.Command, 1)
	if err := c.send(r, response); err != nil {
		return nil, fmt.Errorf("%s: %w", c.address, err)
	}
	select {
	case got, ok := <-response:
		if !ok {
			c.mu.Lock()
			defer c.mu.Unlock()
			return nil, fmt.Errorf("%s: %w", c.address, c.failed)
		}
		return got, nil
	case <-ctx.Done():
		c.mu.Lock()
		delete(c.waiting, r.Opaque)
		c.mu.Unlock()
		return nil, fmt.Errorf("%s: %w", c.address, context.Cause(ctx))
	}
}

func (c *conn) usable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed == nil
}

func (c *conn) send(r *remoting.Command, response chan *remoting.Command) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed != nil {
		return c.failed
	}
	c.opaque++
	r.Opaque = c.opaque
	if c.as != (Identity{}) {
		r.Sign(c.as.AccessKey, c.as.Secret)
	}
	out, err := remoting.AppendFrame(c.out, r)
	if err != nil {
		return err
	}
	c.out = append(out, r.Body...)
	c.waiting[r.Opaque] = response
	if !c.writing {
		c.writing = true
		go c.write()
	}
	return nil
}

// maxRetainedBuffer limits the size of the request buffer that a connection retains.
const maxRetainedBuffer = 1 << 20

// write flushes out until it is empty.
func (c *conn) write() {
	runtime.Gosched() // let concurrent senders add their requests to this write
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.out) > 0 && c.failed == nil {
		out := c.out
		c.out = c.spare
		c.mu.Unlock()
		_, err := c.socket.Write(out)
		c.mu.Lock()
		c.spare = out[:0]
		if cap(out) > maxRetainedBuffer {
			c.spare = nil
		}
		if err != nil && c.failed == nil {
			c.failed = err
			_ = c.socket.Close() // stops read, which fails the pending calls
		}
	}
	c.writing = false
}

// read delivers responses to the waiting callers until the connection closes.
func (c *conn) read() {
	in := bufio.NewReaderSize(c.socket, 64<<10)
	var err error
	for err == nil {
		var command *remoting.Command
		if command, err = ReadCommand(in); err == nil && command.IsResponse() {
			c.mu.Lock()
			if response := c.waiting[command.Opaque]; response != nil {
				response <- command
				delete(c.waiting, command.Opaque)
			}
			c.mu.Unlock()
		}
	}
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: it closed the connection; check that the address is a NAMESRV or ROCKETMQ listener",
			ErrProtocol)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed == nil {
		c.failed = err
	}
	for _, response := range c.waiting {
		close(response)
	}
	clear(c.waiting)
}

// ReadCommand reads one frame, with the same size limit as RocketMQ's clients.
func ReadCommand(in io.Reader) (*remoting.Command, error) {
	var length [4]byte
	if _, err := io.ReadFull(in, length[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n < 4 || n > remoting.MaxFrameBytes {
		return nil, fmt.Errorf("%w: invalid frame size %d", ErrProtocol, n)
	}
	held := new(memory.Block)
	frame := held.Allocate(int(n))
	if _, err := io.ReadFull(in, frame); err != nil {
		return nil, err
	}
	command, err := remoting.Decode(frame)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	command.Memory = held
	return command, nil
}

// Client reads from the brokers of a cluster.
type Client struct {
	// Directory, if set, replaces the name server's lists, which require Describe on the cluster.
	Directory Directory

	dialer    Dialer
	as        Identity
	bootstrap *conn

	mu      sync.Mutex // guards what follows
	brokers map[string]*conn
	closed  bool
}

// Dial connects to a name server or broker.
func Dial(ctx context.Context, address string) (*Client, error) { return DialBy(ctx, tcp, address) }

// DialKafka connects to a node's Kafka listener, which also accepts remoting requests from duolog's own tools. The node
// forwards requests meant for other nodes, so their addresses are never dialed.
func DialKafka(ctx context.Context, d Dialer, address string) (*Client, error) {
	return DialBy(ctx, func(ctx context.Context, _ string) (net.Conn, error) {
		c, err := d(ctx, address)
		if err != nil {
			return nil, err
		}
		if _, err := c.Write(wire.ToolsPreface()); err != nil {
			return nil, errors.Join(err, c.Close())
		}
		return c, nil
	}, address)
}

// DialBy is Dial with a custom dialer.
func DialBy(ctx context.Context, d Dialer, address string) (*Client, error) {
	return DialAs(ctx, d, Identity{}, address)
}

// DialAs is DialBy with credentials for signing requests.
func DialAs(ctx context.Context, d Dialer, as Identity, address string) (*Client, error) {
	c, err := d.dial(ctx, as, address)
	if err != nil {
		return nil, err
	}
	return &Client{dialer: d, as: as, bootstrap: c, brokers: map[string]*conn{address: c}}, nil
}

// Close closes all connections.
func (c *Client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	var failed error
	for _, b := range c.brokers {
		failed = errors.Join(failed, b.socket.Close())
	}
	return failed
}

// broker returns the connection to an address. It replaces a connection that has failed.
func (c *Client) broker(ctx context.Context, address string) (*conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.brokers[address]; b != nil {
		if b.usable() {
			return b, nil
		}
		_ = b.socket.Close() // it has already failed
		delete(c.brokers, address)
	}
	if c.closed {
		return nil, net.ErrClosed
	}
	b, err := c.dialer.dial(ctx, c.as, address)
	if err == nil {
		c.brokers[address] = b
	}
	return b, err
}

// callAddress sends a request to an address. It returns an error unless the response code is Success or is in accepted.
func (c *Client) callAddress(
	ctx context.Context, address string, r *remoting.Command, accepted ...remoting.ResponseCode,
) (*remoting.Command, error) {
	b, err := c.broker(ctx, address)
	if err != nil {
		return nil, err
	}
	return callChecked(ctx, b, r, accepted...)
}

func callChecked(
	ctx context.Context, b *conn, r *remoting.Command, accepted ...remoting.ResponseCode,
) (*remoting.Command, error) {
	response, err := b.call(ctx, r)
	if err != nil {
		return nil, err
	}
	code := remoting.ResponseCode(response.Code)
	for _, w := range accepted {
		if code == w {
			return response, nil
		}
	}
	if code != remoting.Success {
		return nil, &ResponseError{code, response.Remark}
	}
	return response, nil
}

package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxResponseBytes bounds what a peer may make the client allocate.
const maxResponseBytes = 64 << 20

var errProtocol = errors.New("invalid Kafka response")

// kafkaConn is one connection to one broker. It has no goroutines or timers of its own, so that a seed replays
// deterministically. It is not safe for concurrent use.
type kafkaConn struct {
	socket    net.Conn
	address   string
	format    *kmsg.RequestFormatter
	sent      int32              // correlation id of the last request
	supported map[int16][2]int16 // by API key: the lowest and the highest version that the broker serves
}

// newKafkaConn negotiates API versions with the broker. It closes the socket on error.
func newKafkaConn(ctx context.Context, socket net.Conn, address, clientID string) (*kafkaConn, error) {
	c := &kafkaConn{
		socket: socket, address: address, format: kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)),
	}
	if err := c.negotiate(ctx); err != nil {
		_ = socket.Close() // err is the relevant error
		return nil, err
	}
	return c, nil
}

// Close closes the connection.
func (c *kafkaConn) Close() error { return c.socket.Close() }

func (c *kafkaConn) negotiate(ctx context.Context) error {
	versions := kmsg.NewPtrApiVersionsRequest() // version 0, which every broker understands
	response, err := c.Exchange(ctx, versions)
	if err != nil {
		return err
	}
	known := response.(*kmsg.ApiVersionsResponse)
	if known.ErrorCode != 0 {
		return fmt.Errorf("%s: %w", c.address, kerr.ErrorForCode(known.ErrorCode))
	}
	c.supported = map[int16][2]int16{}
	for _, key := range known.ApiKeys {
		c.supported[key.ApiKey] = [2]int16{key.MinVersion, key.MaxVersion}
	}
	return nil
}

// Request sends r in the newest version that both sides know, and waits for the response.
func (c *kafkaConn) Request(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	served, ok := c.supported[r.Key()]
	version := min(r.MaxVersion(), served[1])
	if !ok || version < served[0] {
		return nil, fmt.Errorf("%s supports no version of %s that this client supports", c.address,
			kmsg.NameForKey(r.Key()))
	}
	r.SetVersion(version)
	return c.Exchange(ctx, r)
}

// Exchange sends one request, in the version already set on it, and reads its response.
func (c *kafkaConn) Exchange(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	// fails only on a closed socket
	stop := context.AfterFunc(ctx, func() { _ = c.socket.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	c.sent++
	if _, err := c.socket.Write(c.format.AppendRequest(nil, r, c.sent)); err != nil {
		return nil, c.failed(ctx, err)
	}
	body, err := c.readResponse()
	if err != nil {
		return nil, c.failed(ctx, err)
	}
	response := r.ResponseKind()
	response.SetVersion(r.GetVersion())
	if response.IsFlexible() && response.Key() != int16(kmsg.ApiVersions) { // KIP-511: ApiVersions keeps the old header
		if len(body) == 0 || body[0] != 0 {
			return nil, c.failed(ctx, errProtocol)
		}
		body = body[1:]
	}
	if err := response.ReadFrom(body); err != nil {
		return nil, c.failed(ctx, fmt.Errorf("%w: %w", errProtocol, err))
	}
	return response, nil
}

// readResponse reads one frame and returns what follows the correlation id.
func (c *kafkaConn) readResponse() ([]byte, error) {
	var head [8]byte
	if _, err := io.ReadFull(c.socket, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size < 4 || size > maxResponseBytes || int32(binary.BigEndian.Uint32(head[4:])) != c.sent {
		return nil, errProtocol
	}
	body := make([]byte, size-4)
	_, err := io.ReadFull(c.socket, body)
	return body, err
}

func (c *kafkaConn) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: connection closed", errProtocol)
	}
	return fmt.Errorf("%s: %w", c.address, err)
}

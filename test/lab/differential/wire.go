package differential

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// responseTimeout is the timeout for one request.
const responseTimeout = 10 * time.Second

// maxResponseBytes limits the size of a response.
const maxResponseBytes = 64 << 20

// errClosed means that the broker closed the connection without responding.
var errClosed = errors.New("the broker closed the connection")

// errSilent means that the broker neither responded nor closed the connection in time.
var errSilent = fmt.Errorf("no response within %v", responseTimeout)

// errWrongProtocol means that the broker responded in another protocol.
var errWrongProtocol = fmt.Errorf("response exceeds %d bytes or uses another protocol", maxResponseBytes)

// broker is one side of the comparison: its address and the state needed to build requests.
type broker struct {
	name, address string
	versions      map[int16]versionRange
	topics        map[string][16]byte // ids of the fixture's topics
	from          net.Addr            // local address; nil means any
}

type versionRange struct{ min, max int16 }

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("differential"))

// request sends one request on a new connection and returns the response.
func (b *broker) request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	body, err := b.exchange(ctx, formatter.AppendRequest(nil, req, 7))
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if len(body) < 5 || binary.BigEndian.Uint32(body) != 7 {
		return nil, fmt.Errorf("%s responded with %x to correlation id 7", b.name, body[:min(len(body), 8)])
	}
	body = body[4:]
	if resp.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) { // ApiVersions responses always use the old header
		if body[0] != 0 {
			return nil, fmt.Errorf("%s sent %d tags in the response header", b.name, body[0])
		}
		body = body[1:]
	}
	return resp, resp.ReadFrom(body)
}

// exchange sends one length-prefixed request and returns the response body.
func (b *broker) exchange(ctx context.Context, request []byte) ([]byte, error) {
	d := net.Dialer{LocalAddr: b.from}
	conn, err := d.DialContext(ctx, "tcp", b.address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // the exchange is complete
	if err := conn.SetDeadline(time.Now().Add(responseTimeout)); err != nil {
		return nil, err
	}
	if _, err := conn.Write(request); err != nil {
		return nil, errClosed
	}
	in := bufio.NewReader(conn)
	var size [4]byte
	if _, err := io.ReadFull(in, size[:]); err != nil {
		if ne := net.Error(nil); errors.As(err, &ne) && ne.Timeout() {
			return nil, errSilent
		}
		return nil, errClosed
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxResponseBytes {
		return nil, errWrongProtocol
	}
	body := make([]byte, n)
	_, err = io.ReadFull(in, body)
	return body, err
}

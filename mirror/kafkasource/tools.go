package kafkasource

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// isDuolog inspects the first of the topics that exists. Only duolog has topic configs for RocketMQ.
func (d *Destination) isDuolog(ctx context.Context, topics []string) (found bool, err error) {
	var configs map[string]string
	for _, topic := range topics {
		configs, err = d.configsOf(ctx, topic)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) {
			break
		}
	}
	for name := range configs {
		found = found || strings.HasPrefix(name, "rocketmq.")
	}
	return found, err
}

// Tools implements source.Destination.
func (d *Destination) Tools(ctx context.Context, topics []string, assume bool) (c *client.Client, err error) {
	if !assume {
		if assume, err = d.isDuolog(ctx, topics); err != nil {
			return nil, err
		}
	}
	if !assume {
		return nil, source.ErrNotDuolog
	}
	for _, address := range d.config.Addresses {
		c, err = client.DialKafka(ctx, d.dialAuthenticated, address)
		if err == nil {
			break
		}
	}
	return c, err
}

func (d *Destination) dialAuthenticated(ctx context.Context, address string) (net.Conn, error) {
	mechanism, err := mechanismOf(&d.config)
	if err != nil {
		return nil, err
	}
	conn, err := d.config.Dial(ctx, address)
	if err != nil || mechanism == nil {
		return conn, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // fails the exchange
	defer stop()
	if err := authenticate(ctx, conn, address, mechanism); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// authenticate runs SASL on a connection that franz-go does not manage.
func authenticate(ctx context.Context, conn net.Conn, address string, m sasl.Mechanism) error {
	var begun kmsg.SASLHandshakeResponse
	if err := exchange(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: m.Name()}, &begun); err != nil {
		return err
	}
	if err := kerr.ErrorForCode(begun.ErrorCode); err != nil {
		return err
	}
	session, next, err := m.Authenticate(ctx, address)
	for done := false; err == nil && !done; {
		var step kmsg.SASLAuthenticateResponse
		if err := exchange(conn, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: next}, &step); err != nil {
			return err
		}
		if err := kerr.ErrorForCode(step.ErrorCode); err != nil {
			return err
		}
		done, next, err = session.Challenge(step.SASLAuthBytes)
	}
	return err
}

// exchange sends a request of a version without tagged fields, and reads the response.
func exchange(conn net.Conn, r kmsg.Request, response kmsg.Response) error {
	const correlationBytes, maxBytes = 4, 64 << 10
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, r, 1)); err != nil {
		return err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	if size < correlationBytes || size > maxBytes {
		return fmt.Errorf("the SASL response has an invalid size of %d bytes", size)
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return err
	}
	response.SetVersion(r.GetVersion())
	return response.ReadFrom(frame[correlationBytes:])
}

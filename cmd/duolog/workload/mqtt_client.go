package workload

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/duolog/duolog/protocol/mqtt"
)

const (
	mqttKeepAlive = 60 // seconds
	// mqttSessionExpiry is the time in seconds that a persistent session outlives an interrupted workload.
	mqttSessionExpiry = 60
	// mqttSubscribeChunk is the number of filters per SUBSCRIBE.
	mqttSubscribeChunk = 100
)

// mqttClient is one MQTT connection. It does not reconnect: a lost connection fails the workload.
type mqttClient struct {
	conn       net.Conn
	in         *bufio.Reader
	version    mqtt.Version
	persistent bool
	maxUnacked int // the server's Receive Maximum
	keepAlive  time.Duration

	mu     sync.Mutex // serializes writes, and guards the fields below
	pinger *time.Timer
	closed bool
}

// dialMQTT connects the client with the given number.
func (o *Options) dialMQTT(ctx context.Context, id string, number int) (*mqttClient, error) {
	address := o.MQTT.Addresses[number%len(o.MQTT.Addresses)]
	conn, err := o.Security.Dial(ctx, "tcp", address)
	switch {
	case errors.Is(err, syscall.EMFILE):
		return nil, fmt.Errorf("%w; raise the limit with ulimit -n", err)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return nil, fmt.Errorf("%w; no local port is free, so spread the connections with --addresses", err)
	case err != nil:
		return nil, err
	}
	c := &mqttClient{
		conn: conn, in: bufio.NewReaderSize(conn, 2048), version: o.MQTT.Version, persistent: o.MQTT.Persistent,
		maxUnacked: 1<<16 - 1, keepAlive: mqttKeepAlive * time.Second,
	}
	connect := &mqtt.Connect{Version: c.version, ClientID: id, CleanStart: true, KeepAlive: mqttKeepAlive}
	if c.persistent {
		connect.Properties.SessionExpiry = new(uint32(mqttSessionExpiry))
	}
	if s := o.Security; s != nil && s.User != "" {
		connect.Username, connect.Password = &s.User, []byte(s.Password)
	}
	ack, err := callMQTT[*mqtt.ConnAck](ctx, c, connect)
	if err == nil && ack.Reason.Failed() {
		err = errors.New(describeReason(ack.Reason, &ack.Properties))
	}
	if err != nil {
		_ = conn.Close() // the first error takes precedence
		return nil, fmt.Errorf("MQTT CONNECT to %s: %w", address, err)
	}
	if limit := ack.Properties.ReceiveMaximum; limit > 0 {
		c.maxUnacked = int(limit)
	}
	if seconds := ack.Properties.ServerKeepAlive; seconds != nil && *seconds > 0 {
		c.keepAlive = time.Duration(*seconds) * time.Second
	}
	return c, nil
}

func describeReason(reason mqtt.Reason, p *mqtt.Properties) string {
	if p.ReasonString != "" {
		return fmt.Sprintf("%v: %q", reason, p.ReasonString)
	}
	return reason.String()
}

// callMQTT sends a request and reads its response. It must not run concurrently with serve.
func callMQTT[Response mqtt.Packet](ctx context.Context, c *mqttClient, request mqtt.Packet) (r Response, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stallTimeout, fmt.Errorf("no response in %v", stallTimeout))
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = c.conn.Close() })() // unblocks the read
	err = c.write(mqtt.Append(nil, c.version, request))
	for err == nil {
		var p mqtt.Packet
		if p, err = c.read(); err == nil {
			if r, ok := p.(Response); ok {
				return r, nil
			}
		}
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return r, err
}

// read returns the next packet. A DISCONNECT is an error.
func (c *mqttClient) read() (mqtt.Packet, error) {
	p, err := mqtt.Read(c.in, c.version, mqtt.MaxRemainingLength)
	if err != nil {
		return nil, fmt.Errorf("read from the broker: %w", err)
	}
	if n, ok := p.(*mqtt.Notice); ok {
		return nil, fmt.Errorf("the broker sent %v: %s", n.Kind, describeReason(n.Reason, &n.Properties))
	}
	return p, nil
}

func (c *mqttClient) write(packets []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := c.conn.Write(packets)
	return err
}

// subscribe fails if the broker grants a lower QoS, because the workload would measure something else.
func (c *mqttClient) subscribe(ctx context.Context, filters []string, qos byte) error {
	for some := range slices.Chunk(filters, mqttSubscribeChunk) {
		request := &mqtt.Subscribe{ID: 1}
		for _, filter := range some {
			request.Subscriptions = append(request.Subscriptions, mqtt.Subscription{Filter: filter, QoS: qos})
		}
		ack, err := callMQTT[*mqtt.SubAck](ctx, c, request)
		if err != nil {
			return fmt.Errorf("subscribe to %s: %w", some[0], err)
		}
		for i, reason := range ack.Reasons[:min(len(ack.Reasons), len(some))] {
			if reason.Failed() {
				return fmt.Errorf("subscribe to %s: %s", some[i], describeReason(reason, &ack.Properties))
			}
			if byte(reason) < qos {
				return fmt.Errorf("subscribe to %s: the broker grants QoS %d, not %d", some[i], byte(reason), qos)
			}
		}
	}
	return nil
}

// serve acknowledges packets until the connection fails. It calls received for each message, and completed for each
// publish that the broker has fully acknowledged.
func (c *mqttClient) serve(received func(payload []byte), completed func()) error {
	c.schedulePing()
	var acks []byte
	for {
		packet, err := c.read()
		if err != nil {
			return err
		}
		switch p := packet.(type) {
		case *mqtt.Publish:
			if p.QoS > 0 {
				acks = mqtt.AppendAck(acks, [...]mqtt.Type{1: mqtt.TypePubAck, 2: mqtt.TypePubRec}[p.QoS], p.ID)
			}
			received(p.Payload)
		case *mqtt.Ack:
			switch {
			case p.Reason.Failed():
				return fmt.Errorf("the broker sent %v: %s", p.Kind, describeReason(p.Reason, &p.Properties))
			case p.Kind == mqtt.TypePubRec:
				acks = mqtt.AppendAck(acks, mqtt.TypePubRel, p.ID)
			case p.Kind == mqtt.TypePubRel:
				acks = mqtt.AppendAck(acks, mqtt.TypePubComp, p.ID)
			default:
				completed()
			}
		}
		if len(acks) > 0 && c.in.Buffered() == 0 {
			if err := c.write(acks); err != nil {
				return err
			}
			acks = acks[:0]
		}
	}
}

func (c *mqttClient) schedulePing() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	c.pinger = time.AfterFunc(c.keepAlive, func() {
		if c.write(mqtt.Append(nil, c.version, &mqtt.Ping{Kind: mqtt.TypePingReq})) == nil {
			c.schedulePing()
		}
	})
}

// close ends the connection and its session.
func (c *mqttClient) close() {
	_ = c.conn.SetWriteDeadline(time.Now().Add(time.Second)) // releases a blocked writer
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.pinger != nil {
		c.pinger.Stop()
	}
	disconnect := &mqtt.Notice{Kind: mqtt.TypeDisconnect}
	if c.persistent {
		disconnect.Properties.SessionExpiry = new(uint32(0))
	}
	_, _ = c.conn.Write(mqtt.Append(nil, c.version, disconnect)) // the session also expires without it
	_ = c.conn.Close()
}

package devices

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/protocol/mqtt"
)

// client is a client with a persistent session. Like a device with stable storage, it keeps its half of the session
// across connections, and moves to another node when one fails or is silent.
//
// The Go libraries do not fit: paho.mqtt.golang passes a resent QoS 2 message to the application again, so a duplicate
// would not be the server's fault.
type client struct {
	workload *Workload
	dial     func(context.Context) (net.Conn, error)
	id       string
	version  mqtt.Version
	qos      byte
	topic    string // publishers only
	filter   string // subscribers only

	connected, subscribed bool
	sent                  int
	outbound              []*outbound
	inbound               map[uint16]bool // QoS 2 messages that await PUBREL
}

// outbound is a publish in flight.
type outbound struct {
	mqtt.Publish
	released bool // PUBREC was received
}

const (
	window = 4
	// packetIDs is small, so that ids are reused soon: a stale QoS 2 record in the server then loses a message.
	packetIDs = 2 * window
	// A client leaves a node that is silent for minSilence. It waits longer after each connection that achieved
	// nothing, so that a busy machine makes progress.
	minSilence, maxSilence = time.Second, 8 * time.Second
)

// violation is an error that reconnecting must not hide.
type violation struct{ error }

func (c *client) run(ctx context.Context) {
	for silence := minSilence; ctx.Err() == nil; {
		progressed, err := c.connect(ctx, silence)
		if errors.As(err, new(violation)) {
			c.workload.fail(fmt.Errorf("%s: %w", c.id, err))
			return
		}
		c.workload.noteReconnect(c.id, err)
		if progressed {
			silence = minSilence
		} else if errors.Is(err, errSilent) {
			silence = min(2*silence, maxSilence)
		}
		select {
		case <-time.After(c.workload.Pause):
		case <-ctx.Done():
		}
	}
}

var errSilent = errors.New("the node is silent")

// connect runs one connection until it fails, and reports whether a packet followed the CONNACK.
func (c *client) connect(ctx context.Context, silence time.Duration) (progressed bool, err error) {
	dialing, cancel := context.WithTimeout(ctx, silence)
	conn, err := c.dial(dialing)
	cancel()
	if err != nil {
		return false, err
	}
	packets := make(chan mqtt.Packet)
	var readErr error
	go func() {
		defer close(packets)
		for in := bufio.NewReader(conn); readErr == nil; {
			var p mqtt.Packet
			if p, readErr = mqtt.Read(in, c.version, 1<<20); readErr == nil {
				packets <- p
			}
		}
	}()
	defer func() {
		_ = conn.Close() // abandons the connection without DISCONNECT
		for range packets {
		}
	}()
	connect := &mqtt.Connect{Version: c.version, ClientID: c.id, KeepAlive: 600}
	connect.Properties.SessionExpiry = new(uint32(24 * 3600))
	accepted := false
	pinged := false
	heard := time.Now()
	ticker := time.NewTicker(c.workload.Pause)
	defer ticker.Stop()
	for err = c.write(conn, []mqtt.Packet{connect}, silence); err == nil; {
		var out []mqtt.Packet
		select {
		case <-ctx.Done():
			return progressed, ctx.Err()
		case p, open := <-packets:
			if !open {
				if errors.As(readErr, new(*mqtt.Error)) {
					return progressed, violation{readErr}
				}
				return progressed, readErr
			}
			progressed = accepted
			accepted = true
			pinged = false
			heard = time.Now()
			out, err = c.handle(p)
		case <-ticker.C:
			if time.Since(heard) > silence {
				return progressed, errSilent
			}
			if accepted && !pinged && time.Since(heard) > silence/4 {
				out, pinged = append(out, &mqtt.Ping{Kind: mqtt.TypePingReq}), true
			}
			if accepted && c.topic != "" && len(c.outbound) < window && c.workload.maySend(c.topic) {
				out = append(out, c.next())
			}
		}
		if err == nil {
			err = c.write(conn, out, silence)
		}
	}
	return progressed, err
}

func (c *client) write(conn net.Conn, packets []mqtt.Packet, timeout time.Duration) error {
	var b []byte
	for _, p := range packets {
		b = mqtt.Append(b, c.version, p)
	}
	if len(b) == 0 {
		return nil
	}
	if err := conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	_, err := conn.Write(b)
	return err
}

// next returns a new publish, whose payload is its number.
func (c *client) next() mqtt.Packet {
	id := uint16(c.sent%packetIDs + 1)
	for c.find(id) >= 0 {
		id = id%packetIDs + 1
	}
	o := &outbound{Publish: mqtt.Publish{
		Topic: c.topic, QoS: c.qos, ID: id, Payload: []byte(strconv.Itoa(c.sent)),
	}}
	c.sent++
	c.outbound = append(c.outbound, o)
	return &o.Publish
}

func (c *client) find(id uint16) int {
	return slices.IndexFunc(c.outbound, func(o *outbound) bool { return o.ID == id })
}

// handle processes a packet and returns the packets to send.
func (c *client) handle(packet mqtt.Packet) ([]mqtt.Packet, error) {
	ack := func(kind mqtt.Type, id uint16) ([]mqtt.Packet, error) {
		return []mqtt.Packet{&mqtt.Ack{Kind: kind, ID: id}}, nil
	}
	switch p := packet.(type) {
	case *mqtt.ConnAck:
		return c.resume(p)
	case *mqtt.Notice:
		return nil, fmt.Errorf("%v: %v", p.Kind, p.Reason)
	case *mqtt.SubAck:
		if len(p.Reasons) != 1 || p.Reasons[0].Failed() {
			return nil, fmt.Errorf("SUBACK: %v", p.Reasons)
		}
		c.subscribed = true
		c.workload.noteSubscribed(c.id)
	case *mqtt.Publish:
		if p.QoS < 2 || !c.inbound[p.ID] {
			c.workload.noteDelivery(c.filter, c.id, p)
		}
		switch p.QoS {
		case 1:
			return ack(mqtt.TypePubAck, p.ID)
		case 2:
			c.inbound[p.ID] = true
			return ack(mqtt.TypePubRec, p.ID)
		}
	case *mqtt.Ack:
		i := c.find(p.ID)
		switch {
		case p.Kind == mqtt.TypePubRel:
			delete(c.inbound, p.ID)
			return ack(mqtt.TypePubComp, p.ID)
		case i < 0:
			return nil, violation{fmt.Errorf("%v for packet id %d, which is not in flight", p.Kind, p.ID)}
		case p.Reason.Failed() && p.Kind != mqtt.TypePubComp: // a repeated PUBREL may find no packet id
			return nil, violation{fmt.Errorf("%v: %v %s", p.Kind, p.Reason, p.Properties.ReasonString)}
		case p.Kind == mqtt.TypePubRec:
			c.outbound[i].released = true
			return ack(mqtt.TypePubRel, p.ID)
		}
		c.workload.noteAcknowledged(c.topic)
		c.outbound = slices.Delete(c.outbound, i, i+1)
	}
	return nil, nil
}

// resume returns the packets that a session sends again on a new connection.
func (c *client) resume(p *mqtt.ConnAck) (out []mqtt.Packet, err error) {
	switch {
	case p.Reason.Failed():
		return nil, fmt.Errorf("CONNACK: %v", p.Reason)
	case c.connected && !p.SessionPresent:
		return nil, violation{errors.New("the session was lost")}
	}
	c.connected = true
	if c.filter != "" && !c.subscribed {
		out = append(out, &mqtt.Subscribe{ID: 1, Subscriptions: []mqtt.Subscription{{Filter: c.filter, QoS: c.qos}}})
	}
	for _, o := range c.outbound {
		o.Dup = true
		if o.released {
			out = append(out, &mqtt.Ack{Kind: mqtt.TypePubRel, ID: o.ID})
		} else {
			out = append(out, &o.Publish)
		}
	}
	return out, nil
}

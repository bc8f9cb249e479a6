package pairwise

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/duolog/duolog/protocol/mqtt"
)

// mqttConn is a connection. Its channel stands for the socket's receive buffer.
type mqttConn struct {
	socket  net.Conn
	version mqtt.Version
	packets chan mqtt.Packet
}

func dialMQTT(ctx context.Context, l *link, address string, connect *mqtt.Connect) (*mqttConn, *mqtt.ConnAck, error) {
	socket, err := l.Dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	c := &mqttConn{socket: socket, version: connect.Version, packets: make(chan mqtt.Packet, 512)}
	go c.read()
	if err := c.send(connect); err != nil {
		return nil, nil, err
	}
	packet, err := c.next(requestTimeout)
	ack, ok := packet.(*mqtt.ConnAck)
	if !ok || ack.Reason.Failed() {
		_ = socket.Close() // closing a pipe cannot fail
		return nil, nil, errors.Join(err, fmt.Errorf("the response to CONNECT is %+v", packet))
	}
	return c, ack, nil
}

func (c *mqttConn) read() {
	defer close(c.packets)
	for in := bufio.NewReader(c.socket); ; {
		packet, err := mqtt.Read(in, c.version, 1<<20)
		if err != nil {
			return
		}
		c.packets <- packet
	}
}

func (c *mqttConn) send(packet mqtt.Packet) error {
	if err := c.socket.SetWriteDeadline(time.Now().Add(requestTimeout)); err != nil {
		return err
	}
	_, err := c.socket.Write(mqtt.Append(nil, c.version, packet))
	return err
}

// next returns the next packet, or nil if none arrives in time.
func (c *mqttConn) next(wait time.Duration) (mqtt.Packet, error) {
	select {
	case packet, open := <-c.packets:
		if !open {
			return nil, errors.New("the node closed the connection")
		}
		return packet, nil
	case <-time.After(wait):
		return nil, nil
	}
}

// mqttMember subscribes with QoS 1 in a persistent session. The old version is MQTT 3.1.1.
type mqttMember struct {
	*process
	conn *mqttConn
	ping schedule
}

func startMQTT(p *process) member { return &mqttMember{process: p} }

func (m *mqttMember) connect() error {
	connect := &mqtt.Connect{Version: mqtt.V5, ClientID: m.topic() + "_group", KeepAlive: 60}
	connect.Properties.SessionExpiry = new(uint32(3600))
	if m.old() {
		connect.Version = mqtt.V311
	}
	address := m.bootNode.address("MQTT")
	if m.user() != "" {
		address = m.bootNode.address("SASL_MQTT")
		connect.Username, connect.Password = new(m.user()), []byte(userPassword)
	}
	conn, ack, err := dialMQTT(m.bed.ctx, m.link, address, connect)
	if err != nil {
		return err
	}
	m.conn = conn
	if ack.SessionPresent {
		return nil
	}
	filter := m.topic() + "/#"
	if m.kind.resource == sharedResource {
		filter = m.group()
	}
	return conn.send(&mqtt.Subscribe{ID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, QoS: 1}}})
}

func (m *mqttMember) poll() error {
	err := m.receive()
	if err != nil && !m.crashed && m.conn != nil {
		_ = m.conn.socket.Close() // closing a pipe cannot fail
		m.conn = nil
	}
	return err
}

func (m *mqttMember) receive() error {
	if m.conn == nil {
		if err := m.connect(); err != nil {
			return err
		}
	}
	for {
		packet, err := m.conn.next(m.longPoll())
		if err != nil {
			return err
		}
		if packet == nil {
			break
		}
		if err := m.handle(packet); err != nil {
			return err
		}
	}
	if m.ping.due(time.Minute) {
		return m.conn.send(&mqtt.Ping{Kind: mqtt.TypePingReq})
	}
	return nil
}

func (m *mqttMember) handle(packet mqtt.Packet) error {
	switch p := packet.(type) {
	case *mqtt.Publish:
		if err := m.deliver([]string{string(p.Payload)}); err != nil {
			return err
		}
		return m.conn.send(&mqtt.Ack{Kind: mqtt.TypePubAck, ID: p.ID})
	case *mqtt.SubAck:
		if p.Reasons[0].Failed() {
			return fmt.Errorf("SUBACK: %v", p.Reasons[0])
		}
	case *mqtt.Notice:
		return fmt.Errorf("%v: %v", p.Kind, p.Reason)
	}
	return nil
}

func (m *mqttMember) leave() {
	if m.conn != nil {
		_ = m.conn.send(&mqtt.Notice{Kind: mqtt.TypeDisconnect}) // the process ends in any case
	}
}

package mqtt

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mqtt"
)

// client is a scripted MQTT client. It sends only the packets that a test gives it.
type client struct {
	t       *testing.T
	conn    net.Conn
	version mqtt.Version
	packets chan mqtt.Packet // closed with the connection
	lastID  uint16
}

type connectOption func(*mqtt.Connect)

func v311(p *mqtt.Connect) { p.Version = mqtt.V311 }

func persistent(p *mqtt.Connect) { p.CleanStart, p.Properties.SessionExpiry = false, new(uint32(3600)) }

func login(user, password string) connectOption {
	return func(p *mqtt.Connect) { p.Username, p.Password = &user, []byte(password) }
}

func window(messages uint16) connectOption {
	return func(p *mqtt.Connect) { p.Properties.ReceiveMaximum = messages }
}

func will(topic string, delay uint32) connectOption {
	return func(p *mqtt.Connect) {
		p.Will = &mqtt.Publish{Topic: topic, Payload: []byte("gone"), QoS: 1}
		p.Will.Properties.WillDelay = delay
	}
}

func (c *cluster) dial(listener string, node int) net.Conn {
	conn, err := c.Dial(c.t.Context(), address(listener, node))
	must.OK(c.t, err)
	c.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// attach reads a connection. A client that leaves more than 256 packets unread stops reading.
func (c *cluster) attach(conn net.Conn, version mqtt.Version) *client {
	k := &client{t: c.t, conn: conn, version: version, packets: make(chan mqtt.Packet, 256)}
	go func() {
		defer close(k.packets)
		for in := bufio.NewReader(conn); ; {
			p, err := mqtt.Read(in, version, 1<<20)
			if err != nil {
				return
			}
			select {
			case k.packets <- p:
			case <-c.t.Context().Done():
				return
			}
		}
	}()
	return k
}

// open sends CONNECT on a connection.
func (c *cluster) open(conn net.Conn, id string, options ...connectOption) *client {
	p := &mqtt.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true}
	for _, set := range options {
		set(p)
	}
	return c.attach(conn, p.Version).send(p)
}

// connect starts a new session.
func (c *cluster) connect(node int, id string, options ...connectOption) *client {
	c.t.Helper()
	return c.open(c.dial("MQTT", node), id, options...).expect("CONNACK")
}

// resume continues a persistent session.
func (c *cluster) resume(node int, id string, options ...connectOption) *client {
	c.t.Helper()
	return c.open(c.dial("MQTT", node), id, append(options, persistent)...).expect("CONNACK present")
}

// send ignores errors, because the tests check the node's response.
func (k *client) send(packets ...mqtt.Packet) *client {
	var b []byte
	for _, p := range packets {
		b = mqtt.Append(b, k.version, p)
	}
	_, _ = k.conn.Write(b)
	return k
}

func (k *client) ack(kind mqtt.Type, id uint16) *client { return k.send(&mqtt.Ack{Kind: kind, ID: id}) }

func (k *client) disconnect() {
	k.t.Helper()
	k.send(&mqtt.Notice{Kind: mqtt.TypeDisconnect}).expect("closed")
}

// drop closes the connection without DISCONNECT.
func (k *client) drop() { _ = k.conn.Close() }

// describe returns the text by which tests expect a packet.
func describe(packet mqtt.Packet) string {
	if packet == nil {
		return "closed"
	}
	words := []string{packet.Type().String()}
	add := func(present bool, word any) {
		if present {
			words = append(words, fmt.Sprint(word))
		}
	}
	switch p := packet.(type) {
	case *mqtt.ConnAck:
		add(p.SessionPresent, "present")
		add(p.Reason != 0, p.Reason)
	case *mqtt.Publish:
		words = []string{fmt.Sprintf("%s=%.40s q%d", p.Topic, p.Payload, p.QoS)}
		add(p.Retain, "retain")
		add(p.Dup, "dup")
	case *mqtt.Ack:
		add(p.Reason != 0, p.Reason)
	case *mqtt.SubAck:
		for _, reason := range p.Reasons {
			add(reason.Failed(), reason)
			add(!reason.Failed(), byte(reason))
		}
	case *mqtt.Notice:
		add(p.Reason != 0, p.Reason)
	}
	return strings.Join(words, " ")
}

// next returns the next packet, or nil if the connection is closed.
func (k *client) next() mqtt.Packet {
	k.t.Helper()
	select {
	case p := <-k.packets:
		return p
	case <-time.After(time.Minute):
		k.t.Fatal("no packet arrived within a minute")
		return nil
	}
}

// take returns the next packet, which must have a description.
func take[P mqtt.Packet](k *client, want string) P {
	k.t.Helper()
	packet := k.next()
	if got := describe(packet); got != want {
		k.t.Fatalf("got %q, want %q: %.300s", got, want, fmt.Sprintf("%+v", packet))
	}
	p, _ := packet.(P)
	return p
}

func (k *client) expect(packets ...string) *client {
	k.t.Helper()
	for _, want := range packets {
		take[mqtt.Packet](k, want)
	}
	return k
}

// expectNothing fails if a packet arrives, or the connection closes, within a time.
func (k *client) expectNothing(within time.Duration) *client {
	k.t.Helper()
	select {
	case p := <-k.packets:
		k.t.Fatalf("unexpected %q", describe(p))
	case <-time.After(within):
	}
	return k
}

func (k *client) idle() *client {
	k.t.Helper()
	return k.expectNothing(2 * time.Second)
}

func subscription(filter string, qos byte) *mqtt.Subscribe {
	return &mqtt.Subscribe{ID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, QoS: qos}}}
}

func (k *client) subscribe(filter string, qos byte) *client {
	k.t.Helper()
	return k.send(subscription(filter, qos)).expect(fmt.Sprint("SUBACK ", qos))
}

// message returns a PUBLISH for a text of the form TOPIC=PAYLOAD.
func (k *client) message(text string, qos byte) *mqtt.Publish {
	topic, payload, _ := strings.Cut(text, "=")
	k.lastID++
	return &mqtt.Publish{Topic: topic, Payload: []byte(payload), QoS: qos, ID: k.lastID}
}

// complete sends a PUBLISH and finishes its exchange.
func (k *client) complete(p *mqtt.Publish) *client {
	k.t.Helper()
	k.send(p)
	switch p.QoS {
	case 1:
		k.expect("PUBACK")
	case 2:
		k.expect("PUBREC").ack(mqtt.TypePubRel, p.ID).expect("PUBCOMP")
	}
	return k
}

func (k *client) publish(qos byte, texts ...string) *client {
	k.t.Helper()
	for _, text := range texts {
		k.complete(k.message(text, qos))
	}
	return k
}

func (k *client) retain(texts ...string) *client {
	k.t.Helper()
	for _, text := range texts {
		p := k.message(text, 1)
		p.Retain = true
		k.complete(p)
	}
	return k
}

// collect acknowledges count messages, and returns their descriptions after all exchanges have finished.
func (k *client) collect(count int) (got []string) {
	k.t.Helper()
	for open := 0; len(got) < count || open > 0; {
		switch p := k.next().(type) {
		case *mqtt.Publish:
			got = append(got, describe(p))
			if p.QoS == 1 {
				k.ack(mqtt.TypePubAck, p.ID)
			} else if p.QoS == 2 {
				k.ack(mqtt.TypePubRec, p.ID)
				open++
			}
		case *mqtt.Ack:
			k.ack(mqtt.TypePubComp, p.ID)
			open--
		default:
			k.t.Fatalf("got %q after %d of %d messages", describe(p), len(got), count)
		}
	}
	return got
}

// receive acknowledges exactly these messages, in order.
func (k *client) receive(want ...string) *client {
	k.t.Helper()
	equal(k.t, k.collect(len(want)), want)
	return k.idle()
}

func (k *client) receiveUnordered(want ...string) *client {
	k.t.Helper()
	equal(k.t, slices.Sorted(slices.Values(k.collect(len(want)))), slices.Sorted(slices.Values(want)))
	return k.idle()
}

func equal(t *testing.T, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got %d: %.1500s\nwant %d: %.1500s", len(got), fmt.Sprintf("%q", got),
			len(want), fmt.Sprintf("%q", want))
	}
}

// numbered returns count texts, with the numbers from 0.
func numbered(format string, count int) (all []string) {
	for i := range count {
		all = append(all, fmt.Sprintf(format, i))
	}
	return all
}

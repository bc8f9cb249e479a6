package isolation

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mqtt"
)

var mqttFront = front{name: "mqtt", entries: mqttEntries, literal: true, served: func(*cluster) (names []string) {
	for t := mqtt.TypeConnect; t <= mqtt.TypeAuth; t++ {
		names = append(names, t.String())
	}
	return names
}}

// mqttRules map the names below hidden/ to the hidden topic, and those below visible/ to the visible one.
const mqttRules = "hidden/#=" + hiddenTopic + ",visible/#=" + visibleTopic

// mqttPrefix is the first level of the names that the target's topic stores.
func (t *target) mqttPrefix() string {
	if t.hide == topic {
		return "hidden/"
	}
	return "visible/"
}

func mqttEntries() []entry {
	publish := func(qos byte, retain bool) entry {
		return packet(mqtt.TypePublish, denied, topic, func(t *target, c *mqttConn) {
			c.connect(nil)
			c.exchange(&mqtt.Publish{Topic: t.mqttPrefix() + "a", QoS: qos, Retain: retain, ID: 1})
		})
	}
	// delivered subscribes, and reads until a visible message that follows a hidden one. The marker of an authorized user
	// is awaited instead, because the topics are read independently.
	delivered := func(filter string) entry {
		e := packet(mqtt.TypeSubscribe, filtered, 0, func(t *target, c *mqttConn) {
			c.connect(nil)
			c.subscribe(strings.ReplaceAll(filter, "$group", fmt.Sprint(t.group, "-", c.number)))
			t.publishMQTT("hidden/qzkey", "qzbody", false)
			t.publishMQTT("visible/last", "last", false)
			last := map[bool]string{true: "hidden/qzkey", false: "visible/last"}[c.user == owner]
			for c.reply.ok && !strings.Contains(c.reply.received, last) {
				c.exchange(nil)
			}
		})
		e.publishes = true
		return e
	}
	entries := []entry{
		packet(mqtt.TypeConnect, denied, topic, func(t *target, c *mqttConn) {
			c.connect(&mqtt.Publish{Topic: t.mqttPrefix() + "will"})
		}),
		{request: mqtt.TypeConnect.String(), build: func(t *target) call { // takes over the session of another user
			return t.mqttCall(func(c *mqttConn) {
				c.id = ownersClient
				c.connect(nil)
			})
		}},
		publish(1, false), publish(2, true),
		packet(mqtt.TypeSubscribe, deniedRead, topic, func(t *target, c *mqttConn) {
			c.connect(nil)
			c.subscribe(t.mqttPrefix() + "retained")
			if c.reply.ok {
				c.exchange(nil)
			}
		}),
		packet(mqtt.TypeSubscribe, denied, topic|group, func(t *target, c *mqttConn) {
			c.connect(nil)
			c.subscribe(mqtt.SharePrefix + t.group + "/" + t.mqttPrefix() + "#")
		}),
		delivered("#"), delivered("$share/$group/#"),
	}
	// These refer only to the client's own session, or are sent only by servers.
	for _, p := range []mqtt.Packet{
		&mqtt.Ack{Kind: mqtt.TypePubAck, ID: 1}, &mqtt.Ack{Kind: mqtt.TypePubRec, ID: 1},
		&mqtt.Ack{Kind: mqtt.TypePubRel, ID: 1}, &mqtt.Ack{Kind: mqtt.TypePubComp, ID: 1},
		&mqtt.Unsubscribe{ID: 1, Filters: []string{"hidden/#"}}, &mqtt.Ping{Kind: mqtt.TypePingReq},
		&mqtt.Notice{Kind: mqtt.TypeDisconnect}, &mqtt.Notice{Kind: mqtt.TypeAuth}, &mqtt.ConnAck{},
		&mqtt.SubAck{Kind: mqtt.TypeSubAck, ID: 1, Reasons: []mqtt.Reason{0}},
		&mqtt.SubAck{Kind: mqtt.TypeUnsubAck, ID: 1, Reasons: []mqtt.Reason{0}}, &mqtt.Ping{Kind: mqtt.TypePingResp},
	} {
		entries = append(entries, packet(p.Type(), unrelated, 0, func(_ *target, c *mqttConn) {
			c.connect(nil)
			c.exchange(p, &mqtt.Ping{Kind: mqtt.TypePingReq})
		}))
	}
	return entries
}

// ownersClient is the client id of a persistent session of the authorized user.
const ownersClient = "device"

func packet(kind mqtt.Type, want expectation, hide scope, script func(*target, *mqttConn)) entry {
	return entry{request: kind.String(), want: want, hide: hide, fixedNames: true, build: func(t *target) call {
		return t.mqttCall(func(c *mqttConn) { script(t, c) })
	}}
}

// mqttConn is the connection of one script. Its reply has all packets, and the status of the last.
type mqttConn struct {
	*cluster
	conn     net.Conn
	in       *bufio.Reader
	user, id string
	number   int
	reply    reply
}

func (c *cluster) mqttCall(script func(*mqttConn)) call {
	return func(user string, node int, yield func(reply) bool) {
		conn, err := net.Dial("tcp", c.address(node, "SASL_MQTT"))
		must.OK(c.t, err)
		defer func() { _ = conn.Close() }() // all responses have been read
		must.OK(c.t, conn.SetDeadline(time.Now().Add(5*time.Minute)))
		c.messages++
		m := &mqttConn{cluster: c, conn: conn, in: bufio.NewReader(conn), user: user, number: c.messages}
		script(m)
		_, _ = conn.Write(mqtt.Append(nil, mqtt.V5, &mqtt.Notice{Kind: mqtt.TypeDisconnect})) // discards the will
		yield(m.reply)
	}
}

// exchange sends the packets that are not nil, and reads one.
func (c *mqttConn) exchange(packets ...mqtt.Packet) {
	var b []byte
	for _, p := range packets {
		if p != nil {
			b = mqtt.Append(b, mqtt.V5, p)
		}
	}
	_, _ = c.conn.Write(b) // the read reports the error
	p, err := mqtt.Read(c.in, mqtt.V5, 1<<20)
	r := &c.reply
	r.sent += string(b)
	if err != nil {
		r.ok, r.status = false, err.Error()
		return
	}
	var reason mqtt.Reason
	switch p := p.(type) {
	case *mqtt.ConnAck:
		reason = p.Reason
	case *mqtt.Ack:
		reason = p.Reason
	case *mqtt.SubAck:
		reason = p.Reasons[0]
	case *mqtt.Notice:
		reason = p.Reason
	}
	r.received += string(mqtt.Append(nil, mqtt.V5, p))
	r.status, r.ok, r.denied = fmt.Sprint(p.Type(), " ", reason), !reason.Failed(), reason == mqtt.NotAuthorized
}

func (c *mqttConn) connect(will *mqtt.Publish) {
	p := &mqtt.Connect{Version: mqtt.V5, ClientID: c.id, Will: will, Username: &c.user, Password: []byte(password)}
	if c.id != "" {
		p.Properties.SessionExpiry = new(uint32(3600))
	}
	c.exchange(p)
}

func (c *mqttConn) subscribe(filter string) {
	c.exchange(&mqtt.Subscribe{ID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter}}})
}

// publishMQTT publishes as the authorized user, with a session that outlasts the connection.
func (c *cluster) publishMQTT(name, payload string, retain bool) {
	c.mqttCall(func(m *mqttConn) {
		m.id = ownersClient
		m.connect(nil)
		m.exchange(&mqtt.Publish{Topic: name, Payload: []byte(payload), QoS: 1, Retain: retain, ID: 1})
	})(owner, 0, func(r reply) bool {
		c.require(r)
		return true
	})
}

// retaining stores the retained message that an entry deletes.
func retaining(e entry) entry {
	build := e.build
	e.build = func(t *target) call {
		t.publishMQTT("hidden/deleted", "qzbody", true)
		return build(t)
	}
	return e
}

package mqtt

import (
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/protocol/mqtt"
)

func encode(packets ...mqtt.Packet) string {
	var b []byte
	for _, p := range packets {
		b = mqtt.Append(b, mqtt.V5, p)
	}
	return string(b)
}

func TestInvalidPacketsCloseTheConnection(t *testing.T) {
	alias := func(topic string, alias uint16) string {
		return encode(&mqtt.Publish{Topic: topic, Properties: mqtt.Properties{TopicAlias: alias}})
	}
	run(t, 1, nil, func(c *cluster) {
		for _, test := range []struct{ name, bytes, reason string }{
			{"reserved type", "\x00\x00", "malformed packet"},
			{"length of five bytes", "\x30\xff\xff\xff\xff\x01", "malformed packet"},
			{"QoS 3", "\x36\x06\x00\x01a\x00\x01\x00", "malformed packet"},
			{"invalid UTF-8", "\x30\x04\x00\x01\xff\x00", "malformed packet"},
			{"oversized", "\x30\xff\xff\xff\x7f", "packet too large"},
			{"wildcard in a name", encode(&mqtt.Publish{Topic: "a/#"}), "topic name invalid"},
			{"long name", encode(&mqtt.Publish{Topic: strings.Repeat("a", 9000)}), "topic name invalid"},
			{"second CONNECT", encode(&mqtt.Connect{Version: mqtt.V5}), "protocol error"},
			{"packet of a server", encode(&mqtt.Ping{Kind: mqtt.TypePingResp}), "protocol error"},
			{"undefined alias", alias("", 1), "protocol error"},
			{"alias above the maximum", alias("a", 65), "topic alias invalid"},
			{"AUTH without a method", encode(&mqtt.Notice{Kind: mqtt.TypeAuth}), "protocol error"},
		} {
			k := c.connect(0, "k")
			_, _ = k.conn.Write([]byte(test.bytes))
			if got := describe(k.next()); got != "DISCONNECT "+test.reason {
				c.t.Errorf("%s: got %q, want %q", test.name, got, test.reason)
			}
			k.expect("closed")
		}
		old := c.connect(0, "old", v311)
		_, _ = old.conn.Write([]byte("\x00\x00"))
		old.expect("closed")
	})
}

func TestConnect(t *testing.T) {
	run(t, 1, []string{"mqtt.max.keepalive.seconds=60", "mqtt.max.session.expiry.seconds=100"}, func(c *cluster) {
		granted := take[*mqtt.ConnAck](c.open(c.dial("MQTT", 0), "", persistent), "CONNACK").Properties
		if granted.AssignedClientID == "" || *granted.ServerKeepAlive != 60 || *granted.SessionExpiry != 100 {
			c.t.Errorf("CONNACK has %+v", granted)
		}
		c.connect(0, "", v311).send(&mqtt.Ping{Kind: mqtt.TypePingReq}).expect("PINGRESP")
		c.open(c.dial("MQTT", 0), "", v311, persistent).expect("CONNACK client identifier not valid", "closed")
		c.open(c.dial("MQTT", 0), strings.Repeat("a", 513)).expect("CONNACK client identifier not valid", "closed")
		c.attach(c.dial("MQTT", 0), mqtt.V5).send(&mqtt.Ping{Kind: mqtt.TypePingReq}).expect("closed")
		c.attach(c.dial("MQTT", 0), mqtt.V5).expectNothing(9 * time.Second).expect("closed")
		ancient := c.attach(c.dial("MQTT", 0), mqtt.V311)
		_, _ = ancient.conn.Write([]byte("\x10\x0f\x00\x06MQIsdp\x03\x02\x00\x3c\x00\x01a"))
		ancient.expect("CONNACK unsupported protocol version", "closed")
		oversized := c.attach(c.dial("MQTT", 0), mqtt.V5)
		_, _ = oversized.conn.Write([]byte("\x10\xff\xff\x7f\x00\x04MQTT\x05"))
		oversized.expect("CONNACK packet too large", "closed")
		silent := c.attach(c.dial("MQTT", 0), mqtt.V311).idle()
		c.stop(0)
		silent.expect("closed")
	})
}

func TestLimits(t *testing.T) {
	run(t, 1, []string{
		"mqtt.max.sessions=2", "mqtt.max.subscriptions=1", "mqtt.max.retained.bytes=1000", "mqtt.receive.maximum=2",
		"auto.create.topics.enable=false",
	}, func(c *cluster) {
		k, old := c.connect(0, "k"), c.connect(0, "old", v311)
		c.open(c.dial("MQTT", 0), "third").expect("CONNACK quota exceeded", "closed")
		k.send(k.message("a=x", 1)).expect("PUBACK topic name invalid")
		c.api(`POST /topics {"name":"mqtt","partitions":1,"configs":{"max.message.bytes":"2000"}}`)
		k.subscribe("s", 1).subscribe("s", 0).send(subscription("t", 1)).expect("SUBACK quota exceeded")
		k.send(subscription("a/#/b", 1)).expect("SUBACK topic filter invalid")

		retained := k.message("r="+strings.Repeat("x", 1000), 2)
		retained.Retain = true
		k.send(retained).expect("PUBREC quota exceeded").retain("r=small")
		large := "a=" + strings.Repeat("x", 2000)
		k.send(k.message(large, 1)).expect("PUBACK implementation specific error")
		old.send(old.message(large, 1)).expect("closed") // 3.1.1 cannot reject a message

		k.send(k.message("a=1", 2), k.message("a=2", 2)).expect("PUBREC", "PUBREC")
		k.send(k.message("a=3", 2)).expect("DISCONNECT receive maximum exceeded", "closed")
		c.records("mqtt", 3)
	})
}

func TestWrongListenerIsLogged(t *testing.T) {
	for listener, want := range map[string]string{
		"PLAINTEXT": "looks like MQTT on a Kafka listener (PLAINTEXT); try port 5000",
		"ROCKETMQ":  "looks like MQTT on a RocketMQ listener (ROCKETMQ); try port 5000",
		"MQTT_WS":   "listener (MQTT_WS); try port 5000",
		"HTTP":      "HTTP listener (HTTP); try port 5000",
	} {
		run(t, 1, nil, func(c *cluster) {
			c.open(c.dial(listener, 0), "k")
			bubble.Sleep(time.Minute)
			if !strings.Contains(c.log.String(), want) {
				c.t.Errorf("the log of listener %s lacks %q", listener, want)
			}
		})
	}
}

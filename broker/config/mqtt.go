package config

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat"
	"github.com/duolog/duolog/protocol/mqtt/rules"
)

var mqttSettings = Section{"MQTT clients", []Setting{{
	Name: "mqtt.topic.rules",
	field: bind(controller.TypeList, func(o *Options) *rules.Mapping { return &o.MQTT.Mapping }, rules.Mapping.String,
		parseMapping),
	Doc: "Ordered, comma-separated rules FILTER=TOPIC or FILTER=TOPIC:strip that map MQTT topics to topics. The " +
		"first match applies, and all other messages are stored in the topic mqtt. Must be the same on all nodes.",
}, {
	Name: "mqtt.acl",
	field: bind(controller.TypeList, func(o *Options) *rules.ACL { return &o.MQTT.ACL }, rules.ACL.String,
		rules.ParseACL),
	Doc: "Ordered, comma-separated rules allow|deny USER publish|subscribe|all FILTER, in addition to the ACLs of " +
		"topics. USER may be *, and FILTER may contain %u for the user name and %c for the client id. The first match " +
		"applies. If the list is not empty, a name that no rule matches is denied.",
}, {
	Name: "mqtt.max.keepalive.seconds", Unit: "s", Max: math.MaxUint16,
	field: duration(time.Second, func(o *Options) *time.Duration { return &o.MQTT.MaxKeepAlive }),
	Doc:   "The longest keep-alive interval of an MQTT 5.0 client. With 0, each client chooses its own.",
}, {
	Name: "mqtt.max.session.expiry.seconds", Unit: "s", Min: 1, Max: math.MaxUint32,
	field: duration(time.Second, func(o *Options) *time.Duration { return &o.MQTT.MaxSessionExpiry }),
	Doc: "How long a persistent MQTT 3.1.1 session outlasts its connection, and the longest session expiry " +
		"interval of MQTT 5.0.",
}, {
	Name: "mqtt.receive.maximum", Min: 1, Max: math.MaxUint16,
	field: number(func(o *Options) *int { return &o.MQTT.ReceiveMaximum }),
	Doc:   "The maximum number of unacknowledged QoS 1 and QoS 2 publishes of an MQTT 5.0 client.",
}, {
	Name: "mqtt.max.inflight", Min: 1, Max: 1024,
	field: number(func(o *Options) *int { return &o.MQTT.MaxInFlight }),
	Doc:   "The maximum number of unacknowledged messages sent to a client. Its Receive Maximum can lower it.",
}, {
	Name: "mqtt.max.queued.bytes", Unit: "bytes", Min: 16 << 10, Max: 1 << 30,
	field: number(func(o *Options) *int64 { return &o.MQTT.MaxQueuedBytes }),
	Doc: "The memory for the queued and in-flight messages of one client. A client that falls further behind " +
		"catches up from the log.",
}, {
	Name: "mqtt.max.subscriptions", Min: 1, Max: 4096,
	field: number(func(o *Options) *int { return &o.MQTT.MaxSubscriptions }),
	Doc:   "The maximum number of subscriptions of a session.",
}, {
	Name: "mqtt.max.sessions", Min: 1, Max: 1 << 26,
	field: number(func(o *Options) *int { return &o.MQTT.MaxSessions }),
	Doc: "The maximum number of sessions per shard, connected or not. The default is lower on a node with " +
		"little memory.",
}, {
	Name: "mqtt.max.retained.bytes", Unit: "bytes", Min: 1, Max: 1 << 40,
	field: number(func(o *Options) *int64 { return &o.MQTT.MaxRetainedBytes }),
	Doc: "The maximum size of the retained messages per shard, which are held in memory. The default is lower on a " +
		"node with little memory.",
}, {
	Name:  "mqtt.websocket.origins",
	field: parsedText(controller.TypeList, func(o *Options) *string { return &o.MQTT.Origins }, parseOrigins),
	Doc: "Comma-separated hosts of the web pages that may connect over WebSocket, such as *.example.com or " +
		"localhost:3000.",
}}}

func parseMapping(list string) (rules.Mapping, error) {
	mapping, err := rules.ParseMapping(list)
	for _, r := range mapping {
		if err := controller.CheckTopicName(r.Topic, image.ByKafka, false); err != nil {
			return nil, fmt.Errorf("%q: %w", r, err)
		}
	}
	return mapping, err
}

func parseOrigins(list string) (string, error) {
	for _, pattern := range split(list) {
		if _, err := path.Match(pattern, ""); err != nil {
			return "", fmt.Errorf("%q: %w", pattern, err)
		}
	}
	return list, nil
}

func (o *Options) mqttDefaults() mqttcompat.Options {
	m := o.MQTT
	m.MaxSessions = cmp.Or(m.MaxSessions, int(o.memoryShare(4<<10, 1<<14, 1_000_000)))
	m.MaxRetainedBytes = cmp.Or(m.MaxRetainedBytes, o.memoryShare(16, 8<<20, 256<<20))
	return m.WithDefaults()
}

// MQTTOptions returns the options of the MQTT front. tokens returns the validator for a listener's tokens.
func (o *Options) MQTTOptions(tokens func(TokenOptions) sasl.Tokens) mqttcompat.Options {
	m := o.MQTT
	m.NodeQueuedBytes, m.MaxPacketBytes = o.memoryShare(16, 8<<20, 256<<20), o.Topics.MaxMessageBytes
	m.Partitions = o.Topics.Partitions
	m.NoAutoCreate = o.Kafka.NoAutoCreate
	m.Logins = map[string]mqttcompat.Login{}
	for _, l := range o.Listeners {
		if with := o.LoginsOf(l); l.Protocol == MQTT && l.SASL {
			m.Logins[l.Name] = mqttcompat.Login{
				Mechanisms: split(with.Mechanisms), Session: with.Session, Delay: max(with.Delay, 0),
				Tokens: tokens(with.Tokens),
			}
		}
	}
	return m
}

// The protocol name of an MQTT listener is MQTT, with an optional prefix and the suffix of its transport.
const saslPrefix = "SASL_"

type mqttTransport struct{ tls, webSocket bool }

var mqttSuffixes = map[mqttTransport]string{{}: "", {true, false}: "_SSL", {false, true}: "_WS", {true, true}: "_WSS"}

// setMQTT sets the listener's protocol if name is that of an MQTT listener.
func (l *Listener) setMQTT(name string) {
	rest, authenticates := strings.CutPrefix(name, saslPrefix)
	for t, suffix := range mqttSuffixes {
		if rest == string(MQTT)+suffix {
			l.Protocol = MQTT
			l.SASL = authenticates
			l.TLS = t.tls
			l.WebSocket = t.webSocket
		}
	}
}

func (l Listener) mqttProtocol() string {
	name := string(MQTT) + mqttSuffixes[mqttTransport{l.TLS, l.WebSocket}]
	if l.SASL {
		return saslPrefix + name
	}
	return name
}

// defaultMQTTPort is MQTT's registered port.
const defaultMQTTPort = 1883

// addMQTTListener adds an MQTT listener beside the default Kafka listener, unless the operator has chosen the listeners
// or secured that one: an upgrade must not open a port that bypasses authentication.
func (o *Options) addMQTTListener(chosen map[*Setting]GivenSetting) {
	configured := func(name string) bool {
		a, given := chosen[mustFind(name)]
		return given && !a.Fallback
	}
	i := o.listener(string(Kafka))
	if configured("listeners") || configured("advertised.listeners") || i < 0 || o.hasListener(MQTT) ||
		o.Role == image.ControllerRole {
		return
	}
	if beside := o.Listeners[i]; beside.Protocol == Kafka && !beside.SASL && !beside.TLS {
		o.Listeners = append(slices.Clone(o.Listeners), Listener{
			Name: string(MQTT), Protocol: MQTT, Host: beside.Host, AdvertisedHost: beside.AdvertisedHost,
			Port: defaultMQTTPort, Implicit: true,
		})
	}
}

package mqttcompat

import (
	"strconv"
	"strings"

	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/rocketcore/message"
)

// Headers that hold the fields of a PUBLISH. All values but the correlation data are text.
const (
	headerPrefix      = "mqtt."
	headerClient      = "mqtt.client.id"
	headerQoS         = "mqtt.qos" // absent: 1
	headerRetain      = "mqtt.retain"
	headerExpires     = "mqtt.expires" // ms since the Unix epoch
	headerFormat      = "mqtt.payload.format"
	headerContentType = "mqtt.content.type"
	headerResponse    = "mqtt.response.topic"
	headerCorrelation = "mqtt.correlation.data"
	// headerEscape precedes the name of a user property that begins with headerPrefix.
	headerEscape = "mqtt.user."
)

var (
	digits    = [3][]byte{[]byte("0"), []byte("1"), []byte("2")}
	valueTrue = []byte("true")
)

// recordOf returns the value and the headers of a message. They share its memory.
func recordOf(p *mqtt.Publish, client []byte) message.Record {
	r, props := message.Record{Value: p.Payload}, &p.Properties
	if r.Value == nil {
		r.Value = []byte{}
	}
	r.Headers = make([]message.Header, 0, len(props.User)+2)
	add := func(present bool, name string, value []byte) {
		if present {
			r.Headers = append(r.Headers, message.Header{Key: name, Value: value})
		}
	}
	for _, u := range props.User {
		if strings.HasPrefix(u.Name, headerPrefix) {
			u.Name = headerEscape + u.Name
		}
		add(true, u.Name, []byte(u.Value))
	}
	add(true, headerClient, client)
	add(p.QoS != 1, headerQoS, digits[p.QoS])
	add(p.Retain, headerRetain, valueTrue)
	add(props.PayloadFormat == 1, headerFormat, digits[1])
	add(props.ContentType != "", headerContentType, []byte(props.ContentType))
	add(props.ResponseTopic != "", headerResponse, []byte(props.ResponseTopic))
	add(props.CorrelationData != nil, headerCorrelation, props.CorrelationData)
	return r
}

// stamp sets a record's timestamp and, if it has a lifetime in seconds, its expiry time, which it returns.
func stamp(r *message.Record, now int64, lifetime *uint32) (expires int64) {
	r.Timestamp = now
	if lifetime != nil {
		expires = now + 1000*int64(*lifetime)
		r.Headers = append(r.Headers, message.Header{Key: headerExpires, Value: strconv.AppendInt(nil, expires, 10)})
	}
	return expires
}

// publication is a stored record as an MQTT message. It is immutable, and shared by all its deliveries.
type publication struct {
	cluster.Position
	topic       string // that stores it
	name        string
	payload     []byte
	client      string // the publisher; "" for a record of another protocol
	qos         byte
	retain      bool
	expires     int64 // ms; 0: never
	properties  *mqtt.Properties
	approxBytes int // at least the size of its PUBLISH without subscription identifiers
}

var noProperties mqtt.Properties

// publicationOf copies a record. It omits the headers that MQTT cannot represent.
func publicationOf(at cluster.Position, topic, name string, r *message.Record) *publication {
	m := &publication{
		Position: at, topic: topic, name: name, payload: append([]byte{}, r.Value...), qos: 1,
		properties: &noProperties, approxBytes: r.MaxBytes() + len(name),
	}
	props := func() *mqtt.Properties {
		if m.properties == &noProperties {
			m.properties = &mqtt.Properties{}
		}
		return m.properties
	}
	for _, h := range r.Headers {
		if len(h.Value) > mqtt.MaxString {
			continue
		}
		switch value := string(h.Value); h.Key {
		case headerClient:
			m.client = value
		case headerQoS:
			if value == "0" || value == "1" || value == "2" {
				m.qos = value[0] - '0'
			}
		case headerRetain:
			m.retain = value == "true"
		case headerExpires:
			m.expires, _ = strconv.ParseInt(value, 10, 64) // 0 if it is invalid
		case headerFormat:
			if value == "1" {
				props().PayloadFormat = 1
			}
		case headerContentType:
			if mqtt.ValidString(value) {
				props().ContentType = value
			}
		case headerResponse:
			if mqtt.ValidName(value) {
				props().ResponseTopic = value
			}
		case headerCorrelation:
			props().CorrelationData = []byte(value)
		default:
			if mqtt.ValidString(h.Key) && mqtt.ValidString(value) && len(m.properties.User) < mqtt.MaxRepeatedProperties {
				name := strings.TrimPrefix(h.Key, headerEscape)
				props().User = append(props().User, mqtt.UserProperty{Name: name, Value: value})
			}
		}
	}
	return m
}

func (m *publication) expired(now int64) bool { return m.expires != 0 && m.expires <= now }

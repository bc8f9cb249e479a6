package mqttcompat

import (
	"reflect"
	"testing"

	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestRecordKeepsPublish(t *testing.T) {
	for name, p := range map[string]mqtt.Publish{
		"empty":    {QoS: 1},
		"retained": {QoS: 0, Retain: true, Payload: []byte("on")},
		"request": {QoS: 2, Properties: mqtt.Properties{
			PayloadFormat: 1, ContentType: "text/plain", ResponseTopic: "reply", CorrelationData: []byte{0xff},
		}},
		"user properties cannot forge headers": {QoS: 1, Properties: mqtt.Properties{User: []mqtt.UserProperty{
			{Name: "a", Value: "1"}, {Name: "a", Value: "2"}, {Name: headerClient, Value: "other"},
			{Name: headerQoS, Value: "0"}, {Name: headerEscape + "x", Value: "y"},
		}}},
	} {
		r := recordOf(&p, []byte("device"))
		m := publicationOf(cluster.Position{}, "mqtt", "a/b", &r)
		sameFlags := m.qos == p.QoS && m.retain == p.Retain
		sameContent := string(m.payload) == string(p.Payload) && reflect.DeepEqual(*m.properties, p.Properties)
		if m.client != "device" || !sameFlags || !sameContent {
			t.Errorf("%s: got %+v with %+v", name, m, m.properties)
		}
		if r.Value == nil {
			t.Errorf("%s: the record is a tombstone", name)
		}
	}
}

// Clients of other protocols can write any header, and an invalid one would make a subscriber disconnect.
func TestInvalidHeadersAreOmitted(t *testing.T) {
	for _, h := range []message.Header{
		{Key: headerQoS, Value: []byte("3")},
		{Key: headerExpires, Value: []byte("soon")},
		{Key: headerFormat, Value: []byte("2")},
		{Key: headerContentType, Value: []byte{0xff}},
		{Key: headerResponse, Value: []byte("a/#")},
		{Key: "binary", Value: []byte{0}},
		{Key: "long", Value: make([]byte, mqtt.MaxString+1)},
	} {
		m := publicationOf(cluster.Position{}, "mqtt", "a", &message.Record{Headers: []message.Header{h}})
		if m.qos != 1 || m.expires != 0 || m.properties != &noProperties {
			t.Errorf("%s: got %+v with %+v", h.Key, m, m.properties)
		}
	}
}

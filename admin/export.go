package admin

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/recordview"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// Exported is a message as its producer wrote it. Its fields are a subset of those of Message.
type Exported struct {
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	Offset    int64     `json:"offset"`
	Stored    time.Time `json:"stored"`
	// Only RocketMQ messages have these fields.
	ID       string `json:"uniqueId,omitempty"`
	BornHost string `json:"bornHost,omitempty"`
	Flag     int32  `json:"flag,omitempty"`

	Record  *recordview.Record `json:"record"`
	Decoded *Decoded           `json:"decoded,omitempty"` // see Encoder.UseDecoded
}

// Export returns the form of a message that Import reads.
func Export(m *client.Message) Exported {
	return Exported{
		Topic: m.Topic, Partition: m.Partition, Offset: m.Offset, Stored: m.Stored, ID: m.ID, BornHost: m.BornHost,
		Flag: m.Flag, Record: Show(*m).Record,
	}
}

// IsKafkaRecord reports whether a message was written as a Kafka record. A mirrored record can have a unique id, but
// never a producer's address.
func IsKafkaRecord(m *client.Message) bool { return m.ID == "" || m.BornHost == "" && m.Flag == 0 }

// RecordOf returns the stored record of a message.
func RecordOf(m *client.Message) message.Record {
	view := m.Record
	if view == nil {
		view = recordOf(m)
	}
	r, _ := message.FromView(view) // a node encoded it
	if view.Timestamp != nil {
		r.Timestamp = *view.Timestamp
	}
	if r.Value != nil && len(m.Body) > 0 {
		r.Value = m.Body
	}
	return r
}

// maxPropertiesBytes is RocketMQ's limit on a message's properties, less space for those that a broker adds.
const maxPropertiesBytes = 31 << 10

// FitsMessage reports whether a RocketMQ message can represent a record exactly.
func FitsMessage(r *message.Record) bool {
	fits, size := r.Value != nil && (r.Key == nil || isProperty(r.Key)), len(r.Key)
	for _, h := range r.Headers {
		fits, size = fits && isProperty([]byte(h.Key)) && isProperty(h.Value), size+len(h.Key)+len(h.Value)+2
		// The key becomes the property KEYS, and names with this prefix encode the parts of a Kafka record.
		fits = fits && (r.Key == nil || h.Key != message.PropertyKeys) && !strings.HasPrefix(h.Key, "__kafka.")
	}
	return fits && size <= maxPropertiesBytes
}

func isProperty(b []byte) bool {
	return len(b) > 0 && utf8.Valid(b) && !slices.Contains(b, 1) && !slices.Contains(b, 2)
}

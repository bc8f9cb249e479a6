// Package delivery presents stored records as RocketMQ messages, with the properties that Apache RocketMQ's broker
// would have set.
package delivery

import (
	"bytes"
	"net/netip"
	"slices"

	"github.com/duolog/duolog/internal/recordview"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
)

// Message is a message being delivered to a consumer. env.Options.DeliveryProperties must be appended to its own
// properties.
type Message struct {
	message.Message
	// Table holds the encoded properties when Properties is empty.
	Table     []byte
	Topic     string // as the consumer names it
	QueueID   int32
	Partition int32 // Kafka partition number
	Offset    message.Offset
	Position  message.Position
	// HolderHost, if valid, replaces the store host; see route.Router.HolderHost.
	HolderHost netip.AddrPort `json:",omitzero"`
	StoreTime  int64          // ms
	Batched    bool           // sent as part of a batch
	// Record is the stored record, which properties cannot always represent. It is nil unless the read requested it.
	Record *recordview.Record `json:",omitempty"`
}

// Convert converts a record to the message that a client receives. topic is the name that the client uses, and queueID
// is local to the broker.
func Convert(
	e *env.Env, topic string, queueID int32, found *rocketcore.Found, r *message.Record, a *message.Attributes,
) Message {
	d := Message{Message: message.FromRecord(*withElapsed(e, found, r, a, marked), a)}
	d.setLocation(topic, queueID, found, r)
	showPrepared(&d.Message, found, e.Image())
	ShowDequeued(&d.Message, found)
	d.FitProperties(rocketfmt.MaxPropertiesBytes - e.Options().DeliveryBytes())
	return d
}

// usualTableBytes is enough for a message's id, tag and keys.
const usualTableBytes = 128

// Set is like Convert, but reuses the message's memory and, where it can, encodes the properties without decoding them.
func (d *Message) Set(
	e *env.Env, topic string, queueID int32, found *rocketcore.Found, r *message.Record, a *message.Attributes,
) {
	d.Message = message.Bare(r, a)
	d.setLocation(topic, queueID, found, r)
	d.Table = message.AppendProperties(slices.Grow(d.Table[:0], usualTableBytes), r, d.Form)
	if found.Prepared != 0 || found.Due != 0 || slices.ContainsFunc(r.Headers, isDelay) ||
		len(d.Table) > rocketfmt.MaxPropertiesBytes-e.Options().DeliveryBytes() {
		*d = Convert(e, topic, queueID, found, r, a)
	}
}

func (d *Message) setLocation(topic string, queueID int32, found *rocketcore.Found, r *message.Record) {
	d.Topic = topic
	d.QueueID = queueID
	d.Partition = found.Queue.Number
	d.Offset = found.BaseOffset + message.Offset(r.OffsetDelta)
	d.Position = found.Position + message.Position(r.OffsetDelta)
	d.StoreTime = found.Time
	d.Batched = found.Count > 1
}

// AppendTable appends the message's encoded properties.
func (d *Message) AppendTable(table []byte) []byte {
	for _, p := range d.Properties {
		table = rocketfmt.AppendProperty(table, p.Name, p.Value)
	}
	return append(table, d.Table...)
}

// Clone returns a copy that owns its memory, with all properties in Table.
func (d *Message) Clone() Message {
	own := *d
	own.Body = bytes.Clone(d.Body)
	own.Table = d.AppendTable(nil)
	own.Properties = nil
	return own
}

// AttributesOf decodes RocketMQ's attributes of a batch's messages; nil for a batch that a Kafka client wrote.
func AttributesOf(found *rocketcore.Found) ([]message.Attributes, error) {
	if len(found.Attributes) == 0 {
		return nil, nil
	}
	return message.DecodeAttributes(found.Attributes)
}

// First returns the first message of a batch, with its attributes.
func First(decoder *rocketcore.Decoder, found *rocketcore.Found) (message.Message, error) {
	records, err := decoder.Records(found)
	if err != nil {
		return message.Message{}, err
	}
	attributes, err := AttributesOf(found)
	if err != nil || len(attributes) == 0 {
		return message.FromRecord(records[0], nil), err
	}
	return message.FromRecord(records[0], &attributes[0]), nil
}

// Bodies returns the body fields of messages, which package rpc sends without encoding them.
func Bodies(messages []Message) (bodies []*[]byte) {
	for i := range messages {
		bodies = append(bodies, &messages[i].Body)
	}
	return bodies
}

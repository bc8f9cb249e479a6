package rocketcompat

import (
	"fmt"
	"net/netip"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Delivered is a message on its way to a consumer. Its own properties are to be followed by Front.DeliveryProperties.
type Delivered struct {
	message.Message
	// Table is the encoded properties, where Properties has none.
	Table     []byte
	Topic     string // as the consumer names it
	QueueID   int32
	Partition int32 // the queue's number for Kafka's clients, where View found the message
	Offset    message.Offset
	Position  message.Position
	StoreTime int64 // ms
	Together  bool  // it was sent in a batch, with others
}

// deliveryProperties are the properties, encoded, that upstream's broker adds to messages when it stores them. They are the same for all
// messages, so they are not stored here but added to what is delivered.
type deliveryProperties struct {
	alone string // for a message that was sent by itself
	// For one of a batch. Upstream adds nothing there (class MessageExtEncoder), which means that clients trace it.
	together string
}

// DeliveryProperties follow a message's own properties, encoded.
func (f *Front) DeliveryProperties(d *Delivered) string {
	if d.Together {
		return f.delivery.Load().together
	}
	return f.delivery.Load().alone
}

// deliveryBytes is how long DeliveryProperties can be.
func (f *Front) deliveryBytes() int { return len(f.delivery.Load().alone) }

// attributesOf decodes RocketMQ's attributes of a batch's messages; nil for a batch that a Kafka client wrote.
func attributesOf(found *rocketcore.Found) ([]message.Attributes, error) {
	if len(found.Attributes) == 0 {
		return nil, nil
	}
	return message.DecodeAttributes(found.Attributes)
}

// showsMore says that a consumer gets other properties than those of the record, which take size bytes.
func (f *Front) showsMore(found *rocketcore.Found, size int) bool {
	return found.Prepared != 0 || found.Due != 0 || size > remoting.MaxPropertiesBytes-f.deliveryBytes()
}

// deliver makes the message of a record that a client gets. The topic is named as the client names it, the queue as on this broker.
func (f *Front) deliver(
	topic string, queueID int32, found *rocketcore.Found, r message.Record, attributes *message.Attributes, offset message.Offset,
) Delivered {
	d := Delivered{Message: message.FromRecord(r, attributes)}
	d.place(topic, queueID, found, &r, offset)
	showPrepared(&d.Message, found, f.cluster.Image())
	showDequeued(&d.Message, found)
	d.FitProperties(remoting.MaxPropertiesBytes - f.deliveryBytes())
	return d
}

// place says where a record's message lies.
func (d *Delivered) place(topic string, queueID int32, found *rocketcore.Found, r *message.Record, offset message.Offset) {
	d.Topic, d.QueueID, d.Offset = topic, queueID, offset
	d.Position, d.StoreTime, d.Together = found.Position+message.Position(r.OffsetDelta), found.Time, found.Count > 1
}

// maxMessagesBytes is the longest body with messages: the largest frame that clients take, less its header. Any message that a pull does not skip fits.
const maxMessagesBytes = remoting.MaxFrameBytes - 64<<10

// messageBody is the body of an answer while messages are added to it. It has no memory before the first one.
type messageBody struct {
	front    *Front
	host     netip.AddrPort // see encodeMessages
	expected int            // messages
	memory   *memory.Block
	bytes    []byte
	failed   error
}

// usualPullBytes bounds the memory that the first message takes for those that may follow.
const usualPullBytes = 256 << 10

// add encodes a message; false if there is no room for it.
func (b *messageBody) add(d *Delivered) bool {
	m := b.front.wireMessage(d, b.host)
	size := m.Size() + len(d.Table)
	have := len(b.bytes)
	switch {
	case have+size > maxMessagesBytes:
		return false
	case b.memory == nil:
		b.memory = new(memory.Block)
		b.bytes = b.memory.Allocate(max(size, min(size*b.expected, usualPullBytes)))[:0]
	case have+size > cap(b.bytes):
		b.bytes = b.memory.Grow(max(have+size, 2*have), b.bytes)[:have]
	}
	b.bytes, b.failed = m.AppendWith(b.bytes, d.Table)
	return b.failed == nil
}

// encodeMessages writes messages one after the other. Their store host is this node as the client reaches it, whichever node stored them: it
// is where clients send messages back to.
func (f *Front) encodeMessages(messages []Delivered, host netip.AddrPort) ([]byte, error) {
	if len(messages) == 0 {
		return nil, nil
	}
	encoded := make([]remoting.Message, len(messages))
	size := 0
	for i := range messages {
		encoded[i] = f.wireMessage(&messages[i], host)
		size += encoded[i].Size()
	}
	if size > maxMessagesBytes {
		return nil, &Refusal{Code: remoting.SystemError, Sentence: fmt.Sprintf(
			"the message at offset %d is %d bytes with its properties, more than the %d that RocketMQ clients take in one frame",
			messages[0].Offset, size, maxMessagesBytes)}
	}
	body, err := make([]byte, 0, size), error(nil)
	for i := range encoded {
		if body, err = encoded[i].AppendTo(body); err != nil {
			return nil, err
		}
	}
	return body, nil
}

func (f *Front) wireMessage(m *Delivered, host netip.AddrPort) remoting.Message {
	properties := f.DeliveryProperties(m)
	if len(m.Properties) > 0 {
		var all []byte
		for _, p := range m.Properties {
			all = remoting.AppendProperty(all, p.Name, p.Value)
		}
		properties = string(append(all, properties...))
	}
	return remoting.Message{
		QueueID: m.QueueID, Flag: m.Flag, QueueOffset: int64(m.Offset), PhysicalOffset: int64(m.Position),
		SysFlag: m.SysFlag, BornTime: m.BornTime, BornHost: m.BornHost, StoreTime: m.StoreTime, StoreHost: host,
		ReconsumeTimes: m.ReconsumeTimes, PreparedOffset: int64(m.PreparedPosition), Body: m.Body, Topic: m.Topic,
		Properties: properties,
	}
}

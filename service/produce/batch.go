package produce

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// batch is an admitted record batch, with the metadata that the index needs.
type batch struct {
	bytes         message.Batch
	memory        *memory.Block // backing memory of bytes, if they were built here
	logAppendTime bool          // the topic uses LogAppendTime

	// For an encodedBatch.
	hasSystemHeaders bool // a record has a header named like a RocketMQ system property
	keyless          bool // no record has a key or a header that carries one

	// For a messageList.
	attributes []byte // RocketMQ's attributes of the messages, which are stored beside the records
	tagHash    int64
	sameTag    bool
	due        int64  // delivery time in ms; 0: immediately
	uniqueID   string // UNIQ_KEY of a single message
}

// draft holds the messages of a send while the batch is built. Drafts are pooled.
type draft struct {
	records    []message.Record
	attributes []message.Attributes
	properties []message.Property // of one message
	arena      message.Arena
}

var drafts = sync.Pool{New: func() any { return new(draft) }}

// maxPooledDraft is the largest draft, in messages, that is returned to the pool.
const maxPooledDraft = 8 << 10

func (d *draft) release() {
	if len(d.records) > maxPooledDraft {
		return
	}
	clear(d.records)
	clear(d.properties[:cap(d.properties)])
	d.records, d.attributes = d.records[:0], d.attributes[:0]
	d.arena.Reset()
	drafts.Put(d)
}

// buildBatch turns the messages of a send into one record batch.
func (p *Service) buildBatch(s *Send, to route.Queue, host netip.AddrPort, settings image.Settings) (batch, error) {
	if s.isKafkaBatch() {
		return kafkaBatch(s, to.Topic, settings)
	}
	d := drafts.Get().(*draft)
	defer d.release()
	d.records, d.attributes = slices.Grow(d.records, len(s.Items)), slices.Grow(d.attributes, len(s.Items))
	out := batch{sameTag: true}
	for i := range s.Items {
		m, err := p.incoming(s, &s.Items[i], host, d)
		if err != nil {
			return batch{}, err
		}
		if s.source != nil {
			m.BornTime = s.source.records[i].Timestamp
		}
		if !s.FromKafka {
			out.due, err = p.schedule(&m, s.Topic.Name, to.LocalID(), to.Store)
		}
		if err != nil {
			return batch{}, err
		}
		if s.Batch && out.due != 0 {
			return batch{}, fault.New(fault.InvalidMessage, "message %d of the batch is delayed: send it individually",
				i+1)
		}
		hash := message.TagHash(m.Tag())
		if i == 0 {
			out.tagHash = hash
		}
		if !s.Batch {
			out.uniqueID = m.UniqKey()
		}
		out.sameTag = out.sameTag && hash == out.tagHash
		record, attributes, err := d.arena.ToRecord(m)
		if err != nil {
			return batch{}, err
		}
		if settings.Compact && !hasKey(&m, &record, attributes.Form) {
			return batch{}, keyMissing(s, i, to.Topic)
		}
		if settings.Compact && attributes.Form == message.FormPlain && !s.FromKafka && len(record.Value) == 0 {
			record.Value = nil // Kafka clients recognize a nil value as a tombstone
		}
		d.records, d.attributes = append(d.records, record), append(d.attributes, attributes)
	}
	out.attributes = message.EncodeAttributes(d.attributes)
	out.encode(d.records, s, settings)
	return out, nil
}

// encode builds the batch's bytes. The topic's compression.type takes precedence over the sender's codec.
func (b *batch) encode(records []message.Record, s *Send, settings image.Settings) {
	b.memory = &memory.Block{}
	o := message.BuildOptions{Memory: b.memory}
	if s.source != nil {
		o.Codec = s.source.codec
		if s.prepared == nil { // a half message has no sequence number
			o.Producer = s.source.producer
		}
	}
	if codec, ok := message.CodecNamed(settings.Compression); ok {
		o.Codec, o.Level = codec, settings.CompressionLevel()
	}
	b.bytes = message.Build(records, o)
}

// hasKey reports whether a message has a compaction key: its KEYS or, for a Kafka record that a client resends, the
// record key.
func hasKey(m *message.Message, r *message.Record, form message.Form) bool {
	if form != message.FormPlain {
		return r.Key != nil
	}
	keys, _ := m.Property(message.PropertyKeys)
	return strings.TrimSpace(keys) != ""
}

// keyMissing rejects a message without KEYS in a compacted topic, as Apache RocketMQ does
// (SendMessageProcessor.sendMessage). In a batch, Apache RocketMQ instead acknowledges such a message and never
// delivers it.
func keyMissing(s *Send, i int, topic *image.Topic) error {
	which := "the message"
	if s.Batch {
		which = "message " + strconv.Itoa(i+1) + " of the batch"
	}
	return fault.New(fault.InvalidMessage, "required message key is missing: topic %q is compacted and keeps the "+
		"newest message of each key, but %s has no KEYS",
		topic.Name, which)
}

// Batchable reports whether a send's messages can be part of a batch. A batch cannot go to a group's topic, and its
// messages cannot be delayed, transactional or routed by a property.
func (s *Send) Batchable() bool {
	for i := range s.Items {
		for name, value := range rocketfmt.Properties(s.Items[i].Properties) {
			special := message.Delays(name) && !message.IsElapsed(value) || name == delivery.Prepared ||
				name == delivery.Priority || name == propertyLiteTopic
			if special && !s.FromKafka {
				return false
			}
		}
	}
	return !image.GroupTopic(s.Topic.Name)
}

// incoming builds a message from a sent item. Its properties use the draft's memory.
func (p *Service) incoming(s *Send, item *Item, host netip.AddrPort, d *draft) (message.Message, error) {
	properties, err := p.incomingProperties(d.properties[:0], item.Properties, !s.FromKafka)
	if err != nil {
		return message.Message{}, err
	}
	d.properties = properties
	m := message.Message{
		Attributes: message.Attributes{
			Flag: item.Flag, SysFlag: s.SysFlag &^ delivery.ServerFlags,
			BornTime: s.BornTime, BornHost: s.Caller.Remote, StoreHost: host, ReconsumeTimes: s.ReconsumeTimes,
		},
		Body: item.Body, Properties: properties,
	}
	if err := m.Expand(p.env.Options().MaxExpandedBytes); err != nil {
		if errors.Is(err, message.ErrBodyTooLarge) {
			err = fmt.Errorf("%w: limit %s bytes", err, text.Number(p.env.Options().MaxExpandedBytes))
		}
		return message.Message{}, err
	}
	return m, nil
}

// incomingProperties decodes the properties of a message and appends them to properties. It drops those that only the
// server sets. With withID it adds a UNIQ_KEY if there is none: every message of a RocketMQ client has one.
func (p *Service) incomingProperties(
	properties []message.Property, encoded string, withID bool,
) ([]message.Property, error) {
	size, unique := p.env.Options().DeliveryBytes(), !withID
	for name, value := range rocketfmt.Properties(encoded) {
		unique = unique || name == message.PropertyUniqKey
		if !delivery.IsReserved(name) {
			properties = append(properties, message.Property{Name: name, Value: value})
			size += rocketfmt.PropertySize(name, value)
		}
	}
	if !unique {
		id := p.ids.Next()
		properties = append(properties, message.Property{Name: message.PropertyUniqKey, Value: id})
		size += rocketfmt.PropertySize(message.PropertyUniqKey, id)
	}
	return properties, rocketfmt.CheckProperties(size)
}

package produce

import (
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// minToolProducerID begins the range of producer ids that senders choose themselves. The cluster counts from 0.
const minToolProducerID = 1 << 62

// source is the record batch from which a send was decoded.
type source struct {
	records  []message.Record
	codec    message.Codec
	producer *message.Producer // nil unless the sender is idempotent
}

// DecodeRecords replaces the only item of a send, whose body is an encoded record batch, with one item for each record.
// Such a send cannot be forwarded: it must be started on the queue's leader.
func (p *Service) DecodeRecords(s *Send) error {
	o, encoded := p.env.Options(), s.Items[0].Body
	limits := message.Limits{MaxBatchBytes: len(encoded), MaxExpandedBytes: o.MaxExpandedBytes, MaxRecords: o.MaxBatch}
	b, err := message.CheckBatch(encoded, limits)
	if err == nil {
		err = b.CheckProduced()
	}
	var records []message.Record
	if err == nil {
		records, err = b.Records(limits)
	}
	switch {
	case err != nil:
		return invalidBatch(err, "%v", err)
	case b.IsTransactional():
		return fault.New(fault.InvalidMessage, "the record batch must not be transactional")
	case b.ProducerID() >= 0 && b.ProducerID() < minToolProducerID:
		return fault.New(fault.InvalidMessage, "producer id %d is reserved for Kafka clients", b.ProducerID())
	}
	s.source = &source{records: records, codec: b.Codec()}
	if id := b.ProducerID(); id >= 0 {
		s.source.producer = &message.Producer{ID: id, Epoch: b.ProducerEpoch(), Sequence: b.BaseSequence()}
	}
	flag, form := s.Items[0].Flag, message.FormPlain
	if s.FromKafka {
		form = message.FormKafka
	}
	s.Items, s.Batch = make([]Item, len(records)), len(records) > 1
	var table []byte
	for i := range records {
		if !s.FromKafka || image.GroupTopic(s.Topic.Name) { // retries are stored from their properties
			table = message.AppendProperties(table[:0], &records[i], form)
		}
		s.Items[i] = Item{Flag: flag, Body: records[i].Value, Properties: text.Decode(string(table))}
	}
	return nil
}

// isKafkaBatch reports whether a send carries a batch of Kafka records.
func (s *Send) isKafkaBatch() bool { return s.source != nil && s.FromKafka }

// kafkaBatch builds a batch whose records have no RocketMQ attributes, as if a Kafka producer had written it. As for
// such a producer, the size limit applies to the encoded batch.
func kafkaBatch(s *Send, topic *image.Topic, settings image.Settings) (out batch, err error) {
	for i := range s.source.records {
		if settings.Compact && s.source.records[i].Key == nil {
			return out, keyMissing(s, i, topic)
		}
	}
	out.encode(s.source.records, s, settings)
	if size, limit := len(out.bytes), int(settings.MaxMessageBytes); size > limit {
		out.memory.Release()
		return batch{}, tooLarge(size, limit, topic)
	}
	return out, nil
}

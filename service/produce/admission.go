package produce

import (
	"net/netip"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// form is the form in which a client's data arrives. It determines how the data is measured, and how it becomes a
// batch.
type form uint8

const (
	encodedBatch form = iota // a batch in the stored format, or a message set: Kafka
	messageList              // messages with properties: RocketMQ and HTTP
	singleRecord             // a record that joins a batch later, on the leader of its queue: MQTT
)

// write is the data that a client sends to a topic. It is a union rather than an interface, so that it stays on the
// stack.
type write struct {
	form   form
	caller route.Caller
	to     route.Queue // only Topic is set for a singleRecord

	name       string // encodedBatch: the producer's name for the topic
	bytes      []byte // encodedBatch
	messageSet bool   // encodedBatch: bytes has format 0 or 1

	send *Send          // messageList
	host netip.AddrPort // messageList: the store host

	record message.Record // singleRecord
}

// admit applies the rules of a topic to a write, and returns the batch to store. Every client's write passes through
// it, so a new rule belongs here. A write that breaks several rules gets the error of the first, in this order:
//
//  1. the size (max.message.bytes);
//  2. the topic's other settings: keys, timestamps and compression;
//  3. the authorization of copies, which Kafka clients get first;
//  4. the schemas.
func (p *Service) admit(w *write) (batch, error) {
	t := w.to.Topic
	settings := p.router.SettingsOf(t)
	copies := p.guard.Enabled() && delivery.HoldsCopies(t)
	if copies && w.form == encodedBatch {
		parsed, err := w.parse(batchLimits(settings))
		if err == nil {
			err = p.authorizeCopies(w.caller, t, parsed)
		}
		if err != nil {
			return batch{}, err
		}
	}
	if err := w.checkSize(int(settings.MaxMessageBytes)); err != nil {
		return batch{}, err
	}

	var b batch
	var err error
	switch w.form {
	case encodedBatch:
		b, err = w.checkBatch(settings, p.env.Now())
	case messageList:
		b, err = p.buildBatch(w.send, w.to, w.host, settings)
	case singleRecord:
		if copies || validatesSchemas(t) { // no other rule reads the batch
			b.bytes = message.Build([]message.Record{w.record}, message.BuildOptions{})
		}
	}
	if err == nil && copies && w.form != encodedBatch {
		err = p.authorizeCopies(w.caller, t, b.bytes)
	}
	if err == nil && validatesSchemas(t) {
		err = p.checkSchemas(t, b.bytes)
	}
	if err != nil {
		b.memory.Release()
		return batch{}, err
	}
	b.logAppendTime = settings.LogAppendTime
	return b, nil
}

// authorizeCopies takes the caller by value, so that a write never moves to the heap with it.
func (p *Service) authorizeCopies(c route.Caller, t *image.Topic, b message.Batch) error {
	return p.guard.AuthorizeCopies(&c, t, b)
}

// checkSize measures a write as its protocol does, and rejects it in that protocol's terms if it exceeds the limit.
func (w *write) checkSize(limit int) error {
	switch w.form {
	case encodedBatch:
		if !w.messageSet && len(w.bytes) > limit { // a message set is measured as it is converted
			return invalidBatch(message.ErrTooLarge,
				"topic %q: message is %s bytes, limit for %[1]q is %[3]s (max.message.bytes)", w.name,
				text.Number(len(w.bytes)), text.Number(limit))
		}
	case messageList:
		if size := w.send.bodyBytes(); size > limit && !w.send.isKafkaBatch() { // see kafkaBatch
			return tooLarge(size, limit, w.to.Topic)
		}
	case singleRecord:
		if size := message.BatchHeaderBytes + w.record.MaxBytes(); size > limit {
			return fault.New(fault.InvalidMessage,
				"the message needs %d bytes, the limit of its topic is %d (max.message.bytes)", size, limit)
		}
	}
	return nil
}

// SizeLimit returns the limit on the size of a write to a topic. If t is nil, it returns the limit of a new topic.
func (p *Service) SizeLimit(t *image.Topic) int {
	if t == nil {
		return int(p.env.Options().Topics.MaxMessageBytes)
	}
	return int(p.router.SettingsOf(t).MaxMessageBytes)
}

// CheckSize checks the size of a send's bodies in advance of Start, or for a message that no queue of the topic stores.
func (p *Service) CheckSize(s *Send, t *image.Topic) error {
	if size, limit := s.bodyBytes(), p.SizeLimit(t); size > limit {
		return tooLarge(size, limit, t)
	}
	return nil
}

// bodyBytes returns the size of the bodies as they were received.
func (s *Send) bodyBytes() (size int) {
	for i := range s.Items {
		size += len(s.Items[i].Body)
	}
	return size
}

func tooLarge(size, limit int, t *image.Topic) error {
	return fault.New(fault.InvalidMessage, "message is %s bytes, limit for %q is %s (%s)",
		text.Number(size), t.Name, text.Number(limit), image.MaxMessageBytes)
}

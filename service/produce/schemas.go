package produce

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// Confluent's wire format identifies a schema by a magic byte and what follows it, at the start of a key or value, or
// in a header.
const (
	idMagic, idBytes     = 0, 1 + 4
	guidMagic, guidBytes = 1, 1 + 16
)

// recordPart is the key or the value of a record.
type recordPart struct{ name, header, config, strategy string }

var (
	keyPart   = recordPart{"key", "__key_schema_id", image.KeySchemaValidation, image.KeySubjectStrategy}
	valuePart = recordPart{"value", "__value_schema_id", image.ValueSchemaValidation, image.ValueSubjectStrategy}
)

func validatesSchemas(t *image.Topic) bool {
	keys, values := t.ValidatesSchemas()
	return keys || values
}

// checkSchemas rejects a valid batch for a topic that validates schemas if a record does not name a schema of the
// topic's subject. It does not decode payloads.
func (p *Service) checkSchemas(t *image.Topic, batch message.Batch) error {
	unknown, err := checkSchemaIDs(p.env.Image().Schemas(), t, batch)
	if unknown {
		// The producer may just have registered the schema at another node, and would not retry.
		ctx, cancel := p.env.WithMetadataWait(context.Background())
		defer cancel()
		if err := p.env.Barrier(ctx); err != nil {
			return &fault.Error{
				Kind: fault.Unavailable, Cause: context.DeadlineExceeded,
				Text: fmt.Sprintf("topic %q: cannot look up a schema id: %v", t.Name, err),
			}
		}
		_, err = checkSchemaIDs(p.env.Image().Schemas(), t, batch)
	}
	if _, rejected := errors.AsType[*message.RecordsError](err); rejected {
		p.schemaRejections.Inc()
		return invalidBatch(err, "topic %q: %v", t.Name, err)
	}
	return err
}

// checkSchemaIDs also reports whether a record has a well-formed id that is not registered.
func checkSchemaIDs(all *image.Schemas, t *image.Topic, batch message.Batch) (unknown bool, err error) {
	records, err := batch.Iterate(message.Limits{})
	if err != nil {
		return false, err
	}
	defer records.Close()
	keys, values := t.ValidatesSchemas()
	key := partCheck{recordPart: keyPart, all: all, topic: t}
	value := partCheck{recordPart: valuePart, all: all, topic: t}
	bad := message.RecordsError{Kind: message.ErrInvalidRecord}
	for i := 0; len(bad.Records) < message.MaxRecordErrors && records.Next(); i++ {
		r, reason := records.Record(), ""
		if keys {
			reason = key.check(r, r.Key)
		}
		if values && reason == "" {
			reason = value.check(r, r.Value)
		}
		if reason != "" {
			bad.Records = append(bad.Records, message.RecordError{Index: i, Reason: reason})
		}
	}
	if len(bad.Records) > 0 {
		return key.unknown || value.unknown, &bad
	}
	return false, records.Err()
}

// partCheck validates the keys or the values of one batch.
type partCheck struct {
	recordPart
	all      *image.Schemas
	topic    *image.Topic
	accepted string // the last valid identifier; most batches have only one
	unknown  bool
}

// check returns why a key or value is invalid, or "". Null is valid, so that tombstones can be written.
func (c *partCheck) check(r *message.Record, data []byte) string {
	if data == nil {
		return ""
	}
	for _, h := range r.Headers { // deserializers prefer the last such header to the prefix
		if h.Key == c.header {
			data = h.Value
		}
	}
	switch {
	case len(data) >= idBytes && data[0] == idMagic:
		data = data[:idBytes]
	case len(data) >= guidBytes && data[0] == guidMagic:
		data = data[:guidBytes]
	default:
		return fmt.Sprintf("the %s has no schema id; write it with a schema registry serializer (%s)", c.name, c.config)
	}
	if string(data) == c.accepted {
		return ""
	}
	var name string
	if data[0] == idMagic {
		id := int32(binary.BigEndian.Uint32(data[1:]))
		if c.registered(id) {
			c.accepted = string(data)
			return ""
		}
		name = fmt.Sprint("id ", id)
	} else {
		for s := range c.all.WithGUID(image.UUID(data[1:])) {
			if s.Context == image.DefaultContext && c.registered(s.ID) {
				c.accepted = string(data)
				return ""
			}
		}
		name = fmt.Sprintf("GUID %x", data[1:])
	}
	c.unknown = true
	subjects := fmt.Sprintf("subject %q", c.topic.Name+"-"+c.name)
	switch c.topic.Configs[c.strategy] {
	case image.RecordNameStrategy:
		subjects = "any subject"
	case image.TopicRecordNameStrategy:
		subjects = fmt.Sprintf("a subject that begins with %q", c.topic.Name+"-")
	}
	return fmt.Sprintf("schema %s of the %s is not registered under %s (%s)", name, c.name, subjects, c.config)
}

// registered reports whether a subject that the topic's strategy selects has a live version with the id.
func (c *partCheck) registered(id int32) bool {
	for _, name := range []string{c.topic.Name, c.topic.Alias} {
		if name == "" {
			continue
		}
		switch c.topic.Configs[c.strategy] {
		case image.RecordNameStrategy:
			return c.registeredWithPrefix(id, "")
		case image.TopicRecordNameStrategy:
			if c.registeredWithPrefix(id, name+"-") {
				return true
			}
		default:
			if v, ok := c.all.VersionWithID(name+"-"+c.name, id); ok && !v.Deleted {
				return true
			}
		}
	}
	return false
}

func (c *partCheck) registeredWithPrefix(id int32, prefix string) bool {
	s, ok := c.all.Schema(image.DefaultContext, id)
	if !ok {
		return false
	}
	for v := range c.all.Uses(s) {
		if !v.Deleted && strings.HasPrefix(v.Subject, prefix) {
			return true
		}
	}
	return false
}

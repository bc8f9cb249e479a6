package httpapi

import (
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/rocketcore/message"
)

// encodeMessages converts the JSON of all messages by the request's schemas, before any message is stored.
func (c *call) encodeMessages(b *produceBody) error {
	if b.KeySchema == nil && b.ValueSchema == nil {
		return nil
	}
	r, err := c.registry(c.ctx)
	if err != nil {
		return err
	}
	encoder, err := r.Encoder(c.ctx, b.KeySchema, b.ValueSchema)
	if err != nil {
		return err
	}
	if !c.reserved.Load() {
		if err := c.reserve(); err != nil {
			return err
		}
	}
	size := 0
	for i, m := range b.Messages {
		if err := c.ctx.Err(); err != nil {
			return err
		}
		n, err := encodeMessage(encoder, m.outgoing, b.KeySchema != nil)
		if err != nil && len(b.Messages) == 1 {
			return invalid("%v", err)
		} else if err != nil {
			return invalid("the message at index %d: %v", i, err)
		}
		size += n
		if size > maxProduceBytes { // the defaults of a schema can be far larger than the JSON
			return fail(http.StatusRequestEntityTooLarge, "too_large", "the encoded messages exceed %d bytes",
				maxProduceBytes)
		}
	}
	return nil
}

// encodeMessage returns the size of the encoded key and value.
func encodeMessage(e admin.Encoder, m *admin.Outgoing, encodesKey bool) (int, error) {
	if m.Record != nil {
		err := e.Encode(m.Record)
		return len(m.Record.Key) + len(m.Record.Value), err
	}
	r := message.Record{Value: append([]byte{}, m.Body...)} // an empty body is not a tombstone
	if m.Key != "" {
		r.Key = []byte(m.Key)
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		r.Headers = append(r.Headers, message.Header{Key: name, Value: []byte(m.Headers[name])})
	}
	if err := e.Encode(&r); err != nil {
		return 0, err
	}
	if !encodesKey || r.Key == nil {
		m.Body = r.Value
		maps.DeleteFunc(m.Headers, func(name, _ string) bool { // those that the encoder has removed
			return !slices.ContainsFunc(r.Headers, func(h message.Header) bool { return h.Key == name })
		})
		return len(r.Value), nil
	}
	// Only a record can have a binary key.
	if m.Delay > 0 {
		return 0, errors.New("a delayed message cannot have a key with a schema")
	}
	if m.Tag != "" {
		r.Headers = append(r.Headers, message.Header{Key: message.PropertyTags, Value: []byte(m.Tag)})
	}
	*m = admin.Outgoing{Record: &r, Partition: m.Partition}
	return len(r.Key) + len(r.Value), nil
}

type templateQuery struct {
	Subject string `query:"subject"`
	Version int    `query:"version"`
	ID      int    `query:"id"`
	GUID    string `query:"guid"`
	Message string `query:"message"`
}

func getTemplate(c *call, in templateQuery) (admin.Template, error) {
	r, err := c.registry(c.ctx)
	if err != nil {
		return admin.Template{}, err
	}
	if err := c.reserve(); err != nil {
		return admin.Template{}, err
	}
	return r.Template(c.ctx, new(admin.SchemaRef(in)))
}

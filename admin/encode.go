package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/internal/strictjson"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
)

// SchemaRef selects a registered schema: a version of a subject, or else an id or a GUID. With an id, the subject only
// selects the context, as it does for a deserializer.
type SchemaRef struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"` // 0: the latest
	ID      int    `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	Message string `json:"message,omitempty"` // of a Protobuf schema; the default is the first
}

func (ref *SchemaRef) check() error {
	switch {
	case ref.Version < 0 || ref.ID < 0:
		return fmt.Errorf("%w: the version and the id of a schema must not be negative", ErrUsage)
	case ref.Subject == "" && ref.ID == 0 && ref.GUID == "":
		return fmt.Errorf("%w: a schema needs a subject, an id or a GUID", ErrUsage)
	case ref.Version > 0 && (ref.ID > 0 || ref.GUID != ""), ref.ID > 0 && ref.GUID != "":
		return fmt.Errorf("%w: specify only one of a schema's version, id and GUID", ErrUsage)
	}
	return nil
}

// resolve returns a schema and its id.
func (r *Registry) resolve(ctx context.Context, ref *SchemaRef) (*schema.Schema, int, error) {
	if err := ref.check(); err != nil {
		return nil, 0, err
	}
	inContext, _ := image.SplitSubject(ref.Subject)
	switch {
	case ref.ID > 0:
		parsed, _, err := r.schemaOf(ctx, schema.Identifier{ID: ref.ID}, ref.Subject)
		return parsed, ref.ID, err
	case ref.GUID != "":
		id, err := r.idOfGUID(ctx, ref.GUID, inContext)
		if err != nil {
			return nil, 0, err
		}
		parsed, _, err := r.schemaOf(ctx, schema.Identifier{GUID: url.PathEscape(ref.GUID)}, ref.Subject)
		return parsed, id, err
	}
	const latest = -1
	v, err := r.version(ctx, ref.Subject, cmp.Or(ref.Version, latest))
	if err != nil {
		return nil, 0, err
	}
	parsed, _, err := r.parse(ctx, inContext, v)
	return parsed, v.ID, err
}

// idOfGUID returns the id of a schema in a context or, if it has none there, in another one.
func (r *Registry) idOfGUID(ctx context.Context, guid, inContext string) (int, error) {
	var ids []struct {
		Context string
		ID      int
	}
	if err := r.Do(ctx, http.MethodGet, "/schemas/guids/"+url.PathEscape(guid)+"/ids", nil, &ids); err != nil {
		return 0, RegistryError(err)
	}
	if len(ids) == 0 {
		return 0, notFound("no subject has the schema with GUID %.40q", guid)
	}
	for _, found := range ids {
		if found.Context == inContext {
			return found.ID, nil
		}
	}
	return ids[0].ID, nil
}

// Template is a value of a registered schema for a user to fill in.
type Template struct {
	SchemaID   int      `json:"schemaId"`
	SchemaType string   `json:"schemaType"`
	Message    string   `json:"message,omitempty"`
	Messages   []string `json:"messages,omitempty"`
	Text       string   `json:"text"`
}

// Template returns the template of a schema.
func (r *Registry) Template(ctx context.Context, ref *SchemaRef) (Template, error) {
	s, id, err := r.resolve(ctx, ref)
	if err != nil {
		return Template{}, err
	}
	t, err := s.Template(ref.Message)
	if err != nil {
		return Template{}, &messageError{ErrUsage, err.Error()}
	}
	return Template{
		SchemaID: id, SchemaType: string(s.Type()), Message: t.Message, Messages: t.Messages, Text: t.Text,
	}, nil
}

// Encoder converts the keys and values of records from JSON to Confluent's wire format. It is not safe for concurrent
// use. Its zero value changes nothing.
type Encoder struct{ key, value *partEncoder }

// partEncoder encodes keys or values.
type partEncoder struct {
	*schema.Encoder
	messages []string // of a Protobuf schema whose first message is used by default; otherwise nil
}

// Encoder returns an encoder for the schemas of keys and of values, each of which can be nil.
func (r *Registry) Encoder(ctx context.Context, key, value *SchemaRef) (e Encoder, err error) {
	if e.key, err = r.partEncoder(ctx, key); err != nil {
		return e, fmt.Errorf("key schema: %w", err)
	}
	if e.value, err = r.partEncoder(ctx, value); err != nil {
		return e, fmt.Errorf("value schema: %w", err)
	}
	return e, nil
}

func (r *Registry) partEncoder(ctx context.Context, ref *SchemaRef) (*partEncoder, error) {
	if ref == nil {
		return nil, nil
	}
	s, id, err := r.resolve(ctx, ref)
	if err != nil {
		return nil, err
	}
	e, err := s.NewEncoder(id, ref.Message)
	if err != nil {
		return nil, &messageError{ErrUsage, err.Error()}
	}
	part := &partEncoder{Encoder: e}
	if ref.Message == "" {
		part.messages = s.Messages()
	}
	return part, nil
}

// checkMessage prevents the default message from replacing another one of its schema whose fields happen to fit.
func (e *partEncoder) checkMessage(p *DecodedPart) error {
	if e == nil || p == nil || slices.Index(e.messages, p.Message) <= 0 {
		return nil
	}
	return fmt.Errorf("the message type is %[1]s, but the schema's default is %[2]s; add #%[1]s to the subject, or "+
		"#%[2]s to convert it", p.Message, e.messages[0])
}

// Encode replaces the JSON of a record's key and value. Null stays null, so that tombstones can be written.
func (e Encoder) Encode(r *message.Record) (err error) {
	if e.value != nil && r.Value != nil {
		if r.Value, err = e.value.Encode(r.Value); err != nil {
			return fmt.Errorf("the value does not match its schema: %w", err)
		}
		r.Headers = withoutHeader(r.Headers, schema.ValueHeader)
	}
	if e.key != nil && r.Key != nil {
		if r.Key, err = e.key.Encode(r.Key); err != nil {
			return fmt.Errorf("the key does not match its schema: %w", err)
		}
		r.Headers = withoutHeader(r.Headers, schema.KeyHeader)
	}
	return nil
}

// withoutHeader removes a schema's header from a copied record, where it would take precedence over the new prefix.
func withoutHeader(headers []message.Header, name string) []message.Header {
	named := func(h message.Header) bool { return h.Key == name }
	if !slices.ContainsFunc(headers, named) {
		return headers
	}
	return slices.DeleteFunc(slices.Clone(headers), named)
}

// UseDecoded gives a record the decoded key and value of the exported message that it was imported from, for the parts
// that e encodes. A user can thus edit them, or convert them to another schema.
func (e Encoder) UseDecoded(r *message.Record, object *strictjson.Value) error {
	if e.key == nil && e.value == nil {
		return nil
	}
	var exported struct{ Decoded *Decoded }
	if json.Unmarshal(object.Append(nil), &exported) != nil {
		return object.Errorf(`"decoded" must be as duolog consume writes it`)
	}
	key, value := exported.Decoded.Parts()
	if err := cmp.Or(e.value.checkMessage(value), e.key.checkMessage(key)); err != nil {
		return object.Errorf("%v", err)
	}
	if e.key != nil {
		r.Key = key.Or(r.Key)
	}
	if e.value != nil {
		r.Value = value.Or(r.Value)
	}
	return nil
}

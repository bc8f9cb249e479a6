package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/lru"
	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// Decoded holds the parts of a record that name a schema.
type Decoded struct {
	Key   *DecodedPart `json:"key,omitempty"`
	Value *DecodedPart `json:"value,omitempty"`
}

// DecodedPart is a key or value as JSON, or the reason why it cannot be decoded.
type DecodedPart struct {
	SchemaID   int             `json:"schemaId,omitempty"`
	SchemaGUID string          `json:"schemaGuid,omitempty"`
	SchemaType string          `json:"schemaType,omitempty"`
	Message    string          `json:"message,omitempty"` // the full name of a Protobuf message
	Data       json.RawMessage `json:"data,omitempty"`
	Error      string          `json:"error,omitempty"`

	Text    string `json:"text,omitempty"`    // set by ToText
	CutFrom int    `json:"cutFrom,omitempty"` // the size of a truncated Text

	schema *schema.Schema // nil if the lookup has failed
	framed schema.Framed
}

// Parts returns the key and the value, each of which can be nil. d can be nil.
func (d *Decoded) Parts() (key, value *DecodedPart) {
	if d == nil {
		return nil, nil
	}
	return d.Key, d.Value
}

// Or returns the JSON, or raw if there is none. p can be nil.
func (p *DecodedPart) Or(raw []byte) []byte {
	if p == nil || p.Data == nil {
		return raw
	}
	return p.Data
}

// err returns the reason why the part cannot be decoded. p can be nil.
func (p *DecodedPart) err() error {
	if p == nil || p.Error == "" {
		return nil
	}
	return errors.New(p.Error)
}

// Err returns the reason why the value or the key cannot be decoded. d can be nil.
func (d *Decoded) Err() error {
	key, value := d.Parts()
	if err := value.err(); err != nil {
		return fmt.Errorf("value: %w", err)
	}
	if err := key.err(); err != nil {
		return fmt.Errorf("key: %w", err)
	}
	return nil
}

// ToText replaces Data with a string of at most size bytes, for clients whose JSON parser rounds 64-bit integers. p can
// be nil.
func (p *DecodedPart) ToText(size int) {
	if p == nil {
		return
	}
	if len(p.Data) > size {
		p.CutFrom, p.Data = len(p.Data), p.Data[:size]
	}
	p.Text, p.Data = strings.ToValidUTF8(string(p.Data), ""), nil
}

const (
	lookupTimeout = 10 * time.Second
	// failureLifetime is how long a Decoder remembers that a lookup failed.
	failureLifetime = 10 * time.Second
	// maxMisses limits the lookups of unknown ids within failureLifetime. Binary data that starts with a zero byte, such
	// as a serialized number, can name another id in every record.
	maxMisses = 20

	cachedSchemaBytes = 8 << 20
	cacheEntryBytes   = 1 << 10
)

// Decoder decodes the records of one topic that are in Confluent's wire format. It is not safe for concurrent use.
type Decoder struct {
	// limit bounds the decoded size of one key or value, and budget that of all.
	limit, budget int

	connect    func(context.Context) (*Registry, error)
	registry   *Registry // nil until a record names a schema, and after a connection error
	outage     lookup
	schemas    *lru.Cache[lookupKey, lookup]
	key, value recordPart
}

// recordPart is the state of a Decoder for keys or for values.
type recordPart struct {
	subject, header string
	misses          int
	firstMiss       time.Time
}

type lookupKey struct {
	schema.Identifier
	subject string
}

type lookup struct {
	schema *schema.Schema
	err    error
	at     time.Time
}

func (l *lookup) valid() bool { return l.schema != nil || time.Since(l.at) < failureLifetime }

// NewDecoder returns a decoder that calls connect when it needs the registry.
func NewDecoder(topic string, limit, budget int, connect func(context.Context) (*Registry, error)) *Decoder {
	return &Decoder{
		limit: limit, budget: budget, connect: connect, schemas: lru.New[lookupKey, lookup](cachedSchemaBytes),
		key:   recordPart{subject: topic + "-key", header: schema.KeyHeader},
		value: recordPart{subject: topic + "-value", header: schema.ValueHeader},
	}
}

// Close closes the connection to the registry. A later lookup opens another.
func (d *Decoder) Close() {
	if d.registry != nil {
		d.registry.Close()
		d.registry = nil
	}
}

// Decode returns nil if neither the key nor the value names a schema.
func (d *Decoder) Decode(ctx context.Context, m *client.Message) *Decoded {
	r := RecordOf(m)
	key, keyErr := d.decode(ctx, &d.key, r.Key, r.Headers)
	if errors.Is(keyErr, ErrNotFound) { // most likely a number
		key = nil
	}
	value, _ := d.decode(ctx, &d.value, r.Value, r.Headers)
	if key == nil && value == nil {
		return nil
	}
	return &Decoded{key, value}
}

func (d *Decoder) decode(
	ctx context.Context, part *recordPart, data []byte, headers []message.Header,
) (*DecodedPart, error) {
	var header []byte
	for _, h := range headers {
		if h.Key == part.header {
			header = h.Value
		}
	}
	framed, ok := schema.Unframe(data, header)
	if !ok {
		return nil, nil
	}
	out := &DecodedPart{SchemaID: framed.ID, SchemaGUID: framed.GUID}
	s, err := d.schema(ctx, part, framed.Identifier)
	if err == nil {
		limit := min(d.limit, d.budget)
		out.SchemaType = string(s.Type())
		out.Message = s.MessageName(framed)
		out.schema, out.framed = s, framed
		if out.Data, err = s.Decode(framed, limit); errors.Is(err, schema.ErrTooLarge) {
			d.budget -= limit
		}
		d.budget -= len(out.Data)
	}
	if err != nil {
		out.Error = fmt.Sprintf("schema %s: %v", framed.Identifier, err)
	}
	return out, err
}

var errUnknownSchema = &messageError{ErrNotFound, "not found in the registry"}

func (d *Decoder) schema(ctx context.Context, part *recordPart, id schema.Identifier) (*schema.Schema, error) {
	key := lookupKey{id, part.subject}
	if l, ok := d.schemas.Get(key); ok && l.valid() {
		return l.schema, l.err
	}
	if time.Since(part.firstMiss) >= failureLifetime {
		part.misses, part.firstMiss = 0, time.Now()
	}
	switch {
	case d.outage.valid():
		return nil, d.outage.err
	case part.misses >= maxMisses:
		return nil, &messageError{ErrNotFound, "not looked up, because many records name unknown schemas"}
	}
	reused := d.registry != nil
	s, size, err := d.fetch(ctx, key)
	if reused && d.registry == nil { // another node may be running
		s, size, err = d.fetch(ctx, key)
	}
	if errors.Is(err, ErrNotFound) {
		part.misses, err = part.misses+1, errUnknownSchema
	}
	l := lookup{s, err, time.Now()}
	if d.registry == nil {
		d.outage = l
	}
	d.schemas.Add(key, l, int64(size+cacheEntryBytes))
	return s, err
}

// fetch closes the connection if the registry does not give a definite answer.
func (d *Decoder) fetch(ctx context.Context, key lookupKey) (s *schema.Schema, size int, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if d.registry == nil {
		if d.registry, err = d.connect(ctx); err != nil {
			d.registry = nil
			return nil, 0, fmt.Errorf("cannot reach the schema registry: %v", err)
		}
	}
	s, size, err = d.registry.schemaOf(ctx, key.Identifier, key.subject)
	if err != nil && !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrForbidden) {
		d.Close()
	}
	return s, size, err
}

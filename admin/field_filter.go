package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/service/filter/sql92"
)

// FieldFilter selects messages by their decoded keys and values. Data without a schema is read as JSON, or else as
// text. It is not safe for concurrent use.
type FieldFilter struct {
	where   *sql92.Expression // nil: no condition
	search  string
	decoder *Decoder
}

// Undecodable is a message that a FieldFilter cannot evaluate.
type Undecodable struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Reason    string `json:"reason"`
}

// NewFieldFilter returns a filter for an SQL92 expression over the fields of key and value, and for a text that the
// decoded or the stored message must contain. Each can be empty. If both are, it returns nil.
func NewFieldFilter(where, search string, d *Decoder) (*FieldFilter, error) {
	if where == "" && search == "" {
		return nil, nil
	}
	f := &FieldFilter{search: search, decoder: d}
	if where != "" {
		var err error
		if f.where, err = sql92.ParseFields(where, "value", "key"); err != nil {
			return nil, fmt.Errorf("%w: invalid field filter: %w", ErrUsage, err)
		}
	}
	return f, nil
}

// Select returns the messages that match, in the memory of messages, and those that cannot be evaluated. f can be nil.
func (f *FieldFilter) Select(
	ctx context.Context, messages []client.Message,
) (matching []client.Message, undecodable []Undecodable, err error) {
	if f == nil {
		return messages, nil, nil
	}
	matching = messages[:0]
	for i := range messages {
		m := &messages[i]
		matches, cause := f.Matches(m, f.decoder.Decode(ctx, m))
		switch {
		case ctx.Err() != nil:
			return nil, nil, ctx.Err()
		case cause != nil:
			undecodable = append(undecodable, Undecodable{m.Partition, m.Offset, cause.Error()})
		case matches:
			matching = append(matching, *m)
		}
	}
	return matching, undecodable, nil
}

// Matches evaluates the filter for a message and its result of Decoder.Decode. It returns an error if the result
// depends on a key or value that cannot be decoded.
func (f *FieldFilter) Matches(m *client.Message, decoded *Decoded) (bool, error) {
	r := RecordOf(m)
	key, value := decoded.Parts()
	if f.where != nil {
		fields := recordFields{
			key: partFields{stored: r.Key, decoded: key}, value: partFields{stored: r.Value, decoded: value},
		}
		matches := f.where.Matches(&fields)
		if fields.err != nil || !matches {
			return false, fields.err
		}
	}
	wanted := []byte(f.search)
	if contains(m, f.search) || bytes.Contains(key.Or(r.Key), wanted) || bytes.Contains(value.Or(nil), wanted) {
		return true, nil
	}
	return false, decoded.Err()
}

// recordFields implements sql92.Properties.
type recordFields struct {
	key, value partFields
	err        error // of a part that the expression has read
}

func (m *recordFields) Property(name string) []byte {
	root, path, _ := strings.Cut(name, ".")
	part := &m.value
	if root == "key" {
		part = &m.key
	}
	text, err := part.lookUp(path)
	if err != nil {
		m.err = fmt.Errorf("%s: %w", root, err)
	}
	return text
}

// partFields is a key or a value, which is parsed on its first use.
type partFields struct {
	stored  []byte
	decoded *DecodedPart // nil without a schema

	fields *schema.Fields
	err    error
}

var errNoFields = errors.New("the data has no schema and is not JSON")

func (p *partFields) lookUp(path string) ([]byte, error) {
	if p.stored == nil {
		return nil, nil
	}
	if p.fields == nil && p.err == nil {
		p.fields, p.err = p.parse()
	}
	switch {
	case p.err == nil:
		return p.fields.Lookup(path), nil
	case p.err == errNoFields && path == "" && utf8.Valid(p.stored):
		return p.stored, nil
	}
	return nil, p.err
}

func (p *partFields) parse() (*schema.Fields, error) {
	if err := p.decoded.err(); err != nil {
		return nil, err
	}
	if p.decoded != nil {
		return p.decoded.schema.Fields(p.decoded.framed, p.decoded.Data)
	}
	if !utf8.Valid(p.stored) {
		return nil, errNoFields
	}
	fields, err := schema.ParseFields(p.stored)
	if err != nil {
		return nil, errNoFields
	}
	return fields, nil
}

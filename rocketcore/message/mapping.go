package message

import (
	"fmt"
	"slices"
	"strings"
)

// ToRecord converts a RocketMQ message to a record and its attributes. The record's timestamp is the born time. The
// body becomes the value and is not copied.
//
// A message that FromRecord created from a Kafka record, and that a RocketMQ client resent, becomes that record again,
// with any added properties as further headers. Any other message keeps each property as the header of the same name,
// except that a single KEYS becomes the key. FromRecord with the returned attributes yields the same set of properties,
// except for a key with spaces that the earliest pre-release build marked.
//
// Errors: ErrProperty, ErrBodyCompressed.
func ToRecord(m Message) (Record, Attributes, error) { return new(Arena).ToRecord(m) }

// Arena is reusable memory for ToRecord, for callers that need the records only briefly.
type Arena struct {
	values  []byte
	headers []Header
}

// keptValues and keptHeaders limit the memory that an arena keeps for reuse.
const keptValues = 64 << 10

// Reset invalidates all records created from the arena.
func (a *Arena) Reset() {
	if cap(a.values) > keptValues || cap(a.headers) > keptHeaders {
		*a = Arena{}
	}
	clear(a.headers)
	a.values, a.headers = a.values[:0], a.headers[:0]
}

// ToRecord is like the function ToRecord. The record is valid until Reset.
func (a *Arena) ToRecord(m Message) (Record, Attributes, error) {
	if m.SysFlag&sysFlagCompressed != 0 {
		return Record{}, Attributes{}, ErrBodyCompressed
	}
	marked := false
	for i := range m.Properties {
		p := &m.Properties[i]
		if hasSeparator(p.Name) || hasSeparator(p.Value) {
			return Record{}, Attributes{}, fmt.Errorf("%w: %q", ErrProperty, p.Name)
		}
		marked = marked || strings.HasPrefix(p.Name, markPrefix)
	}
	f := m.Attributes
	if marked {
		if r, form, ok := restore(m); ok {
			f.Form = form
			return r, f, nil
		}
	}
	f.Form = FormPlain
	return a.plainRecord(m), f, nil
}

// plainRecord converts each property to a header, except that a single non-empty KEYS becomes the key.
func (a *Arena) plainRecord(m Message) Record {
	r := Record{Timestamp: m.BornTime, Value: notNil(m.Body)}
	keyAt, size := -1, 0
	for i := range m.Properties {
		size += len(m.Properties[i].Value)
		if m.Properties[i].Name != PropertyKeys {
			continue
		}
		if keyAt >= 0 || m.Properties[i].Value == "" {
			keyAt = len(m.Properties) // repeated or empty: all stay headers
			continue
		}
		keyAt = i
	}
	a.values = slices.Grow(a.values, size+1) // non-nil, so that an empty value is not null
	a.headers = slices.Grow(a.headers, len(m.Properties))
	first := len(a.headers)
	for i := range m.Properties {
		at := len(a.values)
		a.values = append(a.values, m.Properties[i].Value...)
		value := a.values[at:len(a.values):len(a.values)]
		if i == keyAt {
			r.Key = value
			continue
		}
		a.headers = append(a.headers, Header{m.Properties[i].Name, value})
	}
	if len(a.headers) > first {
		r.Headers = a.headers[first:len(a.headers):len(a.headers)]
	}
	return r
}

// FromRecord converts a record to a RocketMQ message. f holds its attributes, or is nil for a Kafka record. It never
// fails and does not copy the body. A null value becomes an empty body.
func FromRecord(r Record, f *Attributes) Message {
	m := Bare(&r, f)
	m.Properties = escape(&r, m.Form)
	return m
}

// Bare is FromRecord without the properties, for callers that use AppendProperties.
func Bare(r *Record, f *Attributes) Message {
	m := Message{Body: notNil(r.Value)}
	if f != nil {
		m.Attributes = *f
	} else {
		m.BornTime = r.Timestamp
	}
	return m
}

func notNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

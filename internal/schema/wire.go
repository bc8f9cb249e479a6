package schema

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"
)

// The record headers in which a serializer can put the schema's identifier instead of a prefix.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// An identifier is a magic byte and an id or a GUID. For Protobuf, the indexes of the message follow.
const (
	idMagic, idBytes     = 0, 1 + 4
	guidMagic, guidBytes = 1, 1 + 16
)

// Identifier names a registered schema by its id or by its GUID.
type Identifier struct {
	ID   int
	GUID string
}

func (i Identifier) String() string {
	if i.GUID != "" {
		return "GUID " + i.GUID
	}
	return fmt.Sprint("id ", i.ID)
}

// Framed is a key or value in Confluent's wire format.
type Framed struct {
	Identifier
	rest []byte // follows the identifier
	data []byte // the whole key or value, if the identifier is in a header
}

// Unframe finds the identifier of a key or value. header is the value of its last KeyHeader or ValueHeader, or nil.
func Unframe(data, header []byte) (f Framed, ok bool) {
	if data == nil {
		return f, false
	}
	if header != nil {
		f.data, data = data, header
	}
	switch {
	case len(data) >= idBytes && data[0] == idMagic:
		f.ID, f.rest = int(int32(binary.BigEndian.Uint32(data[1:]))), data[idBytes:]
	case len(data) >= guidBytes && data[0] == guidMagic:
		g := data[1:guidBytes]
		f.GUID, f.rest = fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:]), data[guidBytes:]
	}
	return f, f.ID > 0 || f.GUID != ""
}

// payload returns the serialized data. rest is f.rest without message indexes.
func (f *Framed) payload(rest []byte) []byte {
	if f.data != nil {
		return f.data
	}
	return rest
}

// ErrTooLarge is the error of Decode for data that exceeds the caller's limit.
var ErrTooLarge = errors.New("the data is too large to decode")

var errDataDepth = fmt.Errorf("the data is nested more than %d levels deep", maxDepth)

// Decode converts data that was written with the schema to JSON without line breaks. Its time and memory are proportional
// to the data and to limit, which is about the size of the result in bytes.
func (s *Schema) Decode(f Framed, limit int) ([]byte, error) {
	if len(f.rest)+len(f.data) > limit {
		return nil, ErrTooLarge
	}
	switch s.kind {
	case Avro:
		return decodeAvro(s.avro, f.payload(f.rest), limit)
	case Protobuf:
		return s.decodeProtobuf(f, limit)
	}
	switch data := f.payload(f.rest); {
	case !utf8.Valid(data):
		return nil, errors.New("the data is not valid UTF-8")
	case depthOf(string(data)) > maxDepth:
		return nil, errDataDepth
	default:
		return compactJSON(data)
	}
}

// depthOf returns the deepest nesting of a JSON text.
func depthOf(text string) (deepest int) {
	for i, depth := 0, 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i)
		case '[', '{':
			depth++
			deepest = max(deepest, depth)
		case ']', '}':
			depth--
		}
	}
	return deepest
}

func compactJSON(text []byte) ([]byte, error) {
	var out bytes.Buffer
	if err := json.Compact(&out, text); err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	return out.Bytes(), nil
}

// Encoder converts JSON to Confluent's wire format. It is not safe for concurrent use.
type Encoder struct {
	prefix []byte
	encode func(to, text []byte) ([]byte, error)
}

// NewEncoder returns an encoder for the schema with a registered id. message names a message of a Protobuf schema; the
// default is the first.
func (s *Schema) NewEncoder(id int, message string) (e *Encoder, err error) {
	e = &Encoder{prefix: binary.BigEndian.AppendUint32([]byte{idMagic}, uint32(id))}
	switch {
	case s.kind == Protobuf:
		e.encode, err = s.protobufEncoder(message)
	case message != "":
		err = fmt.Errorf("only a Protobuf schema has messages, and this one is of type %s", s.kind)
	case s.kind == Avro:
		e.encode = func(to, text []byte) ([]byte, error) { return encodeAvro(to, s.avro, text) }
	default:
		e.encode, err = s.jsonEncoder()
	}
	return e, err
}

// Encode accepts the JSON that Decode returns.
func (e *Encoder) Encode(text []byte) ([]byte, error) {
	text = bytes.TrimPrefix(text, []byte("\uFEFF"))
	if !utf8.Valid(text) {
		return nil, errors.New("the JSON is not valid UTF-8")
	}
	return e.encode(append(make([]byte, 0, len(e.prefix)+len(text)), e.prefix...), text)
}

// encodingSteps is the budget for encoding a text. Alternatives are tried in turn, which could take exponential time.
func encodingSteps(text []byte) int { return 1_000_000 + 20*len(text) }

var errTooComplex = errors.New("the value is too complex to match with the schema")

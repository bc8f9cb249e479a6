package rpc

import (
	"encoding"
	"encoding/binary"
	"encoding/json"
	"errors"

	"github.com/duolog/duolog/internal/fields"
)

// withBodies is implemented by requests and responses that hold message bodies. These follow the JSON unchanged, each
// prefixed by its length, because base64 would grow the largest message beyond the limit of a frame.
type withBodies interface {
	// Bodies returns the fields that hold bodies, in a fixed order.
	Bodies() []*[]byte
}

func encode(v any) ([]byte, error) {
	switch v := v.(type) {
	case encoding.BinaryMarshaler:
		return v.MarshalBinary()
	case withBodies:
		bodies := v.Bodies()
		parts, size := make([][]byte, 1+len(bodies)), 0
		for i, body := range bodies {
			parts[1+i] = *body
			size += 4 + len(*body)
			*body = nil
		}
		head, err := json.Marshal(v)
		for i, body := range bodies {
			*body = parts[1+i]
		}
		parts[0] = head
		out := make([]byte, 0, 4+len(head)+size)
		for _, part := range parts {
			out = append(binary.LittleEndian.AppendUint32(out, uint32(len(part))), part...)
		}
		return out, err
	}
	return json.Marshal(v)
}

func decode(b []byte, v any) error {
	switch v := v.(type) {
	case encoding.BinaryUnmarshaler:
		return v.UnmarshalBinary(b)
	case withBodies:
		in := fields.Reader{Rest: b}
		if err := json.Unmarshal(in.Bytes(int(in.U32())), v); err != nil {
			return err
		}
		for _, body := range v.Bodies() {
			*body = in.Bytes(int(in.U32()))
		}
		if in.Failed {
			return errors.New("truncated message bodies")
		}
		return nil
	}
	return json.Unmarshal(b, v)
}

// Bytes is a request or response that is already encoded.
type Bytes []byte

// MarshalBinary returns the bytes unchanged.
func (b Bytes) MarshalBinary() ([]byte, error) { return b, nil }

// UnmarshalBinary retains data without copying it.
func (b *Bytes) UnmarshalBinary(data []byte) error {
	*b = data
	return nil
}

package remoting

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// FuzzSignature: a signature covers the body and every value that a handler reads, also where a frame has a field
// twice.
func FuzzSignature(f *testing.F) {
	for _, encoding := range []Encoding{EncodingJSON, EncodingBinary} {
		c := NewRequest(SendMessage).Field("topic", "mine").Field("queueId", "1").Field("topic", "orders")
		c.Encoding = encoding
		frame, err := AppendFrame(nil, c)
		must.OK(f, err)
		f.Add(frame[4:])
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		c, err := Decode(frame)
		if err != nil {
			return
		}
		c.Sign("alice", "pencil")
		given, _ := c.Fields.Get(SignatureField)
		if c.Signature("pencil") != given || c.Signature("pen") == given {
			t.Fatal("the signature does not follow from the secret")
		}
		for i, field := range c.Fields {
			before, _ := c.Fields.Get(field.Name)
			c.Fields[i].Value += "x"
			after, _ := c.Fields.Get(field.Name)
			if after != before && field.Name != SignatureField && field.Name != uniqueKeyQuery &&
				c.Signature("pencil") == given {
				t.Errorf("field %q is not signed", field.Name)
			}
			c.Fields[i] = field
		}
		c.Body = append([]byte{0}, c.Body...)
		if c.Signature("pencil") == given {
			t.Error("the body is not signed")
		}
	})
}

package move

import (
	"bytes"
	"encoding"
	"reflect"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestResponseEncoding(t *testing.T) {
	type response interface {
		encoding.BinaryMarshaler
		encoding.BinaryUnmarshaler
	}
	batch := message.Build([]message.Record{{Value: []byte("payload")}}, message.BuildOptions{})
	part := rocketcore.Part{Batch: batch, Attributes: []byte{1}, TagHash: 2, HasTagHash: true, Due: 3, IDHash: 4}
	for _, c := range []struct{ sent, received response }{
		{&recordsResponse{
			recordsHead{Node: 1, Term: 2, Next: 8, Recalled: []int64{5}, RecallsKnown: true},
			[]rocketcore.MirrorBatch{{Base: 7, Batch: batch, Attributes: []byte{1}, Time: 9, Epoch: 2, Prepared: true}},
		}, &recordsResponse{}},
		{&hiddenPage{
			pageHead{Last: cursor{3, 6}, More: true, Bytes: len(batch)},
			[]rocketcore.HiddenCopy{{Part: part, Prepared: true, Group: "g"}},
		}, &hiddenPage{}},
	} {
		encoded, err := c.sent.MarshalBinary()
		must.OK(t, err)
		must.OK(t, c.received.UnmarshalBinary(encoded))
		if !reflect.DeepEqual(c.received, c.sent) {
			t.Errorf("got %+v, want %+v", c.received, c.sent)
		}
		if c.received.UnmarshalBinary(bytes.Replace(encoded, []byte("payload"), []byte("Payload"), 1)) == nil {
			t.Errorf("%T with a corrupt batch is accepted", c.sent)
		}
		for n := range len(encoded) {
			if c.received.UnmarshalBinary(encoded[:n]) == nil {
				t.Errorf("%T is accepted with %d of %d bytes", c.sent, n, len(encoded))
			}
		}
	}
}

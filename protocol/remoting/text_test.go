package remoting

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestInvalidUTF8IsDecodedConsistently checks that invalid UTF-8 decodes as in Java, and identically in both header
// encodings, a JSON body and a batch.
func TestInvalidUTF8IsDecodedConsistently(t *testing.T) {
	const sent, want = "a\xe4\xb8b \xd6\xd0", "a�b ��"
	for _, encoding := range []Encoding{EncodingJSON, EncodingBinary} {
		c := NewRequest(HeartBeat).Field("consumerGroup", sent).Field(sent, "1")
		c.Encoding, c.Remark = encoding, sent
		frame, err := AppendFrame(nil, c)
		must.OK(t, err)
		got, err := Decode(frame[4:])
		must.OK(t, err)
		group, _ := got.Fields.Get("consumerGroup")
		if _, named := got.Fields.Get(want); group != want || !named || got.Remark != want {
			t.Errorf("encoding %d: group %q, remark %q, fields %q", encoding, group, got.Remark, got.Fields)
		}
	}
	for _, body := range []string{`{"clientID":"` + sent + `"}`, `{clientID:'` + sent + `'}`} {
		if beat, err := DecodeHeartbeat([]byte(body)); err != nil || beat.ClientID != want {
			t.Errorf("%s: client id %q, %v", body, beat.ClientID, err)
		}
	}
	items, err := DecodeBatch(AppendBatchItem(nil, BatchItem{Body: []byte(sent), Properties: "TAGS\x01" + sent}), 1)
	if err != nil || string(items[0].Body) != sent || items[0].Properties != "TAGS\x01"+want {
		t.Errorf("a batch's item %q, %v", items, err)
	}
}

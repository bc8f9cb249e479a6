package httpapi

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestDecodeUsesCallersPermissions(t *testing.T) {
	_, root, alice := secured(t)
	root.want(200, `POST /topics {"name":"own.v1","partitions":1}`)
	root.want(200, `POST /acls {"user":"alice","action":"read","resource":"topic:own.v1"}`)
	root.want(200, `POST /registry/subjects/own.v1-value/versions {"schema":"\"long\""}`, `"id":1`)
	root.want(200, `POST /registry/subjects/orders-value/versions {"schema":"\"int\""}`, `"id":2`)
	root.want(200, `POST /topics/own.v1/messages {"messages":[
		{"record":{"key":"\u0000\u0000\u0000\u0000\u0002\u0004","value":"AAAAAAGCgICAgICAIA==","valueEncoding":"base64"}}]}`)

	const one = "GET /topics/own.v1/messages/0/0"
	root.want(200, one, "!decoded")
	root.want(200, one+"?decode=json", `"key":{"schemaId":2,"schemaType":"AVRO","data":2}`, `"data":9007199254740993}`)
	alice.want(200, one+"?decode=text", `"text":"9007199254740993"`, `"key":{"schemaId":2,"error":`, "not authorized",
		"!orders")
	alice.want(200, "GET /topics/own_v1/messages?decode=text&maxBodyBytes=4", `"text":"9007","cutFrom":16`)
	alice.want(400, one+"?decode=avro")
}

func TestDecodeIsBounded(t *testing.T) {
	c := start(t)
	c.want(200, `POST /topics {"name":"t","partitions":1}`)
	c.want(200, `POST /registry/subjects/t-value/versions {"schema":"{\"type\":\"array\",\"items\":\"null\"}"}`)
	var records []*kgo.Record
	for i := range uint64(200) {
		records = append(records, &kgo.Record{
			Topic: "t", Key: binary.BigEndian.AppendUint64(nil, (i+2)<<24), // looks like the id i+2
			Value: binary.AppendVarint([]byte{0, 0, 0, 0, 1}, 1<<60),
		})
	}
	must.OK(t, c.kafka().ProduceSync(t.Context(), records...).FirstErr())
	page := get[messagePage](c, "/topics/t/messages?decode=json&limit=200")
	if len(page.Messages) != len(records) {
		t.Fatalf("got %d messages", len(page.Messages))
	}
	for _, m := range page.Messages {
		if d := m.Decoded; d.Key != nil || !strings.Contains(d.Value.Error, "too large") {
			t.Fatalf("key %+v, value %+v", d.Key, d.Value)
		}
	}
}

package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/testing/must"
)

const (
	avroSale = `{"type":"record","name":"Sale","fields":[{"name":"id","type":"long"},
		{"name":"total","type":{"type":"bytes","logicalType":"decimal","precision":20,"scale":2}},
		{"name":"seal","type":"bytes","default":""},{"name":"ref","type":["null","int","long"],"default":null}]}`
	protoSale = `syntax = "proto3"; package shop; message Other {}
		message Sale { uint64 id = 1; double total = 2; bytes seal = 3; bool paid = 4; }`
	jsonSale = `{"type":"object","properties":{"id":{"type":"integer"},"total":{"type":"number"}}}`
)

func quoted(text string) string {
	out, _ := json.Marshal(text) // strings always encode
	return string(out)
}

func (c caller) register(subject, kind, text string) {
	c.t.Helper()
	c.want(200, fmt.Sprintf(`POST /registry/subjects/%s/versions {"schemaType":%q,"schema":%s}`, subject, kind,
		quoted(text)))
}

func produceBySchema(topic, ref string, values ...string) string {
	var messages []string
	for _, value := range values {
		messages = append(messages, `{"body":`+quoted(value)+`}`)
	}
	return fmt.Sprintf(`POST /topics/%s/messages {"valueSchema":%s,"messages":[%s]}`, topic, ref,
		strings.Join(messages, ","))
}

func TestProduceBySchemaRoundTrips(t *testing.T) {
	c := start(t)
	for _, test := range []struct{ kind, text, message, value string }{
		{"AVRO", avroSale, "", `{"id":9007199254740993,"total":123456789012345678.90,"seal":"\u0000ÿ",` +
			`"ref":{"long":1}}`},
		{"PROTOBUF", protoSale, "shop.Sale", `{"id":"18446744073709551615","total":0.1,"seal":"AP8="}`},
		{"JSON", jsonSale, "", `{"id":9007199254740993,"total":1.10}`},
	} {
		topic, ref := test.kind, fmt.Sprintf(`{"subject":"%s-value","message":%q}`, test.kind, test.message)
		c.want(200, `POST /topics {"name":"`+topic+`","partitions":1}`)
		c.register(topic+"-value", test.kind, test.text)
		c.want(400, produceBySchema(topic, ref, test.value, `{"id":"x","total":1}`), "index 1", "id")
		c.want(200, produceBySchema(topic, ref, test.value), `"offset":0`)

		first := get[admin.Message](c, "/topics/"+topic+"/messages/0/0?decode=text")
		decoded := first.Decoded.Value
		if decoded.Text != test.value || decoded.Message != test.message {
			t.Errorf("%s: decoded %+v", test.kind, decoded)
		}
		guid := get[struct{ GUID string }](c, "/registry/subjects/"+topic+"-value/versions/1").GUID
		for i, selector := range []string{fmt.Sprint(`"id":`, decoded.SchemaID), `"guid":` + quoted(guid)} {
			c.want(200, produceBySchema(topic, fmt.Sprintf(`{%s,"message":%q}`, selector, test.message), decoded.Text))
			second := get[admin.Message](c, fmt.Sprintf("/topics/%s/messages/0/%d", topic, i+1))
			if *second.Record.Value != *first.Record.Value {
				t.Errorf("%s: %q became %q", test.kind, *first.Record.Value, *second.Record.Value)
			}
		}
		template := get[admin.Template](c, "/schemas/template?subject="+topic+"-value&message="+test.message)
		c.want(200, produceBySchema(topic, ref, template.Text))
	}

	c.register("AVRO-key", "AVRO", `"long"`)
	const withKey = `POST /topics/AVRO/messages {"keySchema":{"subject":"AVRO-key"},"messages":[`
	c.want(200, withKey+`{"key":"7","tag":"paid","body":"v","headers":{"__key_schema_id":"stale"}}]}`, `"offset":4`)
	c.want(200, "GET /topics/AVRO/messages/0/4?decode=json", `"data":7`, `"tag":"paid"`, "!stale")
	c.want(200, withKey+`{"record":{"key":"7","value":null}}]}`)
	c.want(400, withKey+`{"key":"7","delayMs":1000}]}`, "delayed")
	c.want(400, withKey+`{"key":"seven"}]}`, "the key does not match")
	c.want(400, produceBySchema("AVRO", `{"subject":"AVRO-value"}`, ""), "invalid JSON")
	c.want(400, produceBySchema("AVRO", `{"subjekt":"AVRO-value"}`, "{}"), "valueSchema must be")
	c.want(400, produceBySchema("AVRO", `{"id":1,"version":1}`, "{}"), "only one")
	c.want(400, produceBySchema("AVRO", `{"subject":"PROTOBUF-value","message":"Sail"}`, "{}"), "shop.Sale")
	c.want(404, produceBySchema("AVRO", `{"subject":"AVRO-value","version":2}`, "{}"))
	c.want(400, "GET /schemas/template")
}

func TestSchemasNeedRegistryPermissions(t *testing.T) {
	_, root, alice := secured(t)
	root.want(200, `POST /topics {"name":"own","partitions":1}`)
	root.want(200, `POST /acls {"user":"alice","action":"read","resource":"topic:own"}`)
	root.want(200, `POST /acls {"user":"alice","action":"write","resource":"topic:own"}`)
	root.register("orders-value", "AVRO", `"int"`)
	root.register("own-value", "AVRO", `"long"`)
	alice.want(200, produceBySchema("own", `{"subject":"own-value"}`, "1"))
	alice.want(403, produceBySchema("own", `{"subject":"orders-value"}`, "1"))
	alice.want(403, produceBySchema("own", `{"id":1}`, "1"), "!orders")
	alice.want(403, "GET /schemas/template?id=1", "!orders")
	root.want(200, produceBySchema("own", `{"id":1}`, "1"))
	alice.want(200, "GET /topics/own/messages?where=value%3D1", `"undecodable":1`, "not authorized", "!orders")
}

func TestFilterAndExportDecodedFields(t *testing.T) {
	c := start(t)
	c.want(200, `POST /topics {"name":"t","partitions":1}`)
	c.register("t-value", "AVRO", avroSale)
	c.register("proto", "PROTOBUF", protoSale)
	c.want(200, produceBySchema("t", `{"subject":"t-value"}`, `{"id":9007199254740993,"total":129.90}`,
		`{"id":9007199254740992,"total":5}`))
	c.want(200, produceBySchema("t", `{"subject":"proto","message":"Sale"}`, `{"id":"3","total":100.5}`))
	c.want(200, `POST /topics/t/messages {"messages":[{"body":"plain text"},{"key":"k","body":"{\"total\":101}"},
		{"body":"\u0000\u0000\u0000\u0000cdata"},{"record":{"key":"gone","value":null}}]}`)

	for _, test := range []struct {
		name, value, more, want string
		undecodable             int
	}{
		{"where", "value.total > 100", "", "[0 2 4]", 2},
		{"where", "value.total > 100", "&from=earliest&limit=1", "[0]", 0},
		{"where", "value.total > 100", "&limit=1", "[4]", 2},
		{"where", "value.id = 9007199254740993", "", "[0]", 2},
		{"where", "value.paid = FALSE", "", "[2]", 2},
		{"where", "value IS NULL", "", "[6]", 1},
		{"where", "value STARTSWITH 'plain'", "", "[3]", 1},
		{"where", "key = 'k'", "", "[4]", 0},
		{"search", "129.90", "", "[0]", 1},
		{"contains", "129.90", "", "[]", 0},
	} {
		page := get[messagePage](c, "/topics/t/messages?"+test.name+"="+url.QueryEscape(test.value)+test.more)
		var offsets []int64
		for _, m := range page.Messages {
			offsets = append(offsets, m.Offset)
		}
		if fmt.Sprint(offsets) != test.want || page.Undecodable != test.undecodable {
			t.Errorf("%+v: got %v, and %d undecodable", test, offsets, page.Undecodable)
		}
	}
	c.want(400, "GET /topics/t/messages?where=total%3E1", "value.total")
	c.want(400, "GET /topics/t/export?where=total%3E1", "value.total")
	c.want(400, "GET /topics/t/export?undecodable=skip")

	const export = "/topics/t/export?where=value.total%3E100"
	c.want(200, "GET /topics/t/export", "!decoded")
	c.want(200, "GET "+export, `"data":{"id":9007199254740993,"total":129.90`, "!9007199254740992",
		`"undecodable":"value: the data has no schema`, `"undecodable":"value: schema id 99`)
	c.want(200, "GET /topics/t/export?decode=json&format=csv", "headers,decodedKey,decodedValue,undecodable\r\n",
		`"","{""id"":""3"",""total"":100.5}",""`+"\r\n")

	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.url+export+"&undecodable=skip", nil)
	must.OK(t, err)
	response, err := c.client.Do(r)
	must.OK(t, err)
	defer func() { _ = response.Body.Close() }() // read-only
	body, err := io.ReadAll(response.Body)
	must.OK(t, err)
	if skipped := response.Trailer.Get(undecodableTrailer); skipped != "2" || strings.Count(string(body), "\n") != 3 {
		t.Errorf("the export skipped %q messages, and has %s", skipped, body)
	}
}

func TestUnpinNeedsFeatureLevel(t *testing.T) {
	c, err := openAtLevel(t, 13, plainListeners)
	must.OK(t, err)
	c.want(200, `POST /topics {"name":"t","partitions":1}`)
	const advice = "duolog upgrade finalize"
	for _, request := range []string{
		`POST /topics/t/moves {"partitions":[0],"shard":"broker-0","unpinned":true}`, "DELETE /topics/t/pins",
	} {
		if response := c.send(request); response.status < 400 || !strings.Contains(response.body, advice) {
			t.Errorf("%s: %d %s", request, response.status, response.body)
		}
	}
	c.want(200, "GET /topics/t/placement", `"pinned":false`)
}

func TestClientAddresses(t *testing.T) {
	got := fmt.Sprint(clientAddresses([]listeners.Address{
		{Name: "HTTP", Protocol: config.HTTP}, {Name: "CONTROLLER", Protocol: config.Controller},
		{Name: "WSS", Protocol: config.MQTT, Advertised: "h:1", TLS: true, WebSocket: true},
		{Name: "GRPC", Protocol: config.GRPC, Advertised: "h:2", RocketMQTLS: true},
		{Name: "ROCKETMQ", Protocol: config.RocketMQ, Advertised: "h:3"},
		{Name: "SASL", Protocol: config.Kafka, Advertised: "h:4", SASL: true},
	}))
	const want = "[{kafka SASL h:4 false true false} {nameServer ROCKETMQ h:3 false false false} " +
		"{grpc GRPC h:2 true false false} {mqtt WSS h:1 true false true} {registry GRPC h:2 true false false}]"
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

package schema

import (
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

const (
	avroParcel = `{"type":"record","name":"Parcel","namespace":"shop","fields":[
		{"name":"id","type":"long"},
		{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}},
		{"name":"seal","type":{"type":"fixed","name":"Seal","size":2}},
		{"name":"payment","type":["null",{"type":"record","name":"Card","fields":[{"name":"last4","type":"string"}]},
			"long"]},
		{"name":"counts","type":{"type":"map","values":"int"}},
		{"name":"parts","type":{"type":"array","items":"Parcel"}},
		{"name":"next","type":["null","Parcel"]}]}`
	protoParcel = `syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto";
		message Parcel { int64 id = 1; bool paid = 2; optional int32 floor = 3; map<string, Item> items = 4;
			oneof payment { string card = 5; string bank = 6; } google.protobuf.Timestamp at = 7; Parcel next = 8;
			repeated Item extras = 9;
			message Item { int32 count = 1; State state = 2; } }
		enum State { NEW = 0; PAID = 1; }`
)

func TestTemplatesEncode(t *testing.T) {
	const item = `{"count":0,"state":"NEW"}`
	for _, test := range []struct {
		kind                Type
		text, message, want string
	}{
		{Avro, `"long"`, "", `0`},
		{Avro, avroParcel, "", `{"id":0,"price":0,"seal":"\u0000\u0000","payment":{"shop.Card":{"last4":""}},` +
			`"counts":{"key":0},"parts":[],"next":null}`},
		{Protobuf, protoParcel, "", `{"id":"0","paid":false,"floor":0,"items":{"key":` + item + `},"card":"",` +
			`"at":"1970-01-01T00:00:00Z","next":null,"extras":[` + item + `]}`},
		{Protobuf, protoParcel, "Parcel.Item", item},
		{JSON, `{"type":"object","required":["id"],"allOf":[{"properties":{"kind":{"const":"parcel"}}}],"properties":{
			"id":{"type":"integer","minimum":1},"at":{"type":"string","format":"date"},"next":{"$ref":"#"},
			"tags":{"type":"array","items":{"enum":["a","b"]}},"note":{"oneOf":[{"type":"null"},{"type":"string"}]}}}`,
			"", `{"at":"1970-01-01","id":1,"note":"","tags":["a"],"kind":"parcel"}`},
	} {
		s := mustParse(t, test.kind, test.text)
		got, err := s.Template(test.message)
		if err != nil || got.Text != test.want {
			t.Errorf("got %s, %v\nwant %s", got.Text, err, test.want)
		}
		if _, err := encode(s, got.Message, got.Text); err != nil {
			t.Errorf("%s: %v", got.Text, err)
		}
	}
}

func TestTemplateListsMessages(t *testing.T) {
	s := mustParse(t, Protobuf, protoParcel)
	got, err := s.Template("")
	if err != nil || got.Message != "shop.Parcel" || fmt.Sprint(got.Messages) != "[shop.Parcel shop.Parcel.Item]" {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := s.Template("Letter"); err == nil || !strings.Contains(err.Error(), `no message "Letter"`) {
		t.Errorf("an unknown message gave %v", err)
	}
}

func TestTemplateIsBounded(t *testing.T) {
	text := `syntax = "proto3"; message M30 {}`
	for i := range 30 {
		text += fmt.Sprintf(" message M%d { M%d a = 1; M%[2]d b = 2; }", i, i+1)
	}
	if _, err := mustParse(t, Protobuf, text).Template("M0"); err == nil || !strings.Contains(err.Error(), "exceeds") {
		t.Errorf("a template with a billion fields gave %v", err)
	}
}

func TestFieldLookup(t *testing.T) {
	const missing = "(missing)"
	for _, test := range []struct {
		kind       Type
		text, data string
		want       map[string]string
	}{
		{Avro, avroParcel, `{"id":9007199254740993,"price":1.5,"seal":"ab","payment":{"shop.Card":{"last4":""}},
			"counts":{"a.b":1,"a":2},"parts":[],"next":null}`,
			map[string]string{
				"id": "9007199254740993", "price": "1.50", "payment.shop.Card.last4": "", "counts.a.b": "1",
				"counts": `{"a.b":1,"a":2}`, "next": missing, "parts.0": missing, "id.x": missing, "i": missing,
			}},
		{Protobuf, protoParcel, `{"items":{"a":{}},"extras":[{"state":"PAID"}],"at":"2026-01-02T03:04:05Z"}`,
			map[string]string{
				"id": "0", "paid": "false", "floor": missing, "card": missing, "items.a.state": "NEW",
				"items.key": missing, "extras.0.state": "PAID", "extras.0.count": "0", "next.id": missing,
				"at": "2026-01-02T03:04:05Z", "at.seconds": missing,
			}},
	} {
		s := mustParse(t, test.kind, test.text)
		data, err := encode(s, "", test.data)
		must.OK(t, err)
		framed, _ := Unframe([]byte(data), nil)
		decoded, err := s.Decode(framed, 1<<20)
		must.OK(t, err)
		fields, err := s.Fields(framed, decoded)
		must.OK(t, err)
		for path, want := range test.want {
			got := missing
			if value := fields.Lookup(path); value != nil {
				got = string(value)
			}
			if got != want {
				t.Errorf("%s %s is %q, want %q", test.kind, path, got, want)
			}
		}
	}
}

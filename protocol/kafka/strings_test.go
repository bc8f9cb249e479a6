package kafka

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
)

// eachString calls f for every string reachable from v.
func eachString(v reflect.Value, f func(v reflect.Value)) {
	switch v.Kind() {
	case reflect.String:
		f(v)
	case reflect.Pointer:
		if v.IsNil() && v.CanSet() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		eachString(v.Elem(), f)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				eachString(v.Field(i), f)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			eachString(v.Index(i), f)
		}
	}
}

// TestStringsAreValidUTF8 checks that every string of every request decodes as it does in Java, whatever bytes the
// client sends.
func TestStringsAreValidUTF8(t *testing.T) {
	strings := 0
	everyRequest(func(request kmsg.Request, version int16) {
		if version != request.MaxVersion() {
			return
		}
		v := reflect.ValueOf(request)
		grow(v, 2, 2)
		eachString(v, func(s reflect.Value) { s.SetString("caf\xe9") })
		spelled, err := decodeStrings(request)
		if err != nil {
			t.Errorf("%s: %v", kmsg.NameForKey(request.Key()), err)
		}
		eachString(v, func(s reflect.Value) {
			strings++
			if s.String() != "caf�" {
				t.Errorf("%s has a string %q", kmsg.NameForKey(request.Key()), s)
			}
		})
		response := request.ResponseKind()
		v = reflect.ValueOf(response)
		grow(v, 2, 2)
		eachString(v, func(s reflect.Value) { s.SetString("caf�") })
		spelled.restore(response)
		eachString(v, func(s reflect.Value) {
			if len(spelled) > 0 && s.String() != "caf\xe9" {
				t.Errorf("the response to %s has a string %q", kmsg.NameForKey(request.Key()), s)
			}
		})
	})
	if strings < 300 {
		t.Errorf("only %d strings were found", strings)
	}
}

// TestInvalidUTF8InRequest checks which fields with invalid UTF-8 are converted, including the client id, and which
// stay unchanged.
func TestInvalidUTF8InRequest(t *testing.T) {
	join := kmsg.NewPtrJoinGroupRequest()
	join.SetVersion(5)
	join.Group = "\xd6\xd0\xb9\xfa"
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte("\xff\x00")}}
	frame := append(header(int16(kmsg.JoinGroup), 5, 7, "caf\xe9", false), join.AppendTo(nil)...)
	h, body, err := ParseHeader(frame, nil, func(int16, int16) bool { return false })
	if err != nil || *h.ClientID != "caf�" {
		t.Fatalf("client id %q, %v", *h.ClientID, err)
	}
	request, spelled, err := decodeBody(h, body)
	must.OK(t, err)
	got := request.(*kmsg.JoinGroupRequest)
	if got.Group != "�й�" || string(got.Protocols[0].Metadata) != "\xff\x00" {
		t.Errorf("group %q, metadata %q", got.Group, got.Protocols[0].Metadata)
	}
	described := kmsg.NewPtrDescribeGroupsResponse()
	for _, name := range []string{"�й�", "other", "�й�"} {
		described.Groups = append(described.Groups, kmsg.DescribeGroupsResponseGroup{Group: name})
	}
	spelled.restore(described)
	if g := described.Groups; g[0].Group != "\xd6\xd0\xb9\xfa" || g[1].Group != "other" || g[2].Group != g[0].Group {
		t.Errorf("a response contains %+v", g)
	}
	// Each invalid byte becomes three bytes, so the name would not fit in a response.
	join.Group = strings.Repeat("\xff", 1<<15-1)
	if _, _, err := decodeBody(h, join.AppendTo(nil)); !errors.Is(err, ErrMalformed) {
		t.Errorf("a group that becomes too long: %v", err)
	}
}

func BenchmarkDecodeStrings(b *testing.B) {
	request := kmsg.NewPtrProduceRequest()
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.Partitions = "orders",
		[]kmsg.ProduceRequestTopicPartition{{Partition: 3, Records: make([]byte, 100)}}
	request.Topics = append(request.Topics, topic)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := decodeStrings(request); err != nil {
			b.Fatal(err)
		}
	}
}

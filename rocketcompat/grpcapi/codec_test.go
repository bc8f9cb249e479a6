package grpcapi

import (
	"fmt"
	"strings"
	"testing"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/service/route"
)

func TestTransactionIDs(t *testing.T) {
	for _, want := range []transaction{{7, 1 << 62, false, "broker-a"}, {3<<40 | 9, 1, true, ""}} {
		if got, err := parseTransaction(want.String()); err != nil || got != want {
			t.Errorf("%s is read as %+v, %v", want.String(), got, err)
		}
	}
	for _, id := range []string{"", "x", "1-2-true", "g-2-true-b", "1-2-perhaps-b", "1-10000000000000000-true-b"} {
		if _, err := parseTransaction(id); statusOf(err).Code != v2.Code_INVALID_TRANSACTION_ID {
			t.Errorf("%q: %v", id, err)
		}
	}
}

// TestJump checks that every queue is chosen, and that an added queue takes its share without moving other keys.
func TestJump(t *testing.T) {
	const groups = 10_000
	for n := 1; n < 20; n++ {
		moved, chosen := 0, make([]int, n+1)
		for key := range uint64(groups) {
			before, after := jump(key, n), jump(key, n+1)
			chosen[after]++
			if before != after {
				moved++
				if after != n {
					t.Fatalf("of %d queues, a new one moves group %d from queue %d to %d", n, key, before, after)
				}
			}
		}
		if share := groups / (n + 1); moved < share*8/10 || moved > share*12/10 {
			t.Errorf("queue %d gets %d groups of %d", n, moved, groups)
		}
	}
}

func TestPermissions(t *testing.T) {
	for want, on := range map[string]route.Shape{
		"[READ_WRITE READ_WRITE]":       {Perm: 6, Read: 2, Write: 2},
		"[READ READ READ_WRITE]":        {Perm: 6, Read: 3, Write: 1},
		"[WRITE READ_WRITE READ_WRITE]": {Perm: 6, Read: 2, Write: 3},
		"[READ READ]":                   {Perm: 4, Read: 2, Write: 2},
		"[NONE NONE]":                   {Perm: 0, Read: 2, Write: 2},
	} {
		if got := fmt.Sprint(permissions(&route.Broker{Shape: on})); got != want {
			t.Errorf("%+v: %s, want %s", on, got, want)
		}
	}
}

func TestInvalidMessagesAreRejected(t *testing.T) {
	good := func() *v2.Message {
		return &v2.Message{Body: []byte("x"), UserProperties: map[string]string{"colour": "grün"},
			SystemProperties: &v2.SystemProperties{
				MessageId: "id", Tag: proto.String("a"), Keys: []string{"k"}, MessageGroup: proto.String("g"),
			}}
	}
	if err := checkMessage(good()); err != nil {
		t.Error(err)
	}
	for want, spoil := range map[v2.Code]func(m *v2.Message){
		v2.Code_MESSAGE_BODY_EMPTY:  func(m *v2.Message) { m.Body = nil },
		v2.Code_ILLEGAL_MESSAGE_ID:  func(m *v2.Message) { m.SystemProperties = nil },
		v2.Code_ILLEGAL_MESSAGE_TAG: func(m *v2.Message) { m.SystemProperties.Tag = proto.String("a||b") },
		v2.Code_ILLEGAL_MESSAGE_KEY: func(m *v2.Message) { m.SystemProperties.Keys = []string{" "} },
		v2.Code_ILLEGAL_MESSAGE_GROUP: func(m *v2.Message) {
			m.SystemProperties.MessageGroup = proto.String(strings.Repeat("g", 64))
		},
		v2.Code_ILLEGAL_MESSAGE_PROPERTY_KEY: func(m *v2.Message) { m.UserProperties["DELAY"] = "3" },
		v2.Code_MESSAGE_PROPERTIES_TOO_LARGE: func(m *v2.Message) {
			m.UserProperties["long"] = strings.Repeat("x", maxPropertyBytes)
		},
	} {
		m := good()
		spoil(m)
		if got := statusOf(checkMessage(m)); got.Code != want || got.Message == "" {
			t.Errorf("%v %q, want %v", got.Code, got.Message, want)
		}
	}
}

// TestPriorityField checks that a newer client's priority field converts to the property and back.
func TestPriorityField(t *testing.T) {
	const field = "\xb0\x01\x07" // 22: 7
	var sent, got v2.SystemProperties
	if err := proto.Unmarshal([]byte("\xba\x01\x01x"+field), &sent); err != nil {
		t.Fatal(err)
	}
	for name, value := range rocketfmt.Properties(propertiesOf(&v2.Message{SystemProperties: &sent}, "T")) {
		setSystemProperty(&got, name, value)
	}
	if encoded, err := proto.Marshal(&got); err != nil || string(encoded) != field {
		t.Errorf("the consumer gets %q, %v", encoded, err)
	}
}

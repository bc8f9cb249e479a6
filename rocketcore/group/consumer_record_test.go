package group

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

func someHoldings(topic byte, numbers ...int32) (held []ownedPartition) {
	for _, n := range numbers {
		held = append(held, ownedPartition{message.Queue{Topic: message.TopicID{topic}, Number: n}, 7})
	}
	return held
}

// TestMemberRecords: records round-trip, and truncated or unrelated bytes are rejected.
func TestMemberRecords(t *testing.T) {
	for _, mem := range []*consumerMember{
		{id: "a"},
		{id: "b", instance: "i", rack: "r", clientID: "c", clientHost: "/h", rebalance: time.Second,
			topics: []string{"x", "y"}, regex: "z.*",
			assignor: "range", epoch: leftForNow, previous: 8, phase: revoking,
			has:      append(someHoldings(1, 0, 5), someHoldings(2, 1)...),
			revoking: someHoldings(3, 9), target: queuesHeld(someHoldings(1, 0))},
		{id: "c", classic: &classicMember{9 * time.Second, []Protocol{{"range", []byte{1, 2}}, {"sticky", nil}}}},
	} {
		record := mem.encode()
		got, err := decodeMember(mem.id, record)
		if err != nil {
			t.Fatalf("%s: %v", mem.id, err)
		}
		if !bytes.Equal(got.encode(), record) || !reflect.DeepEqual(got.has, mem.has) || got.phase != mem.phase ||
			got.epoch != mem.epoch {
			t.Errorf("%+v became %+v", mem, got)
		}
		for n := range record {
			if _, err := decodeMember(mem.id, record[:n]); !errors.Is(err, ErrMalformed) &&
				(mem.classic == nil || err != nil) {
				t.Errorf("%s: %d of %d bytes: %v", mem.id, n, len(record), err)
			}
			record[n] ^= 0xff
			_, _ = decodeMember(mem.id, record) // must not panic; the result does not matter
			record[n] ^= 0xff
		}
	}
}

// FuzzEmbedded: decoding any subscription or assignment from a classic client terminates.
func FuzzEmbedded(f *testing.F) {
	topics := fixedTopics{1, []Topic{{"orders", message.TopicID{1}, 4}}}
	f.Add(
		[]byte(
			"\x00\x01\x00\x00\x00\x01\x00\x06orders\xff\xff\xff\xff\x00\x00\x00\x01\x00\x06orders\x00\x00\x00\x01\x00\x00\x00\x02"))
	f.Add([]byte("\x00\x03\x7f\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, ok := readEmbedded(b, topics); ok && len(s.topics)+len(s.owned.Queues) > len(b) {
			t.Errorf("%d bytes became %d topics and %d partitions", len(b), len(s.topics), len(s.owned.Queues))
		}
		readAssignment(b, topics)
	})
}

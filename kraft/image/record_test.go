package image

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/testing/must"
)

func id(n byte) UUID { return UUID{0: n, 15: n} }

// samples has one record of every kind, with every field set.
func samples() []Record {
	return []Record{
		&Cluster{ID: "c1", FeatureLevel: 1, Slots: 4, Created: 1_700_000_000_000},
		&Cluster{ID: "c1", FeatureLevel: 3, Slots: 4, EpochFloor: 17},
		&Node{
			ID: 3, Incarnation: id(1), Directory: id(2), Fenced: true, Registered: -5,
			Listeners: []Listener{{"INTERNAL", "PLAINTEXT", "broker-3", 9092}, {"OUT", "ROCKETMQ", "::1", 65535}},
		},
		&Node{ID: 4, Incarnation: id(1), Directory: id(2), Rack: "b", Drained: true},
		&Shard{
			ID: 2, UID: id(3), Name: "broker-2", Replicas: []Replica{{1, 1}, {3, 9}}, Version: 7, Founders: 3,
			NextReplica: 10,
			Leader:      NoNode, Term: 12,
		},
		&Slot{Number: 3, Shard: 2},
		&Topic{
			ID: id(4), Name: "orders.v1", Alias: "orders_v1", Created: 9, Origin: ByRocketMQ, Internal: true,
			Queues:  []Placement{{Shard: 2}, {EpochBase: 5}, {Shard: 2, LocalID: 1}},
			Configs: map[string]string{RetentionMs: "1000", MessageType: FIFOMessages},
		},
		&Group{Name: "billing", Configs: map[string]string{"consume.enable": "false"}},
		&ProducerIDs{Next: 3000},
		&Node{ID: 4, Listeners: []Listener{{"OUT", "ROCKETMQ", "::1", 65535}}, Rack: "zone a"},
		&Node{ID: 5, Role: ControllerRole},
		&NodeSettings{Node: NoNode, Configs: map[string]string{"log.level": "debug"}},
		&NodeSettings{Node: 3, Configs: map[string]string{"log.level": "warn"}},
		&Shard{
			ID: 3, UID: id(3), Name: "broker-3", Replicas: []Replica{{1, 4}}, Version: 3, Settled: 2, Founders: 3,
			NextReplica: 5,
		},
		&Shard{
			ID: 4, UID: id(3), Name: "broker-4", Replicas: []Replica{{1, 4}}, Version: 3, Settled: 2, Founders: 3,
			NextReplica: 5,
			Retiring:    []Replica{{2, 2}, {5, 3}}, Before: []NodeID{2, 5},
		},
		&Shard{
			ID: 5, UID: id(3), Name: "broker-5", Replicas: []Replica{{1, 1}, {2, 2}, {3, 3}}, Version: 1, Founders: 3,
			NextReplica: 4, Behind: []uint64{2, 3},
		},
		&User{Name: "alice", Credentials: []scram.Credential{
			{Mechanism: scram.SHA256, Iterations: 4096, Salt: "a", StoredKey: "b", ServerKey: "c"},
			{Mechanism: scram.SHA512, Iterations: 8192, Salt: "d", StoredKey: "e", ServerKey: "f"},
		}},
		&User{
			Name: "bob", Credentials: []scram.Credential{{Mechanism: scram.SHA256, Iterations: 4096, Salt: "a",
				StoredKey: "b", ServerKey: "c"}}, Password: "sealed",
		},
		&User{
			Name: "carol", Credentials: []scram.Credential{{Mechanism: scram.SHA256, Iterations: 4096, Salt: "a",
				StoredKey: "b", ServerKey: "c"}}, Disabled: true,
		},
		&Quota{
			Entity: QuotaEntity{User: DefaultQuota, ClientID: QuotaOf("billing")},
			Limits: map[string]float64{"producer_byte_rate": 1 << 20, "request_percentage": 12.5},
		},
		&Quota{
			Entity: QuotaEntity{Address: QuotaOf("10.0.0.1")},
			Limits: map[string]float64{"connection_creation_rate": 5},
		},
		&Rules{
			Pattern: Pattern{TopicResource, Prefixed, "orders."},
			Rules:   []Rule{{"User:alice", Wildcard, Read, Deny}, {AnyPrincipal, "10.0.0.1", All, Allow}},
		},
		&Schema{Context: ".eu", ID: 7, SchemaContent: SchemaContent{
			Type: "AVRO", Text: `"a.B"`, References: []SchemaReference{{"a.B", "b", 1}}, Metadata: "{}", RuleSet: "{ }",
			GUID: id(5), Normalized: id(6),
		}},
		&SchemaVersion{Subject: ":.eu:orders-value", Version: 2, ID: 7, Deleted: true, Created: 9},
		&SchemaVersion{Subject: ":.eu:orders-value", Version: 3, ID: 7, Origin: "old:8081"},
		&SubjectConfig{Configs: map[string]string{"compatibility": "FULL"}},
		&SchemaContext{Name: ".eu", LastID: 7},
		&MirrorRegistry{Mirror: "old", Source: MirrorSource{Addresses: []string{"https://a"}, TLS: true, Secrets: "x"}},
		&Mirror{
			Name: "old", ID: id(7), Created: 1, State: Paused, Topics: []string{"a"}, Pattern: "b.*", NoACLs: true,
			Source:      MirrorSource{Protocol: ByRocketMQ, Addresses: []string{"a:1"}, User: "u", Secrets: "x"},
			ProducerIDs: 1 << 40, Owned: []uint64{3},
		},
		&MirrorTopic{
			Name: "a", Mirror: "old", TopicID: id(8), SourceName: "a", State: Promoted, Forced: true, Changed: 2,
			Partitions: []MirrorPartition{{Broker: "b", Stopped: true, Aborted: []MirrorTransaction{{1, 5}}}},
			Configs:    map[string]string{"retention.ms": "1"}, Events: []MirrorEvent{{3, -1, 2, "lost"}},
		},
		&Reversal{Mirror: "old", Revision: 2, All: true, Topics: []ReversedTopic{{
			Name: "a", TopicID: id(8), SourceName: "a", State: Finishing, Forced: true,
			Added: []AddedPartition{{1, "b", 2}},
		}}},
		&Slot{Number: 3, Shard: 2, Epoch: 5, Phase: SlotCopying, Peer: 1},
		&Mirror{Name: "verified", ID: id(9), Cluster: "east", Accepted: []MirrorAcceptance{{"routing:b", "1f"}}},
		&MirrorTopic{
			Name: "b", Mirror: "verified", TopicID: id(10), Groups: []MirrorGroup{{"g", []int64{-1, 4}}},
			GroupsFinal: true,
		},
	}
}

// moveSamples are the records of partition moves, which do not fit into one image with the others.
func moveSamples() []Record {
	return []Record{
		&Topic{
			ID: id(4), Name: "moving", RocketMQ: true, MoveEpoch: 12,
			Queues:     []Placement{{Shard: 2, Since: 8, Pinned: true}, {}},
			Moves:      []Move{{1, 11, 2, MoveForCount, 9, true, 10, 12}},
			Departures: []Departure{{0, 1, 2, 3, 4, 1, 8, 7, false}},
		},
		&Topic{
			ID: id(5), Name: "moved", MoveEpoch: 3,
			Queues:     []Placement{{Shard: 2, Away: true, AwayFrom: 1, Since: 8}, {Shard: 1, LocalID: 1}},
			Departures: []Departure{{From: 1, To: 2, Time: 8, Version: 7, KeptAddress: true}},
		},
		&Retirement{Shard: 2, UID: id(3), Name: "broker-2"},
	}
}

func TestRecordRoundTrip(t *testing.T) {
	for _, r := range append(samples(), moveSamples()...) {
		key, value := EncodeRecord(r)
		got, err := DecodeRecord(key, value)
		if err != nil {
			t.Fatalf("%v: %v", r.Kind(), err)
		}
		if !reflect.DeepEqual(got, r) {
			t.Errorf("%v:\n%s\nis read back as\n%s", r.Kind(), Describe(r), Describe(got))
		}
	}
	for _, r := range []Removal{RemoveTopic("orders"), RemoveGroup("billing"), RemoveNode(3), RemoveUser("alice"),
		RemoveRules(Pattern{GroupResource, Literal, Wildcard})} {
		key, value := EncodeRecord(r)
		if got, err := DecodeRecord(key, value); err != nil || got != Record(r) {
			t.Errorf("%s is read back as %v, %v", Describe(r), got, err)
		}
	}
}

func TestDecodeRecordRejects(t *testing.T) {
	topicKey, topicValue := EncodeRecord(samples()[5])
	newer := bytes.Clone(topicValue)
	newer[0] = 99
	_, manyQueues := EncodeRecord(&Topic{Name: "t", Queues: make([]Placement, MaxQueues+1)})
	tests := []struct {
		name       string
		key, value []byte
		want       error
	}{
		{"no key", nil, []byte{1}, ErrBadRecord},
		{"unknown kind", []byte{99}, []byte{1}, ErrUnknownKind},
		{"removal of an unknown kind", []byte{99}, nil, ErrUnknownKind},
		{"newer version", topicKey, newer, ErrUnknownVersion},
		{"empty value", topicKey, []byte{}, ErrBadRecord},
		{"cut short", topicKey, topicValue[:len(topicValue)-1], ErrBadRecord},
		{"a byte too many", topicKey, append(bytes.Clone(topicValue), 0), ErrBadRecord},
		{"topic without a name", topicKey[:1], topicValue, ErrBadRecord},
		{"topic with a long name", append([]byte{byte(KindTopic)}, make([]byte, 256)...), topicValue, ErrBadRecord},
		{"node with half a number", []byte{byte(KindNode), 0, 0}, []byte{1}, ErrBadRecord},
		{"negative node", []byte{byte(KindNode), 0xff, 0, 0, 1}, []byte{1}, ErrBadRecord},
		{"cluster with a name", []byte{byte(KindCluster), 'x'}, []byte{1}, ErrBadRecord},
		{"more queues than a topic has", topicKey, manyQueues, ErrBadRecord},
	}
	for _, test := range tests {
		if r, err := DecodeRecord(test.key, test.value); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, %v; want %v", test.name, r, err, test.want)
		}
	}
}

// FuzzDecodeRecord checks that decoding never panics and that a decoded record round-trips.
func FuzzDecodeRecord(f *testing.F) {
	for _, r := range append(samples(), moveSamples()...) {
		key, value := EncodeRecord(r)
		f.Add(key, value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if value == nil {
			value = []byte{}
		}
		r, err := DecodeRecord(key, value)
		if err != nil {
			if r != nil {
				t.Fatalf("%v comes with error %v", r, err)
			}
			return
		}
		again, err := DecodeRecord(EncodeRecord(r))
		if err != nil || !reflect.DeepEqual(again, r) {
			t.Fatalf("%s is read back as %v, %v", Describe(r), again, err)
		}
		cluster := &Cluster{ID: "c", Slots: 4}
		if next, err := new(Image).Apply(cluster, r); err == nil {
			if _, ok := r.(*Cluster); !ok && next.Find(key) == nil {
				t.Fatalf("%s is applied and not found", Describe(r))
			}
		}
	})
}

// TestRecordBytes checks the example in docs/format/metadata.md.
func TestRecordBytes(t *testing.T) {
	topic := &Topic{
		Name: "a.b", ID: UUID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}, Alias: "a_b", Created: 1000,
		Origin:  ByKafka,
		Configs: map[string]string{RetentionMs: "5"}, Queues: []Placement{{Shard: 0}, {Shard: 1}},
	}
	key, value := EncodeRecord(topic)
	text, err := os.ReadFile("../../docs/format/metadata.md")
	must.OK(t, err)
	_, block, _ := strings.Cut(string(text), "```\nkey    ")
	keyText, block, _ := strings.Cut(block, "\nvalue  ")
	valueText, _, _ := strings.Cut(block, "```")
	for want, got := range map[string][]byte{keyText: key, valueText: value} {
		if hex := strings.Join(strings.Fields(want), " "); fmt.Sprintf("% x", got) != hex {
			t.Errorf("the page says\n%s\nit is\n% x", hex, got)
		}
	}
}

package controller

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/image"
)

func pointer(s string) *string { return &s }

// samples has one command of every kind, with every field set.
func samples() []Command {
	changes := []ConfigChange{{
		Name: "orders", Replace: true,
		Ops: []ConfigOp{
			{Name: "a", Op: OpDelete}, {Name: "b", Op: OpAppend, Value: pointer("v")},
			{Name: "c", Op: 250, Value: pointer("")},
		},
	}}
	subject := SubjectChange{Subject: ":.eu:orders-value", Expected: []SubjectState{{"", 0}, {"a", 1 << 63}}}
	return []Command{
		&Bootstrap{
			ClusterID: "c1", FeatureLevel: 1, Slots: 64,
			Shards: []NewShard{{UID: number(1), Name: "a", Replicas: []image.NodeID{1, 2, 3}}, {UID: number(2)}},
		},
		&CreateTopics{
			Topics: []NewTopic{{
				Name: "orders", ID: number(3), Queues: -1, Replicas: -1, Assigned: true, Internal: true,
				Configs: []Config{{Name: "a", Value: pointer("b")}, {Name: "none"}},
			}},
			Defaults: Defaults{Queues: 4, MaxMessageBytes: 5}, Origin: image.ByRocketMQ, ValidateOnly: true,
		},
		&DeleteTopics{Topics: []TopicRef{{Name: "orders"}, {ID: number(3)}}},
		&GrowTopics{Topics: []Growth{{Name: "orders", Queues: 9, Assigned: true}}, ValidateOnly: true},
		&CreateTopics{Topics: []NewTopic{
			{Name: "by-hand", Queues: -1, Replicas: -1, Assigned: true,
				Assignments: []Assignment{{0, []image.NodeID{1, 2}}, {-1, nil}}}, {Name: "other"},
		}},
		&GrowTopics{
			Topics: []Growth{
				{Name: "orders", Queues: 9, Assigned: true, Assignments: []Assignment{{8, []image.NodeID{-4}}}},
			},
		},
		&CreateTopics{Topics: []NewTopic{{Name: "one", Queues: 2, Replicas: -1, Broker: "broker-1"}, {Name: "other"}}},
		&GrowTopics{Topics: []Growth{{Name: "one", Queues: 3, Broker: "broker-1"}}},
		&DeleteTopics{Topics: []TopicRef{{Name: "one"}}, Broker: "broker-1"},
		&AlterTopicConfigs{Topics: changes, Defaults: Defaults{Queues: -1, MaxMessageBytes: 7}, ValidateOnly: true},
		&AlterGroupConfigs{Groups: changes, ValidateOnly: true},
		&AlterTopicConfigs{Topics: []ConfigChange{{Name: "a", Broker: "b"}, {Name: "c"}}},
		&AlterGroupConfigs{Groups: []ConfigChange{{Name: "a", Replace: true, Broker: "b"}}},
		&RegisterNode{
			ClusterID: "c1", Node: 1, Incarnation: number(4), Previous: number(5), Directory: number(6),
			Listeners: []image.Listener{{Name: "A", Protocol: "B", Host: "h", Port: 65535}},
		},
		&RegisterNode{
			ClusterID: "c1", Node: 1, Incarnation: number(4), Previous: number(5), Directory: number(6), Rack: "west",
		},
		&RegisterNode{ClusterID: "c1", Node: 1, Incarnation: number(4), Directory: number(6), Role: image.BrokerRole},
		&FenceNode{Node: 1, Incarnation: number(4), Fenced: true},
		&CreateShard{Shard: NewShard{UID: number(7), Name: "west", Replicas: []image.NodeID{5}}},
		&ReportLeader{Shard: 1, Node: 2, Term: 1 << 40},
		&AssignSlots{Slots: []image.Slot{{Number: 1, Shard: 2}, {Number: 3, Shard: 4}}},
		&MoveSlots{Moves: []SlotMove{{Slot: 1, Epoch: 2, To: 3}}},
		&AdvanceSlots{Step: CancelSlots, Slots: []SlotEpoch{{Number: 1, Epoch: 3}}},
		&AllocateProducerIDs{Node: 1, Incarnation: number(4)},
		&AlterNodeSettings{Nodes: changes},
		&FoundQuorum{Members: []image.Member{{Replica: 1, Node: 2, Directory: number(5), Address: "", Voter: true}}},
		&AdmitNode{Node: 4, Directory: number(6), Address: "four:9093"},
		&AdmitNode{Node: 4, Directory: number(6), Address: "four:9093", Lost: 3},
		&SetVoter{Node: 4, Voter: true},
		&RemoveNode{Node: 4},
		&PlaceReplicas{Shard: 1, Nodes: []image.NodeID{1, 3, 4}},
		&SettleReplicas{Shard: 1, Version: 2},
		&RenewReplica{Shard: 1, Node: 2, Replica: 3},
		&RaiseLevel{Level: 2}, &BeginHistory{ID: image.UUID{15: 1}}, &BindStore{Previous: "a", ID: "b"},
		&DrainNode{Node: 2, Cancel: true, ReplicationFactor: 5},
		&MoveReplicas{Shard: 1, Version: 7, Nodes: []image.NodeID{1, 3, 4}, Optional: true},
		&UnpinShards{},
		&MovePartitions{Reason: image.MoveByOperator, Confirmed: true, Moves: []PartitionMove{
			{Topic: number(3), Partition: 2, From: 1, To: image.NoShard, Nodes: []image.NodeID{3, 1}, UID: number(8)},
			{Topic: number(3), To: 1},
		}},
		&AdvanceMove{Topic: number(3), Partition: 2, Move: 4, Step: SwitchShard, Attempt: 5, Term: 6},
		&ExpireDepartures{},
		&UnpinPartitions{Topic: number(3), Partitions: []int32{0, 2}},
		&MarkRocketMQ{Topic: number(3)},
		&RetireShard{Shard: 1, Step: RemoveShard},
		&ReportInSync{Shard: 1, Node: 2, Term: 3, Behind: []uint64{4, 5}},
		&AlterUsers{Changes: []CredentialChange{
			{User: "alice", Credential: scram.New(scram.SHA256, []byte("salt"), []byte("salted"), 4096)},
			{User: "bob", Remove: true, Credential: scram.Credential{Mechanism: 2}},
		}},
		&AlterUsers{
			Changes: []CredentialChange{
				{User: "alice", Credential: scram.New(scram.SHA512, []byte("salt"), []byte("salted"), 4096)},
			},
			Passwords: []EncryptedPassword{{"alice", "sealed"}},
		},
		&DisableUser{User: "alice", Disabled: true},
		&AlterQuotas{Changes: []QuotaChange{{
			Entity: image.QuotaEntity{User: image.QuotaOf("alice"), ClientID: image.DefaultQuota},
			Limits: []LimitChange{{Name: ProducerByteRate, Value: 1024}, {Name: RequestPercentage, Remove: true}},
		}}},
		&CreateACLs{ACLs: []image.ACL{{
			Pattern: image.Pattern{Type: image.TopicResource, Match: image.Prefixed, Name: "orders"},
			Rule:    image.Rule{Principal: "User:alice", Host: "*", Operation: image.Read, Permission: image.Allow},
		}}},
		&RegisterSchema{SubjectChange: subject, ID: 7, Version: 2, Content: image.SchemaContent{
			Type: "AVRO", Text: `"a.B"`, References: []image.SchemaReference{{Name: "a.B", Subject: "b", Version: 1}},
			Metadata: "{}", RuleSet: "{ }", GUID: number(1), Normalized: number(2),
		}},
		&RegisterSchema{SubjectChange: SubjectChange{Subject: "a"}},
		&RegisterSchema{SubjectChange: subject, Replace: true, Prune: true, Origin: "old:8081", Deleted: true},
		&PutMirrorRegistry{Mirror: MirrorRef{"old", number(7)}, Source: image.MirrorSource{
			Addresses: []string{"https://a"}, TLS: true, User: "u", CA: "c", Secrets: "x",
		}},
		&DeleteSchemas{SubjectChange: subject, Version: 3, Permanent: true},
		&ConfigureSubject{SubjectChange: subject, Configs: map[string]string{"mode": "IMPORT"}},
		&PutMirror{Mirror: image.Mirror{
			Name: "old", ID: number(7), Topics: []string{"a"}, Pattern: "b.*", Exclude: "bc", BytesPerSecond: 9,
			Source: image.MirrorSource{Protocol: image.ByKafka, Addresses: []string{"a:1"}, TLS: true, Secrets: "x"},
		}},
		&MirrorTopics{Mirror: MirrorRef{"old", number(7)}, Topics: []SourceTopic{{
			Name: "a", ID: number(8), SourceName: "a", SourceID: number(9), Epoch: 3,
			Partitions: []SourcePartition{{Broker: "b", Queue: 1, Start: 5, Shard: 1}},
			Configs:    map[string]string{"retention.ms": "1"},
		}}},
		&ControlMirror{
			Mirror: MirrorRef{"old", number(7)}, Do: FailOver, All: true, Topics: []ControlledTopic{{"a", []int64{-1}}},
		},
		&ReportMirror{Reports: []MirrorReport{{
			TopicID: number(8), Failed: true, Events: []image.MirrorEvent{{Partition: -1, Lost: 2, Text: "lost"}},
			Stopped: []image.MirrorPartition{{End: 6, Aborted: []image.MirrorTransaction{{Producer: 1, First: 5}}}},
		}}},
		&PutMirror{Mirror: image.Mirror{Name: "chosen", ID: number(10), Cluster: "east"}},
		&AmendMirror{
			Mirror: MirrorRef{"old", number(7)}, Exclude: pointer("b"), Revoke: []string{"groups"},
			Accept: []image.MirrorAcceptance{{Finding: "routing:a", Evidence: "1f"}},
			Topics: []MirrorTopicGroups{{number(8), []image.MirrorGroup{{Name: "g", Offsets: []int64{-1, 4}}}, true}},
		},
		&OwnMirrorRules{Mirror: MirrorRef{"old", number(7)}, Owned: []uint64{1, 1 << 63}},
		&PutReversal{Mirror: MirrorRef{"old", number(7)}, Reversal: image.Reversal{
			Revision: 1, All: true, Topics: []image.ReversedTopic{{Name: "a", TopicID: number(8), SourceName: "a"}},
		}},
		&ReplaceWithMirror{
			Put: PutMirror{Mirror: image.Mirror{Name: "new", ID: number(7)}}, Topics: []ReplacedTopic{{number(8), "b"}},
		},
		&DeleteACLs{Filters: []ACLFilter{
			{
				Type: image.AnyResource, Match: image.MatchPattern, Operation: image.AnyOperation,
				Permission: image.AnyPermission,
			},
			{
				Type: image.TopicResource, Match: image.Literal, Name: pointer("orders"),
				Principal: pointer("User:bob"), Host: pointer("*"), Operation: image.Read, Permission: image.Deny,
			},
		}},
	}
}

func TestCommandRoundTrip(t *testing.T) {
	seen := map[Kind]bool{}
	for _, cmd := range samples() {
		seen[cmd.Kind()] = true
		kind, version, data := EncodeCommand(cmd)
		got, err := DecodeCommand(kind, version, data)
		if err != nil || !reflect.DeepEqual(got, cmd) {
			t.Errorf("%+v\nis read back as\n%+v, %v", cmd, got, err)
		}
		for cut := range data {
			if got, err := DecodeCommand(kind, version, data[:cut]); !errors.Is(err, ErrBadCommand) {
				t.Fatalf("kind %d cut to %d bytes is read as %+v, %v", kind, cut, got, err)
			}
		}
		if _, err := DecodeCommand(kind, version, append(data, 0)); !errors.Is(err, ErrBadCommand) {
			t.Errorf("kind %d with a byte too many: %v", kind, err)
		}
		if _, err := DecodeCommand(kind, newestVersion(Kind(kind))+1, data); !errors.Is(err, ErrUnknownCommand) {
			t.Errorf("kind %d of a newer version: %v", kind, err)
		}
	}
	for kind := range 256 {
		if known := newCommand(Kind(kind)) != nil; known != seen[Kind(kind)] {
			t.Errorf("kind %d: known %v, in the samples %v", kind, known, seen[Kind(kind)])
		}
	}
	if _, err := DecodeCommand(0, 1, nil); !errors.Is(err, ErrUnknownCommand) {
		t.Errorf("kind 0: %v", err)
	}
}

// FuzzDecodeCommand checks that decoding and deciding never panic, that a decoded command round-trips, and that the
// decided records apply.
func FuzzDecodeCommand(f *testing.F) {
	for _, cmd := range samples() {
		kind, version, data := EncodeCommand(cmd)
		f.Add(kind, version, data)
	}
	img := new(image.Image)
	for _, cmd := range append(samples()[:1:1],
		&RegisterNode{ClusterID: "c1", Node: 1, Incarnation: number(4), Directory: number(6)},
		&CreateTopics{Topics: []NewTopic{{Name: "orders", ID: number(3), Queues: 3, Replicas: 3}}}) {
		records, _ := Decide(img, cmd, 1)
		img = mustApply(img, records...)
	}
	f.Fuzz(func(t *testing.T, kind, version uint8, data []byte) {
		cmd, err := DecodeCommand(kind, version, data)
		if err != nil {
			return
		}
		again, err := DecodeCommand(EncodeCommand(cmd))
		if err != nil || !reflect.DeepEqual(again, cmd) {
			t.Fatalf("%+v is read back as %+v, %v", cmd, again, err)
		}
		for _, img := range []*image.Image{img, new(image.Image)} {
			next, records, _ := Run(img, cmd, 7)
			if next.Hash() != mustApply(img, records...).Hash() {
				t.Fatalf("%+v: the records do not match the decision", cmd)
			}
			for _, r := range records {
				if key, value := image.EncodeRecord(r); value != nil {
					if _, err := image.DecodeRecord(key, value); err != nil {
						t.Fatalf("%s cannot be read back: %v", image.Describe(r), err)
					}
				}
			}
		}
	})
}

// A rejection prints its message and unwraps to its sentinel.
func TestRejectionMessageAndSentinel(t *testing.T) {
	err := reject(ErrTopicExists, "topic %q already exists", "orders")
	if err.Error() != `topic "orders" already exists` || !errors.Is(err, ErrTopicExists) {
		t.Errorf("%v", err)
	}
}

func TestConfigTable(t *testing.T) {
	kafka := strings.Fields(
		`cleanup.policy compression.type compression.gzip.level compression.lz4.level compression.zstd.level
		delete.retention.ms file.delete.delay.ms flush.messages flush.ms follower.replication.throttled.replicas
		leader.replication.throttled.replicas index.interval.bytes max.compaction.lag.ms max.message.bytes
		message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.type min.cleanable.dirty.ratio
		min.compaction.lag.ms min.insync.replicas preallocate retention.bytes retention.ms segment.bytes segment.index.bytes
		segment.jitter.ms segment.ms unclean.leader.election.enable remote.storage.enable local.retention.ms
		local.retention.bytes remote.log.copy.disable remote.log.delete.on.disable remote.copy.lag.ms remote.copy.lag.bytes
		errors.deadletterqueue.group.enable`)
	for _, name := range kafka {
		_, accepted := topicConfigs.accepted[name]
		_, rejected := topicConfigs.rejected[name]
		if accepted == rejected {
			t.Errorf("%s: accepted %v, rejected %v", name, accepted, rejected)
		}
	}
	check := &configCheck{img: new(image.Image), topic: "orders"}
	for _, def := range TopicConfigs() {
		if def.Doc == "" || def.Type == 0 || def.check == nil {
			t.Errorf("%s is not described", def.Name)
		}
		if def.Default == "" {
			continue
		}
		if wrong := def.check(def.Default, check); wrong != "" {
			t.Errorf("%s: its default %s is rejected: %s", def.Name, def.Default, wrong)
		}
	}
	upgraded, err := check.img.Apply(&image.Cluster{ID: "c", FeatureLevel: FeatureLevel, Slots: 1})
	if err != nil {
		t.Fatal(err)
	}
	check.img = upgraded
	for _, def := range GroupConfigs() {
		if def.Doc == "" || def.Type == 0 || def.Default != "" && def.check(def.Default, check) != "" {
			t.Errorf("%s is not described, or its default %q is rejected", def.Name, def.Default)
		}
	}
	if _, ok := TopicConfig("message.format.version"); ok {
		t.Error("message.format.version is accepted")
	}
}

// The table's defaults match the default topic settings.
func TestDefaultsAgree(t *testing.T) {
	configs := map[string]string{}
	for _, def := range TopicConfigs() {
		if def.Default != "" {
			configs[def.Name] = def.Default
		}
	}
	img := mustApply(new(image.Image), &image.Topic{Name: "t", Configs: configs})
	topic, _ := img.Topic("t")
	if got, want := topic.Settings(image.Settings{}), image.DefaultSettings(); got != want {
		t.Errorf("the table says %+v, image %+v", got, want)
	}
}

func mustApply(img *image.Image, records ...image.Record) *image.Image {
	next, err := img.Apply(records...)
	if err != nil {
		panic(err)
	}
	return next
}

func BenchmarkDecideCreate(b *testing.B) {
	img := new(image.Image)
	records, _ := Decide(img, samples()[0], 1)
	img = mustApply(img, records...)
	cmd := &CreateTopics{Topics: []NewTopic{{Name: "orders", ID: number(3), Queues: 16, Replicas: -1}}}
	b.ReportAllocs()
	for b.Loop() {
		Decide(img, cmd, 1)
	}
}

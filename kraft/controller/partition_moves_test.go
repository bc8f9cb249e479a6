package controller

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/duolog/duolog/kraft/image"
)

// moveScript runs the script commands for partition moves. They print the topic's queues instead of its record.
//
//	move-partitions topic=NAME partitions=N,N [to=SHARD | replicas=N,N] [reason=REASON] [confirmed]
//	advance    topic=NAME partition=N step=begin|abandon|switch [stale]
//	retire     shard=N step=close|reopen|remove
//	mark       topic=NAME
//	expire     lets image.RouteLifetime pass
func (s *scriptRun) moveScript(d *datadriven.TestData) (output string, known bool) {
	arg := func(key, otherwise string) string {
		if a, ok := d.Arg(key); ok {
			return strings.Join(a.Vals, ",")
		}
		return otherwise
	}
	t, _ := s.img.Topic(arg("topic", ""))
	var cmd Command
	switch d.Cmd {
	case "move-partitions":
		c := &MovePartitions{Reason: image.MoveReason(arg("reason", "operator")), Confirmed: d.HasArg("confirmed")}
		for _, p := range s.nodes(arg("partitions", "")) {
			c.Moves = append(c.Moves, PartitionMove{
				Topic: t.ID, Partition: int32(p), To: image.ShardID(s.num(arg("to", "-1"))),
				Nodes: s.nodes(arg("replicas", "")), UID: number(300),
			})
		}
		cmd = c
	case "advance":
		c := &AdvanceMove{Topic: t.ID, Partition: int32(s.num(arg("partition", "0"))), Term: 3}
		c.Step = map[string]MoveStep{"abandon": AbandonHandover, "switch": SwitchShard}[arg("step", "")]
		if m, ok := t.MoveOf(c.Partition); ok {
			c.Move, c.Attempt = m.ID, m.Attempt
		}
		if d.HasArg("stale") {
			c.Attempt--
		}
		cmd = c
	case "retire":
		return s.decide(&RetireShard{
			Shard: image.ShardID(s.num(arg("shard", "0"))),
			Step:  map[string]RetireStep{"reopen": ReopenShard, "remove": RemoveShard}[arg("step", "")],
		}), true
	case "mark":
		cmd = &MarkRocketMQ{Topic: t.ID}
	case "expire":
		s.now += image.RouteLifetime
		cmd = &ExpireDepartures{}
	default:
		return "", false
	}
	var b strings.Builder
	for line := range strings.Lines(s.decide(cmd)) {
		if !strings.HasPrefix(line, "+ topic") {
			b.WriteString(line)
		}
	}
	if t != nil {
		t, _ = s.img.TopicByID(t.ID)
		b.WriteString(describeQueues(t))
	}
	return b.String(), true
}

func describeQueues(t *image.Topic) string {
	var b strings.Builder
	for number, p := range t.Queues {
		fmt.Fprintf(&b, "%d: shard %d queue %d epoch-base %d", number, p.Shard, p.LocalID, p.EpochBase)
		if p.Away {
			fmt.Fprintf(&b, " home %d", p.Home())
		}
		if p.Pinned {
			b.WriteString(" pinned")
		}
		if m, ok := t.MoveOf(int32(number)); ok {
			fmt.Fprintf(&b, " -> shard %d (%s, handover %v, withdrawn %v)", m.To, m.Reason, m.Attempt > 0,
				m.Withdrawn > 0)
		}
		b.WriteString("\n")
	}
	return b.String()
}

func TestMirroredTopicDoesNotMove(t *testing.T) {
	shards := []NewShard{{UID: number(1), Replicas: []image.NodeID{1}}, {UID: number(2), Replicas: []image.NodeID{1}}}
	img, _, _ := Run(new(image.Image),
		&Bootstrap{ClusterID: "c", FeatureLevel: FeatureLevel, Slots: 2, Shards: shards}, 1)
	img = mustApply(img,
		&image.Mirror{Name: "old", ID: number(5), Source: image.MirrorSource{Protocol: image.ByRocketMQ}})
	img, _, _ = Run(img, &MirrorTopics{Mirror: MirrorRef{Name: "old", ID: number(5)}, Topics: []SourceTopic{
		{Name: "orders", ID: number(6), Partitions: []SourcePartition{{Broker: "a"}}},
	}}, 2)
	if topic, ok := img.Topic("orders"); !ok || !topic.RocketMQ {
		t.Fatalf("the copy of a RocketMQ topic is %+v", topic)
	}
	_, result := Decide(img, &MovePartitions{
		Reason: image.MoveByOperator, Confirmed: true, Moves: []PartitionMove{{Topic: number(6), To: 1}},
	}, 3)
	if err := result.(*MovePartitionsResult).Errs[0]; !errors.Is(err, ErrInvalidAssignment) ||
		!strings.Contains(err.Error(), `mirror "old"`) {
		t.Errorf("the move returned %v", err)
	}
}

func TestMoveThatChangesAddressIsNotProposed(t *testing.T) {
	shards := []NewShard{{UID: number(1), Replicas: []image.NodeID{1}}, {UID: number(2), Replicas: []image.NodeID{2}}}
	for _, test := range []struct {
		name     string
		level    int32
		topic    image.Topic
		move     PartitionMove
		rejected bool
	}{
		{"RocketMQ topic", 13, image.Topic{RocketMQ: true}, PartitionMove{To: 1}, true},
		{"standing confirmation", 13,
			image.Topic{RocketMQ: true, Configs: map[string]string{image.RocketMQMoves: "true"}},
			PartitionMove{To: 1}, true},
		{"retry topic", 13, image.Topic{Internal: true}, PartitionMove{To: 1}, true},
		{"reassignment", 13, image.Topic{RocketMQ: true},
			PartitionMove{To: image.NoShard, Nodes: []image.NodeID{2}}, true},
		{"cancellation", 13, image.Topic{RocketMQ: true}, PartitionMove{To: image.NoShard}, false},
		{"own shard", 13, image.Topic{RocketMQ: true}, PartitionMove{To: 0}, false},
		{"Kafka topic", 13, image.Topic{}, PartitionMove{To: 1}, false},
		{"finalized", 14, image.Topic{RocketMQ: true}, PartitionMove{To: 1}, false},
	} {
		img, _, _ := Run(new(image.Image),
			&Bootstrap{ClusterID: "c", FeatureLevel: test.level, Slots: 2, Shards: shards}, 1)
		test.topic.ID, test.topic.Name, test.topic.Queues = number(6), "orders", []image.Placement{{}}
		test.move.Topic = test.topic.ID
		err := CheckAddressKept(mustApply(img, &test.topic), &test.move)
		if (err != nil) != test.rejected || err != nil && !strings.Contains(err.Error(), "duolog upgrade finalize") {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

package controller

import (
	"errors"
	"testing"

	"github.com/duolog/duolog/kraft/image"
)

func TestUnpinPartitions(t *testing.T) {
	topic := number(6)
	move := func(to image.ShardID) Command {
		return &MovePartitions{Reason: image.MoveByOperator, Moves: []PartitionMove{{Topic: topic, To: to}}}
	}
	unpin := &UnpinPartitions{Topic: topic, Partitions: []int32{0}}
	for _, test := range []struct {
		name     string
		commands []Command
		shard    image.ShardID
		pinned   bool
	}{
		{"move", []Command{move(1)}, 1, true},
		{"unpin", []Command{move(0), unpin}, 0, false},
		{"unpin during a move", []Command{move(1), unpin}, 1, false},
		{"cancel an unpinned move", []Command{move(1), unpin, move(image.NoShard)}, 0, false},
		{"pin an unpinned move", []Command{move(1), unpin, move(1)}, 1, true},
		{"unpin another partition", []Command{move(0), &UnpinPartitions{topic, []int32{1}}}, 0, true},
	} {
		shards := []NewShard{
			{UID: number(1), Replicas: []image.NodeID{1}}, {UID: number(2), Replicas: []image.NodeID{1}},
		}
		img, _, _ := Run(new(image.Image),
			&Bootstrap{ClusterID: "c", FeatureLevel: FeatureLevel, Slots: 2, Shards: shards}, 1)
		img = mustApply(img, &image.Topic{Name: "orders", ID: topic, Queues: []image.Placement{{}, {LocalID: 1}}})
		for _, cmd := range test.commands {
			img, _, _ = Run(img, cmd, 2)
		}
		for _, step := range []MoveStep{BeginHandover, SwitchShard} {
			orders, _ := img.TopicByID(topic)
			if m, moving := orders.MoveOf(0); moving {
				img, _, _ = Run(img, &AdvanceMove{Topic: topic, Move: m.ID, Step: step, Attempt: m.Attempt}, 3)
			}
		}
		orders, _ := img.TopicByID(topic)
		if got := orders.Queues[0]; got.Shard != test.shard || got.Pinned != test.pinned {
			t.Errorf("%s: the placement is %+v", test.name, got)
		}
		records, result := Decide(img, &UnpinPartitions{topic, []int32{0, 2}}, 4)
		if err, _ := result.(error); len(records) > 0 || !errors.Is(err, ErrUnknownTopic) {
			t.Errorf("%s: a missing partition gave %d records and %v", test.name, len(records), result)
		}
	}
}

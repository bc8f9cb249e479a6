package pairwise

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/protocol/remoting"
)

func (s *scenario) cluster() admin.Cluster { return admin.Cluster{Requestor: s.kafka} }

func (s *scenario) placement() *placement.Report {
	report, err := s.cluster().Placement(s.ctx, false)
	s.ok(err)
	return report
}

func (s *scenario) partitionsOf(topic string) []admin.PartitionPlacement {
	all, err := s.cluster().PartitionPlacements(s.ctx, topic)
	s.ok(err)
	return all
}

// startMove starts to move the topic's partition to another shard.
func (s *scenario) startMove() (target string) {
	source := s.partitionsOf(s.kafkaName)[0].Shard
	shards := slices.DeleteFunc(s.placement().Shards,
		func(shard placement.ShardReport) bool { return shard.Name == source })
	target = shards[s.random.IntN(len(shards))].Name
	_, err := s.cluster().MovePartitions(s.ctx, s.kafkaName, []int32{0}, admin.MoveTarget{Shard: target})
	s.ok(err)
	return target
}

func (s *scenario) awaitMoves() {
	for began := time.Now(); len(s.placement().Moving) > 0; bubble.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 10*time.Minute {
			s.t.Fatalf("moves are stuck: %+v", s.placement().Moving)
		}
	}
	bubble.Sleep(100 * time.Millisecond) // all nodes learn of the switch
}

// move moves the topic's partition, which keeps its RocketMQ address.
func (s *scenario) move() {
	target := s.startMove()
	s.awaitMoves()
	s.dialRemoting() // the connection may have been idle for too long
	q, shard := s.queuesOf(s.rocketName)[0], s.partitionsOf(s.kafkaName)[0].Shard
	if q.Broker != s.queue.Broker || shard != target {
		s.t.Fatalf("the queue of %s is on %s, want %s and %s", q.Broker, shard, s.queue.Broker, target)
	}
	s.moves++
}

// answerChecks ends half messages at their new positions, as a producer does when it receives their status checks.
func (s *scenario) answerChecks(records []*record, commit bool) {
	waiting, err := admin.HalfMessages(s.ctx, s.remoting, "", 1000)
	s.ok(err)
	for _, r := range records {
		at := slices.IndexFunc(waiting, func(h admin.HalfMessage) bool { return h.UniqKey == r.id })
		if (at < 0) != r.deleted {
			s.t.Fatalf("half message found %v after a move: %v", at >= 0, r)
		} else if at >= 0 {
			_, err := admin.Resolve(s.ctx, s.remoting, waiting[at].Location(), commit)
			s.ok(err)
		}
	}
}

// Handles from before a move find their message, and an offset message id finds no other.
func TestHandlesSurviveMove(t *testing.T) {
	scripted(t, func(s *scenario) {
		old, c := s.queue, &remotingConsumer{scenario: s, reader: &reader{group: "poppers", leased: true}}
		c.restart()
		_, position := s.send(old, "producers", "popped", nil)
		popped := c.poll()
		s.send(old, "producers", "recalled", map[string]string{"TIMER_DELAY_SEC": "30", "UNIQ_KEY": "recalled"})
		delayed, err := admin.ListDelayed(s.ctx, s.remoting, s.rocketName, "", 1)
		s.ok(err)

		s.move()
		moved := s.queue
		s.queue = old // the client has not refreshed its route
		popped[0].ack()
		s.send(old, "producers", "redirected", nil)
		if id, _, err := admin.Recall(s.ctx, s.remoting, delayed.Delayed[0].Handle); err != nil || id != "recalled" {
			s.t.Errorf("the recall returned %q, %v", id, err)
		}
		view := remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", position)
		if _, err := s.call(old, view); err == nil {
			s.t.Error("an offset message id of the former shard finds a message")
		}
		s.queue = moved
		bubble.Sleep(time.Minute)
		if left := c.poll(); len(left) != 1 || left[0].id != "redirected" || left[0].offset != 1 {
			s.t.Errorf("after the move, the group receives %+v", left)
		}
	}, moves)
}

func TestMoveIsThrottledAndCanBeCancelled(t *testing.T) {
	scripted(t, func(s *scenario) {
		_, err := s.admin.AlterBrokerConfigs(s.ctx,
			[]kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: new("100000")}})
		s.ok(err)
		value := make([]byte, 50_000)
		for range 80 {
			for i := range value {
				value[i] = byte(s.random.Int())
			}
			s.ok(s.kafka.ProduceSync(s.ctx, &kgo.Record{Topic: s.kafkaName, Value: value}).FirstErr())
		}
		s.startMove()
		bubble.Sleep(20 * time.Second)
		if m := s.partitionsOf(s.kafkaName)[0].Move; m == nil || m.State != placement.Copying ||
			m.Copied < m.Bytes/4 || m.Copied > m.Bytes*9/10 {
			s.t.Fatalf("after half of the time, the move is %+v", m)
		}
		_, err = s.cluster().CancelMoves(s.ctx, s.kafkaName)
		s.ok(err)
		bubble.Sleep(30 * time.Second)
		if p := s.partitionsOf(s.kafkaName)[0]; p.Move != nil || p.Shard != s.queue.Broker {
			s.t.Fatalf("after the cancellation, the partition is %+v", p)
		}
		s.move()
		if all, _ := s.fetchAll(s.kafkaName, 0, false); len(all) != 80 {
			s.t.Errorf("%d records after the second move, want 80", len(all))
		}
	}, moves)
}

// Tiered records are not copied, keep their leader epochs, and outlive the queue that uploaded them.
func TestTieredRecordsMoveByReference(t *testing.T) {
	scripted(t, func(s *scenario) {
		for range 20 {
			s.ok(s.kafka.ProduceSync(s.ctx, &kgo.Record{Topic: s.kafkaName, Value: []byte("tiered")}).FirstErr())
		}
		bubble.Sleep(5 * time.Second)
		before, _ := s.fetchAll(s.kafkaName, 0, false)
		s.move()
		if local := s.listOffset(s.kafkaName, -4); local != 20 {
			s.t.Errorf("the target's local log starts at offset %d, want 20", local)
		}
		s.move()
		bubble.Sleep(10 * time.Second) // several sweeps of the collector
		after, _ := s.fetchAll(s.kafkaName, 0, false)
		if len(after) != 20 || !slices.EqualFunc(before, after, func(a, b *kgo.Record) bool {
			return a.Offset == b.Offset && a.LeaderEpoch == b.LeaderEpoch && a.Timestamp.Equal(b.Timestamp)
		}) {
			s.t.Errorf("%d records after the moves; the first was %+v, and is %+v", len(after), before[0], after[:1])
		}
	}, moves, tiering)
}

// One plan sends two partitions of a shard to different places, and leaves a third alone. The shard that it creates is
// retired once it is empty again.
func TestReassignmentMovesSinglePartitions(t *testing.T) {
	defer func(n int) { *nodes = n }(*nodes)
	*nodes = 3
	scripted(t, func(s *scenario) {
		_, err := s.admin.CreateTopic(s.ctx, 9, -1, nil, wideTopic)
		s.ok(err)
		before := s.partitionsOf(wideTopic)
		var together, other []int32
		for _, p := range before {
			s.produceTo(p.Partition)
			if p.Shard == before[0].Shard {
				together = append(together, p.Partition)
			} else {
				other = []int32{int32(p.Replicas[0]), int32(p.Replicas[1]), int32(p.Replicas[2])}
			}
		}
		targets := map[int32][]int32{together[0]: other, together[1]: {other[0], other[2], other[1]}}
		results, err := s.admin.AlterPartitionAssignments(s.ctx, kadm.AlterPartitionAssignmentsReq{wideTopic: targets})
		s.ok(errors.Join(err, results.Error()))
		s.awaitMoves()
		for i, p := range s.partitionsOf(wideTopic) {
			want := fmt.Sprint(before[i].Replicas)
			if nodes, named := targets[p.Partition]; named {
				want = fmt.Sprint(nodes)
			}
			if fmt.Sprint(p.Replicas) != want {
				s.t.Errorf("partition %d is on nodes %v, want %s", i, p.Replicas, want)
			}
		}
		if all, _ := s.fetchAll(wideTopic, 0, false); len(all) != 9 || len(s.placement().Shards) != 4 {
			s.t.Fatalf("%d records in shards %+v", len(all), s.placement().Shards)
		}
		results, err = s.admin.AlterPartitionAssignments(s.ctx, kadm.AlterPartitionAssignmentsReq{wideTopic: {0: nil}})
		s.ok(err)
		if !errors.Is(results.Error(), kerr.NoReassignmentInProgress) {
			s.t.Errorf("cancelling a completed move returned %v", results.Error())
		}

		_, err = s.cluster().MovePartitions(s.ctx, wideTopic, together[1:2], admin.MoveTarget{Shard: "broker-0"})
		s.ok(err)
		for began := time.Now(); len(s.placement().Shards) > 3; bubble.Sleep(10 * time.Second) {
			_, err := s.admin.ListGroups(s.ctx)
			s.ok(err)
			report, err := s.cluster().ChangePlacement(s.ctx, placement.Request{Operation: placement.Rebalance})
			s.ok(err)
			if time.Since(began) > 4*time.Minute {
				s.t.Fatalf("the empty shard is not retired: %+v", report.Shards)
			}
		}
		if all, _ := s.fetchAll(wideTopic, 0, false); len(all) != 9 {
			s.t.Errorf("%d records after the retirement, want 9", len(all))
		}
	})
}

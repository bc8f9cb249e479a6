package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/service/move"
	"github.com/duolog/duolog/test/harness/history"
)

// movesPartitions reports whether an operator moves partitions during the simulation.
func (p *Profile) movesPartitions() bool { return p.enables("move partitions", "crash partition move") }

// movePartitions moves a partition of each topic to a random shard, and sometimes cancels the moves.
func (w *World) movePartitions(*rand.Rand) {
	o := w.partitionMover
	o.begin(func() {
		rng := o.kafka.rng
		var started []placement.Request
		o.try("move partitions", func(ctx context.Context, c admin.Cluster) (err error) {
			started, err = startMoves(ctx, c, rng)
			return err
		})
		if rng.IntN(4) > 0 || !w.sleep(time.Duration(rng.Int64N(int64(200*time.Millisecond)))) {
			return
		}
		for _, r := range started {
			r.Operation = placement.CancelMoves
			o.try("cancel the move in "+r.Topic, func(ctx context.Context, c admin.Cluster) error {
				_, err := c.ChangePlacement(ctx, r)
				return err
			})
		}
	})
}

func startMoves(ctx context.Context, c admin.Cluster, rng *rand.Rand) (started []placement.Request, err error) {
	report, err := c.Placement(ctx, false)
	if err != nil {
		return nil, err
	}
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, t := range metadata.Topics {
		if !slices.Contains([]string{topic, tableTopic, ledgerTopic, taskTopic, rules.DefaultTopic}, *t.Topic) {
			continue
		}
		r := placement.Request{
			Operation: placement.MovePartitions, Topic: *t.Topic,
			Partitions: []int32{rng.Int32N(int32(len(t.Partitions)))}, Shard: faults.Pick(rng, report.Shards...).Name,
		}
		_, failed := c.ChangePlacement(ctx, r)
		started, err = append(started, r), errors.Join(err, failed)
	}
	return started, err
}

// crashPartitionMove moves partitions, and crashes nodes between two steps.
func (w *World) crashPartitionMove(rng *rand.Rand) {
	w.stepCrash.arm(w.seed, move.Steps, rng)
	w.movePartitions(rng)
}

// checkMoves succeeds when no partition is moving.
func checkMoves(report *placement.Report) error {
	if len(report.Moving) > 0 {
		return fmt.Errorf("%w: partitions are moving: %+v", errNotYet, report.Moving)
	}
	return nil
}

// sleeper is a RocketMQ consumer that keeps its first route and its own offsets, and pauses for long enough to miss
// whole moves. Its reads agree with the audit only if no address ever denotes another partition.
type sleeper struct{ *rocket }

func newSleeper(c *clients, number int) sleeper { return sleeper{newRocket(c, "sleeper", number)} }

func (s sleeper) run() {
	defer s.close()
	w := s.c.w
	var queues []client.Queue
	for len(queues) == 0 && !s.c.over() && w.sleep(w.profile.think) {
		queues, _ = s.queues(topic)
	}
	next := make([]int64, len(queues))
	for _, q := range queues {
		w.log(s.name, history.Event{Op: history.Start, Queue: queueName(q.Partition)})
	}
	for !s.c.over() && w.sleep(time.Duration(s.rng.Int64N(int64(4*time.Second)))) {
		for i, q := range queues {
			s.read(q, &next[i])
		}
	}
}

// read pulls from any node, and names the queue as RocketMQ's clients do: without its partition.
func (s sleeper) read(q client.Queue, next *int64) {
	_ = s.with(s.anyNode(), func(ctx context.Context, b *client.Client) error { // the next round retries
		messages, err := pullByAddress(ctx, b, q, *next, 0)
		for _, m := range messages {
			*next = m.Offset + 1
			s.c.w.log(s.name, history.Event{
				Op: history.Read, Queue: queueName(q.Partition), Offset: m.Offset, Record: s.c.recordOf(&m),
			})
		}
		return err
	})
}

// pullByAddress pulls from the node of a connection.
func pullByAddress(
	ctx context.Context, b *client.Client, q client.Queue, offset int64, wait time.Duration,
) (messages []client.Message, err error) {
	response, err := b.Call(ctx, remoting.NewRequest(remoting.PullMessage).Field("consumerGroup", "sleepers").
		Field("topic", q.Topic).Field("bname", q.Broker).IntField("queueId", int64(q.Number)).
		IntField("queueOffset", offset).IntField("maxMsgNums", 32).IntField("commitOffset", 0).
		IntField("sysFlag", int64(remoting.PullSubscription|remoting.PullSuspend)).IntField("subVersion", 0).
		IntField("suspendTimeoutMillis", wait.Milliseconds()).Field("subscription", "*"))
	if err != nil {
		return nil, err
	}
	return decodeMessages(response.Body, q.Broker)
}

func decodeMessages(body []byte, broker string) (messages []client.Message, err error) {
	for len(body) > 0 {
		var m remoting.Message
		if m, body, err = remoting.DecodeMessage(body); err != nil {
			return nil, err
		}
		messages = append(messages, client.NewMessage(&m, broker))
	}
	return messages, nil
}

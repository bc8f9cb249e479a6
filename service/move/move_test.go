package move_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/move"
	"github.com/duolog/duolog/service/servicetest"
)

// mover is a node with two shards and one partition, which has three records, a delayed batch, a half message and a
// retained message. The source also has a record that does not belong to the partition.
type mover struct {
	*servicetest.Fixture
	t              *testing.T
	queue          message.Queue
	from, to       image.ShardID
	source, target *rocketcore.Store
}

const (
	retainedKey = records.MQTTRetained + "a"
	sessionKey  = records.MQTTSession + "a"
)

func newMover(t *testing.T) *mover {
	m := &mover{Fixture: servicetest.New(t, servicetest.Options{Shards: 2}), t: t}
	topic := m.CreateTopic("orders", 1)
	m.Write(topic, 0, "a", "b", "c")
	at := m.Queue(topic, 0)
	m.queue, m.source = at.Queue, at.Store
	m.from, m.to = at.Shard.ID, 1-at.Shard.ID
	m.target, _ = m.Store(m.to)

	hidden := rocketcore.Append{Queue: m.queue}
	hidden.Batch = message.Build([]message.Record{{Value: []byte("hidden")}}, message.BuildOptions{})
	_, err := m.source.HalfMessages().Prepare(rocketcore.Preparation{Append: hidden, Group: "g"}).Wait(t.Context())
	must.OK(t, err)
	hidden.Due = time.Now().Add(time.Hour).UnixMilli()
	_, err = m.source.Append(hidden).Wait(t.Context())
	must.OK(t, err)
	m.retain(retainedKey)
	m.retain(sessionKey)
	return m
}

// retain stores a record in the source whose value names the partition.
func (m *mover) retain(key string) {
	change := rocketcore.NewChange(0)
	change.Put(key, records.Retained{Queue: m.queue}.Encode())
	if err := m.source.Records().Write(m.t.Context(), change); err != nil {
		m.t.Error(err)
	}
}

// lead runs the leaders of both shards. It starts them again after each call of restart, as a failover does.
func (m *mover) lead() (restart func()) {
	restarts := make(chan struct{}, 1)
	m.Go(func(ctx context.Context) {
		for ctx.Err() == nil {
			term, end := context.WithCancel(ctx)
			var running sync.WaitGroup
			running.Go(func() { m.Leaders.Run(term, m.Moves.Lead) })
			select {
			case <-restarts:
			case <-ctx.Done():
			}
			end()
			running.Wait()
		}
	})
	return func() { restarts <- struct{}{} }
}

// request starts a move, or cancels it if to is image.NoShard.
func (m *mover) request(to image.ShardID) {
	result, err := controller.Propose(m.t.Context(), m.Node, &controller.MovePartitions{
		Reason: image.MoveByOperator, Moves: []controller.PartitionMove{{Topic: m.queue.Topic, To: to}},
	})
	if err == nil {
		err = result.Errs[0]
	}
	if err != nil {
		m.t.Error(err)
	}
}

// await waits until the move has ended in the metadata and in both shards.
func (m *mover) await() {
	bubble.Eventually(m.t, func() bool {
		topic, _ := m.Image().TopicByID(m.queue.Topic)
		leaving, _ := m.source.Moves().Active()
		arriving, _ := m.target.Moves().Active()
		return len(topic.Moves)+len(leaving)+len(arriving)+len(m.Moves.Progress()) == 0
	})
}

// contents describes the partition and the coordinator records in a shard.
func (m *mover) contents(store *rocketcore.Store) string {
	var keys []string
	must.OK(m.t, store.Records().Each("", func(key string, _ []byte) error {
		keys = append(keys, key)
		return nil
	}))
	summary, err := store.Queues().Summary(m.queue)
	if errors.Is(err, rocketcore.ErrUnknownQueue) {
		return fmt.Sprint("no queue ", keys)
	}
	read, err := store.Read(m.t.Context(), m.queue, summary.Start, rocketcore.ReadOptions{MaxBytes: 1 << 20})
	must.OK(m.t, err)
	values := ""
	for _, found := range read.Batches {
		decoded, err := found.Batch.Records(message.Limits{})
		must.OK(m.t, err)
		values += fmt.Sprintf("%d:%s ", found.BaseOffset, decoded[0].Value)
	}
	half := len(store.HalfMessages().InQueue(m.queue))
	return fmt.Sprintf("%sdelayed=%d half=%d %v", values, summary.Delayed, half, keys)
}

func (m *mover) expect(source, target string) {
	m.t.Helper()
	if got := m.contents(m.source); got != source {
		m.t.Errorf("source: %s, want %s", got, source)
	}
	if got := m.contents(m.target); got != target {
		m.t.Errorf("target: %s, want %s", got, target)
	}
}

// onStep calls f the first time that a step ends.
func (m *mover) onStep(step string, f func()) (reached *atomic.Bool) {
	reached = new(atomic.Bool)
	m.Moves.AfterStep = func(ended string) {
		if ended == step && !reached.Swap(true) {
			f()
		}
	}
	return reached
}

const partition = "0:a 1:b 2:c delayed=1 half=1 "

func TestMoveContinuesAfterFailover(t *testing.T) {
	for _, step := range move.Steps {
		t.Run(step, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				m := newMover(t)
				var restart func()
				reached := m.onStep(step, func() {
					restart()
					bubble.Sleep(time.Millisecond) // the next step finds its term ended
				})
				restart = m.lead()
				m.request(m.to)
				m.await()
				bubble.Eventually(t, reached.Load)
				m.expect("no queue [mqtt.session/a]", partition+"[mqtt.retained/a]")
			})
		})
	}
}

func TestCancelledMoveLeavesNothing(t *testing.T) {
	for _, step := range move.Steps[:slices.Index(move.Steps, "partition switched")] {
		t.Run(step, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				m := newMover(t)
				m.onStep(step, func() { m.request(image.NoShard) })
				m.lead()
				m.request(m.to)
				m.await()
				m.expect(partition+"[mqtt.retained/a mqtt.session/a]", "no queue []")
			})
		})
	}
}

func TestMoveFollowsChangesDuringCopy(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(ctx context.Context, m *mover) error
		want   string
	}{
		{"append", func(ctx context.Context, m *mover) error {
			batch := message.Build([]message.Record{{Value: []byte("d")}}, message.BuildOptions{})
			_, err := m.source.Append(rocketcore.Append{Queue: m.queue, Batch: batch}).Wait(ctx)
			return err
		}, "0:a 1:b 2:c 3:d delayed=1 half=1 "},
		{"trim", func(ctx context.Context, m *mover) error {
			_, err := m.source.Queues().Trim(ctx, m.queue, 2)
			return err
		}, "2:c delayed=1 half=1 "},
		{"recall", func(ctx context.Context, m *mover) error {
			list, err := m.source.Timers().List(ctx, rocketcore.DelayedOptions{Limit: 1})
			if err == nil {
				_, err = m.source.Timers().Recall(ctx, list...)
			}
			return err
		}, "0:a 1:b 2:c delayed=0 half=1 "},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				m := newMover(t)
				m.onStep("records copied", func() {
					if err := c.change(t.Context(), m); err != nil {
						t.Error(err)
					}
				})
				m.lead()
				m.request(m.to)
				m.await()
				m.expect("no queue [mqtt.session/a]", c.want+"[mqtt.retained/a]")
			})
		})
	}
}

func TestMoveWaitsForWriters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMover(t)
		var calls atomic.Int32
		m.Moves.Writers.Add(m.source, func(context.Context) error {
			switch calls.Add(1) {
			case 1:
				return rocketcore.ErrNotLeader // the handover must be repeated
			case 2:
				m.retain(records.MQTTRetained + "late")
			}
			return nil
		})
		unexpected := func(context.Context) error {
			t.Error("the move waits for a writer that is removed, or belongs to another shard")
			return nil
		}
		m.Moves.Writers.Add(m.target, unexpected)
		remove := m.Moves.Writers.Add(m.source, unexpected)
		remove()
		m.lead()
		m.request(m.to)
		m.await()
		m.expect("no queue [mqtt.session/a]", partition+"[mqtt.retained/a mqtt.retained/late]")
	})
}

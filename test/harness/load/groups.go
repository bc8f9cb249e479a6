package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/test/harness/history"
)

// group tracks a consumer group's progress on its topic.
type group struct {
	name, topic string
	replace     func() error // if set, replaces the group's members

	mu      sync.Mutex // guards reached
	reached map[history.Queue]int64
}

// group creates a group and logs that its members join.
func (w *Workload) group(name, topic string, members ...string) *group {
	g := &group{name: w.name(name), topic: w.name(topic), reached: map[history.Queue]int64{}}
	w.groups = append(w.groups, g)
	for _, m := range members {
		w.log.Add(history.Event{Client: w.name(m), Op: history.Join, Group: g.name})
	}
	return g
}

// got notes that a member received a record.
func (g *group) got(q history.Queue, offset int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reached[q] = max(g.reached[q], offset+1)
}

// total returns the number of records that the group received, assuming it skipped none.
func (g *group) total() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	sum := int64(0)
	for _, offset := range g.reached {
		sum += offset
	}
	return sum
}

// drain waits until all groups have caught up.
func (w *Workload) drain(ctx context.Context) error {
	for _, g := range w.groups {
		if g.replace != nil {
			if err := g.replace(); err != nil {
				return fmt.Errorf("group %s: %w", g.name, err)
			}
		}
		for {
			ends, err := w.admin.ListEndOffsets(ctx, g.topic)
			if err == nil {
				err = ends.Error()
			}
			if err == nil {
				got := g.total()
				there := total(ends)
				if got >= there {
					break
				}
				err = fmt.Errorf("%d of %d records have arrived", got, there)
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("group %s cannot finish: %w", g.name, err)
			case <-time.After(5 * backoff):
			}
		}
	}
	return nil
}

// sessionTimeout is the minimum that Kafka brokers accept by default.
const sessionTimeout = 6 * time.Second

// consumeFranz starts members that commit their offsets after each poll.
func (w *Workload) consumeFranz(name, topic string, members ...string) error {
	g := w.group(name, topic, members...)
	for _, member := range members {
		client := w.name(member)
		c, err := kgo.NewClient(append(w.franzOptions(member), kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topic),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.SessionTimeout(sessionTimeout),
			kgo.HeartbeatInterval(clientTimeout/2),
			kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.KeepControlRecords(),
			kgo.FetchMaxWait(clientTimeout/2),
			kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
				for topic, partitions := range assigned {
					for _, p := range partitions {
						w.log.Add(history.Event{
							Client: client, Op: history.Start, Queue: partition(topic, p), Offset: history.None,
						})
					}
				}
			}))...)
		if err != nil {
			return err
		}
		w.others.Go(func() {
			defer c.CloseAllowingRebalance()
			for w.end.Err() == nil {
				w.takeRecords(c, client, g)
				c.AllowRebalance()
			}
		})
	}
	return nil
}

// takeRecords polls once.
func (w *Workload) takeRecords(c *kgo.Client, client string, g *group) {
	fetches := c.PollFetches(w.end)
	for _, e := range fetches.Errors() {
		if w.end.Err() == nil && !kerr.IsRetriable(e.Err) {
			w.log.Add(history.Event{Client: client, Op: history.Note, Words: e.Err.Error()})
		}
	}
	next := map[string]map[int32]kgo.EpochOffset{}
	fetches.EachRecord(func(r *kgo.Record) {
		q := partition(r.Topic, r.Partition)
		w.arrived(client, history.Read, q, r.Offset, string(r.Key), r.Value)
		g.got(q, r.Offset)
		if next[r.Topic] == nil {
			next[r.Topic] = map[int32]kgo.EpochOffset{}
		}
		next[r.Topic][r.Partition] = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
	})
	if len(next) > 0 {
		w.commitFranz(c, client, g, next)
	}
}

func (w *Workload) commitFranz(c *kgo.Client, client string, g *group, next map[string]map[int32]kgo.EpochOffset) {
	for topic, partitions := range next {
		for p, at := range partitions {
			w.log.Add(history.Event{
				Client: client, Op: history.Commit, Group: g.name, Queue: partition(topic, p), Offset: at.Offset,
			})
		}
	}
	c.CommitOffsetsSync(w.end, next,
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
			if err != nil {
				return // its outcome stays unknown
			}
			for _, topic := range resp.Topics {
				for _, p := range topic.Partitions {
					if p.ErrorCode == 0 {
						w.log.Add(history.Event{Client: client, Op: history.Committed, Group: g.name,
							Queue: partition(g.topic, p.Partition), Offset: next[g.topic][p.Partition].Offset})
					}
				}
			}
		})
}

// consumeSarama starts one member. sarama does not report whether commits succeed.
func (w *Workload) consumeSarama(name, topic, member string) error {
	config := w.saramaConfig(member)
	config.Net.ReadTimeout = 2 * sessionTimeout // a join waits for the other members
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.Offsets.Retry.Max = 10
	config.Consumer.Group.Session.Timeout = sessionTimeout
	config.Consumer.Group.Heartbeat.Interval = clientTimeout / 2
	config.Consumer.Group.Rebalance.Retry.Backoff = backoff
	config.Consumer.Retry.Backoff = backoff
	config.Consumer.MaxWaitTime = clientTimeout / 2
	c, err := sarama.NewConsumerGroup(w.cfg.Kafka, w.name(name), config)
	if err != nil {
		return err
	}
	m := &saramaMember{w: w, group: w.group(name, topic, member), client: w.name(member)}
	w.others.Go(func() {
		for w.end.Err() == nil {
			if err := c.Consume(w.end, []string{m.group.topic}, m); err != nil && w.end.Err() == nil {
				w.log.Add(history.Event{Client: m.client, Op: history.Note, Words: err.Error()})
				w.pause(backoff)
			}
		}
		_ = c.Close() // all relevant events are logged
	})
	return nil
}

type saramaMember struct {
	w      *Workload
	group  *group
	client string
}

func (m *saramaMember) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (m *saramaMember) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *saramaMember) ConsumeClaim(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
	q := partition(c.Topic(), c.Partition())
	m.w.log.Add(history.Event{Client: m.client, Op: history.Start, Queue: q, Offset: history.None})
	for {
		select {
		case r, ok := <-c.Messages():
			if !ok {
				return nil
			}
			m.w.arrived(m.client, history.Read, q, r.Offset, string(r.Key), r.Value)
			m.group.got(q, r.Offset)
			s.MarkMessage(r, "")
			if len(c.Messages()) == 0 {
				m.w.log.Add(history.Event{
					Client: m.client, Op: history.Commit, Group: m.group.name, Queue: q, Offset: r.Offset + 1,
				})
				s.Commit()
			}
		case <-s.Context().Done():
			return nil
		}
	}
}

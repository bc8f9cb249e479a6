package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/history"
)

// retrier is a RocketMQ consumer that fails some messages. It sends them back and receives them again, until they
// become dead letters. It loses its position as often as it can, so it reports the same failure more than once.
//
// In the history, each retry copy is a record that the retrier sends: the second failure of a/7 is a~2/7.
type retrier struct {
	*rocket
	declared  map[string]bool         // producers whose copies the history expects exactly once
	received  map[history.Record]bool // by copy: false until it has been received
	committed map[history.Queue]bool  // queues in which it has attempted a commit
}

// The retrier's group, and the topics for its failures.
const (
	retryGroup = "returns"
	retryTopic = "%RETRY%" + retryGroup
	deadTopic  = "%DLQ%" + retryGroup
	retries    = 2
)

func newRetrier(c *clients, number int) *retrier {
	return &retrier{
		rocket: newRocket(c, "retrier", number), declared: map[string]bool{}, received: map[history.Record]bool{},
		committed: map[history.Queue]bool{},
	}
}

func (r *retrier) run() {
	defer r.close()
	w := r.c.w
	w.log(r.name, history.Event{Op: history.Join, Group: retryGroup})
	var deadline time.Time // for the copies still missing after the faults
	known := -1            // number of copies when the deadline was set
	for w.ctx.Err() == nil {
		if r.c.over() {
			missing := r.missing()
			if len(missing) == 0 {
				return
			}
			if known < len(r.received) { // a backlog still causes new copies
				known, deadline = len(r.received), time.Now().Add(w.profile.recoveryTimeout/2)
			}
			if time.Now().After(deadline) {
				w.violate("failed messages were not redelivered: %v", missing)
			}
		}
		queues, _ := r.queues(topic)
		again, _ := r.queues(retryTopic)
		queues = append(queues, again...)
		if len(queues) > 0 {
			r.visit(faults.Pick(r.rng, queues...))
		}
		w.sleep(time.Duration(r.rng.Int64N(int64(w.profile.think))))
	}
}

// missing returns the copies that have not been received yet.
func (r *retrier) missing() (copies []history.Record) {
	for c, received := range r.received {
		if !received {
			copies = append(copies, c)
		}
	}
	return copies
}

// rocketQueueName names a queue by its partition, because a retry queue gets a new address if its shard is retired.
func rocketQueueName(q client.Queue) string { return fmt.Sprint("queue-", q.Partition) }

// visit consumes from one queue.
func (r *retrier) visit(q client.Queue) {
	w, queue := r.c.w, history.Queue{Topic: q.Topic, Name: rocketQueueName(q)}
	w.log(r.name, history.Event{Op: history.FetchOffset, Group: retryGroup, Queue: queue})
	next, err := r.fetchOffset(q)
	if err != nil {
		return
	}
	if next == 0 && q.Topic != topic && !r.committed[queue] {
		next = -1 // the retry topic has grown with the cluster, and a group starts an added queue at offset 0
	}
	w.log(r.name, history.Event{Op: history.FetchedOffset, Group: retryGroup, Queue: queue, Offset: next})
	next = max(next, 0)
	w.log(r.name, history.Event{Op: history.Start, Queue: queue, Offset: next})
	page, err := r.pull(q, next)
	if err != nil {
		return
	}
	for i := range page.Messages {
		m := &page.Messages[i]
		record := r.c.recordOf(m)
		w.log(r.name, history.Event{Op: history.Read, Queue: queue, Offset: m.Offset, Record: record})
		r.received[record] = true
		if !r.consume(q, m) {
			break
		}
		next = m.Offset + 1
	}
	if r.rng.IntN(3) == 0 {
		return // skip the commit, so that the messages are consumed again
	}
	r.committed[queue] = true
	w.log(r.name, history.Event{Op: history.Commit, Group: retryGroup, Queue: queue, Offset: next})
	if r.commit(q, next) == nil {
		w.log(r.name, history.Event{Op: history.Committed, Group: retryGroup, Queue: queue, Offset: next})
	}
}

// consume returns false if a message failed and could not be sent back.
func (r *retrier) consume(q client.Queue, m *client.Message) bool {
	w, original := r.c.w, r.c.parseRecord(string(m.Body))
	if m.Reconsumed >= failures(original) {
		return true
	}
	failed := copyOf(original, m.Reconsumed+1)
	// A failure that is reported again after its partition has moved is retried twice. The balancer moves
	// partitions when the nodes or their shards change.
	mayMove := w.profile.movesPartitions() || w.profile.enables("join", "retire", "reassign")
	if !r.declared[failed.Producer] && !mayMove {
		r.declared[failed.Producer] = true
		w.log(failed.Producer, history.Event{Op: history.Is, Words: history.Once})
	}
	w.log(r.name, history.Event{Op: history.Send, Record: failed})
	if err := r.sendBack(q, m); err != nil {
		w.event("%s: sending back %v failed: %v", r.name, failed, err)
		return false
	}
	w.log(r.name, history.Event{Op: history.Ack, Record: failed, Offset: history.None})
	r.c.await(failed)
	if _, known := r.received[failed]; !known && m.Reconsumed < retries {
		r.received[failed] = false
	}
	return true
}

// failures returns how often the consumption of a record fails. Records of plain producers never fail, because they may
// be stored twice and would fail twice as often.
func failures(r history.Record) int32 {
	if !strings.HasPrefix(r.Producer, "plain") {
		switch r.Number % 16 {
		case 3:
			return 1
		case 7:
			return retries + 1
		}
	}
	return 0
}

// copyOf returns the name of the copy created by a record's n-th failure.
func copyOf(r history.Record, n int32) history.Record {
	return history.Record{Producer: fmt.Sprintf("%s~%d", r.Producer, n), Number: r.Number}
}

// recordOf returns the record name of a message, which may be a retry copy.
func (c *clients) recordOf(m *client.Message) history.Record {
	record := c.parseRecord(string(m.Body))
	if m.Reconsumed > 0 {
		record = copyOf(record, m.Reconsumed)
	}
	return record
}

func (r *retrier) sendBack(q client.Queue, m *client.Message) error {
	_, position, err := rocketfmt.ParseOffsetMessageID(m.OffsetID)
	if err != nil {
		return err
	}
	request := remoting.NewRequest(remoting.ConsumerSendMessageBack)
	request.Field("group", retryGroup).IntField("offset", position).IntField("delayLevel", 1).
		Field("originMsgId", m.OffsetID).
		Field("originTopic", topic).BoolField("unitMode", false).IntField("maxReconsumeTimes", retries).
		Field("bname", q.Broker)
	return r.with(q.Address(), func(ctx context.Context, b *client.Client) error {
		_, err := b.Call(ctx, request)
		return err
	})
}

// offsetRequest builds a request about the group's committed offset.
func offsetRequest(code remoting.RequestCode, q client.Queue) *remoting.Command {
	return remoting.NewRequest(code).Field("consumerGroup", retryGroup).Field("topic", q.Topic).
		IntField("queueId", int64(q.Number)).IntField(remoting.PartitionField, int64(q.Partition)).
		Field("bname", q.Broker)
}

func (r *retrier) fetchOffset(q client.Queue) (offset int64, err error) {
	err = r.with(q.Address(), func(ctx context.Context, b *client.Client) error {
		response, err := b.Call(ctx,
			offsetRequest(remoting.QueryConsumerOffset, q).BoolField("setZeroIfNotFound", false))
		if err != nil {
			return err
		}
		fields := response.Reader()
		offset = fields.Int64("offset")
		return fields.Err()
	})
	if rejected := (*client.ResponseError)(nil); errors.As(err, &rejected) && rejected.Code == remoting.QueryNotFound {
		return history.None, nil
	}
	return offset, err
}

func (r *retrier) commit(q client.Queue, offset int64) error {
	return r.with(q.Address(), func(ctx context.Context, b *client.Client) error {
		_, err := b.Call(ctx, offsetRequest(remoting.UpdateConsumerOffset, q).IntField("commitOffset", offset))
		return err
	})
}

// auditor reads the retrier's retry and dead-letter topics.
type auditor struct {
	*rocket
	next map[history.Queue]int64
}

func newAuditor(c *clients, number int) *auditor {
	return &auditor{newRocket(c, "audit", number), map[history.Queue]int64{}}
}

// audit reads all retry and dead-letter queues to their current ends.
func (a *auditor) audit() bool {
	var queues []client.Queue
	for _, name := range []string{retryTopic, deadTopic} {
		if !a.c.retry("listing the queues of "+name+" failed", func() error {
			of, err := a.queues(name)
			if rejected := (*client.ResponseError)(nil); errors.Is(err, errNoQueue) ||
				errors.As(err, &rejected) && rejected.Code == remoting.TopicNotExist {
				return nil // no message has failed
			}
			queues = append(queues, of...)
			return err
		}) {
			return false
		}
	}
	return !slices.ContainsFunc(queues, func(q client.Queue) bool { return !a.read(q) })
}

func (a *auditor) read(q client.Queue) bool {
	queue := history.Queue{Topic: q.Topic, Name: rocketQueueName(q)}
	if _, known := a.next[queue]; !known {
		a.c.w.log(a.name, history.Event{Op: history.Start, Queue: queue})
	}
	for more := true; more; {
		if !a.c.retry("reading a retry or dead-letter queue failed", func() error {
			page, err := a.pull(q, a.next[queue])
			for i := range page.Messages {
				m := &page.Messages[i]
				found := a.c.recordOf(m)
				a.c.markFound(found)
				a.c.w.log(a.name, history.Event{Op: history.Found, Queue: queue, Offset: m.Offset, Record: found})
				a.next[queue] = m.Offset + 1
			}
			more = len(page.Messages) > 0
			return err
		}) {
			return false
		}
	}
	return true
}

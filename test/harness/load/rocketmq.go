package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"

	"github.com/duolog/duolog/test/harness/history"
)

// senders is the number of goroutines per client, each sending synchronously.
const senders = 4

// rocketTimeout is short, because the RocketMQ client waits out the full timeout when its connection breaks.
const rocketTimeout = 250 * time.Millisecond

// instance returns a RocketMQ client's instance name. Clients with the same name in one process share a connection.
func (w *Workload) instance(name string) string { return fmt.Sprintf("%s#%d", w.name(name), w.number) }

// rocketOptions returns the options common to all RocketMQ producers, with retries disabled.
func (w *Workload) rocketOptions(name string) []producer.Option {
	return []producer.Option{
		producer.WithGroupName(w.name(name)), producer.WithNameServer(primitive.NamesrvAddr(w.cfg.NameServers)),
		producer.WithInstanceName(w.instance(name)), producer.WithRetry(0), producer.WithSendMsgTimeout(rocketTimeout),
	}
}

// rocketQueue names a queue as RocketMQ clients do.
func rocketQueue(q *primitive.MessageQueue) history.Queue {
	return history.Queue{Topic: q.Topic, Name: fmt.Sprintf("%s:%d", q.BrokerName, q.QueueId)}
}

// sendRocket starts a producer of normal messages.
func (w *Workload) sendRocket(name, topic string) error {
	return w.sendMessages(name, topic, func() time.Time { return time.Time{} })
}

// sendDelayed starts a producer of messages delayed by 0.5 to 2 seconds.
func (w *Workload) sendDelayed(name, topic string) error {
	return w.sendMessages(name, topic, func() time.Time {
		return time.Now().Add(500*time.Millisecond + rand.N(1500*time.Millisecond)).Truncate(time.Millisecond)
	})
}

// sendMessages starts a producer; due returns the next message's delivery time.
func (w *Workload) sendMessages(name, topic string, due func() time.Time) error {
	p, err := rocketmq.NewProducer(w.rocketOptions(name)...)
	if err != nil {
		return err
	}
	if err := p.Start(); err != nil {
		return err
	}
	s := w.sender(name, topic, history.Once)
	var sending sync.WaitGroup
	for range senders {
		sending.Go(func() {
			for ; !w.stopped(); s.pause() {
				w.sendOne(p, s, due())
			}
		})
	}
	w.producers.Go(func() {
		sending.Wait()
		_ = p.Shutdown() // all sends have completed
	})
	return nil
}

func (w *Workload) sendOne(p rocketmq.Producer, s *sender, due time.Time) {
	record := s.record(due)
	m := primitive.NewMessage(s.topic, body(record, w.cfg.MaxBytes)).WithKeys([]string{record.String()})
	if !due.IsZero() {
		m.WithDelayTimestamp(due)
	}
	ctx, cancel := context.WithTimeout(context.Background(), rocketTimeout)
	defer cancel()
	result, err := p.SendSync(ctx, m)
	switch {
	case err == nil && result.Status != primitive.SendOK:
		err = fmt.Errorf("status %d", result.Status)
		fallthrough
	case err != nil:
		s.failed(record, err)
	case !due.IsZero():
		w.expect(record)
		s.acked(record, history.Queue{}, history.None)
	default:
		s.acked(record, rocketQueue(result.MessageQueue), result.QueueOffset)
	}
}

// decisions is the transaction listener. It decides by record number, so that any producer of the group can respond to
// a check.
type decisions struct{ s *sender }

func (d decisions) state(key string) primitive.LocalTransactionState {
	if record, err := history.ParseRecord(key); err == nil && isWithdrawn(record) {
		return primitive.RollbackMessageState
	}
	return primitive.CommitMessageState
}

func isWithdrawn(r history.Record) bool { return r.Number%4 == 0 }

func (d decisions) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	record, err := history.ParseRecord(m.GetKeys())
	if err == nil && !isWithdrawn(record) {
		// the half message is stored, so it will be delivered even if this decision is lost
		d.s.w.expect(record)
		d.s.acked(record, history.Queue{}, history.None)
	}
	if record.Number%3 == 0 {
		return primitive.UnkonwnState // force a transaction check
	}
	return d.state(m.GetKeys())
}

func (d decisions) CheckLocalTransaction(m *primitive.MessageExt) primitive.LocalTransactionState {
	return d.state(m.GetKeys())
}

// sendTransactional starts a producer of transactional messages that rolls back every fourth one.
//
// A restarted broker learns of a producer from its next message or heartbeat, and heartbeats are 30 seconds apart.
// Until then the broker cannot check the last transactions, so a new producer of the group replaces the first one at
// the end.
func (w *Workload) sendTransactional(name, topic string) error {
	s := w.sender(name, topic, history.Once)
	start := func(instance string) (rocketmq.TransactionProducer, error) {
		p, err := rocketmq.NewTransactionProducer(decisions{s},
			append(w.rocketOptions(name), producer.WithInstanceName(w.instance(instance)))...)
		if err != nil {
			return nil, err
		}
		return p, p.Start()
	}
	p, err := start(name + "-1")
	if err != nil {
		return err
	}
	w.producers.Go(func() {
		for ; !w.stopped(); s.pause() {
			w.sendPrepared(p, s)
		}
		_ = p.Shutdown() // no sends are in flight
		second, err := start(name + "-2")
		if err != nil {
			w.problem("%s cannot restart: %w", s.client, err)
			return
		}
		for range w.cfg.Partitions { // registers the producer with all brokers
			w.sendPrepared(second, s)
		}
		w.others.Go(func() {
			<-w.end.Done()
			_ = second.Shutdown()
		})
	})
	return nil
}

func (w *Workload) sendPrepared(p rocketmq.TransactionProducer, s *sender) {
	record := s.record(time.Time{})
	if isWithdrawn(record) {
		w.log.Add(history.Event{Client: s.client, Op: history.Withdraw, Record: record})
	}
	m := primitive.NewMessage(s.topic, body(record, w.cfg.MaxBytes)).WithKeys([]string{record.String()})
	ctx, cancel := context.WithTimeout(context.Background(), rocketTimeout)
	defer cancel()
	if _, err := p.SendMessageInTransaction(ctx, m); err != nil {
		s.broken.Store(true)
		if !isWithdrawn(record) {
			s.failed(record, err)
		}
	}
}

// consumeRocket starts a push consumer. It reads queues in any order, and its commits are not observable.
//
// After a broken connection it may wait 30 seconds for the response to its last pull. To avoid that delay, a new member
// replaces it at the end.
func (w *Workload) consumeRocket(name, topic, member string) error {
	g := w.group(name, topic)
	first, err := w.startRocketMember(g, member+"-1")
	if err != nil {
		return err
	}
	stop := sync.OnceFunc(func() { _ = first.Shutdown() }) // all relevant events are logged
	g.replace = func() error {
		stop()
		second, err := w.startRocketMember(g, member+"-2")
		if err == nil {
			w.others.Go(func() {
				<-w.end.Done()
				_ = second.Shutdown()
			})
		}
		return err
	}
	w.others.Go(func() {
		<-w.end.Done()
		stop()
	})
	return nil
}

func (w *Workload) startRocketMember(g *group, member string) (rocketmq.PushConsumer, error) {
	client := w.name(member)
	w.log.Add(history.Event{Client: client, Op: history.Join, Group: g.name})
	c, err := rocketmq.NewPushConsumer(consumer.WithGroupName(g.name), consumer.WithInstance(w.instance(member)),
		consumer.WithNameServer(primitive.NamesrvAddr(w.cfg.NameServers)),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	if err != nil {
		return nil, err
	}
	take := func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		for _, m := range messages {
			q := rocketQueue(m.Queue)
			w.arrived(client, history.Read, q, m.QueueOffset, m.GetKeys(), m.Body)
			g.got(q, m.QueueOffset)
		}
		return consumer.ConsumeSuccess, nil
	}
	if err := c.Subscribe(g.topic, consumer.MessageSelector{}, take); err != nil {
		return nil, err
	}
	return c, c.Start()
}

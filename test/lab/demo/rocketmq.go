package demo

import (
	"context"
	"fmt"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"golang.org/x/sync/errgroup"
)

// senders is the number of goroutines that send synchronously.
const senders = 16

// settle is how long the groups keep consuming after the last expected message, to detect duplicates.
const settle = 200 * time.Millisecond

// consumePush reads the Kafka clients' topic with two groups of push consumers, one of which filters on a tag. It
// returns the number of messages that the filtering group received.
func consumePush(ctx context.Context, nameServer string) (kept int, err error) {
	written := map[string]int{"sarama": saramaRecords, "franz": franzRecords}
	billing := newGroupTally("billing", written, func(o order) bool { return o.tag() == wantedTag })
	groups := []struct {
		expression string
		reading    *groupTally
	}{{wantedTag, billing}, {"*", newGroupTally("audit", written, func(order) bool { return true })}}
	for _, g := range groups {
		c, err := startPush(nameServer, g.reading, g.expression)
		if err != nil {
			return 0, err
		}
		defer func() { _ = c.Shutdown() }() // all messages are already counted
	}
	for _, g := range groups {
		if err := g.reading.Await(ctx, len(g.reading.records)); err != nil {
			return 0, fmt.Errorf("group %s: %w", g.reading.group, err)
		}
	}
	select {
	case <-time.After(settle):
	case <-ctx.Done():
	}
	for _, g := range groups {
		if err := g.reading.result(); err != nil {
			return 0, err
		}
	}
	return len(billing.records), nil
}

func startPush(nameServer string, r *groupTally, expression string) (rocketmq.PushConsumer, error) {
	c, err := rocketmq.NewPushConsumer(
		consumer.WithGroupName(r.group),
		consumer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset),
		consumer.WithConsumeMessageBatchMaxSize(32),
	)
	if err != nil {
		return nil, err
	}
	selector := consumer.MessageSelector{Type: consumer.TAG, Expression: expression}
	err = c.Subscribe(orders, selector,
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				// the tally reports the error to the waiting goroutine
				_ = r.take(m.GetKeys(), m.Body, m.GetTags(), m.GetProperty)
			}
			return consumer.ConsumeSuccess, nil
		})
	if err != nil {
		return nil, err
	}
	return c, c.Start()
}

// produceRocketMQ sends synchronously. The first message creates the topic.
func produceRocketMQ(ctx context.Context, nameServer string) error {
	p, err := rocketmq.NewProducer(
		producer.WithGroupName("demo-producers"),
		producer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		producer.WithSendMsgTimeout(time.Minute), // a retry after a timeout on a busy machine would create a duplicate
	)
	if err != nil {
		return err
	}
	if err := p.Start(); err != nil {
		return err
	}
	defer func() { _ = p.Shutdown() }() // all messages are already acknowledged
	var group errgroup.Group
	for s := range senders {
		group.Go(func() error {
			for i := s; i < rocketmqMessages; i += senders {
				if err := send(ctx, p, order{"rocketmq", i}); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

func send(ctx context.Context, p rocketmq.Producer, o order) error {
	m := primitive.NewMessage(payments, o.body()).WithTag(o.tag()).WithKeys([]string{o.key()})
	for _, h := range o.headers() {
		m.WithProperty(h[0], h[1])
	}
	result, err := p.SendSync(ctx, m)
	if err != nil {
		return err
	}
	if result.Status != primitive.SendOK {
		return fmt.Errorf("send of %s returned status %d", o.key(), result.Status)
	}
	return nil
}

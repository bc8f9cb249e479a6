//go:build !race

package rocketmq

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/embedded"
)

// An unmodified push consumer receives a failed message again through its retry topic, until it succeeds or the message
// is dead-lettered.
func TestGoConsumerRetries(t *testing.T) {
	const retries = 2
	t.Parallel()
	n := embedded.Open(t, config.Options{RocketMQ: config.RocketMQOptions{DelayLevels: "1s"}})
	create(t, n, "T", 4)
	// Create the group first, because the client discovers a new retry topic only every twenty seconds.
	startConsumer(t, n, "rg", "first", "T", "*", newInbox()).stop()
	reader := dial(t, n)
	await := func(topic string) client.Queue {
		t.Helper()
		for {
			queues, err := reader.Queues(t.Context(), topic)
			if len(queues) == 1 {
				return queues[0]
			}
			if rejected := (*client.ResponseError)(nil); err != nil && !errors.As(err, &rejected) {
				t.Fatal(err)
			}
			runtime.Gosched()
		}
	}
	await("%RETRY%rg")
	p := startProducer(t, n)
	failed := newInbox()
	c, err := consumer.NewPushConsumer(consumer.WithNameServer([]string{n.NameServer}), consumer.WithGroupName("rg"),
		consumer.WithInstance("retrier of "+t.Name()), consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset),
		consumer.WithMaxReconsumeTimes(retries))
	must.OK(t, err)
	good := newInbox()
	err = c.Subscribe("T", consumer.MessageSelector{},
		func(ctx context.Context, msgs ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range msgs {
				if m.Topic != "T" {
					t.Errorf("a message comes from topic %s", m.Topic)
				}
				if m.GetTags() == "later" && m.ReconsumeTimes == 1 {
					return good.take(ctx, m)
				}
				_, _ = failed.take(ctx, m)
			}
			return consumer.ConsumeRetryLater, nil
		})
	if err == nil {
		err = c.Start()
	}
	must.OK(t, err)
	t.Cleanup(func() { _ = c.Shutdown() })
	all := bodies(0, 40)
	sendAll(t, p, "T", all, func(i int) string { return []string{"later", "never"}[i%2] })
	good.await(20)
	got := map[string]int{}
	letters := await("%DLQ%rg")
	for offset := int64(0); offset < 20; {
		dead, err := reader.Pull(t.Context(), letters,
			client.PullOptions{Offset: offset, Max: 32, Wait: 20 * time.Second})
		if rejected, ok := errors.AsType[*client.ResponseError](err); ok && offset == 0 &&
			rejected.Code == remoting.TopicNotExist {
			continue // a new topic has a route shortly before its queue is open
		}
		must.OK(t, err)
		for _, m := range dead.Messages {
			got[string(m.Body)]++
		}
		offset = dead.Next
	}
	for i, body := range all {
		if want := i % 2; got[body] != want {
			t.Errorf("%q is a dead letter %d times, want %d", body, got[body], want)
		}
	}
	if got, want := len(failed.await(20+20*(retries+1))), 20+20*(retries+1); got != want {
		t.Errorf("%d failures, want %d", got, want)
	}
}

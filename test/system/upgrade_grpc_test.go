//go:build upgrade

package system

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/test/harness/history"
)

const grpcTopic = "grpc-messages"

// grpcLoad runs a producer and a simple consumer of RocketMQ's gRPC client.
type grpcLoad struct {
	t        *testing.T
	received *history.Tally

	stopSending, stop context.CancelFunc
	sending, running  sync.WaitGroup
	acknowledged      []string // owned by the producer until sending is done
}

func startGRPCLoad(t *testing.T, address string) *grpcLoad {
	t.Helper()
	// set globally: the clients' goroutines outlive the clients
	must.OK(t, os.Setenv("rocketmq.client.logRoot", t.ArtifactDir()))
	must.OK(t, os.Setenv("rocketmq.client.logLevel", "error"))
	rmq.ResetLogger()
	config := &rmq.Config{Endpoint: address, ConsumerGroup: "grpc-group", Credentials: &credentials.SessionCredentials{}}
	producer, err := rmq.NewProducer(config, rmq.WithTopics(grpcTopic))
	must.OK(t, err)
	must.OK(t, producer.Start())
	consumer, err := rmq.NewSimpleConsumer(config, rmq.WithSimpleAwaitDuration(time.Second),
		rmq.WithSimpleSubscriptionExpressions(map[string]*rmq.FilterExpression{grpcTopic: rmq.SUB_ALL}))
	must.OK(t, err)
	must.OK(t, consumer.Start())

	l := &grpcLoad{t: t, received: history.NewTally()}
	ctx, stop := context.WithCancel(t.Context())
	sending, stopSending := context.WithCancel(ctx)
	l.stop, l.stopSending = stop, stopSending
	l.sending.Go(func() {
		defer func() { _ = producer.GracefulStop() }() // fails if its node is down
		l.send(sending, producer)
	})
	l.running.Go(func() {
		defer func() { _ = consumer.GracefulStop() }() // fails if its node is down
		l.receive(ctx, consumer)
	})
	t.Cleanup(func() {
		l.sending.Wait()
		l.running.Wait()
	})
	return l
}

const grpcPause = 50 * time.Millisecond

func (l *grpcLoad) send(ctx context.Context, producer rmq.Producer) {
	number := 0
	for range ticks.Every(ctx, grpcPause) {
		number++
		body := fmt.Sprint(number)
		if _, err := producer.Send(ctx, &rmq.Message{Topic: grpcTopic, Body: []byte(body)}); err == nil {
			l.acknowledged = append(l.acknowledged, body)
		}
	}
}

func (l *grpcLoad) receive(ctx context.Context, consumer rmq.SimpleConsumer) {
	for range ticks.Every(ctx, grpcPause) {
		messages, _ := consumer.Receive(ctx, 32, 10*time.Second) // fails while a node is down, and without messages
		for _, m := range messages {
			l.received.Got(string(m.GetBody()))
			_ = consumer.Ack(ctx, m) // on error, the message is delivered again
		}
	}
}

// awaitFlow waits until the consumer has received more messages.
func (l *grpcLoad) awaitFlow(ctx context.Context) {
	l.t.Helper()
	must.OK(l.t, l.received.Await(ctx, l.received.Records()+10))
}

// finish checks that the consumer receives every acknowledged message.
func (l *grpcLoad) finish(ctx context.Context) {
	l.t.Helper()
	l.stopSending()
	l.sending.Wait()
	for _, body := range l.acknowledged {
		eventually(ctx, l.t, "gRPC message "+body+" is received", func() bool { return l.received.Times(body) > 0 })
	}
	l.stop()
	l.running.Wait()
	l.t.Logf("gRPC: %d messages acknowledged and received, %d duplicates", len(l.acknowledged), l.received.Again())
}

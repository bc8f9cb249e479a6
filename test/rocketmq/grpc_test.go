//go:build !race

package rocketmq

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// grpcTimeout replaces the client's 3 s timeout, after which it would resend.
const grpcTimeout = 30 * time.Second

// grpcNode runs a broker for RocketMQ's gRPC clients, which connect over TLS.
func grpcNode(t *testing.T, options ...config.Options) (*embedded.Broker, *rmq.Config) {
	t.Helper()
	// set globally: the clients' goroutines outlive the clients
	must.OK(t, os.Setenv("rocketmq.client.logRoot", t.TempDir()))
	must.OK(t, os.Setenv("rocketmq.client.logLevel", "error"))
	rmq.ResetLogger()
	n := embedded.Open(t, append(options, config.Options{})[0])
	return n, &rmq.Config{Endpoint: n.GRPC, ConsumerGroup: "cg", Credentials: &credentials.SessionCredentials{}}
}

// setMessageType sets a topic's message type.
func setMessageType(t *testing.T, n *embedded.Broker, topic, kind string) {
	t.Helper()
	kafka, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka))
	must.OK(t, err)
	defer kafka.Close()
	set := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "message.type", Value: &kind}}
	altered, err := kadm.NewClient(kafka).AlterTopicConfigs(t.Context(), set, topic)
	must.OK(t, errors.Join(err, altered[0].Err))
}

func setOrderly(t *testing.T, n *embedded.Broker, group string) {
	t.Helper()
	kafka, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka))
	must.OK(t, err)
	defer kafka.Close()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "consume.orderly.enable", Value: kmsg.StringPtr("true")},
		},
	}}
	response, err := request.RequestWith(t.Context(), kafka)
	must.OK(t, err)
	must.OK(t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

func grpcProducer(t *testing.T, to *rmq.Config, topic string, options ...rmq.ProducerOption) rmq.Producer {
	t.Helper()
	p, err := rmq.NewProducer(to, append(options, rmq.WithTopics(topic))...)
	must.OK(t, err)
	p.SetRequestTimeout(grpcTimeout)
	must.OK(t, p.Start())
	t.Cleanup(func() { _ = p.GracefulStop() })
	return p
}

func grpcConsumer(t *testing.T, to *rmq.Config, topic string, filter *rmq.FilterExpression) rmq.SimpleConsumer {
	t.Helper()
	c, err := rmq.NewSimpleConsumer(to, rmq.WithSimpleAwaitDuration(5*time.Second),
		rmq.WithSimpleSubscriptionExpressions(map[string]*rmq.FilterExpression{topic: filter}))
	must.OK(t, err)
	c.SetRequestTimeout(grpcTimeout)
	must.OK(t, c.Start())
	t.Cleanup(func() { _ = c.GracefulStop() })
	return c
}

// receive returns at least count messages.
func receive(t *testing.T, c rmq.SimpleConsumer, count int) (all []*rmq.MessageView) {
	t.Helper()
	for len(all) < count {
		got, err := c.Receive(t.Context(), 16, time.Hour)
		var none *rmq.ErrRpcStatus
		if errors.As(err, &none) && none.Code == int32(v2.Code_MESSAGE_NOT_FOUND) {
			continue
		}
		must.OK(t, err)
		all = append(all, got...)
	}
	return all
}

// A simple consumer receives the messages that match its tag, and unacknowledged messages are redelivered.
func TestGRPCSimpleConsumer(t *testing.T) {
	n, to := grpcNode(t)
	create(t, n, "T", 4)
	p := grpcProducer(t, to, "T")
	for i := range 10 {
		m := &rmq.Message{Topic: "T", Body: fmt.Appendf(nil, "message %d", i)}
		m.SetTag([]string{"even", "odd"}[i%2])
		m.SetKeys("k", fmt.Sprint("key-", i))
		m.AddProperty("colour", "grün")
		sent, err := p.Send(t.Context(), m)
		if err != nil || len(sent) != 1 || sent[0].MessageID == "" {
			t.Fatal(sent, err)
		}
	}
	c := grpcConsumer(t, to, "T", rmq.NewFilterExpression("odd"))
	got := receive(t, c, 5)
	var seen []string
	for _, m := range got {
		seen = append(seen, string(m.GetBody()))
		if *m.GetTag() != "odd" || len(m.GetKeys()) != 2 || m.GetProperties()["colour"] != "grün" ||
			len(m.GetProperties()) != 1 || m.GetDeliveryAttempt() != 1 {
			t.Errorf("%v has tag %v, keys %v, properties %v, attempt %d", m.GetMessageId(), m.GetTag(), m.GetKeys(),
				m.GetProperties(), m.GetDeliveryAttempt())
		}
	}
	slices.Sort(seen)
	if fmt.Sprint(seen) != "[message 1 message 3 message 5 message 7 message 9]" {
		t.Errorf("%v came", seen)
	}
	for _, m := range got[1:] {
		must.OK(t, c.Ack(t.Context(), m))
	}
	must.OK(t, c.ChangeInvisibleDuration(got[0], time.Millisecond))
	again := receive(t, c, 1)
	if len(again) != 1 || string(again[0].GetBody()) != string(got[0].GetBody()) || again[0].GetDeliveryAttempt() != 2 {
		t.Fatalf("%d messages were redelivered, attempt %d", len(again), again[0].GetDeliveryAttempt())
	}
	if err := c.ChangeInvisibleDuration(got[0], time.Minute); err == nil { // Ack does not report errors
		t.Error("the lease of a redelivered message was extended with a stale handle")
	}
	must.OK(t, c.Ack(t.Context(), again[0]))
}

// A stopping node does not wait for connected clients. They reconnect after the restart and keep their leases.
func TestGRPCClientsOverARestart(t *testing.T) {
	n, to := grpcNode(t, config.Options{DrainTimeout: time.Hour}) // a node that waited would hang the test
	create(t, n, "T", 1)
	p, c := grpcProducer(t, to, "T"), grpcConsumer(t, to, "T", rmq.SUB_ALL)
	send := func(body string) {
		t.Helper()
		for { // until the client has reconnected
			if _, err := p.Send(t.Context(), &rmq.Message{Topic: "T", Body: []byte(body)}); err == nil {
				return
			}
		}
	}
	send("before")
	had := receive(t, c, 1)[0]
	n.Restart()
	send("after")
	for {
		got, err := c.Receive(t.Context(), 16, time.Hour)
		if err != nil {
			continue
		}
		if slices.ContainsFunc(got, func(m *rmq.MessageView) bool { return string(m.GetBody()) != "after" }) {
			// it may have been sent twice
			t.Errorf("%v came", got)
		}
		must.OK(t, c.ChangeInvisibleDuration(had, time.Minute)) // the consumer is connected again
		return
	}
}

// A message that a push consumer fails to consume is redelivered.
func TestGRPCPushConsumer(t *testing.T) {
	n, to := grpcNode(t)
	create(t, n, "T", 4)
	p := grpcProducer(t, to, "T")
	var mu sync.Mutex
	times, done := map[string]int{}, make(chan string, 16)
	c, err := rmq.NewPushConsumer(to, rmq.WithPushAwaitDuration(5*time.Second),
		rmq.WithPushSubscriptionExpressions(map[string]*rmq.FilterExpression{"T": rmq.SUB_ALL}),
		rmq.WithPushMessageListener(&rmq.FuncMessageListener{Consume: func(m *rmq.MessageView) rmq.ConsumerResult {
			mu.Lock()
			defer mu.Unlock()
			body := string(m.GetBody())
			times[body]++
			if body == "bad" && times[body] == 1 {
				return rmq.FAILURE
			}
			done <- body
			return rmq.SUCCESS
		}}))
	must.OK(t, err)
	c.SetRequestTimeout(grpcTimeout)
	must.OK(t, c.Start())
	t.Cleanup(func() { _ = c.GracefulStop() })
	for _, body := range []string{"good", "bad"} {
		_, err := p.Send(t.Context(), &rmq.Message{Topic: "T", Body: []byte(body)})
		must.OK(t, err)
	}
	got := []string{<-done, <-done}
	mu.Lock()
	defer mu.Unlock()
	slices.Sort(got)
	if fmt.Sprint(got, times) != "[bad good] map[bad:2 good:1]" {
		t.Errorf("%v came, so often: %v", got, times)
	}
}

// A producer gets a transaction check for a transaction that it has not ended.
func TestGRPCTransactions(t *testing.T) {
	n, to := grpcNode(t)
	create(t, n, "T", 1)
	setMessageType(t, n, "T", "TRANSACTION")
	p := grpcProducer(t, to, "T",
		rmq.WithTransactionChecker(&rmq.TransactionChecker{Check: func(m *rmq.MessageView) rmq.TransactionResolution {
			if string(m.GetBody()) == "asked" {
				return rmq.COMMIT
			}
			return rmq.ROLLBACK
		}}))
	for _, body := range []string{"committed", "rolled back", "asked", "given up"} {
		transaction := p.BeginTransaction()
		_, err := p.SendWithTransaction(context.Background(), &rmq.Message{Topic: "T", Body: []byte(body)}, transaction)
		must.OK(t, err)
		switch body {
		case "committed":
			must.OK(t, transaction.Commit())
		case "rolled back":
			must.OK(t, transaction.RollBack())
		}
	}
	c := grpcConsumer(t, to, "T", rmq.SUB_ALL)
	var seen []string
	for _, m := range receive(t, c, 2) {
		seen = append(seen, string(m.GetBody()))
		must.OK(t, c.Ack(t.Context(), m))
	}
	slices.Sort(seen)
	if fmt.Sprint(seen) != "[asked committed]" {
		t.Errorf("%v came", seen)
	}
}

// Where signatures are required, clients that sign with a user's name and password are served.
func TestGRPCSignatures(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	must.OK(t, os.WriteFile(key, []byte("the key of this test"), 0o600))
	n, to := grpcNode(t,
		config.Options{
			DataDir:  t.TempDir(),
			Security: config.SecurityOptions{Signatures: config.Signatures{Required: true, KeyFile: key}},
		})
	addSigner(t, n.Kafka, "shop", "pencil")
	for secret, served := range map[string]bool{"pencil": true, "pen": false, "": false} {
		signing := *to
		signing.Credentials = &credentials.SessionCredentials{AccessKey: "shop", AccessSecret: secret}
		p, err := rmq.NewProducer(&signing, rmq.WithTopics("T"))
		must.OK(t, err)
		p.SetRequestTimeout(grpcTimeout)
		err = p.Start()
		if err == nil {
			_, err = p.Send(t.Context(), &rmq.Message{Topic: "T", Body: []byte("x")})
			_ = p.GracefulStop()
		}
		if (err == nil) != served {
			t.Errorf("with the secret %q: %v", secret, err)
		}
	}
}

// Requests for lite topics are rejected with an explanation.
func TestGRPCLiteTopics(t *testing.T) {
	n, _ := grpcNode(t)
	conn, err := grpc.NewClient(n.GRPC, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must.OK(t, err)
	defer func() { _ = conn.Close() }()
	ctx := metadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", "test")
	lite := &v2.SendMessageRequest{
		Messages: []*v2.Message{
			{Topic: &v2.Resource{Name: "T"}, SystemProperties: &v2.SystemProperties{MessageType: 5}},
		},
	}
	for _, call := range []string{"SendMessage", "SyncLiteSubscription"} {
		var response v2.SendMessageResponse
		must.OK(t, conn.Invoke(ctx, "/apache.rocketmq.v2.MessagingService/"+call, lite, &response))
		if s := response.GetStatus(); s.GetCode() != v2.Code_NOT_IMPLEMENTED ||
			!strings.Contains(s.GetMessage(), "lite topics are not supported") {
			t.Errorf("%s: %v", call, s)
		}
	}
}

// An unacknowledged message blocks its message group, but not other groups in the same queue.
func TestGRPCMessageGroupsShareAQueue(t *testing.T) {
	n, to := grpcNode(t)
	create(t, n, "T", 1)
	setMessageType(t, n, "T", "FIFO")
	setOrderly(t, n, to.ConsumerGroup)
	p, slow, other := grpcProducer(t, to, "T"), grpcConsumer(t, to, "T", rmq.SUB_ALL),
		grpcConsumer(t, to, "T", rmq.SUB_ALL)
	send := func(group, step string) {
		t.Helper()
		m := &rmq.Message{Topic: "T", Body: []byte(group + " " + step)}
		m.SetMessageGroup(group)
		_, err := p.Send(t.Context(), m)
		must.OK(t, err)
	}
	gets := func(c rmq.SimpleConsumer, want string) *rmq.MessageView {
		t.Helper()
		got := receive(t, c, 1)
		if len(got) != 1 || string(got[0].GetBody()) != want || got[0].GetDeliveryAttempt() != 1 {
			t.Fatalf("%d messages came, first %q in attempt %d; want %q", len(got), got[0].GetBody(),
				got[0].GetDeliveryAttempt(), want)
		}
		return got[0]
	}
	send("order-1", "opened")
	kept := gets(slow, "order-1 opened")
	send("order-1", "paid")
	for _, step := range []string{"opened", "paid"} {
		send("order-2", step)
		must.OK(t, other.Ack(t.Context(), gets(other, "order-2 "+step)))
	}
	must.OK(t, slow.Ack(t.Context(), kept))
	gets(other, "order-1 paid")
}

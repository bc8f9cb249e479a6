//go:build !race

// The RocketMQ client has data races of its own, which the race detector would report as ours.

package system

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

// localDatabase is a transaction listener that decides either immediately or on a transaction check.
type localDatabase struct{}

var states = map[string]primitive.LocalTransactionState{
	"committed": primitive.CommitMessageState, "rolled back": primitive.RollbackMessageState,
	"last": primitive.CommitMessageState,
}

func (localDatabase) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	if state, ok := states[string(m.Body)]; ok {
		return state
	}
	return primitive.UnkonwnState
}

func (localDatabase) CheckLocalTransaction(m *primitive.MessageExt) primitive.LocalTransactionState {
	if state, ok := states[string(m.Body)]; ok { // its one-way decision was lost with the node
		return state
	}
	if string(m.Body) == "failed, when asked" {
		return primitive.RollbackMessageState
	}
	return primitive.CommitMessageState
}

// sendPrepared sends messages with a new producer of the group.
func sendPrepared(t *testing.T, nameServer, instance string, bodies ...string) {
	t.Helper()
	p, err := rocketmq.NewTransactionProducer(localDatabase{},
		producer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		producer.WithGroupName("orderers"), producer.WithInstanceName(instance),
		producer.WithSendMsgTimeout(time.Minute))
	must.OK(t, err)
	must.OK(t, p.Start())
	t.Cleanup(func() { _ = p.Shutdown() })
	for _, body := range bodies {
		if _, err := p.SendMessageInTransaction(t.Context(), primitive.NewMessage(topic, []byte(body))); err != nil {
			t.Fatal(err)
		}
	}
}

// TestHalfMessagesSurviveCrash sends half messages without a decision, kills the node, and has another producer of the
// group respond to the transaction checks.
func TestHalfMessagesSurviveCrash(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n := start(ctx, t, node.Options{DataDir: t.TempDir(), Args: []string{
		"--rocketmq-transaction-timeout-ms=100", "--rocketmq-transaction-check-interval-ms=500",
		"--rocketmq-transaction-check-max=1000",
	}})
	sendPrepared(t, n.NameServer, "before", "committed", "rolled back")
	sendPrepared(t, n.NameServer, "before too", "known, when asked", "failed, when asked")
	n.Kill()
	n = start(ctx, t, n.Again())
	sendPrepared(t, n.NameServer, "after", "last")

	want := []string{"committed", "known, when asked", "last"}
	if got := byKafka(ctx, t, n.Kafka, len(want)); !slices.Equal(got, want) {
		t.Errorf("a Kafka consumer reads %q, want %q", got, want)
	}
	if got := byRocketMQ(ctx, t, n.NameServer, len(want)); !slices.Equal(got, want) {
		t.Errorf("a RocketMQ consumer reads %q, want %q", got, want)
	}
}

func byKafka(ctx context.Context, t *testing.T, address string, count int) (bodies []string) {
	t.Helper()
	c := connect(t, []string{address}, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for len(bodies) < count {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err, bodies)
		}
		fetches.EachRecord(func(r *kgo.Record) { bodies = append(bodies, string(r.Value)) })
	}
	slices.Sort(bodies)
	return bodies
}

func byRocketMQ(ctx context.Context, t *testing.T, nameServer string, count int) (bodies []string) {
	t.Helper()
	got := make(chan string, 100)
	c := consumeRocketMQ(t, nameServer, group, func(m *primitive.MessageExt) { got <- string(m.Body) })
	defer func() { _ = c.Shutdown() }()
	for len(bodies) < count {
		select {
		case body := <-got:
			bodies = append(bodies, body)
		case <-ctx.Done():
			t.Fatal(ctx.Err(), bodies)
		}
	}
	slices.Sort(bodies)
	return bodies
}

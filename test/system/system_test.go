package system

import (
	"context"
	"flag"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/rlog"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

var seed = flag.Uint64("seed", 0, "random seed; 0 lets each test choose")

// asConsumer is the main function when a test starts this binary as a consumer. It is nil under the race detector.
var asConsumer func()

func TestMain(m *testing.M) {
	rlog.SetLogLevel("fatal") // the RocketMQ client is verbose
	if asConsumer != nil {
		asConsumer()
	}
	node.Main(m)
}

const (
	topic = "orders"
	group = "billing"

	// testTimeout aborts hung tests. It is generous for busy machines.
	testTimeout = 5 * time.Minute
)

// start runs a node until the test ends.
func start(ctx context.Context, t *testing.T, o node.Options) *node.Node {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	return startAll(ctx, t, []node.Options{o})[0]
}

// startAll is like start, for nodes that must start together.
func startAll(ctx context.Context, t *testing.T, all []node.Options) []*node.Node {
	t.Helper()
	nodes, err := node.StartAll(ctx, all)
	must.OK(t, err)
	t.Cleanup(func() {
		killAll(nodes)
		for _, n := range nodes {
			if t.Failed() {
				t.Logf("log of process %d:\n%s", n.PID(), n.Log())
			}
		}
	})
	return nodes
}

func killAll(nodes []*node.Node) {
	for _, n := range nodes {
		n.Kill()
	}
}

// kafkaOf returns the Kafka addresses of the nodes that have one.
func kafkaOf(nodes []*node.Node) (all []string) {
	for _, n := range nodes {
		if n.Kafka != "" {
			all = append(all, n.Kafka)
		}
	}
	return all
}

// connect creates a client that is closed when the test ends. It produces to topic by default.
func connect(t *testing.T, kafka []string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(kafka...), kgo.DefaultProduceTopic(topic)},
		options...)...)
	must.OK(t, err)
	t.Cleanup(client.Close)
	return client
}

// consumeRocketMQ starts a push consumer at the topic's first message. take is called concurrently.
func consumeRocketMQ(
	t *testing.T, nameServer, group string, take func(*primitive.MessageExt), options ...consumer.Option,
) rocketmq.PushConsumer {
	t.Helper()
	c, err := rocketmq.NewPushConsumer(append(options, consumer.WithGroupName(group),
		consumer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))...)
	must.OK(t, err)
	must.OK(t, c.Subscribe(topic, consumer.MessageSelector{},
		func(_ context.Context, all ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range all {
				take(m)
			}
			return consumer.ConsumeSuccess, nil
		}))
	must.OK(t, c.Start())
	return c
}

// eventually polls until a condition holds.
func eventually(ctx context.Context, t *testing.T, description string, is func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for !is() {
		select {
		case <-again.C:
		case <-ctx.Done():
			t.Fatalf("%s: that did not come about", description)
		}
	}
}

// duolog runs a command of the binary and returns its output.
func duolog(t *testing.T, args ...string) []byte {
	t.Helper()
	var said strings.Builder
	cmd := exec.Command(node.Binary, args...)
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("duolog %s: %v: %s%s", strings.Join(args, " "), err, out, &said)
	}
	return out
}

// metric returns the value of a node's unlabeled metric.
func metric(t *testing.T, address, name string) float64 {
	t.Helper()
	values, err := node.Metrics(t.Context(), address, name)
	must.OK(t, err)
	return values[0]
}

// finish stops a workload and checks its history.
func finish(ctx context.Context, t *testing.T, clients *load.Workload) {
	t.Helper()
	report, err := clients.Finish(ctx)
	if err != nil {
		t.Error(err)
	}
	if report != nil {
		if err := report.Print(t.Output()); err != nil || !report.OK() {
			t.Error("the history is inconsistent", err)
		}
	}
}

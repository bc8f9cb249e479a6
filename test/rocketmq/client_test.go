//go:build !race

package rocketmq

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/embedded"
)

func TestMain(m *testing.M) {
	rlog.SetLogLevel("fatal") // the client logs to standard error
	os.Exit(m.Run())
}

// dial connects duolog's own client, for operations that the clients under test lack. It is closed when the test ends.
func dial(t *testing.T, n *embedded.Broker) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), n.NameServer)
	must.OK(t, err)
	t.Cleanup(func() { _ = c.Close() }) // no requests are pending
	return c
}

func create(t *testing.T, n *embedded.Broker, topic string, queues int) {
	t.Helper()
	must.OK(t, dial(t, n).CreateTopic(t.Context(), topic, queues))
}

type goProducer interface {
	Start() error
	Shutdown() error
	SendSync(ctx context.Context, msgs ...*primitive.Message) (*primitive.SendResult, error)
	SendAsync(
		ctx context.Context, f func(context.Context, *primitive.SendResult, error), msgs ...*primitive.Message,
	) error
	SendOneWay(ctx context.Context, msgs ...*primitive.Message) error
}

// startProducer starts an unmodified rocketmq-client-go producer configured with only the name server's address.
func startProducer(t *testing.T, n *embedded.Broker) goProducer {
	t.Helper()
	p, err := producer.NewDefaultProducer(producer.WithNameServer([]string{n.NameServer}), producer.WithGroupName("pg"),
		producer.WithInstanceName("producer of "+t.Name()),
		producer.WithQueueSelector(producer.NewRoundRobinQueueSelector()),
		producer.WithSendMsgTimeout(time.Minute))
	must.OK(t, err)
	must.OK(t, p.Start())
	t.Cleanup(func() { _ = p.Shutdown() })
	return p
}

// inbox collects consumed messages.
type inbox struct {
	mu   sync.Mutex
	got  map[string]int // by body
	all  []*primitive.MessageExt
	more chan struct{}
}

func newInbox() *inbox { return &inbox{got: map[string]int{}, more: make(chan struct{}, 1)} }

func (b *inbox) take(_ context.Context, msgs ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range msgs {
		b.got[string(m.Body)]++
		b.all = append(b.all, m)
	}
	select {
	case b.more <- struct{}{}:
	default:
	}
	return consumer.ConsumeSuccess, nil
}

// await waits until the given number of messages has arrived.
func (b *inbox) await(want int) []*primitive.MessageExt {
	for {
		b.mu.Lock()
		if len(b.all) >= want {
			defer b.mu.Unlock()
			return b.all
		}
		b.mu.Unlock()
		<-b.more
	}
}

// awaitDistinct waits until the given number of different messages has arrived.
func (b *inbox) awaitDistinct(want int) {
	for {
		b.mu.Lock()
		distinct := len(b.got)
		b.mu.Unlock()
		if distinct >= want {
			return
		}
		<-b.more
	}
}

func (b *inbox) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.got, b.all = map[string]int{}, nil
}

// once checks that each body arrived exactly once and that nothing else arrived.
func (b *inbox) once(t *testing.T, bodies ...string) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, body := range bodies {
		if b.got[body] != 1 {
			t.Errorf("%q came %d times", body, b.got[body])
		}
	}
	if len(b.got) != len(bodies) {
		t.Errorf("%d different messages came, want %d", len(b.got), len(bodies))
	}
}

// startConsumer starts an unmodified push consumer.
func startConsumer(
	t *testing.T, n *embedded.Broker, group, name, topic, tags string, b *inbox, options ...consumer.Option,
) *goConsumer {
	t.Helper()
	return startConsumerOf(t, n, group, name, topic, consumer.MessageSelector{Type: consumer.TAG, Expression: tags}, b,
		options...)
}

func startConsumerOf(
	t *testing.T, n *embedded.Broker, group, name, topic string, selector consumer.MessageSelector, b *inbox,
	options ...consumer.Option,
) *goConsumer {
	t.Helper()
	options = append([]consumer.Option{
		consumer.WithNameServer([]string{n.NameServer}), consumer.WithGroupName(group),
		consumer.WithInstance(name + " of " + t.Name()),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset),
	}, options...)
	c, err := consumer.NewPushConsumer(options...)
	must.OK(t, err)
	must.OK(t, c.Subscribe(topic, selector, b.take))
	must.OK(t, c.Start())
	g := &goConsumer{t: t, lag: c.GetOffsetDiffMap, shutdown: c.Shutdown}
	t.Cleanup(g.stop)
	return g
}

// goConsumer is a running consumer.
type goConsumer struct {
	t        *testing.T
	lag      func() map[string]int64
	shutdown func() error
	once     sync.Once
}

// settle waits until the client has marked all received messages as consumed. On shutdown it would commit unmarked
// messages as unconsumed.
func (c *goConsumer) settle(topic string) {
	for c.lag()[topic] != 0 {
		runtime.Gosched()
	}
}

func (c *goConsumer) stop() {
	c.once.Do(func() {
		if err := c.shutdown(); err != nil {
			c.t.Error(err)
		}
	})
}

func bodies(from, to int) []string {
	var list []string
	for i := from; i < to; i++ {
		list = append(list, fmt.Sprintf("message %d", i))
	}
	return list
}

func sendAll(t *testing.T, p goProducer, topic string, list []string, tag func(i int) string) {
	t.Helper()
	for i, body := range list {
		m := primitive.NewMessage(topic, []byte(body)).WithKeys([]string{"key", fmt.Sprint(i)})
		if tag != nil {
			m.WithTag(tag(i))
		}
		if _, err := p.SendSync(context.Background(), m); err != nil {
			t.Fatal(err)
		}
	}
}

// A producer's first message creates the topic. Sync, async, one-way and batch sends all arrive.
func TestGoProducer(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	p := startProducer(t, n)
	ctx := context.Background()
	m := primitive.NewMessage("fresh", []byte("sync"))
	result, err := p.SendSync(ctx, m)
	if err != nil || result.Status != primitive.SendOK {
		t.Fatalf("%v, %v", result, err)
	}
	if host, _, err := rocketfmt.ParseOffsetMessageID(result.OffsetMsgID); err != nil || host.String() != n.RocketMQ ||
		result.TransactionID != result.MsgID || result.RegionID != "DefaultRegion" || !result.TraceOn {
		t.Errorf("result is %+v, host %v, %v", result, host, err)
	}
	done := make(chan error, 1)
	err = p.SendAsync(ctx, func(_ context.Context, r *primitive.SendResult, err error) {
		done <- err
	}, primitive.NewMessage("fresh", []byte("async")))
	must.OK(t, err)
	must.OK(t, <-done)
	must.OK(t, p.SendOneWay(ctx, primitive.NewMessage("fresh", []byte("one-way"))))
	result, err = p.SendSync(ctx, primitive.NewMessage("fresh", []byte("batch 1")),
		primitive.NewMessage("fresh", []byte("batch 2")))
	if err != nil || strings.Count(result.OffsetMsgID, ",") != 1 {
		t.Fatalf("%+v, %v", result, err)
	}
	long := strings.Repeat("compressed by the client ", 1000)
	if _, err := p.SendSync(ctx, primitive.NewMessage("fresh", []byte(long))); err != nil {
		t.Fatal(err)
	}
	b := newInbox()
	startConsumer(t, n, "cg", "c", "fresh", "*", b)
	b.await(6)
	b.once(t, "sync", "async", "one-way", "batch 1", "batch 2", long)
}

func TestGoProducerWithoutAutoCreate(t *testing.T) {
	n := embedded.Open(t, config.Options{RocketMQ: config.RocketMQOptions{NoAutoCreate: true}})
	p := startProducer(t, n)
	if _, err := p.SendSync(context.Background(), primitive.NewMessage("nothing", []byte("x"))); err == nil {
		t.Error("a message to a topic that does not exist was taken")
	}
}

// A push consumer receives each message with a subscribed tag once, with the producer's fields intact.
func TestGoPushConsumerByTag(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	create(t, n, "T", 8)
	p := startProducer(t, n)
	b := newInbox()
	startConsumer(t, n, "cg", "c", "T", "a || ü", b)
	list := bodies(0, 300)
	tags := []string{"a", "b", "ü"}
	sendAll(t, p, "T", list, func(i int) string { return tags[i%3] })
	var want []string
	for i, body := range list {
		if i%3 != 1 {
			want = append(want, body)
		}
	}
	for _, m := range b.await(len(want)) {
		var i int
		_, _ = fmt.Sscanf(string(m.Body), "message %d", &i)
		if m.GetTags() != tags[i%3] || m.GetKeys() != fmt.Sprintf("key %d", i) || m.Topic != "T" ||
			m.StoreHost != n.RocketMQ ||
			m.MsgId != m.GetProperty("UNIQ_KEY") || m.GetProperty("CLUSTER") != "duolog" {
			t.Errorf("message is %v", m)
		}
	}
	b.once(t, want...)
}

// A push consumer receives the messages that match its expression, whichever protocol wrote them.
func TestGoPushConsumerBySQL(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	create(t, n, "T", 4)
	p := startProducer(t, n)
	b := newInbox()
	startConsumerOf(t, n, "cg", "c", "T",
		consumer.MessageSelector{Type: consumer.SQL92, Expression: "region IN ('eu', 'us') AND amount >= 40"}, b)
	kafka, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.DefaultProduceTopic("T"))
	must.OK(t, err)
	t.Cleanup(kafka.Close)
	var want []string
	regions := []string{"eu", "asia", "us"}
	for i, body := range bodies(0, 90) {
		region, amount := regions[i%3], fmt.Sprint(i)
		if i%2 == 0 {
			m := primitive.NewMessage("T", []byte(body))
			m.WithProperties(map[string]string{"region": region, "amount": amount})
			_, err = p.SendSync(t.Context(), m)
		} else {
			err = kafka.ProduceSync(t.Context(), &kgo.Record{Value: []byte(body), Headers: []kgo.RecordHeader{
				{Key: "region", Value: []byte(region)}, {Key: "amount", Value: []byte(amount)},
			}}).FirstErr()
		}
		must.OK(t, err)
		if region != "asia" && i >= 40 {
			want = append(want, body)
		}
	}
	b.await(len(want))
	b.once(t, want...)
}

// recordingStrategy is the default allocation strategy, and records each client's latest queue count for a topic.
type recordingStrategy struct {
	mu      sync.Mutex
	queues  map[string]int
	changed chan struct{}
}

func (r *recordingStrategy) allocate(
	group, client string, queues []*primitive.MessageQueue, clients []string,
) []*primitive.MessageQueue {
	mine := consumer.AllocateByAveragely(group, client, queues, clients)
	if len(queues) == 0 || queues[0].Topic != "T" {
		return mine
	}
	r.mu.Lock()
	r.queues[client] = len(mine)
	r.mu.Unlock()
	select {
	case r.changed <- struct{}{}:
	default:
	}
	return mine
}

// await waits until the given number of clients share all queues, with counts that differ by at most one.
func (r *recordingStrategy) await(clients, queues int) {
	for {
		r.mu.Lock()
		sum, low, high := 0, queues, 0
		for _, n := range r.queues {
			sum, low, high = sum+n, min(low, n), max(high, n)
		}
		fair := len(r.queues) == clients && sum == queues && high-low <= 1
		r.mu.Unlock()
		if fair {
			return
		}
		<-r.changed
	}
}

func (r *recordingStrategy) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queues = map[string]int{}
}

// Three members share eight queues 3/3/2, two share them 4/4 and resume where the third stopped.
func TestGoConsumersShare(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	create(t, n, "T", 8)
	p := startProducer(t, n)
	b := newInbox()
	r := &recordingStrategy{queues: map[string]int{}, changed: make(chan struct{}, 1)}
	var members []*goConsumer
	for i := range 3 {
		members = append(members,
			startConsumer(t, n, "cg", fmt.Sprint("member ", i), "T", "*", b, consumer.WithStrategy(r.allocate)))
	}
	r.await(3, 8)
	sendAll(t, p, "T", bodies(0, 80), nil)
	// The strategy runs before a member drops its old queues, so two members may read one of these messages.
	b.awaitDistinct(80)
	for _, m := range members {
		m.settle("T")
	}
	b.reset()
	r.forget()
	members[1].stop()
	r.await(2, 8)
	sendAll(t, p, "T", bodies(80, 160), nil)
	b.await(80)
	b.once(t, bodies(80, 160)...)
}

// Every member of a broadcasting group receives every message.
func TestGoBroadcast(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	create(t, n, "T", 4)
	group := fmt.Sprint("broadcast-", os.Getpid())
	t.Cleanup(func() { // the client keeps its offsets in the home directory
		_ = os.RemoveAll(filepath.Join(os.Getenv("HOME"), ".rocketmq_client_go", group))
	})
	p := startProducer(t, n)
	boxes := []*inbox{newInbox(), newInbox()}
	for i, b := range boxes {
		startConsumer(t, n, group, fmt.Sprint("member ", i), "T", "*", b,
			consumer.WithConsumerModel(consumer.BroadCasting))
	}
	sendAll(t, p, "T", bodies(0, 40), nil)
	for _, b := range boxes {
		b.await(40)
		b.once(t, bodies(0, 40)...)
	}
}

// After a node restart, a new consumer resumes where the previous one stopped.
func TestGoConsumerAfterRestart(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	create(t, n, "T", 4)
	p := startProducer(t, n)
	before := newInbox()
	c := startConsumer(t, n, "cg", "first", "T", "*", before)
	sendAll(t, p, "T", bodies(0, 20), nil)
	before.await(20)
	c.settle("T")
	c.stop()
	awaitProgress(t, n, "cg", "T", 20)
	_ = p.Shutdown()
	n.Restart()

	p, err := producer.NewDefaultProducer(producer.WithNameServer([]string{n.NameServer}), producer.WithGroupName("pg"),
		producer.WithInstanceName("second producer of "+t.Name()), producer.WithSendMsgTimeout(time.Minute))
	must.OK(t, err)
	must.OK(t, p.Start())
	t.Cleanup(func() { _ = p.Shutdown() })
	after := newInbox()
	startConsumer(t, n, "cg", "second", "T", "*", after)
	sendAll(t, p, "T", bodies(20, 30), nil)
	after.await(10)
	after.once(t, bodies(20, 30)...)
}

// awaitProgress waits until a group's committed offsets in a topic add up to want.
func awaitProgress(t *testing.T, n *embedded.Broker, group, topic string, want int64) {
	t.Helper()
	kafka, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka))
	must.OK(t, err)
	defer kafka.Close()
	for sum := int64(0); sum != want; {
		committed, err := kadm.NewClient(kafka).FetchOffsets(t.Context(), group)
		must.OK(t, err)
		sum = 0
		committed.Each(func(o kadm.OffsetResponse) {
			if o.Topic == topic {
				sum += o.At
			}
		})
	}
}

func TestGoPullConsumer(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	create(t, n, "T", 4)
	p := startProducer(t, n)
	sendAll(t, p, "T", bodies(0, 40), func(i int) string { return []string{"a", "b"}[i%2] })
	c, err := consumer.NewPullConsumer(consumer.WithNameServer([]string{n.NameServer}), consumer.WithGroupName("cg"),
		consumer.WithInstance("puller of "+t.Name()), consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	must.OK(t, err)
	must.OK(t, c.Subscribe("T", consumer.MessageSelector{Type: consumer.TAG, Expression: "b"}))
	must.OK(t, c.Start())
	t.Cleanup(func() { _ = c.Shutdown() })
	b := newInbox()
	for len(b.got) < 20 {
		request, err := c.Poll(context.Background(), 5e9)
		must.OK(t, err)
		_, _ = b.take(context.Background(), request.GetMsgList()...)
		c.ACK(context.Background(), request, consumer.ConsumeSuccess)
	}
	var want []string
	for i, body := range bodies(0, 40) {
		if i%2 == 1 {
			want = append(want, body)
		}
	}
	b.once(t, want...)
}

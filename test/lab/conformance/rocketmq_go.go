package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/admin"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// A rocketGo runs a test case with rocketmq-client-go. The cases and their results match those in programs/rocketmq.
type rocketGo struct {
	*stage
	topic, group string
	found        findings
}

// rocketGoCases are the cases that the client supports. It has no message queries and no recall, and its single pulls
// always block.
var rocketGoCases = map[string]func(g *rocketGo){
	"sends":        (*rocketGo).sends,
	"request":      (*rocketGo).request,
	"transactions": (*rocketGo).transactions,
	"broadcast":    (*rocketGo).broadcast,
	"progress":     (*rocketGo).progress,
	"retry":        (*rocketGo).retry,
	"orderly":      (*rocketGo).orderly,
	"delay":        (*rocketGo).delay,
	"tags":         (*rocketGo).tags,
	"trace":        (*rocketGo).trace,
	"reset":        (*rocketGo).reset,
}

func (s *stage) rocketGo(topic string) *rocketGo {
	return &rocketGo{stage: s, topic: topic, group: s.rocketName("group"), found: findings{}}
}

// coloured consumes the records that rocketToKafka produced with a Kafka client and counts the correct ones.
func (g *rocketGo) coloured() int {
	var b inbox
	g.consumer(g.group, g.topic, b.take)
	g.await(&b, rocketCount)
	right := map[string]bool{}
	for _, m := range b.all() {
		var i int
		if _, err := fmt.Sscanf(m.GetKeys(), "key-%d", &i); err == nil && body(m) == fmt.Sprintf("Wert-%d 世界", i) &&
			m.GetTags() == []string{"even", "odd"}[i%2] && m.GetProperty("colour") == fmt.Sprint("grün-", i) {
			right[m.GetKeys()] = true
		}
	}
	return len(right)
}

// report records a named result.
func (g *rocketGo) report(name string, value any) {
	line, err := json.Marshal(value)
	g.check(err, "encode a result")
	g.found[name] = string(line)
}

func (g *rocketGo) nameServers() primitive.NamesrvAddr {
	return primitive.NamesrvAddr{g.runner.nameServer}
}

// producer starts a producer in its own group.
func (g *rocketGo) producer(name string, options ...producer.Option) rocketmq.Producer {
	name = g.group + "-" + name
	options = append([]producer.Option{producer.WithNameServer(g.nameServers()), producer.WithGroupName(name),
		producer.WithInstanceName(name), producer.WithSendMsgTimeout(20 * time.Second)}, options...)
	p, err := rocketmq.NewProducer(options...)
	g.check(err, "a producer")
	g.check(p.Start(), "start a producer")
	g.atEnd(func() { _ = p.Shutdown() }) // the test case is over
	return p
}

// send sends messages and returns the send status.
func (g *rocketGo) send(p rocketmq.Producer, messages ...*primitive.Message) string {
	r, err := p.SendSync(g.ctx, messages...)
	g.check(err, "send %v", messages)
	return status(r)
}

// status returns the send status as the Java client names it.
func status(r *primitive.SendResult) string {
	if r.Status == primitive.SendOK {
		return "SEND_OK"
	}
	return fmt.Sprint("status ", r.Status)
}

func (g *rocketGo) message(body string) *primitive.Message {
	return primitive.NewMessage(g.topic, []byte(body)).WithKeys([]string{strings.ReplaceAll(body, " ", "-")})
}

type listener = func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error)

// consumer starts a push consumer at the first offset.
func (g *rocketGo) consumer(group, topic string, l listener, options ...consumer.Option) rocketmq.PushConsumer {
	options = append([]consumer.Option{
		consumer.WithNameServer(g.nameServers()), consumer.WithGroupName(group),
		consumer.WithInstance(fmt.Sprint(group, "-", time.Now().UnixNano())),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset),
	}, options...)
	c, err := rocketmq.NewPushConsumer(options...)
	g.check(err, "a consumer")
	g.check(c.Subscribe(topic, consumer.MessageSelector{}, l), "subscribe")
	g.check(c.Start(), "start a consumer")
	g.atEnd(func() { _ = c.Shutdown() })
	return c
}

// exists waits until the topic's route is available to producers and consumers.
func (g *rocketGo) exists(topic string) {
	a, err := admin.NewAdmin(admin.WithResolver(primitive.NewPassthroughResolver(g.nameServers())))
	g.check(err, "an admin client")
	defer func() { _ = a.Close() }() // read-only client
	g.until("there is a topic "+topic, func() bool {
		queues, err := a.FetchPublishMessageQueues(g.ctx, topic)
		return err == nil && len(queues) > 0
	})
}

// inbox collects consumed messages.
type inbox struct {
	mu       sync.Mutex
	messages []*primitive.MessageExt
}

func (b *inbox) add(messages ...*primitive.MessageExt) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.messages = append(b.messages, messages...)
}

// take is a listener that accepts every message.
func (b *inbox) take(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
	b.add(messages...)
	return consumer.ConsumeSuccess, nil
}

func (b *inbox) all() []*primitive.MessageExt {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.messages)
}

func (g *rocketGo) await(b *inbox, count int) []*primitive.MessageExt {
	g.until(fmt.Sprint(count, " messages have arrived"), func() bool { return len(b.all()) >= count })
	return b.all()
}

// count counts messages by the key that by returns.
func (b *inbox) count(by func(m *primitive.MessageExt) string) map[string]int {
	counts := map[string]int{}
	for _, m := range b.all() {
		counts[by(m)]++
	}
	return counts
}

func body(m *primitive.MessageExt) string { return string(m.Body) }

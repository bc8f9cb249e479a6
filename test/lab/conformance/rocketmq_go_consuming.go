package conformance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// broadcast runs two members of a broadcasting group.
func (g *rocketGo) broadcast() {
	p := g.producer("producers")
	g.send(p, g.message("0"))
	boxes := make([]inbox, 2)
	// unique name: the client stores offsets in the home directory, across runs
	group := fmt.Sprint(g.group, time.Now().Unix())
	g.atEnd(func() { _ = os.RemoveAll(filepath.Join(os.Getenv("HOME"), ".rocketmq_client_go", group)) })
	for i := range boxes {
		g.consumer(group, g.topic, boxes[i].take, consumer.WithConsumerModel(consumer.BroadCasting),
			consumer.WithInstance(fmt.Sprint(g.group, i)))
	}
	for i := 1; i < 20; i++ {
		g.send(p, g.message(strconv.Itoa(i)))
	}
	for i := range boxes {
		g.await(&boxes[i], 20)
		g.report(fmt.Sprint("messages of member ", i), len(boxes[i].count(body)))
	}
}

// progress checks where a new group starts on a recently created topic, for each ConsumeFromWhere value, and where an
// existing group resumes.
func (g *rocketGo) progress() {
	p := g.producer("producers")
	for range 3 {
		g.send(p, g.message("old"))
	}
	begun := map[string]map[string]int{}
	for name, where := range map[string]consumer.ConsumeFromWhere{
		"CONSUME_FROM_LAST_OFFSET": consumer.ConsumeFromLastOffset,
		"CONSUME_FROM_TIMESTAMP":   consumer.ConsumeFromTimestamp,
	} {
		var b inbox
		c := g.consumer(g.group+"-"+name, g.topic, b.take, consumer.WithConsumeFromWhere(where))
		g.await(&b, 3)
		begun[name] = b.count(body)
		g.until("the consumer has caught up", func() bool { return c.GetOffsetDiffMap()[g.topic] == 0 })
		g.check(c.Shutdown(), "stop the consumer, which commits")
	}
	g.report("new groups", begun)
	for range 4 {
		g.send(p, g.message("new"))
	}
	var b inbox
	g.consumer(g.group+"-CONSUME_FROM_LAST_OFFSET", g.topic, b.take)
	g.await(&b, 4)
	g.report("a known group", b.count(body))
}

// retry sends one message that fails once and one that always fails and becomes a dead letter.
func (g *rocketGo) retry() {
	g.makeKnown()
	p := g.producer("producers")
	g.send(p, g.message("good at last"))
	g.send(p, g.message("bad"))
	g.fails()
}

// fails consumes the messages "good at last" and "bad", from any producer.
func (g *rocketGo) fails() {
	var good, failed inbox
	var strange words
	g.consumer(g.group, g.topic,
		func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			if c, ok := primitive.GetConcurrentlyCtx(ctx); ok {
				c.DelayLevelWhenNextConsume = 1
			}
			m := messages[0]
			if m.Topic != g.topic {
				strange.add(m.Topic)
			}
			if strings.HasPrefix(body(m), "good") && m.ReconsumeTimes > 0 {
				return good.take(ctx, m)
			}
			failed.add(m)
			return consumer.ConsumeRetryLater, nil
		}, consumer.WithMaxReconsumeTimes(2))
	g.await(&good, 1)
	g.await(&failed, 4)
	times := func(m *primitive.MessageExt) string {
		return fmt.Sprintf("%s, %d times before", m.Body, m.ReconsumeTimes)
	}
	g.report("failures", failed.count(times))
	g.report("successes", good.count(times))
	g.report("under another topic", len(strange.sorted()) > 0)
	g.report("dead letters", g.deadLetters(1))
}

// makeKnown registers the group in advance, because clients query the retry topic's route only at startup and then
// every 30 s.
func (g *rocketGo) makeKnown() {
	other := g.group + "-before"
	g.send(g.producer("before"), primitive.NewMessage(other, []byte("first")))
	c := g.consumer(g.group, other, new(inbox).take)
	g.exists("%RETRY%" + g.group)
	g.check(c.Shutdown(), "stop the consumer")
}

func (g *rocketGo) deadLetters(count int) map[string]int {
	var dead inbox
	g.exists("%DLQ%" + g.group)
	g.consumer(g.group+"-undertaker", "%DLQ%"+g.group, dead.take)
	g.await(&dead, count)
	return dead.count(func(m *primitive.MessageExt) string {
		return fmt.Sprintf("%s of the topic: %t", m.Body, m.GetProperty(primitive.PropertyRetryTopic) == g.topic)
	})
}

// orderly runs one orderly consumer. One message blocks its queue temporarily, and another until it is dead-lettered.
func (g *rocketGo) orderly() {
	p := g.producer("producers", producer.WithQueueSelector(producer.NewRoundRobinQueueSelector()))
	for i := range 40 {
		text := "plain"
		switch i {
		case 8:
			text = "patience"
		case 17:
			text = "bad"
		}
		g.send(p, g.message(text))
	}
	var b inbox
	var mu sync.Mutex
	at, disorder := map[primitive.MessageQueue]int64{}, false
	g.consumer(g.group, g.topic,
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			mu.Lock()
			defer mu.Unlock()
			m := messages[0]
			next := at[*m.Queue]
			if m.ReconsumeTimes > 0 {
				next--
			}
			disorder = disorder || m.QueueOffset != next
			at[*m.Queue] = m.QueueOffset + 1
			b.add(m)
			if body(m) == "bad" || body(m) == "patience" && m.ReconsumeTimes < 2 {
				return consumer.SuspendCurrentQueueAMoment, nil
			}
			return consumer.ConsumeSuccess, nil
		}, consumer.WithConsumerOrder(true), consumer.WithMaxReconsumeTimes(2), // retries once more than configured, unlike the Java client
		consumer.WithSuspendCurrentQueueTimeMillis(50*time.Millisecond))
	g.report("dead letters", g.deadLetters(1))
	g.await(&b, 38+3+4)
	g.report("messages", b.count(body))
	g.report("out of order", disorder)
}

// delay sends delayed messages using each way of specifying the delivery time.
func (g *rocketGo) delay() {
	p := g.producer("producers")
	g.send(p, g.message("at once")) // creates the topic
	var b inbox
	var mu sync.Mutex
	came := map[string]time.Time{}
	g.consumer(g.group, g.topic,
		func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			mu.Lock()
			defer mu.Unlock()
			for _, m := range messages {
				came[body(m)] = time.Now()
			}
			return b.take(ctx, messages...)
		})
	begin := time.Now()
	all := []struct {
		name, property, value string
		delay                 time.Duration
	}{
		{"level 1", "DELAY", "1", time.Second},
		{"level 2", "DELAY", "2", 5 * time.Second},
		{"seconds", "TIMER_DELAY_SEC", "2", 2 * time.Second},
		{"milliseconds", "TIMER_DELAY_MS", "2500", 2500 * time.Millisecond},
		{"time", "TIMER_DELIVER_MS", strconv.FormatInt(begin.Add(4*time.Second).UnixMilli(), 10), 4 * time.Second},
		{"time that has passed", "TIMER_DELIVER_MS", strconv.FormatInt(begin.Add(-4*time.Second).UnixMilli(), 10), 0},
	}
	for _, one := range all {
		m := g.message(one.name)
		m.WithProperty(one.property, one.value)
		g.send(p, m)
	}
	far := g.message("too late")
	far.WithProperty("TIMER_DELAY_SEC", "4320000")
	if _, err := p.SendSync(g.ctx, far); err != nil {
		g.report("fifty days", 13) // the client does not expose the code
	} else {
		g.report("fifty days", "taken")
	}
	g.await(&b, 1+len(all))
	punctual := map[string]string{}
	for _, one := range all {
		punctual[one.name] = "in time"
		if early := begin.Add(one.delay).Sub(came[one.name]); early > g.runner.earliness() {
			punctual[one.name] = fmt.Sprint(early, " too early")
		}
	}
	g.report("delays", punctual)
	g.report("messages", b.count(body))
}

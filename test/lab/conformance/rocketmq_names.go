package conformance

import (
	"context"
	"maps"
	"slices"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/protocol/remoting/client"
)

// newRocketTopics creates topics with one queue on each broker.
func (s *stage) newRocketTopics(topics ...string) {
	c, err := client.Dial(s.ctx, s.runner.nameServer)
	s.check(err, "connect to the name server")
	defer func() { _ = c.Close() }() // no requests are pending
	for _, topic := range topics {
		s.check(c.CreateTopic(s.ctx, topic, 1), "create %s", topic)
	}
}

// rocketNamespaces uses the same topic and group names in two namespaces. Each receives its own message after a retry,
// and Kafka clients see the topics under dotted names.
func (s *stage) rocketNamespaces(c rocketClient) {
	g, namespaces := s.rocketGo(s.rocketName("topic")), []string{"east", "west"}
	for _, namespace := range namespaces {
		// otherwise clients discover them only after 30 s
		s.newRocketTopics(namespace+"%"+g.topic, "%RETRY%"+namespace+"%"+g.group)
	}
	if c.jars == nil {
		g.namespaces(namespaces)
	} else {
		g.found = s.found(s.rocket(c, "namespaces", g.topic, namespaces...))
	}
	for _, namespace := range namespaces {
		s.expect(g.found, namespace, `["`+namespace+`"]`)
		if s.runner.kafka != "" {
			s.equal("records consumed by the Kafka client", *s.fetchAll(1, namespace+"."+g.topic)[0].Value, namespace)
		}
	}
}

func (g *rocketGo) namespaces(namespaces []string) {
	inboxes := make([]inbox, len(namespaces))
	for i, namespace := range namespaces {
		g.send(g.producer(namespace, producer.WithNamespace(namespace)), g.message(namespace))
		g.consumer(g.group, g.topic,
			func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
				if c, ok := primitive.GetConcurrentlyCtx(ctx); ok && messages[0].ReconsumeTimes == 0 {
					c.DelayLevelWhenNextConsume = 1
					return consumer.ConsumeRetryLater, nil
				}
				return inboxes[i].take(ctx, messages...)
			}, consumer.WithNamespace(namespace))
	}
	for i, namespace := range namespaces {
		g.await(&inboxes[i], 1)
		g.report(namespace, slices.Sorted(maps.Keys(inboxes[i].count(body))))
	}
}

// rocketDottedNames uses a RocketMQ client on a Kafka topic whose name is invalid in RocketMQ.
func rocketDottedNames(s *stage) {
	dotted := s.newTopic("orders.v1", 1)
	g := s.rocketGo(s.own("orders_v1"))
	s.check(s.franz(kgo.DefaultProduceTopic(dotted)).ProduceSync(s.ctx, kgo.StringRecord("by Kafka")).FirstErr(),
		"franz-go writes")
	g.exists(g.topic)
	g.send(g.producer("producers"), g.message("by RocketMQ"))
	var b inbox
	g.consumer(g.group, g.topic, b.take)
	g.until("both messages have arrived", func() bool { return len(b.count(body)) >= 2 })
	s.equal("messages consumed by the RocketMQ client", slices.Sorted(maps.Keys(b.count(body))),
		[]string{"by Kafka", "by RocketMQ"})
	s.equal("records consumed by the Kafka client", *s.fetchAll(2, dotted)[1].Value, "by RocketMQ")
}

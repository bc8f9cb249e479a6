package conformance

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// tags runs a push consumer and a pull consumer that subscribe to a subset of three tags.
func (g *rocketGo) tags() {
	p := g.producer("producers")
	for i := range 30 {
		g.send(p, g.message(strconv.Itoa(i)).WithTag([]string{"red", "grün", "blue"}[i%3]))
	}
	byTag := func(m *primitive.MessageExt) string { return m.GetTags() }
	selector := consumer.MessageSelector{Type: consumer.TAG, Expression: "red || blue"}

	var pushed, polled inbox
	push, err := rocketmq.NewPushConsumer(consumer.WithNameServer(g.nameServers()),
		consumer.WithGroupName(g.group+"-push"),
		consumer.WithInstance(g.group+"-push"), consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	g.check(err, "a push consumer")
	g.check(push.Subscribe(g.topic, selector, pushed.take), "subscribe")
	g.check(push.Start(), "start it")
	g.atEnd(func() { _ = push.Shutdown() })
	g.await(&pushed, 20)
	g.report("pushed", pushed.count(byTag))

	pull, err := rocketmq.NewPullConsumer(consumer.WithNameServer(g.nameServers()),
		consumer.WithGroupName(g.group+"-pull"),
		consumer.WithInstance(g.group+"-pull"), consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	g.check(err, "a pull consumer")
	g.check(pull.Subscribe(g.topic, selector), "subscribe")
	g.check(pull.Start(), "start it")
	g.atEnd(func() { _ = pull.Shutdown() })
	for len(polled.all()) < 20 && g.ctx.Err() == nil {
		if request, err := pull.Poll(g.ctx, time.Second); err == nil { // an error means no messages yet
			polled.add(request.GetMsgList()...)
			pull.ACK(g.ctx, request, consumer.ConsumeSuccess)
		}
	}
	g.report("polled", polled.count(byTag))
}

// trace enables message tracing and queries the trace with raw requests, because this client has no trace query.
func (g *rocketGo) trace() {
	cfg := &primitive.TraceConfig{Access: primitive.Local, Resolver: primitive.NewPassthroughResolver(g.nameServers())}
	r, err := g.producer("producers", producer.WithTrace(cfg)).SendSync(g.ctx, g.message("traced"))
	g.check(err, "send")
	var b inbox
	g.consumer(g.group, g.topic, b.take, consumer.WithTrace(cfg))
	g.await(&b, 1)
	tools := g.tools(g.runner.nameServer)
	var steps words
	g.until("the trace is complete", func() bool {
		found, err := tools.Find(g.ctx, "RMQ_SYS_TRACE_TOPIC", client.Query{Key: r.MsgID, Max: 32})
		if err != nil {
			return false // the topic does not exist yet
		}
		for _, m := range found {
			for note := range strings.SplitSeq(string(m.Body), "\x02") {
				fields := strings.Split(note, "\x01")
				switch {
				case !slices.Contains(fields, r.MsgID):
				case slices.Contains(fields, "false"):
					steps.add(fields[0] + ", badly")
				default:
					steps.add(fields[0] + ", well")
				}
			}
		}
		return len(steps.sorted()) == 3
	})
	g.report("steps", steps.sorted())
}

// reset resets a group to the first offset while it is consuming.
func (g *rocketGo) reset() {
	p := g.producer("producers")
	for i := range 8 {
		g.send(p, g.message(strconv.Itoa(i)))
	}
	var b inbox
	g.consumer(g.group, g.topic, b.take)
	g.await(&b, 8)
	for _, broker := range g.brokers() {
		_, err := g.tools(broker).
			Call(g.ctx, remoting.NewRequest(remoting.InvokeBrokerToResetOffset).Field("topic", g.topic).
				Field("group", g.group).IntField("timestamp", 0).BoolField("isForce", true))
		g.check(err, "reset the group")
	}
	g.await(&b, 16)
	g.report("messages", b.count(body))
}

// tools returns a client for admin requests.
func (g *rocketGo) tools(address string) *client.Client {
	c, err := client.Dial(g.ctx, address)
	g.check(err, "dial %s", address)
	g.atEnd(func() { _ = c.Close() })
	return c
}

// brokers returns the addresses of the brokers that host the topic.
func (g *rocketGo) brokers() []string {
	response, err := g.tools(g.runner.nameServer).
		Call(g.ctx, remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", g.topic).
			BoolField("acceptStandardJsonOnly", true))
	g.check(err, "the topic's route")
	var route struct {
		BrokerDatas []struct{ BrokerAddrs map[string]string }
	}
	g.check(json.Unmarshal(response.Body, &route), "the topic's route")
	var all []string
	for _, b := range route.BrokerDatas {
		all = append(all, b.BrokerAddrs["0"])
	}
	return all
}

package conformance

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// grpcGo runs the test cases of GrpcClient.java with the RocketMQ 5 Go client.
type grpcGo struct {
	*stage
	config *rmq.Config
	topic  string
	found  findings
}

// grpcGoCases omits "recall", which the client does not support.
var grpcGoCases = map[string]func(*grpcGo){
	"sends": (*grpcGo).sends, "returns": (*grpcGo).returns, "fifo": (*grpcGo).fifo, "delay": (*grpcGo).delay,
	"transactions": (*grpcGo).transactions,
	"push":         (*grpcGo).push,
	"jobs":         (*grpcGo).jobs,
	"tag":          func(g *grpcGo) { g.filter(rmq.NewFilterExpression("odd"), 5) },
	"sql": func(g *grpcGo) {
		g.filter(rmq.NewFilterExpressionWithType("colour = 'red' AND number > 3", rmq.SQL92), 2)
	},
}

const (
	grpcTimeout    = 30 * time.Second
	shortInvisible = 10 * time.Second // Apache RocketMQ's minimum
	longInvisible  = time.Hour        // longer than any scenario
)

// grpcLog redirects the client's process-wide log to the temporary directory.
var grpcLog sync.Once

func (s *stage) grpcGo(topic, group string) *grpcGo {
	grpcLog.Do(func() {
		s.check(os.Setenv("rocketmq.client.logRoot", s.runner.dir), "set the client log directory")
		rmq.ResetLogger()
	})
	return &grpcGo{
		s, &rmq.Config{Endpoint: s.runner.grpc, ConsumerGroup: group, Credentials: &credentials.SessionCredentials{}},
		topic, findings{},
	}
}

// start starts a client, which stops with the scenario.
func (g *grpcGo) start(client interface {
	SetRequestTimeout(time.Duration)
	Start() error
	GracefulStop() error
}, err error) {
	g.check(err, "make a client")
	client.SetRequestTimeout(grpcTimeout)
	g.check(client.Start(), "start a client")
	g.atEnd(func() { _ = client.GracefulStop() }) // all checks are done
}

func (g *grpcGo) producer(options ...rmq.ProducerOption) rmq.Producer {
	p, err := rmq.NewProducer(g.config, append(options, rmq.WithTopics(g.topic))...)
	g.start(p, err)
	return p
}

func (g *grpcGo) consumer(wanted *rmq.FilterExpression) rmq.SimpleConsumer {
	c, err := rmq.NewSimpleConsumer(g.config, rmq.WithSimpleAwaitDuration(5*time.Second),
		rmq.WithSimpleSubscriptionExpressions(map[string]*rmq.FilterExpression{g.topic: wanted}))
	g.start(c, err)
	return c
}

// pushed starts a push consumer. The returned function waits for count deliveries.
func (g *grpcGo) pushed(fails func(*rmq.MessageView) bool) func(count int) []*rmq.MessageView {
	var mu sync.Mutex
	var seen []*rmq.MessageView
	g.start(rmq.NewPushConsumer(g.config, rmq.WithPushAwaitDuration(5*time.Second),
		rmq.WithPushSubscriptionExpressions(map[string]*rmq.FilterExpression{g.topic: rmq.SUB_ALL}),
		rmq.WithPushMessageListener(&rmq.FuncMessageListener{Consume: func(m *rmq.MessageView) rmq.ConsumerResult {
			mu.Lock()
			seen = append(seen, m)
			mu.Unlock()
			if fails(m) {
				return rmq.FAILURE
			}
			return rmq.SUCCESS
		}})))
	return func(count int) (all []*rmq.MessageView) {
		g.eventually("deliveries", count, func() (any, error) {
			mu.Lock()
			defer mu.Unlock()
			all = slices.Clone(seen)
			return len(all), nil
		})
		return all
	}
}

func (g *grpcGo) message(body string) *rmq.Message {
	return &rmq.Message{Topic: g.topic, Body: []byte(body)}
}

func (g *grpcGo) send(p rmq.Producer, m *rmq.Message) {
	_, err := p.Send(g.ctx, m)
	g.check(err, "send %s", m.Body)
}

// receive waits for at least one message.
func (g *grpcGo) receive(c rmq.SimpleConsumer, invisible time.Duration) (got []*rmq.MessageView) {
	for len(got) == 0 {
		var err error
		got, err = c.Receive(g.ctx, 16, invisible)
		status, ok := errors.AsType[*rmq.ErrRpcStatus](err)
		if !ok && g.runner.cuts && g.ctx.Err() == nil {
			continue
		}
		if !ok || status.Code != int32(v2.Code_MESSAGE_NOT_FOUND) {
			g.check(err, "receive")
		}
	}
	return got
}

// take receives and acknowledges at least count messages.
func (g *grpcGo) take(c rmq.SimpleConsumer, count int) (all []*rmq.MessageView) {
	for len(all) < count {
		for _, m := range g.receive(c, longInvisible) {
			g.check(c.Ack(g.ctx, m), "acknowledge")
			all = append(all, m)
		}
	}
	return all
}

// report records a sorted list as a named result.
func (g *grpcGo) report(name string, messages []*rmq.MessageView, show func(*rmq.MessageView) string) {
	var all []string
	for _, m := range messages {
		all = append(all, show(m))
	}
	slices.Sort(all)
	g.found[name] = compact(all)
}

func grpcBody(m *rmq.MessageView) string { return string(m.GetBody()) }

func grpcAttempt(m *rmq.MessageView) string {
	return fmt.Sprintf("%s, attempt %d", m.GetBody(), m.GetDeliveryAttempt())
}

func (g *grpcGo) sendTen() {
	p := g.producer()
	for i := range 10 {
		m := g.message(fmt.Sprint("Wert-", i))
		m.SetTag([]string{"even", "odd"}[i%2])
		m.SetKeys(fmt.Sprint("key-", i), "all")
		m.AddProperty("number", fmt.Sprint(i))
		m.AddProperty("colour", []string{"red", "blue", "blue"}[i%3])
		g.send(p, m)
	}
}

func (g *grpcGo) sends() {
	g.sendTen()
	g.report("messages", g.take(g.consumer(rmq.SUB_ALL), 10), func(m *rmq.MessageView) string {
		var properties []string
		for _, name := range slices.Sorted(maps.Keys(m.GetProperties())) {
			properties = append(properties, name+"="+m.GetProperties()[name])
		}
		keys := strings.Join(slices.Sorted(slices.Values(m.GetKeys())), ",")
		return fmt.Sprintf("%s %s %s {%s} %d", m.GetBody(), *m.GetTag(), keys, strings.Join(properties, ", "),
			m.GetDeliveryAttempt())
	})
}

func (g *grpcGo) filter(wanted *rmq.FilterExpression, count int) {
	g.sendTen()
	g.report("messages", g.take(g.consumer(wanted), count), grpcBody)
}

func (g *grpcGo) returns() {
	p := g.producer()
	c := g.consumer(rmq.SUB_ALL)
	g.send(p, g.message("needs longer"))
	longer := g.receive(c, shortInvisible)[0]
	g.check(c.ChangeInvisibleDuration(longer, longInvisible), "extend the invisible time")
	g.send(p, g.message("lapses"))
	began := time.Now()
	g.receive(c, shortInvisible)
	g.report("again", g.take(c, 1), grpcAttempt)
	g.found["not before its time"] = compact([]string{fmt.Sprint(time.Since(began) > shortInvisible-time.Second)})
	g.check(c.Ack(g.ctx, longer), "acknowledge")
}

func (g *grpcGo) fifo() {
	await := g.pushed(func(*rmq.MessageView) bool { return false })
	p := g.producer()
	for i := range 10 {
		for _, group := range []string{"a", "b", "c"} {
			m := g.message(fmt.Sprint(i))
			m.SetMessageGroup(group)
			g.send(p, m)
		}
	}
	got := map[string]string{}
	for _, m := range await(30) {
		got[*m.GetMessageGroup()] += grpcBody(m)
	}
	for group, bodies := range got {
		g.found[group] = compact([]string{bodies})
	}
}

func (g *grpcGo) delay() {
	p := g.producer()
	c := g.consumer(rmq.SUB_ALL)
	m := g.message("later")
	due := time.Now().Add(4 * time.Second)
	m.SetDelayTimestamp(due)
	g.send(p, m)
	g.report("delivered", g.take(c, 1), func(m *rmq.MessageView) string {
		if early := time.Until(due); early > 1100*time.Millisecond { // Apache RocketMQ rounds to seconds
			return fmt.Sprint(early, " early")
		}
		return grpcBody(m) + " not early"
	})
}

func (g *grpcGo) transactions() {
	p := g.producer(
		rmq.WithTransactionChecker(&rmq.TransactionChecker{Check: func(m *rmq.MessageView) rmq.TransactionResolution {
			if strings.HasSuffix(grpcBody(m), "committed") {
				return rmq.COMMIT
			}
			return rmq.ROLLBACK
		}}))
	for _, body := range []string{"committed", "rolled back", "asked, rolled back", "asked, committed"} {
		transaction := p.BeginTransaction()
		_, err := p.SendWithTransaction(g.ctx, g.message(body), transaction)
		g.check(err, "send %s", body)
		switch body {
		case "committed":
			g.check(transaction.Commit(), "commit")
		case "rolled back":
			g.check(transaction.RollBack(), "roll back")
		}
	}
	g.report("messages", g.take(g.consumer(rmq.SUB_ALL), 2), grpcBody)
}

func (g *grpcGo) push() {
	await := g.pushed(func(m *rmq.MessageView) bool {
		return grpcBody(m) == "bad" || grpcAttempt(m) == "good at last, attempt 1"
	})
	p := g.producer()
	for _, body := range []string{"good", "good at last", "bad"} {
		g.send(p, g.message(body))
	}
	g.report("attempts", await(6), grpcAttempt)
	g.eventually("dead letters", 1, g.deadLetters(g.config.ConsumerGroup))
}

func (g *grpcGo) jobs() {
	const jobTime = 8 * time.Second
	bodies, done := []string{"a", "b", "c"}, make(chan struct{}, 100)
	await := g.pushed(func(*rmq.MessageView) bool {
		time.Sleep(jobTime)
		done <- struct{}{}
		return false
	})
	p := g.producer()
	for _, body := range bodies {
		g.send(p, g.message(body))
	}
	g.until("the jobs are done", func() bool { return len(done) >= len(bodies) })
	time.Sleep(jobTime)
	g.report("attempts", await(len(bodies)), grpcAttempt)
}

// grpcResend lists a gRPC consumer group's dead letter with the CLI and resends it.
func grpcResend(s *stage) {
	topic, group := s.rocketSetUp("NORMAL", `"retryMaxTimes":0`)
	g := s.grpcGo(topic, group)
	c := g.consumer(rmq.SUB_ALL)
	g.send(g.producer(), g.message("bad"))
	first := g.receive(c, longInvisible)[0]
	s.matches("lease holder", s.duolog("group", "describe", group), `^HELD BY .*\n\S+@\S+ +`+topic+` +\d+ +1 +0 +1 `)
	s.check(c.ChangeInvisibleDuration(first, 0), "release the message")
	count := s.deadLetters(group)
	s.eventually("dead letters", 1, func() (any, error) {
		got, _ := c.Receive(s.ctx, 1, longInvisible) // the broker dead-letters the exhausted message and returns none
		s.equal("further deliveries", len(got), 0)
		return count()
	})
	s.matches("the list of dead letters", s.duolog("dlq", "list"), `^`+group+` +1 `)
	s.duolog("dlq", "resend", group)
	s.equal("resent message", grpcAttempt(g.take(c, 1)[0]), "bad, attempt 1")
	s.lacks("the group", s.duolog("group", "describe", group), "HELD BY")
}

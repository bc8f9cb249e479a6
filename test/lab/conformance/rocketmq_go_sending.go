package conformance

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// words is a set of strings that is safe for concurrent use.
type words struct {
	mu  sync.Mutex
	has map[string]bool
}

func (w *words) add(word string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.has == nil {
		w.has = map[string]bool{}
	}
	w.has[word] = true
}

func (w *words) sorted() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var list []string
	for word := range w.has {
		list = append(list, word)
	}
	slices.Sort(list)
	return list
}

// sends uses every send mode and checks that all messages arrive.
func (g *rocketGo) sends() {
	p := g.producer("producers", producer.WithQueueSelector(producer.NewHashQueueSelector()))
	var states words
	of := func(kind string, i int) *primitive.Message {
		m := g.message(strconv.Itoa(i))
		m.WithProperty("kind", kind)
		return m
	}
	for i := range 5 {
		states.add(g.send(p, of("sync", i)))
	}
	var responses sync.WaitGroup
	for i := range 5 {
		responses.Add(1)
		g.check(p.SendAsync(g.ctx, func(_ context.Context, r *primitive.SendResult, err error) {
			defer responses.Done()
			if err != nil {
				states.add(err.Error())
				return
			}
			states.add(status(r))
		}, of("async", i)), "send asynchronously")
	}
	responses.Wait()
	var batch []*primitive.Message
	for i := range 5 {
		g.check(p.SendOneWay(g.ctx, of("one-way", i)), "send one-way")
		batch = append(batch, of("batch", i))
	}
	states.add(g.send(p, batch...))
	for i := range 20 {
		states.add(g.send(p, of(fmt.Sprint("account ", i%4), i).WithShardingKey(fmt.Sprint("account ", i%4))))
	}
	long := strings.Repeat("compressed by the client ", 5000)
	for _, name := range []string{"ZLIB", "LZ4", "ZSTD"} { // this client supports only ZLIB
		m := primitive.NewMessage(g.topic, []byte(long+name))
		m.WithProperty("kind", "long")
		states.add(g.send(p, m))
	}
	g.report("states", states.sorted())

	var b inbox
	g.consumer(g.group, g.topic, b.take)
	got := g.await(&b, 43)
	g.report("messages", b.count(func(m *primitive.MessageExt) string { return m.GetProperty("kind") }))
	g.report("accounts in order, each in a queue", inOrder(got))
	g.report("long bodies", b.count(func(m *primitive.MessageExt) string {
		if rest, ok := strings.CutPrefix(body(m), long); ok {
			return rest
		}
		return "short"
	}))
}

// inOrder reports whether each account's messages are in one queue, in send order.
func inOrder(messages []*primitive.MessageExt) bool {
	accounts := map[string][]*primitive.MessageExt{}
	for _, m := range messages {
		if kind := m.GetProperty("kind"); strings.HasPrefix(kind, "account") {
			accounts[kind] = append(accounts[kind], m)
		}
	}
	for _, account := range accounts {
		slices.SortFunc(account, func(a, b *primitive.MessageExt) int { return int(a.QueueOffset - b.QueueOffset) })
		last := -1
		for _, m := range account {
			number, err := strconv.Atoi(body(m))
			if err != nil || number <= last || m.Queue.QueueId != account[0].Queue.QueueId || len(account) != 5 {
				return false
			}
			last = number
		}
	}
	return len(accounts) == 4
}

// request sends one request that gets a reply and one that times out.
func (g *rocketGo) request() {
	requester := g.producer("asking")
	responder := g.producer("answering")
	g.send(requester, g.message("first")) // creates the topic
	g.consumer(g.group, g.topic,
		func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				if !strings.HasPrefix(body(m), "What") {
					continue
				}
				if response, err := consumer.CreateReplyMessage(m, nil); err == nil {
					response.Body = []byte("answer to " + body(m))
					_, _ = responder.SendSync(ctx, response) // the requester retries
				}
			}
			return consumer.ConsumeSuccess, nil
		})
	var response *primitive.Message
	// The client sends its first heartbeat one second after startup. Replies cannot reach it before then.
	g.until("a request gets a reply", func() (replied bool) {
		var err error
		response, err = requester.Request(g.ctx, 2*time.Second, g.message("What time is it?"))
		return err == nil
	})
	g.report("answer", string(response.Body))
	_, err := requester.Request(g.ctx, time.Second, g.message("Is anybody there?"))
	if err != nil && strings.Contains(err.Error(), "timeout") {
		g.report("silence", 10006) // the Java client's request timeout code
	} else {
		g.report("silence", fmt.Sprint(err))
	}
}

// transactionListener is the listener of a transactional producer.
type transactionListener struct {
	topic   string
	checked words
}

func (d *transactionListener) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	switch string(m.Body) {
	case "committed":
		return primitive.CommitMessageState
	case "rolled back":
		return primitive.RollbackMessageState
	}
	return primitive.UnkonwnState
}

func (d *transactionListener) CheckLocalTransaction(m *primitive.MessageExt) primitive.LocalTransactionState {
	d.checked.add(fmt.Sprintf("%s of %t", m.Body, m.Topic == d.topic))
	if strings.HasSuffix(body(m), "committed") {
		return primitive.CommitMessageState
	}
	return primitive.RollbackMessageState
}

// transactions covers transactions that are resolved immediately and those resolved by a transaction check.
func (g *rocketGo) transactions() {
	d, name := &transactionListener{topic: g.topic}, g.group+"-deciding"
	p, err := rocketmq.NewTransactionProducer(d, producer.WithNameServer(g.nameServers()), producer.WithGroupName(name),
		producer.WithInstanceName(name), producer.WithSendMsgTimeout(20*time.Second))
	g.check(err, "a producer of transactions")
	g.check(p.Start(), "start it")
	g.atEnd(func() { _ = p.Shutdown() })
	names := map[primitive.LocalTransactionState]string{
		primitive.CommitMessageState: "COMMIT_MESSAGE", primitive.RollbackMessageState: "ROLLBACK_MESSAGE",
		primitive.UnkonwnState: "UNKNOW",
	}
	states := map[string]string{}
	for _, text := range []string{"committed", "rolled back", "asked, committed", "asked, rolled back"} {
		r, err := p.SendMessageInTransaction(g.ctx, g.message(text))
		g.check(err, "send in a transaction")
		states[text] = names[r.State]
	}
	g.report("states", states)
	var b inbox
	g.consumer(g.group, g.topic, b.take)
	g.await(&b, 2)
	g.until("the producer has received transaction checks", func() bool { return len(d.checked.sorted()) >= 2 })
	g.report("asked", d.checked.sorted())
	g.send(g.producer("plain"), g.message("plain"))
	g.await(&b, 3)
	g.report("messages", b.count(func(m *primitive.MessageExt) string {
		if m.TransactionId == "" {
			return body(m)
		}
		return body(m) + " [transaction]"
	}))
}

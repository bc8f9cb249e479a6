package broker

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// rocketClient is a RocketMQ client with a connection to one node.
type rocketClient struct {
	t      *testing.T
	conn   net.Conn
	id     string
	pushes chan *remoting.Command // requests from the node; the client responds to liveness checks itself

	mu        sync.Mutex // guards the fields below, and writes
	opaque    int32
	responses map[int32]chan *remoting.Command
}

func dialRocket(t *testing.T, b *Broker, id string) *rocketClient {
	t.Helper()
	for _, a := range b.Addresses() {
		if a.Protocol != config.RocketMQ {
			continue
		}
		conn, err := net.Dial("tcp", a.Bound)
		must.OK(t, err)
		c := &rocketClient{
			t: t, conn: conn, id: id, pushes: make(chan *remoting.Command, 1024),
			responses: map[int32]chan *remoting.Command{},
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			c.read()
		}()
		t.Cleanup(func() {
			_ = conn.Close()
			<-done
		})
		return c
	}
	t.Fatal("the node has no listener for RocketMQ")
	return nil
}

// read runs until the connection closes.
func (c *rocketClient) read() {
	in := bufio.NewReader(c.conn)
	for {
		got, err := client.ReadCommand(in)
		if err != nil {
			return
		}
		if !got.IsResponse() {
			if remoting.RequestCode(got.Code) == remoting.GetConsumerRunningInfo {
				response := got.Response(remoting.Success, "")
				response.Body = []byte("I am " + c.id)
				c.write(response)
				continue
			}
			select {
			case c.pushes <- got:
			default: // not consumed; the node resends important requests
			}
			continue
		}
		c.mu.Lock()
		waiting := c.responses[got.Opaque]
		delete(c.responses, got.Opaque)
		c.mu.Unlock()
		if waiting != nil {
			waiting <- got
		}
	}
}

// write sends a command. A closed connection is detected by the caller that waits for a response.
func (c *rocketClient) write(command *remoting.Command) {
	head, err := remoting.AppendFrame(nil, command)
	if err != nil {
		panic(err) // the test built an invalid command
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_, _ = c.conn.Write(append(head, command.Body...))
}

// call sends a request and returns the response, whatever its code.
func (c *rocketClient) call(request *remoting.Command) *remoting.Command {
	c.t.Helper()
	response := make(chan *remoting.Command, 1)
	c.mu.Lock()
	c.opaque++
	request.Opaque = c.opaque
	c.responses[request.Opaque] = response
	c.mu.Unlock()
	c.write(request)
	select {
	case got := <-response:
		return got
	case <-testContext(c.t).Done():
		c.t.Fatalf("%s gets no response to %v", c.id, remoting.RequestCode(request.Code))
		return nil
	}
}

// must retries a request until it succeeds, as clients do: on a busy machine a node can be briefly unreachable.
func (c *rocketClient) must(request *remoting.Command) *remoting.Command {
	c.t.Helper()
	ctx := testContext(c.t)
	for {
		response := c.call(request)
		if response.Code == int32(remoting.Success) {
			return response
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			c.t.Fatalf("%v from %s: response %v %q", remoting.RequestCode(request.Code), c.id,
				remoting.ResponseCode(response.Code), response.Remark)
		}
	}
}

// heartbeat registers the client as a producer and a consumer.
func (c *rocketClient) heartbeat(producers, consumers, topic string) {
	c.t.Helper()
	r := remoting.NewRequest(remoting.HeartBeat)
	r.Body = fmt.Appendf(nil,
		`{"clientID":%q,"producerDataSet":[{"groupName":%q}],"consumerDataSet":[{"groupName":%q,"consumeType":"CONSUME_PASSIVELY",
		"messageModel":"CLUSTERING","consumeFromWhere":"CONSUME_FROM_FIRST_OFFSET","subscriptionDataSet":[{"topic":%q,"subString":"paid","subVersion":1}]}]}`,
		c.id, producers, consumers, topic)
	c.must(r)
}

// awaitPush returns the next request from the node with the given code.
func (c *rocketClient) awaitPush(code remoting.RequestCode) *remoting.Command {
	c.t.Helper()
	ctx := testContext(c.t)
	for {
		select {
		case got := <-c.pushes:
			if remoting.RequestCode(got.Code) == code {
				return got
			}
		case <-ctx.Done():
			c.t.Fatalf("%s never received %v", c.id, code)
		}
	}
}

// members waits until the node reports the expected members of a group.
func (c *rocketClient) members(group string, want string) {
	c.t.Helper()
	ctx, got := testContext(c.t), ""
	for {
		response := c.call(remoting.NewRequest(remoting.GetConsumerListByGroup).Field("consumerGroup", group))
		got = string(response.Body)
		if strings.Contains(got, want) {
			return
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			c.t.Fatalf("%s hears of the members %s, want %s", c.id, got, want)
		}
	}
}

// Three clients, each connected to a different node, form one group. They are served, checked and notified as if each
// were connected to all nodes.
func TestClientsOfSeveralNodes(t *testing.T) {
	options := threeNodes(t)
	for i := range options {
		options[i].RocketMQ.Transactions = config.Transactions{
			Timeout: 20 * time.Millisecond, Interval: 50 * time.Millisecond, Checks: 1000,
		}
	}
	nodes := openTogether(t, options)
	ensure(t, nodes[0], "orders", 3)
	var brokers []string // by node
	for _, b := range nodes {
		for s := range b.meta.Image().Shards() {
			if s.Replicas[0].Node == b.id() {
				brokers = append(brokers, s.Name)
			}
		}
	}
	for i, b := range nodes { // every node leads its own shard
		ctx := testContext(t)
		for s, _ := b.meta.Image().ShardByName(brokers[i]); s.Leader != b.id(); s, _ = b.meta.Image().
			ShardByName(brokers[i]) {
			select {
			case <-b.meta.Changed(b.meta.Image().Version()):
			case <-ctx.Done():
				t.Fatalf("node %d does not lead %s", b.id(), brokers[i])
			}
		}
	}
	a, b, c := dialRocket(t, nodes[0], "a"), dialRocket(t, nodes[1], "b"), dialRocket(t, nodes[2], "c")
	a.heartbeat("sellers", "billing", "orders")
	b.heartbeat("others", "billing", "orders")
	a.awaitPush(remoting.NotifyConsumerIDsChanged)
	for _, at := range []*rocketClient{a, b, c} {
		at.members("billing", `["a","b"]`)
	}

	t.Run("messages", func(t *testing.T) { testWrongNode(t, b, c, brokers[0]) })
	t.Run("locks", func(t *testing.T) {
		lock := func(by *rocketClient) string {
			r := remoting.NewRequest(remoting.LockBatchMQ)
			r.Body = fmt.Appendf(nil,
				`{"clientId":%q,"consumerGroup":"billing","mqSet":[{"brokerName":%q,"queueId":0,"topic":"orders"}]}`,
				by.id, brokers[2])
			return string(by.must(r).Body)
		}
		if got := lock(a); !strings.Contains(got, brokers[2]) {
			t.Errorf("request for a free lock was rejected: %s", got)
		}
		if got := lock(b); strings.Contains(got, brokers[2]) {
			t.Errorf("two have a lock: %s", got)
		}
		if got := lock(a); !strings.Contains(got, brokers[2]) {
			t.Errorf("a lock is not renewed: %s", got)
		}
	})
	t.Run("questions", func(t *testing.T) {
		request := remoting.NewRequest(remoting.GetConsumerRunningInfo).Field("consumerGroup", "billing").
			Field("clientId", "a")
		if got := string(c.must(request).Body); got != "I am a" {
			t.Errorf("client response is %q", got)
		}
	})
	t.Run("transactions", func(t *testing.T) { testProducerElsewhere(t, a, c, brokers[2]) })

	_ = b.conn.Close()
	a.awaitPush(remoting.NotifyConsumerIDsChanged)
	c.members("billing", `["a"]`)
	a.members("billing", `["a"]`)
	if err := nodes[0].Close(); err != nil { // this disconnects client a
		t.Fatal(err)
	}
	c.heartbeat("others", "billing", "orders")
	c.members("billing", `["c"]`)
}

func sendTo(broker, properties, body string) *remoting.Command {
	r := remoting.NewRequest(remoting.SendMessageV2)
	for i, value := range []string{"sellers", "orders", "TBW102", "4", "0", "0", "1700000000000", "0", properties, "0",
		"false", "0", "false", broker} {
		r.Field(string(rune('a'+i)), value)
	}
	r.Body = []byte(body)
	return r
}

// pull reads a broker's first queue as a member whose subscription comes from its heartbeats.
func (c *rocketClient) pull(broker string) string {
	c.t.Helper()
	r := remoting.NewRequest(remoting.PullMessage).Field("consumerGroup", "billing").Field("topic", "orders").
		Field("queueId", "0").
		Field("queueOffset", "0").Field("maxMsgNums", "32").Field("sysFlag", "2").Field("commitOffset", "0").
		Field("suspendTimeoutMillis", "15000").
		Field("subVersion", "1").Field("bname", broker)
	var bodies []string
	for rest := c.must(r).Body; len(rest) > 0; {
		m, more, err := remoting.DecodeMessage(rest)
		must.OK(c.t, err)
		bodies, rest = append(bodies, string(m.Body)), more
	}
	return fmt.Sprint(slices.Compact(bodies)) // a retried send is stored twice
}

// testWrongNode sends, reads and commits on a node that is not the leader.
func testWrongNode(t *testing.T, b, c *rocketClient, broker string) {
	c.must(sendTo(broker, "TAGS\x01open\x02", "not wanted"))
	c.must(sendTo(broker, "TAGS\x01paid\x02", "wanted"))
	if got := b.pull(broker); got != "[wanted]" {
		t.Errorf("the queue shows %s", got)
	}
	queue := func(code remoting.RequestCode) *remoting.Command {
		return remoting.NewRequest(code).Field("consumerGroup", "billing").Field("topic", "orders").
			Field("queueId", "0").Field("bname", broker)
	}
	b.must(queue(remoting.UpdateConsumerOffset).Field("commitOffset", "2"))
	for code, least := range map[remoting.RequestCode]string{remoting.QueryConsumerOffset: "2",
		remoting.GetMaxOffset: "2", remoting.GetMinOffset: "0"} {
		if got, _ := c.must(queue(code)).Fields.Get("offset"); got < least || len(got) != 1 {
			t.Errorf("%v is %s, want %s", code, got, least)
		}
	}
}

// testProducerElsewhere sends a half message to one node. Its producer is connected to another node and resolves the
// transaction there.
func testProducerElsewhere(t *testing.T, a, c *rocketClient, broker string) {
	c.must(sendTo(broker, "TRAN_MSG\x01true\x02PGROUP\x01sellers\x02UNIQ_KEY\x01U1\x02TAGS\x01paid\x02", "half"))
	check := a.awaitPush(remoting.CheckTransactionState)
	decide := remoting.NewRequest(remoting.EndTransaction).Field("producerGroup", "sellers").
		IntField("commitOrRollback", int64(rocketfmt.SysTransactionCommit)).
		Field("fromTransactionCheck", "true").Field("msgId", "U1")
	for _, name := range []string{"tranStateTableOffset", "commitLogOffset"} { // an old client does not name the broker
		value, _ := check.Fields.Get(name)
		decide.Field(name, value)
	}
	a.must(decide)
	if got := c.pull(broker); got != "[half]" {
		t.Errorf("the queue shows %s", got)
	}
}

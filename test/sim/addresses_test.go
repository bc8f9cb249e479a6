package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// addressTest is a cluster of three nodes and a topic with two queues on each broker. Its client never refreshes the
// route.
type addressTest struct {
	*routine
	t      *testing.T
	net    *attachment
	home   *client.Client // connected to broker-0
	queues []client.Queue // the first two are on broker-0
}

// handoverLimit is the longest time that a move may hold back a message.
const handoverLimit = 5 * time.Second

func TestRocketMQAddressFollowsPartition(t *testing.T) {
	for name, test := range map[string]func(*addressTest){
		"parked polls":       (*addressTest).parkedPolls,
		"pipelined sends":    (*addressTest).pipelinedSends,
		"paused consumer":    (*addressTest).pausedConsumer,
		"queue locks":        (*addressTest).queueLocks,
		"send-back":          (*addressTest).sendBack,
		"send-back of twins": (*addressTest).sendBackOfTwins,
		"first dead letters": (*addressTest).firstDeadLetters,
		"offset message ids": (*addressTest).offsetMessageIDs,
		"half messages":      (*addressTest).halfMessages,
		"tools":              (*addressTest).tools,
		"many relayed polls": (*addressTest).manyPolls,
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { test(newAddressTest(t)) })
		})
	}
}

func newAddressTest(t *testing.T) *addressTest {
	p := NewProfile(1)
	p.only()
	p.idle()
	p.delay, p.diskTime, p.smallSegments = time.Millisecond, time.Millisecond, false
	a := &addressTest{routine: &routine{newWorld(1, p, nil), rand.New(rand.NewPCG(1, 0))}, t: t}
	t.Cleanup(func() {
		a.operator.kafka.close()
		a.end()
		for _, violation := range a.violations {
			t.Error(violation)
		}
	})
	a.awaitNodes(a.nodes()...)
	a.operator.until("the topic exists", func(ctx context.Context, c admin.Cluster) error {
		request := kmsg.NewPtrCreateTopicsRequest()
		request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 6, ReplicationFactor: -1}}
		response, err := request.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Topics[0].ErrorCode)
	})
	a.settle()
	a.net = a.World.net.attach(hostID(130))
	var err error
	a.queues, err = a.dial(addressOf(a.nodes()[0].host, rocketPort).String()).Queues(a.ctx, topic)
	must.OK(t, err)
	a.home = a.dial(a.queues[0].Address())
	return a
}

func (a *addressTest) dial(address string) *client.Client {
	c, err := client.DialBy(a.ctx, a.net.Dial, address)
	must.OK(a.t, err)
	a.t.Cleanup(func() { _ = c.Close() })
	return c
}

// move moves the partition of a queue, and waits until it has arrived.
func (a *addressTest) move(q client.Queue, shard string) {
	a.operator.until("the partition has moved", func(ctx context.Context, c admin.Cluster) error {
		placed, err := c.MovePartitions(ctx, topic, []int32{q.Partition}, admin.MoveTarget{Shard: shard})
		if err == nil && placed[0].Shard != shard {
			return errNotYet
		}
		return err
	})
}

func (a *addressTest) call(request *remoting.Command) *remoting.Command {
	a.t.Helper()
	response, err := a.home.Call(a.ctx, request)
	must.OK(a.t, err)
	return response
}

// sendRequest builds a send whose body is also its key and its unique id.
func sendRequest(q client.Queue, body string, properties ...string) *remoting.Command {
	var encoded []byte
	for pair := range slices.Chunk(append(properties, "UNIQ_KEY", body, "KEYS", body), 2) {
		encoded = rocketfmt.AppendProperty(encoded, pair[0], pair[1])
	}
	request := remoting.NewRequest(remoting.SendMessageV2).Field("a", "producers").Field("b", q.Topic).
		IntField("e", int64(q.Number)).IntField("f", 0).IntField("g", time.Now().UnixMilli()).IntField("h", 0).
		Field("i", string(encoded)) // without the broker's name, as old clients send it
	request.Body = []byte(body)
	return request
}

// read returns the messages of a queue of broker-0 from an offset on.
func (a *addressTest) read(q client.Queue, offset int64) []client.Message {
	a.t.Helper()
	messages, err := pullByAddress(a.ctx, a.home, q, offset, handoverLimit)
	must.OK(a.t, err)
	return messages
}

func (a *addressTest) wantBodies(messages []client.Message, want ...string) {
	a.t.Helper()
	var bodies []string
	for _, m := range messages {
		bodies = append(bodies, string(m.Body))
	}
	if !slices.Equal(bodies, want) {
		a.t.Fatalf("got messages %q, want %q", bodies, want)
	}
}

// park starts a long poll. The returned function waits for its messages.
func (a *addressTest) park(poll func() ([]client.Message, error)) func() []client.Message {
	var messages []client.Message
	done := make(chan error, 1)
	go func() {
		var err error
		messages, err = poll()
		done <- err
	}()
	return func() []client.Message {
		a.t.Helper()
		select {
		case err := <-done:
			must.OK(a.t, err)
		case <-time.After(handoverLimit):
			a.t.Fatalf("a poll has not returned within %v", handoverLimit)
		}
		return messages
	}
}

func (a *addressTest) parkedPolls() {
	for i, shard := range []string{"broker-1", "broker-2", "broker-0"} {
		q, body := a.queues[0], fmt.Sprint("after-move-", i)
		pulled := a.park(func() ([]client.Message, error) {
			return pullByAddress(a.ctx, a.home, q, int64(i), 30*time.Second)
		})
		var handle rocketfmt.PopHandle
		popped := a.park(func() ([]client.Message, error) {
			response, err := a.home.Call(a.ctx, remoting.NewRequest(remoting.PopMessage).
				Field("consumerGroup", "poppers").Field("topic", topic).IntField("queueId", -1).
				IntField("maxMsgNums", 8).IntField("invisibleTime", 3000).IntField("pollTime", 30_000).
				IntField("initMode", remoting.PopFromMin))
			if err != nil {
				return nil, err
			}
			fields := response.Reader()
			handle = rocketfmt.PopHandle{
				PopTime: fields.Int64("popTime"), ReviveQueue: fields.Int32("reviveQid"), Retry: rocketfmt.PopNormal,
				Broker: q.Broker, Offset: int64(i),
			}
			return decodeMessages(response.Body, q.Broker)
		})
		a.sleep(4 * time.Second) // a message whose acknowledgement was lost would be popped again
		a.move(q, shard)
		a.call(sendRequest(q, body))
		a.wantBodies(pulled(), body)
		a.wantBodies(popped(), body)
		must.OK(a.t, a.home.Ack(a.ctx, q, "poppers", handle))
	}
}

func (a *addressTest) pipelinedSends() {
	q := a.queues[0]
	conn, err := a.net.Dial(a.ctx, q.Address())
	must.OK(a.t, err)
	var sent []string
	moved, stopped := make(chan struct{}), make(chan error)
	go func() {
		var err error
		for err == nil && !isClosed(moved) {
			sent = append(sent, fmt.Sprint(len(sent)))
			request := sendRequest(q, sent[len(sent)-1])
			request.Flag |= remoting.FlagOneWay
			frame, _ := remoting.AppendFrame(nil, request)
			if _, err = conn.Write(append(frame, request.Body...)); len(sent)%4 == 0 {
				bubble.Sleep(10 * time.Millisecond)
			}
		}
		stopped <- err
	}()
	a.move(q, "broker-1")
	a.move(q, "broker-0")
	a.move(q, "broker-2")
	close(moved)
	must.OK(a.t, <-stopped)
	a.sleep(time.Second)
	must.OK(a.t, conn.Close())
	var stored []client.Message
	for len(stored) < len(sent) {
		stored = append(stored, a.read(q, int64(len(stored)))...)
	}
	a.wantBodies(stored, sent...)
}

func (a *addressTest) pausedConsumer() {
	first, second := a.queues[0], a.queues[1]
	a.call(sendRequest(first, "first-0"))
	a.call(sendRequest(second, "second-0"))
	a.move(first, "broker-1")
	a.sleep(100 * time.Second) // the metadata forgets the move
	a.home = a.dial(first.Address())
	a.call(sendRequest(first, "first-1"))
	a.call(sendRequest(second, "second-1"))
	a.wantBodies(a.read(first, 1), "first-1")
	a.wantBodies(a.read(second, 1), "second-1")
	offset := func(code remoting.RequestCode) *remoting.Command {
		return remoting.NewRequest(code).Field("consumerGroup", "sleepers").Field("topic", topic).IntField("queueId", 0)
	}
	a.call(offset(remoting.UpdateConsumerOffset).IntField("commitOffset", 2))
	for _, code := range []remoting.RequestCode{remoting.QueryConsumerOffset, remoting.GetMaxOffset} {
		if got := a.call(offset(code)).Reader().Int64("offset"); got != 2 {
			a.t.Errorf("%v returned %d, want 2", code, got)
		}
	}
	if queues, err := a.home.Queues(a.ctx, topic); err != nil || !slices.Equal(queues, a.queues) {
		a.t.Errorf("the route has changed from %v to %v, %v", a.queues, queues, err)
	}
}

func (a *addressTest) queueLocks() {
	q := a.queues[0]
	locks := func(id string) bool {
		request := remoting.NewRequest(remoting.LockBatchMQ)
		request.Body = fmt.Appendf(nil, `{"consumerGroup":"orderly","clientId":%q,`+
			`"mqSet":[{"topic":%q,"brokerName":%q,"queueId":0}]}`, id, topic, q.Broker)
		return strings.Contains(string(a.call(request).Body), q.Broker)
	}
	if !locks("owner") {
		a.t.Fatal("a free queue is not locked")
	}
	a.move(q, "broker-1")
	if rival, owner := locks("rival"), locks("owner"); rival || !owner {
		a.t.Errorf("after the move, a rival gets the lock: %v; its owner renews it: %v", rival, owner)
	}
}

func (a *addressTest) sendBack() {
	q := a.queues[0]
	a.move(q, "broker-1")
	a.call(sendRequest(q, "failed"))
	m := a.read(q, 0)[0]
	if found, err := a.dial(a.queues[2].Address()).View(a.ctx, m.OffsetID); err != nil || found.ID != "failed" {
		a.t.Errorf("the offset message id finds %+v, %v", found, err)
	}
	_, position, err := rocketfmt.ParseOffsetMessageID(m.OffsetID)
	must.OK(a.t, err)
	for id, accepted := range map[string]bool{"failed": true, m.OffsetID: true, "another": false} {
		_, err := a.home.Call(a.ctx, remoting.NewRequest(remoting.ConsumerSendMessageBack).Field("group", "returns").
			IntField("offset", position).IntField("delayLevel", -1).Field("originTopic", topic).
			Field("originMsgId", id))
		if (err == nil) != accepted {
			a.t.Errorf("the send-back of id %q returned %v", id, err)
		}
	}
	dead, err := a.home.Find(a.ctx, deadTopic, client.Query{Key: "failed"})
	must.OK(a.t, err)
	a.wantBodies(dead, "failed")
}

// store sends a message and returns its position.
func (a *addressTest) store(request *remoting.Command) int64 {
	a.t.Helper()
	_, position, err := rocketfmt.ParseOffsetMessageID(a.call(request).Reader().String("msgId"))
	must.OK(a.t, err)
	return position
}

// sendBackOfTwins sends back a position at which one shard has a message and another shard has a retry of it.
func (a *addressTest) sendBackOfTwins() {
	q := a.queues[0]
	a.move(q, "broker-1")
	for _, group := range []string{"others", retryGroup} {
		original := func() int64 { return a.store(sendRequest(q, group)) }
		retry := func() int64 { return a.store(sendRequest(q.Beside("%RETRY%"+group), group).IntField("j", 1)) }
		position, twin := original(), retry()
		for position != twin {
			if position < twin {
				position = original()
			} else {
				twin = retry()
			}
		}
		a.call(remoting.NewRequest(remoting.ConsumerSendMessageBack).Field("group", retryGroup).
			IntField("offset", position).IntField("delayLevel", 0).IntField("maxReconsumeTimes", 1).
			Field("originTopic", topic).Field("originMsgId", group))
	}
	// Only the group's own retry has reached the limit.
	a.wantBodies(a.read(q.Beside(deadTopic), 0), retryGroup)
}

// firstDeadLetters stores dead letters while another request is creating their topic. With several new topics, the
// queues of one are opened only after those of the previous one.
func (a *addressTest) firstDeadLetters() {
	var senders sync.WaitGroup
	start := time.Now().Add(3 * time.Second) // after all senders have connected
	for _, q := range a.queues {
		for i := range 40 {
			c := a.dial(q.Address())
			senders.Go(func() {
				bubble.Sleep(time.Until(start.Add(time.Duration(i) * time.Millisecond)))
				retries := q.Beside(fmt.Sprint(retryTopic, i%3))
				request := sendRequest(retries, fmt.Sprint(i)).IntField("j", 2).IntField("l", 1)
				if _, err := c.Call(a.ctx, request); err != nil {
					a.t.Errorf("dead letter %d on %s: %v", i, q.Broker, err)
				}
			})
		}
	}
	senders.Wait()
}

func (a *addressTest) offsetMessageIDs() {
	q := a.queues[0]
	delayed := a.call(sendRequest(q, "delayed", "TIMER_DELAY_SEC", "600")).Reader().String("msgId")
	a.move(q, "broker-1")
	if _, err := a.home.View(a.ctx, delayed); err == nil || !strings.Contains(err.Error(), "partition has moved") {
		a.t.Errorf("the id of a delayed message from before the move returned %v", err)
	}
	m, err := a.home.View(a.ctx, a.call(sendRequest(q, "moved")).Reader().String("msgId"))
	must.OK(a.t, err)
	if m.Broker != q.Broker || m.QueueID != q.Number {
		a.t.Errorf("the message is in queue %d of %s, want %d of %s", m.QueueID, m.Broker, q.Number, q.Broker)
	}
}

func (a *addressTest) halfMessages() {
	q := a.queues[0]
	for i, shard := range []string{"broker-1", "", "broker-2", "broker-0"} {
		id := fmt.Sprint("half-", i)
		fields := a.call(sendRequest(q, id, "TRAN_MSG", "true", "PGROUP", "producers")).Reader()
		_, position, err := rocketfmt.ParseOffsetMessageID(fields.String("msgId"))
		must.OK(a.t, err)
		if shard != "" {
			a.move(q, shard)
		}
		a.call(remoting.NewRequest(remoting.EndTransaction).Field("producerGroup", "producers").Field("msgId", id).
			IntField("tranStateTableOffset", fields.Int64("queueOffset")).IntField("commitLogOffset", position).
			IntField("commitOrRollback", int64(rocketfmt.SysTransactionCommit)).Field("bname", q.Broker))
		a.wantBodies(a.read(q, int64(i)), id)
	}
}

func (a *addressTest) tools() {
	q := a.queues[0]
	a.call(sendRequest(q, "before"))
	a.move(q, "broker-1")
	a.call(sendRequest(q, "after"))
	for _, key := range []string{"before", "after"} {
		found, err := a.home.Find(a.ctx, topic, client.Query{Key: key})
		must.OK(a.t, err)
		a.wantBodies(found, key)
		if m := found[0]; m.Broker != q.Broker || m.QueueID != q.Number {
			a.t.Errorf("key %q is found in queue %d of %s", key, m.QueueID, m.Broker)
		}
	}
	stats := string(a.call(remoting.NewRequest(remoting.GetTopicStatsInfo).Field("topic", topic)).Body)
	if strings.Count(stats, `"maxOffset"`) != 2 || !strings.Contains(stats, `"maxOffset":2`) {
		a.t.Errorf("the statistics of broker-0 are %s", stats)
	}

	a.call(remoting.NewRequest(remoting.UpdateConsumerOffset).Field("consumerGroup", "sleepers").Field("topic", topic).
		IntField("queueId", 0).IntField("commitOffset", 2))
	a.call(remoting.NewRequest(remoting.InvokeBrokerToResetOffset).Field("group", "sleepers").Field("topic", topic).
		IntField("timestamp", 1))
	if _, err := pullByAddress(a.ctx, a.home, q, 2, 0); err == nil || !strings.Contains(err.Error(), "OFFSET_RESET") {
		a.t.Errorf("a pull after a reset returned %v", err)
	}

	for _, cancel := range []bool{true, false} {
		handle, _ := a.call(sendRequest(q, fmt.Sprint("delayed-", cancel), "TIMER_DELAY_SEC", "600")).
			Fields.Get("recallHandle")
		var err error
		if cancel {
			_, _, err = admin.Recall(a.ctx, a.home, handle)
		} else {
			_, err = admin.DeliverNow(a.ctx, a.home, "", []string{handle})
		}
		must.OK(a.t, err)
	}
	pending, err := admin.ListDelayed(a.ctx, a.home, topic, "", 10)
	if err != nil || len(pending.Delayed) > 0 {
		a.t.Errorf("delayed messages are left: %+v, %v", pending, err)
	}

	a.call(remoting.NewRequest(remoting.DeleteTopicInBroker).Field("topic", topic))
	a.call(remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", topic).IntField("readQueueNums", 2).
		IntField("writeQueueNums", 2))
	if first, end, err := a.home.Bounds(a.ctx, q); err != nil || first != 3 || end != 3 {
		a.t.Errorf("after a deletion on its broker, the queue has offsets %d to %d, %v; want 3 to 3", first, end, err)
	}
}

// manyPolls parks more polls than a connection between two nodes has request slots.
func (a *addressTest) manyPolls() {
	q := a.queues[0]
	a.move(q, "broker-1")
	var polls []func() []client.Message
	for range 300 {
		polls = append(polls, a.park(func() ([]client.Message, error) {
			return pullByAddress(a.ctx, a.home, q, 0, 30*time.Second)
		}))
	}
	a.sleep(time.Second)
	a.call(sendRequest(q, "wanted"))
	for _, poll := range polls {
		a.wantBodies(poll(), "wanted")
	}
}

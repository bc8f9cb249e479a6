package nullbroker

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/protocol/remoting"
)

// rocketFront answers RocketMQ's clients. Every topic exists, and a group's member is the client that has sent a heartbeat last.
type rocketFront struct {
	mu     sync.Mutex // held while a request is handled
	topics map[string]*rocketTopic
	member string
}

const (
	brokerName = "null"
	queues     = 4
)

type rocketTopic struct {
	sent    [queues]int64
	message []byte // the first that came, as all pulls get it
}

func newRocketMQ() *rocketFront { return &rocketFront{topics: map[string]*rocketTopic{}} }

func (f *rocketFront) topic(name string) *rocketTopic {
	if f.topics[name] == nil {
		f.topics[name] = new(rocketTopic)
	}
	return f.topics[name]
}

// Closed has nothing to forget.
func (*rocketFront) Closed(*remoting.Conn) {}

// Handle answers at once, and with success to what it does not know.
func (f *rocketFront) Handle(r *remoting.Request) remoting.Answer {
	f.mu.Lock()
	defer f.mu.Unlock()
	answer, err := r.Answer(remoting.Success, ""), error(nil)
	switch fields := r.Reader(); remoting.RequestCode(r.Code) {
	case remoting.SendMessage, remoting.SendMessageV2, remoting.SendBatchMessage:
		err = f.send(r, answer)
	case remoting.PullMessage:
		if err = f.pull(r, answer); err == nil && len(answer.Body) == 0 {
			return remoting.Hold(func(ctx context.Context) *remoting.Command { <-ctx.Done(); return nil })
		}
	case remoting.GetRouteInfoByTopic:
		answer.Body = remoting.TopicRoute{
			Brokers: []remoting.BrokerData{{Addresses: map[int64]string{0: r.Conn.Local().String()}, Name: brokerName, Cluster: brokerName}},
			Queues:  []remoting.QueueData{{Broker: brokerName, Perm: remoting.PermRead | remoting.PermWrite, ReadQueues: queues, WriteQueues: queues}},
		}.Encode()
	case remoting.GetMinOffset, remoting.QueryConsumerOffset:
		answer.IntField("offset", 0)
	case remoting.GetMaxOffset:
		answer.IntField("offset", f.topic(fields.String("topic")).sent[uint32(fields.Int32("queueId"))%queues])
	case remoting.HeartBeat:
		var beat remoting.Heartbeat
		beat, err = remoting.DecodeHeartbeat(r.Body)
		f.member = beat.ClientID
	case remoting.GetConsumerListByGroup:
		answer.Body = remoting.EncodeBody(remoting.ConsumerList{IDs: []string{f.member}})
	}
	if err != nil {
		answer = r.Answer(remoting.SystemError, err.Error())
	}
	return remoting.Reply(answer)
}

// maxBatch is more messages than any benchmark sends at a time.
const maxBatch = 1 << 16

func (f *rocketFront) send(r *remoting.Request, answer *remoting.Command) error {
	h, err := remoting.DecodeSend(r.Command)
	items := []remoting.BatchItem{{Body: r.Body, Properties: h.Properties}}
	if err == nil && h.Batch {
		items, err = remoting.DecodeBatch(r.Body, maxBatch)
	}
	if err != nil {
		return err
	}
	t := f.topic(h.Topic)
	if t.message == nil {
		m := remoting.Message{Topic: h.Topic, Body: items[0].Body, Properties: items[0].Properties, BornTime: h.BornTime, StoreTime: h.BornTime}
		t.message, err = m.AppendTo(nil)
	}
	sent := &t.sent[uint32(h.QueueID)%queues]
	answer.Fields = make(remoting.Fields, 0, 5)
	answer.Field("msgId", remoting.OffsetMessageID(r.Conn.Local(), *sent)).IntField("queueId", int64(h.QueueID)).IntField("queueOffset", *sent).
		Field("MSG_REGION", "DefaultRegion").BoolField("TRACE_ON", true)
	*sent += int64(len(items))
	return err
}

// Where an encoded message has its queue and its offset there.
const queueAt, offsetAt = 12, 20

func (f *rocketFront) pull(r *remoting.Request, answer *remoting.Command) error {
	h, err := remoting.DecodePull(r.Command)
	if err != nil {
		return err
	}
	t := f.topic(h.Topic)
	end := t.sent[uint32(h.QueueID)%queues]
	count := max(min(int64(h.MaxMessages), end-h.Offset), 0)
	answer.Memory = new(memory.Block)
	answer.Body = answer.Memory.Allocate(int(count) * len(t.message))
	for i := range count {
		m := answer.Body[int(i)*len(t.message):]
		copy(m, t.message)
		binary.BigEndian.PutUint32(m[queueAt:], uint32(h.QueueID))
		binary.BigEndian.PutUint64(m[offsetAt:], uint64(h.Offset+i))
	}
	answer.IntField("suggestWhichBrokerId", 0).IntField("nextBeginOffset", h.Offset+count).IntField("minOffset", 0).IntField("maxOffset", end)
	return nil
}

package nullbroker

import (
	"context"
	"encoding/binary"
	"math"
	"sync"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
)

// rocketFront serves RocketMQ clients. Every topic exists, and a group's only member is the client that sent the last
// heartbeat.
type rocketFront struct {
	mu     sync.Mutex // held while a request is handled
	topics map[string]*rocketTopic
	member string
	log    *Log // nil if nothing is stored
}

const (
	brokerName = "null"
	queues     = 4
)

type rocketTopic struct {
	sent    [queues]int64
	kept    [queues]queue // used by the bare broker
	message []byte        // the first message received, returned to all pulls by the null broker
}

func newRocketMQ(log *Log) *rocketFront {
	return &rocketFront{topics: map[string]*rocketTopic{}, log: log}
}

func (f *rocketFront) topic(name string) *rocketTopic {
	if f.topics[name] == nil {
		f.topics[name] = new(rocketTopic)
	}
	return f.topics[name]
}

// Closed does nothing: there is no per-connection state.
func (*rocketFront) Closed(*remoting.Conn) {}

// Handle responds with success to unknown requests.
func (f *rocketFront) Handle(r *remoting.Request) remoting.Result {
	f.mu.Lock()
	defer f.mu.Unlock()
	response, err := r.Response(remoting.Success, ""), error(nil)
	switch fields := r.Reader(); remoting.RequestCode(r.Code) {
	case remoting.SendMessage, remoting.SendMessageV2, remoting.SendBatchMessage:
		var last *round
		if last, err = f.send(r, response); last != nil {
			return remoting.Deferred(func(context.Context) *remoting.Command { return response }).After(last).
				ReuseRequest()
		}
	case remoting.PullMessage:
		var h remoting.PullHeader
		if h, err = remoting.DecodePull(r.Command); err == nil {
			return f.pull(&h, response)
		}
	case remoting.GetRouteInfoByTopic:
		response.Body = remoting.TopicRoute{
			Brokers: []remoting.BrokerData{
				{Addresses: map[int64]string{0: r.Conn.Local().String()}, Name: brokerName, Cluster: brokerName},
			},
			Queues: []remoting.QueueData{
				{
					Broker: brokerName, Perm: rocketfmt.PermRead | rocketfmt.PermWrite, ReadQueues: queues,
					WriteQueues: queues,
				},
			},
		}.Encode()
	case remoting.GetMinOffset, remoting.QueryConsumerOffset:
		response.IntField("offset", 0)
	case remoting.GetMaxOffset:
		response.IntField("offset", f.topic(fields.String("topic")).sent[uint32(fields.Int32("queueId"))%queues])
	case remoting.HeartBeat:
		var beat remoting.Heartbeat
		beat, err = remoting.DecodeHeartbeat(r.Body)
		f.member = beat.ClientID
	case remoting.GetConsumerListByGroup:
		response.Body = remoting.EncodeBody(remoting.ConsumerList{IDs: []string{f.member}})
	}
	if err != nil {
		response = r.Response(remoting.SystemError, err.Error())
	}
	return remoting.Reply(response)
}

// maxBatch exceeds the batch size of any benchmark.
const maxBatch = 1 << 16

// send returns the round that the response must wait for, if messages are stored.
func (f *rocketFront) send(r *remoting.Request, response *remoting.Command) (last *round, err error) {
	h, err := remoting.DecodeSend(r.Command)
	items := []remoting.BatchItem{{Body: r.Body, Properties: h.Properties}}
	if err == nil && h.Batch {
		items, err = remoting.DecodeBatch(r.Body, maxBatch)
	}
	if err != nil {
		return nil, err
	}
	t, q := f.topic(h.Topic), uint32(h.QueueID)%queues
	response.Fields = make(remoting.Fields, 0, 5)
	response.Field("msgId", rocketfmt.OffsetMessageID(r.Conn.Local(), t.sent[q])).IntField("queueId", int64(h.QueueID)).
		IntField("queueOffset", t.sent[q]).
		Field("MSG_REGION", "DefaultRegion").BoolField("TRACE_ON", true)
	for i := 0; i < len(items) && (f.log != nil || t.message == nil); i++ {
		m := remoting.Message{
			Topic: h.Topic, QueueID: h.QueueID, QueueOffset: t.sent[q] + int64(i), Body: items[i].Body,
			Properties: items[i].Properties,
			BornTime:   h.BornTime, StoreTime: h.BornTime,
		}
		block := new(memory.Block)
		if t.message, err = m.AppendTo(block.Allocate(m.Size())[:0]); err != nil {
			return nil, err
		}
		if f.log != nil {
			last = f.log.append(&t.kept[q], m.QueueOffset+1, t.message, block)
			block.Release()
		}
	}
	t.sent[q] += int64(len(items))
	return last, nil
}

// pull suspends a pull that finds no messages. Only the bare broker ever completes it.
func (f *rocketFront) pull(h *remoting.PullHeader, response *remoting.Command) remoting.Result {
	if f.read(h, response) {
		return remoting.Reply(response)
	}
	return remoting.Hold(func(ctx context.Context) *remoting.Command {
		for f.log != nil && ctx.Err() == nil {
			grown := f.log.grown.Next()
			f.mu.Lock()
			found := f.read(h, response)
			f.mu.Unlock()
			if found {
				return response
			}
			select {
			case <-grown:
			case <-ctx.Done():
			}
		}
		<-ctx.Done()
		return nil
	})
}

// read fills in the response to a pull, and reports false if there are no messages.
func (f *rocketFront) read(h *remoting.PullHeader, response *remoting.Command) bool {
	t, q := f.topic(h.Topic), uint32(h.QueueID)%queues
	count := max(min(int64(h.MaxMessages), t.sent[q]-h.Offset), 0)
	if count == 0 {
		return false
	}
	response.Memory = new(memory.Block)
	if f.log == nil {
		response.Body = t.repeat(h, count, response.Memory)
	} else if found, err := f.log.read(&t.kept[q], h.Offset, int(count), math.MaxInt64); err != nil {
		response.Code, response.Remark = int32(remoting.SystemError), err.Error()
	} else {
		count = int64(len(found))
		if count == 0 {
			return false
		} else {
			response.Body = joined(found, response.Memory)
		}
	}
	response.IntField("suggestWhichBrokerId", 0).IntField("nextBeginOffset", h.Offset+count).IntField("minOffset", 0).
		IntField("maxOffset", t.sent[q])
	return true
}

func joined(messages [][]byte, block *memory.Block) []byte {
	size := 0
	for _, m := range messages {
		size += len(m)
	}
	body := block.Allocate(size)[:0]
	for _, m := range messages {
		body = append(body, m...)
	}
	return body
}

// Positions of the queue id and queue offset in an encoded message.
const queueAt, offsetAt = 12, 20

// repeat returns count copies of the topic's message.
func (t *rocketTopic) repeat(h *remoting.PullHeader, count int64, block *memory.Block) []byte {
	body := block.Allocate(int(count) * len(t.message))
	for i := range count {
		m := body[int(i)*len(t.message):]
		copy(m, t.message)
		binary.BigEndian.PutUint32(m[queueAt:], uint32(h.QueueID))
		binary.BigEndian.PutUint64(m[offsetAt:], uint64(h.Offset+i))
	}
	return body
}

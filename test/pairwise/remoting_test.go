package pairwise

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

func (s *scenario) dialRemoting() {
	var err error
	s.remoting, err = client.DialBy(s.ctx, s.network.Dial, s.address(config.NameServer))
	s.ok(err)
	s.t.Cleanup(func() { _ = s.remoting.Close() })
}

func (s *scenario) queuesOf(topic string) []client.Queue {
	queues, err := s.remoting.Queues(s.ctx, topic)
	s.ok(err)
	return queues
}

// call sends a request to a queue's broker.
func (s *scenario) call(q client.Queue, r *remoting.Command) (*remoting.Command, error) {
	brokers, err := s.remoting.Brokers(s.ctx)
	s.ok(err)
	at := slices.IndexFunc(brokers, func(b client.Broker) bool { return b.Name == q.Broker })
	return s.remoting.CallBroker(s.ctx, brokers[at], r.Field("bname", q.Broker))
}

func hasCode(err error, codes ...remoting.ResponseCode) bool {
	rejection := new(client.ResponseError)
	return errors.As(err, &rejection) && slices.Contains(codes, rejection.Code)
}

// send sends a message as a producer of the given group, and returns its offset and position.
func (s *scenario) send(q client.Queue, group, body string, properties map[string]string) (offset, position int64) {
	var encoded []byte
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		encoded = rocketfmt.AppendProperty(encoded, name, properties[name])
	}
	r := remoting.NewRequest(remoting.SendMessageV2).Field("a", group).Field("b", q.Topic).Field("c", "TBW102").
		IntField("d", 1).IntField("e", int64(q.Number)).IntField("f", 0).IntField("g", time.Now().UnixMilli()).
		IntField("h", 0).Field("i", string(encoded)).Field("n", q.Broker)
	r.Body = []byte(body)
	response, err := s.call(q, r)
	s.ok(err)
	id, _ := response.Fields.Get("msgId")
	_, position, err = rocketfmt.ParseOffsetMessageID(id)
	s.ok(err)
	fields := response.Reader()
	return fields.Int64("queueOffset"), position
}

type remotingWriter struct{ *scenario }

func (w remotingWriter) write(records []*record, transactional bool) func(bool) {
	group, q, moves := w.namespace+"producers", w.queue, w.moves
	var ends []*remoting.Command
	for _, r := range records {
		properties := r.headers()
		properties["KEYS"], properties["UNIQ_KEY"] = r.key, r.id
		if transactional {
			properties["TRAN_MSG"], properties["PGROUP"] = "true", group
		}
		offset, position := w.send(q, group, r.id, properties)
		if !transactional && r.delay == 0 {
			r.reported = offset
		}
		ends = append(ends, remoting.NewRequest(remoting.EndTransaction).Field("producerGroup", group).
			IntField("tranStateTableOffset", offset).IntField("commitLogOffset", position).Field("msgId", r.id))
	}
	return func(commit bool) {
		if w.moves != moves {
			w.answerChecks(records, commit)
			return
		}
		decision := int64(rocketfmt.SysTransactionRollback)
		if commit {
			decision = int64(rocketfmt.SysTransactionCommit)
		}
		for _, r := range ends {
			if _, err := w.call(q, r.IntField("commitOrRollback", decision)); !records[0].deleted {
				w.ok(err)
			}
		}
	}
}

// deliveryOf converts a message. Its copy has all its properties, as when an application resends the message object.
func (s *scenario) deliveryOf(m *client.Message) delivery {
	return delivery{
		id: string(m.Body), key: m.Keys, offset: m.Offset, ack: func() {},
		delayed: slices.ContainsFunc(m.Ordered, func(p client.Property) bool { return showsDelay(p.Name) }),
		forward: func() { s.send(s.queuesOf(copiesTopic)[0], "copiers", string(m.Body), m.Properties) },
	}
}

// remotingConsumer pulls or, for leases, pops.
type remotingConsumer struct {
	*scenario
	*reader
	sql  bool
	next int64 // pull offset
}

func (c *remotingConsumer) restart() {
	c.startGroup(c.group)
	c.next = 0
}

func (c *remotingConsumer) poll() (all []delivery) {
	if c.leased {
		return c.pop()
	}
	o := client.PullOptions{Max: 1 + c.random.IntN(8)}
	if kind, expression := filterOf(c.reader, c.sql); kind == "TAG" {
		o.Tag = expression
	} else {
		o.SQL = expression
	}
	for o.Offset = noOffset; len(all) == 0 && o.Offset != c.next; {
		o.Offset = c.next
		page, err := c.remoting.Pull(c.ctx, c.queue, o)
		c.ok(err)
		c.next = page.Next
		for _, m := range page.Messages {
			d := c.deliveryOf(&m)
			d.reject = func() {
				_, position, err := rocketfmt.ParseOffsetMessageID(m.OffsetID)
				c.ok(err)
				_, err = c.call(c.queue, remoting.NewRequest(remoting.ConsumerSendMessageBack).Field("group", c.group).
					IntField("offset", position).IntField("delayLevel", -1).Field("originTopic", c.rocketName))
				c.ok(err)
			}
			all = append(all, d)
		}
	}
	return all
}

func (c *remotingConsumer) pop() (all []delivery) {
	kind, expression := filterOf(c.reader, c.sql)
	response, err := c.call(c.queue, remoting.NewRequest(remoting.PopMessage).Field("consumerGroup", c.group).
		Field("topic", c.rocketName).IntField("queueId", -1).IntField("maxMsgNums", 1+c.random.Int64N(8)).
		IntField("invisibleTime", leaseDuration.Milliseconds()).IntField("pollTime", pollWait.Milliseconds()).
		IntField("bornTime", time.Now().UnixMilli()).IntField("initMode", remoting.PopFromMin).
		Field("expType", kind).Field("exp", expression).BoolField("order", false))
	if hasCode(err, remoting.PollingTimeout, remoting.PullNotFound) {
		return nil
	}
	c.ok(err)
	fields := response.Reader()
	handle := rocketfmt.PopHandle{
		PopTime: fields.Int64("popTime"), InvisibleMillis: fields.Int64("invisibleTime"),
		ReviveQueue: fields.Int32("reviveQid"), Retry: rocketfmt.PopNormal, Broker: c.queue.Broker,
	}
	for rest := response.Body; len(rest) > 0; {
		var popped remoting.Message
		popped, rest, err = remoting.DecodeMessage(rest)
		c.ok(err)
		m, h := client.NewMessage(&popped, c.queue.Broker), handle
		h.QueueID, h.StartOffset, h.Offset = m.QueueID, m.Offset, m.Offset
		d := c.deliveryOf(&m)
		d.attempt, d.ack = int(m.Reconsumed)+1, func() { c.ok(c.remoting.Ack(c.ctx, c.queue, c.group, h)) }
		all = append(all, d)
	}
	return all
}

// deadLettersOf reads a group's dead letters with the Kafka and the remoting protocol.
func (s *scenario) deadLettersOf(group string) (fetched []*kgo.Record, pulled []delivery) {
	topic := image.DeadLetterTopic(group)
	queues, err := s.remoting.Queues(s.ctx, topic)
	if hasCode(err, remoting.TopicNotExist) {
		return nil, nil
	}
	s.ok(err)
	for _, q := range queues {
		for from := int64(0); ; {
			page, err := s.remoting.Pull(s.ctx, q, client.PullOptions{Offset: from, Max: 32})
			s.ok(err)
			from = page.Next
			if len(page.Messages) == 0 {
				break
			}
			for _, m := range page.Messages {
				pulled = append(pulled, s.deliveryOf(&m))
			}
		}
	}
	fetched, _ = s.fetchAll(image.DefaultAlias(topic), 0, false)
	return fetched, pulled
}

package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
)

// ProducerGroup is the producer group of the command line and the HTTP API.
const ProducerGroup = "TOOLS_PRODUCER"

// templateTopic is routed to the brokers that create topics, explicitly or on the first send.
const templateTopic = "TBW102"

// NewTopicQueues is the number of queues per broker of a topic that a send creates, as with RocketMQ's producers.
const NewTopicQueues = 4

// Outgoing is a message to be sent.
type Outgoing struct {
	Body       []byte
	Flag       int32 // application-defined
	Properties []Property
	Born       time.Time // zero: now
	FromKafka  bool      // the properties are Kafka record headers and are not interpreted (duolog extension)
}

// EncodedProperties returns the properties in wire format.
func (m *Outgoing) EncodedProperties() string {
	var encoded []byte
	for _, p := range m.Properties {
		encoded = rocketfmt.AppendProperty(encoded, p.Name, p.Value)
	}
	return string(encoded)
}

// Property is a message property. KEYS, TAGS and TIMER_DELIVER_MS have their usual RocketMQ meaning.
type Property struct{ Name, Value string }

// Send stores a message in a queue and returns its offset there.
func (c *Client) Send(ctx context.Context, q Queue, m *Outgoing) (int64, error) {
	return c.send(ctx, q, m, false)
}

// SendRecords stores an encoded record batch and returns its first offset; see remoting.RecordBatchField. The batch is
// m.Body, and m has no properties.
func (c *Client) SendRecords(ctx context.Context, q Queue, m *Outgoing) (int64, error) {
	return c.send(ctx, q, m, true)
}

func (c *Client) send(ctx context.Context, q Queue, m *Outgoing, records bool) (int64, error) {
	r := remoting.NewRequest(remoting.SendMessageV2)
	r.Fields = make(remoting.Fields, 0, 14)
	r.Field("a", ProducerGroup).Field("b", q.Topic).Field("c", templateTopic).IntField("d", NewTopicQueues).
		IntField("e", int64(q.Number)).
		IntField("f", 0).IntField("g", cmp.Or(m.Born, time.Now()).UnixMilli()).IntField("h", int64(m.Flag)).
		Field("i", m.EncodedProperties()).IntField("j", 0).
		BoolField("k", false).BoolField("m", false).Field("n", q.Broker)
	if m.FromKafka {
		r.BoolField(remoting.FromKafkaField, true)
	}
	if records {
		r.BoolField(remoting.RecordBatchField, true)
	}
	r.Body = m.Body
	response, err := c.callAddress(ctx, q.address, q.expect(r))
	if err != nil {
		return 0, err
	}
	return number(response, "queueOffset")
}

// NewQueues returns the queues that a topic will have if the first send auto-creates it.
func (c *Client) NewQueues(ctx context.Context, topic string) ([]Queue, error) {
	queues, err := c.Queues(ctx, templateTopic)
	queues = slices.DeleteFunc(queues, func(q Queue) bool { return q.Number >= NewTopicQueues })
	for i := range queues {
		queues[i].Topic = topic
	}
	return queues, err
}

// CreateTopic creates a topic with the given number of queues on every broker that allows topic creation, and waits for
// a route that has all of them.
func (c *Client) CreateTopic(ctx context.Context, topic string, queues int) error {
	brokers, err := c.Queues(ctx, templateTopic)
	if err != nil {
		return err
	}
	requested := map[string]bool{}
	for _, b := range brokers {
		if requested[b.address] {
			continue
		}
		requested[b.address] = true
		r := remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", topic).
			Field("defaultTopic", templateTopic).
			IntField("readQueueNums", int64(queues)).IntField("writeQueueNums", int64(queues)).IntField("perm", 6).
			Field("topicFilterType", "SINGLE_TAG").IntField("topicSysFlag", 0).BoolField("order", false)
		if _, err := c.callAddress(ctx, b.address, r); err != nil {
			return err
		}
	}
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		if found, err := c.Queues(ctx, topic); err == nil && len(found) >= queues*len(requested) {
			return nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// QueuesFor returns the writable queues of a topic, and auto-creates a missing topic.
func (c *Client) QueuesFor(ctx context.Context, topic string) ([]Queue, error) {
	queues, err := c.Queues(ctx, topic)
	if !isTopicMissing(err) {
		return queues, err
	}
	if queues, err = c.NewQueues(ctx, topic); err != nil || len(queues) == 0 {
		return nil, err
	}
	// The request goes to a broker because, like a send, it needs the permissions of an authenticated user.
	create := routeRequest(topic).BoolField(remoting.AutoCreateField, true)
	response, err := c.callAddress(ctx, queues[0].address, create)
	switch {
	case isTopicMissing(err):
		return c.createFromTemplate(ctx, topic, queues)
	case err != nil:
		return nil, err
	}
	return decodeRoute(topic, response)
}

func isTopicMissing(err error) bool {
	rejection, ok := errors.AsType[*ResponseError](err)
	return ok && rejection.Code == remoting.TopicNotExist
}

// createFromTemplate serves brokers that ignore remoting.AutoCreateField. The first send creates the topic unless its
// queues span several brokers: partitions are numbered only once the topic exists.
func (c *Client) createFromTemplate(ctx context.Context, topic string, queues []Queue) ([]Queue, error) {
	brokers := map[string]bool{}
	for _, q := range queues {
		brokers[q.Broker] = true
	}
	if len(brokers) == 1 {
		return queues, nil
	}
	if err := c.CreateTopic(ctx, topic, len(queues)/len(brokers)); err != nil {
		return nil, err
	}
	return c.Queues(ctx, topic)
}

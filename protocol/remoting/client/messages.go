package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
)

// Queue is a queue of a topic on a broker.
type Queue struct {
	Topic, Broker string
	Number        int32 // among those of the broker
	Partition     int32 // its number in the whole topic, as Kafka's clients have it; Number where a broker tells none
	Offline       int   // partitions of the topic that the route leaves out, because they have no leader
	address       string
}

// Address is where the queue's broker is reached.
func (q Queue) Address() string { return q.address }

// Message is a message as RocketMQ's tools show it.
type Message struct {
	Broker     string            `json:"broker,omitempty"`
	Topic      string            `json:"topic"`
	Partition  int32             `json:"partition"`
	Queue      int32             `json:"queue"`   // Partition by another name
	QueueID    int32             `json:"queueId"` // among those of the broker
	Offset     int64             `json:"offset"`
	OffsetID   string            `json:"offsetMsgId"`
	ID         string            `json:"uniqueId,omitempty"`
	Keys       string            `json:"keys,omitempty"`
	Tag        string            `json:"tag,omitempty"`
	Born       time.Time         `json:"born"`
	BornHost   string            `json:"bornHost,omitempty"` // the address of the RocketMQ client that sent it
	Stored     time.Time         `json:"stored"`
	Reconsumed int32             `json:"reconsumeTimes,omitempty"`
	Flag       int32             `json:"flag,omitempty"` // the application's own
	Properties map[string]string `json:"properties"`
	Ordered    []Property        `json:"-"` // the same in the order in which they are stored
	Body       []byte            `json:"-"`
}

// Queues finds the queues of a topic that can be read.
func (c *Client) Queues(ctx context.Context, topic string) ([]Queue, error) {
	answer, err := judge(ctx, c.bootstrap, remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", topic).Field("acceptStandardJsonOnly", "true").
		Field(remoting.PartitionsField, "true"))
	if err != nil {
		return nil, err
	}
	var route struct {
		BrokerDatas []struct {
			BrokerName  string
			BrokerAddrs map[string]string
		}
		QueueDatas []struct {
			BrokerName    string
			ReadQueueNums int32
		}
	}
	if err := json.Unmarshal(answer.Body, &route); err != nil {
		return nil, errors.Join(ErrProtocol, err)
	}
	partitions, addresses := map[string][]int32{}, map[string]string{}
	if numbers, ok := answer.Fields.Get(remoting.PartitionsField); ok {
		if err := json.Unmarshal([]byte(numbers), &partitions); err != nil {
			return nil, errors.Join(ErrProtocol, err)
		}
	}
	for _, b := range route.BrokerDatas {
		addresses[b.BrokerName] = b.BrokerAddrs["0"]
	}
	offline := 0
	for broker, numbers := range partitions {
		if _, routed := addresses[broker]; !routed {
			offline += len(numbers)
		}
	}
	var queues []Queue
	for _, q := range route.QueueDatas {
		for n := range q.ReadQueueNums {
			partition := n
			if on := partitions[q.BrokerName]; int(n) < len(on) {
				partition = on[n]
			}
			queues = append(queues, Queue{topic, q.BrokerName, n, partition, offline, addresses[q.BrokerName]})
		}
	}
	slices.SortFunc(queues, func(a, b Queue) int {
		return cmp.Or(cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Number, b.Number))
	})
	return queues, nil
}

// Beside is queue 0 of another topic on the same broker.
func (q *Queue) Beside(topic string) Queue {
	return Queue{Topic: topic, Broker: q.Broker, address: q.address}
}

// Topics lists all topics, those of the brokers' own among them.
func (c *Client) Topics(ctx context.Context) ([]string, error) {
	answer, err := judge(ctx, c.bootstrap, remoting.NewRequest(remoting.GetAllTopicListFromNameServer))
	if err != nil {
		return nil, err
	}
	var list struct{ TopicList []string }
	if err := json.Unmarshal(answer.Body, &list); err != nil {
		return nil, errors.Join(ErrProtocol, err)
	}
	return list.TopicList, nil
}

// Trim deletes a queue's messages before an offset. Only duolog's nodes know how to.
func (c *Client) Trim(ctx context.Context, q Queue, to int64) error {
	_, err := c.ask(ctx, q.address, q.request(remoting.TrimQueue).IntField("offset", to))
	return err
}

func (q *Queue) request(code remoting.RequestCode) *remoting.Command {
	return remoting.NewRequest(code).Field("topic", q.Topic).IntField("queueId", int64(q.Number)).Field("bname", q.Broker)
}

// Bounds are the first offset that a queue still has and the one behind its last.
func (c *Client) Bounds(ctx context.Context, q Queue) (first, end int64, err error) {
	for code, to := range map[remoting.RequestCode]*int64{remoting.GetMinOffset: &first, remoting.GetMaxOffset: &end} {
		answer, err := c.ask(ctx, q.address, q.request(code))
		if err != nil {
			return 0, 0, err
		}
		if *to, err = number(answer, "offset"); err != nil {
			return 0, 0, err
		}
	}
	return first, end, nil
}

// OffsetAt is the offset of a queue's first message that was stored at or after a time, or behind its last.
func (c *Client) OffsetAt(ctx context.Context, q Queue, at time.Time) (int64, error) {
	answer, err := c.ask(ctx, q.address, q.request(remoting.SearchOffsetByTimestamp).IntField("timestamp", at.UnixMilli()))
	if err != nil {
		return 0, err
	}
	return number(answer, "offset")
}

// StoredFrom is OffsetAt for all queues of a topic that can be read, by the numbers that Kafka's clients have for them. Only duolog's
// nodes tell these.
func (c *Client) StoredFrom(ctx context.Context, topic string, at time.Time) (map[int32]int64, error) {
	queues, err := c.Queues(ctx, topic)
	if err != nil {
		return nil, err
	}
	offsets := map[int32]int64{}
	for _, q := range queues {
		answer, err := c.ask(ctx, q.address, q.request(remoting.SearchOffsetByTimestamp).IntField("timestamp", at.UnixMilli()))
		if err != nil {
			return nil, err
		}
		partition, err := number(answer, remoting.PartitionField)
		if err != nil {
			return nil, err
		}
		if offsets[int32(partition)], err = number(answer, "offset"); err != nil {
			return nil, err
		}
	}
	return offsets, nil
}

func number(c *remoting.Command, name string) (int64, error) {
	r := c.Reader()
	n := r.Int64(name)
	return n, r.Err()
}

// PullOptions say what to read of a queue.
type PullOptions struct {
	Offset int64
	Max    int           // messages
	Tag    string        // "" or "*": all; "a || b"
	SQL    string        // an expression of SQL92, instead of a tag
	Wait   time.Duration // for the first message, if there is none
}

// Page is what a pull found.
type Page struct {
	Messages []Message
	// Next is where to go on: also where the queue begins, if the offset lies before it, or ends.
	Next int64
}

// toolsGroup is the group in whose name upstream's tools pull (MixAll.TOOLS_CONSUMER_GROUP). It gets no progress.
const toolsGroup = "TOOLS_CONSUMER"

// Pull reads messages of a queue.
func (c *Client) Pull(ctx context.Context, q Queue, o PullOptions) (Page, error) {
	answer, next, err := c.pull(ctx, q, o)
	if err != nil {
		return Page{}, err
	}
	page := Page{Next: next}
	page.Messages, err = messages(answer.Body, q.Broker)
	locate(page.Messages, q)
	return page, err
}

// PullBodies is Pull for those who want many bodies and nothing else; a body is valid until each returns. It returns where to go on.
func (c *Client) PullBodies(ctx context.Context, q Queue, o PullOptions, each func(body []byte)) (next int64, err error) {
	answer, next, err := c.pull(ctx, q, o)
	if err != nil {
		return 0, err
	}
	for rest := answer.Body; len(rest) > 0; {
		var body []byte
		if body, rest, err = remoting.NextBody(rest); err != nil {
			return 0, errors.Join(ErrProtocol, err)
		}
		each(body)
	}
	answer.Memory.Release()
	return next, nil
}

// pull returns the answer, whose body is the messages as they came, back to back, and where to go on.
func (c *Client) pull(ctx context.Context, q Queue, o PullOptions) (answer *remoting.Command, next int64, err error) {
	flags := int64(remoting.PullSubscription)
	if o.Wait > 0 {
		flags |= int64(remoting.PullSuspend)
	}
	r := q.request(remoting.PullMessage).Field("consumerGroup", toolsGroup).IntField("queueOffset", o.Offset).
		IntField("maxMsgNums", int64(o.Max)).IntField("sysFlag", flags).IntField("commitOffset", 0).
		IntField("suspendTimeoutMillis", o.Wait.Milliseconds()).IntField("subVersion", 0)
	if o.SQL != "" {
		r.Field("subscription", o.SQL).Field("expressionType", "SQL92")
	} else {
		r.Field("subscription", cmp.Or(o.Tag, "*")).Field("expressionType", "TAG")
	}
	answer, err = c.ask(ctx, q.address, r, remoting.PullNotFound, remoting.PullRetryImmediately, remoting.PullOffsetMoved)
	if err != nil {
		return nil, 0, err
	}
	next, err = number(answer, "nextBeginOffset")
	return answer, next, err
}

// Query says which messages of a topic to find.
type Query struct {
	Key    string
	Unique bool // by the client's own id alone
	Max    int  // on each broker
	// Begin and End are the first and the last time at which a message was stored. Zero: no bound.
	Begin, End time.Time
}

// Find finds messages by a key, on all brokers of a topic, the latest first. None is no error.
func (c *Client) Find(ctx context.Context, topic string, q Query) ([]Message, error) {
	queues, err := c.Queues(ctx, topic)
	if err != nil {
		return nil, err
	}
	begin, end := int64(0), int64(math.MaxInt64)
	if !q.Begin.IsZero() {
		begin = q.Begin.UnixMilli()
	}
	if !q.End.IsZero() {
		end = q.End.UnixMilli()
	}
	var found []Message
	for _, at := range slices.CompactFunc(slices.Clone(queues), func(a, b Queue) bool { return a.Broker == b.Broker }) {
		r := remoting.NewRequest(remoting.QueryMessage).Field("topic", topic).Field("key", q.Key).IntField("maxNum", int64(q.Max)).
			IntField("beginTimestamp", begin).IntField("endTimestamp", end).Field("bname", at.Broker)
		if q.Unique {
			r.Field("_UNIQUE_KEY_QUERY", "true")
		}
		answer, err := c.ask(ctx, at.address, r, remoting.QueryNotFound)
		if err != nil {
			return nil, err
		}
		list, err := messages(answer.Body, at.Broker)
		if err != nil {
			return nil, err
		}
		found = append(found, list...)
	}
	locate(found, queues...)
	// Brokers don't hold a unique id against Begin.
	found = slices.DeleteFunc(found, func(m Message) bool { return m.Stored.UnixMilli() < begin })
	slices.SortStableFunc(found, func(a, b Message) int { return b.Stored.Compare(a.Stored) })
	return found, nil
}

// View shows the message that an offset message id names. It asks the broker that Dial connected to, whatever host the id
// has, since that is where clients inside of a container's network would look.
func (c *Client) View(ctx context.Context, id string) (Message, error) {
	_, at, err := remoting.ParseOffsetMessageID(id)
	if err != nil {
		return Message{}, err
	}
	answer, err := judge(ctx, c.bootstrap, remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", at))
	if err != nil {
		return Message{}, err
	}
	list, err := messages(answer.Body, "")
	if err != nil || len(list) != 1 {
		return Message{}, errors.Join(ErrProtocol, err)
	}
	m := list[0]
	if partition, err := number(answer, remoting.PartitionField); err == nil {
		m.Partition, m.Queue = int32(partition), int32(partition)
	}
	return m, nil
}

// messages decodes messages that stand back to back.
func messages(body []byte, broker string) ([]Message, error) {
	var out []Message
	for len(body) > 0 {
		m, rest, err := remoting.DecodeMessage(body)
		if err != nil {
			return nil, errors.Join(ErrProtocol, err)
		}
		out = append(out, show(&m, broker))
		body = rest
	}
	return out, nil
}

// locate gives messages the partitions of the queues that they are in.
func locate(all []Message, queues ...Queue) {
	for i := range all {
		m := &all[i]
		for _, q := range queues {
			if q.Broker == m.Broker && q.Number == m.QueueID {
				m.Partition, m.Queue = q.Partition, q.Partition
			}
		}
	}
}

func show(m *remoting.Message, broker string) Message {
	out := Message{
		Broker: broker, Topic: m.Topic, Partition: m.QueueID, Queue: m.QueueID, QueueID: m.QueueID, Offset: m.QueueOffset, OffsetID: remoting.OffsetMessageID(m.StoreHost, m.PhysicalOffset),
		Born: time.UnixMilli(m.BornTime).UTC(), Stored: time.UnixMilli(m.StoreTime).UTC(), Reconsumed: m.ReconsumeTimes,
		Flag: m.Flag, Properties: map[string]string{}, Body: m.Body,
	}
	for name, value := range remoting.Properties(m.Properties) {
		out.Properties[name] = value
		out.Ordered = append(out.Ordered, Property{name, value})
	}
	if m.BornHost.IsValid() && !m.BornHost.Addr().IsUnspecified() {
		out.BornHost = m.BornHost.String()
	}
	out.ID, out.Keys, out.Tag = out.Properties["UNIQ_KEY"], out.Properties["KEYS"], out.Properties["TAGS"]
	return out
}

// Place writes where a message is in its topic, as in "1@42": partition and offset.
func (m *Message) Place() string {
	return strconv.Itoa(int(m.Partition)) + "@" + strconv.FormatInt(m.Offset, 10)
}

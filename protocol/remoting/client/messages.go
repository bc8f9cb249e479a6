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

	"github.com/duolog/duolog/internal/recordview"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
)

// Queue is a queue of a topic on a broker.
type Queue struct {
	Topic, Broker string
	Number        int32  // queue id, local to the broker
	Partition     int32  // Kafka partition number; equal to Number if the broker reports none
	Offline       int    // number of the topic's partitions omitted from the route because they have no leader
	RecordBatches bool   // the cluster supports SendRecords
	Nodes         string // see remoting.NodesField; "" from older nodes
	address       string
	numbered      bool // the broker has reported Partition
}

// Address returns the address of the queue's broker.
func (q Queue) Address() string { return q.address }

// Message is a message as RocketMQ's tools show it.
type Message struct {
	Broker     string             `json:"broker,omitempty"`
	Topic      string             `json:"topic"`
	Partition  int32              `json:"partition"`
	Queue      int32              `json:"queue"`   // alias of Partition
	QueueID    int32              `json:"queueId"` // local to the broker
	Offset     int64              `json:"offset"`
	OffsetID   string             `json:"offsetMsgId"`
	ID         string             `json:"uniqueId,omitempty"`
	Keys       string             `json:"keys,omitempty"`
	Tag        string             `json:"tag,omitempty"`
	Born       time.Time          `json:"born"`
	BornHost   string             `json:"bornHost,omitempty"` // address of the RocketMQ producer
	Stored     time.Time          `json:"stored"`
	Reconsumed int32              `json:"reconsumeTimes,omitempty"`
	Flag       int32              `json:"flag,omitempty"` // application-defined
	Properties map[string]string  `json:"properties"`
	Ordered    []Property         `json:"-"` // Properties in stored order
	Body       []byte             `json:"-"`
	Record     *recordview.Record `json:"record,omitempty"` // nil from older nodes; see admin.Show
}

// Queues returns the readable queues of a topic.
func (c *Client) Queues(ctx context.Context, topic string) ([]Queue, error) {
	response, err := callChecked(ctx, c.bootstrap, routeRequest(topic))
	if err != nil {
		return nil, err
	}
	return decodeRoute(topic, response)
}

func routeRequest(topic string) *remoting.Command {
	return remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", topic).
		Field("acceptStandardJsonOnly", "true").Field(remoting.PartitionsField, "true")
}

func decodeRoute(topic string, response *remoting.Command) ([]Queue, error) {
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
	if err := json.Unmarshal(response.Body, &route); err != nil {
		return nil, errors.Join(ErrProtocol, err)
	}
	partitions, addresses := map[string][]int32{}, map[string]string{}
	if numbers, ok := response.Fields.Get(remoting.PartitionsField); ok {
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
	nodes := response.Reader().OptionalString(remoting.NodesField)
	batches := response.Reader().OptionalBool(remoting.RecordBatchField, false)
	for _, q := range route.QueueDatas {
		for n := range q.ReadQueueNums {
			partition, on := n, partitions[q.BrokerName]
			if int(n) < len(on) {
				partition = on[n]
			}
			queues = append(queues,
				Queue{topic, q.BrokerName, n, partition, offline, batches, nodes, addresses[q.BrokerName],
					int(n) < len(on)})
		}
	}
	slices.SortFunc(queues, func(a, b Queue) int {
		return cmp.Or(cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Number, b.Number))
	})
	return queues, nil
}

// Beside returns queue 0 of another topic on the same broker.
func (q *Queue) Beside(topic string) Queue {
	return Queue{Topic: topic, Broker: q.Broker, address: q.address}
}

// Topics lists all topics, including system topics.
func (c *Client) Topics(ctx context.Context) ([]string, error) {
	if c.Directory != nil {
		return c.Directory.TopicNames(), nil
	}
	response, err := callChecked(ctx, c.bootstrap, remoting.NewRequest(remoting.GetAllTopicListFromNameServer))
	if err != nil {
		return nil, err
	}
	var list struct{ TopicList []string }
	if err := json.Unmarshal(response.Body, &list); err != nil {
		return nil, errors.Join(ErrProtocol, err)
	}
	return list.TopicList, nil
}

// Trim deletes a queue's messages before an offset. It is a duolog extension.
func (c *Client) Trim(ctx context.Context, q Queue, to int64) error {
	_, err := c.callAddress(ctx, q.address, q.request(remoting.TrimQueue).IntField("offset", to))
	return err
}

func (q *Queue) request(code remoting.RequestCode) *remoting.Command {
	return q.expect(remoting.NewRequest(code).Field("topic", q.Topic).IntField("queueId", int64(q.Number)).
		Field("bname", q.Broker))
}

// expect makes a request fail if a move has given the queue's id to another partition.
func (q *Queue) expect(r *remoting.Command) *remoting.Command {
	if q.numbered {
		r.IntField(remoting.PartitionField, int64(q.Partition))
	}
	return r
}

// Bounds returns a queue's start offset and its end offset (the last offset plus one).
func (c *Client) Bounds(ctx context.Context, q Queue) (first, end int64, err error) {
	for code, to := range map[remoting.RequestCode]*int64{remoting.GetMinOffset: &first, remoting.GetMaxOffset: &end} {
		response, err := c.callAddress(ctx, q.address, q.request(code))
		if err != nil {
			return 0, 0, err
		}
		if *to, err = number(response, "offset"); err != nil {
			return 0, 0, err
		}
	}
	return first, end, nil
}

// OffsetAt returns the offset of a queue's first message stored at or after a time, or the end offset if there is none.
func (c *Client) OffsetAt(ctx context.Context, q Queue, at time.Time) (int64, error) {
	response, err := c.callAddress(ctx, q.address,
		q.request(remoting.SearchOffsetByTimestamp).IntField("timestamp", at.UnixMilli()))
	if err != nil {
		return 0, err
	}
	return number(response, "offset")
}

// StoredFrom is OffsetAt for all readable queues of a topic, keyed by Kafka partition number. Only duolog nodes report
// partition numbers.
func (c *Client) StoredFrom(ctx context.Context, topic string, at time.Time) (map[int32]int64, error) {
	queues, err := c.Queues(ctx, topic)
	if err != nil {
		return nil, err
	}
	offsets := map[int32]int64{}
	for _, q := range queues {
		response, err := c.callAddress(ctx, q.address,
			q.request(remoting.SearchOffsetByTimestamp).IntField("timestamp", at.UnixMilli()))
		if err != nil {
			return nil, err
		}
		partition, err := number(response, remoting.PartitionField)
		if err != nil {
			return nil, err
		}
		if offsets[int32(partition)], err = number(response, "offset"); err != nil {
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

// PullOptions configures a pull.
type PullOptions struct {
	Offset int64
	Max    int           // messages
	Tag    string        // "" or "*": all; "a || b"
	SQL    string        // SQL92 expression, used instead of Tag
	Wait   time.Duration // long poll timeout
	Group  string        // set by a member of a consumer group
	// ThrottleDeadline, if set, lets a pull fail with ErrThrottled instead of waiting longer for a quota.
	ThrottleDeadline time.Time
}

// ErrThrottled means that a read was given up because its user has exceeded a quota.
var ErrThrottled = errors.New("the consumer_byte_rate or request_percentage quota is exceeded")

// quotaExceeded is the remark of a pull response that duolog has held back and left empty.
const quotaExceeded = "QUOTA_EXCEEDED"

// Page is the result of a pull.
type Page struct {
	Messages []Message
	// Next is the offset for the next pull. If the requested offset was out of range, it is the queue's start or end
	// offset.
	Next int64
	// Withheld, if set, says why the node skipped the message at WithheldOffset, the first of this pull. Other gaps in
	// the offsets have no messages.
	Withheld       string
	WithheldOffset int64
}

// toolsGroup is the consumer group of Apache RocketMQ's tools (MixAll.TOOLS_CONSUMER_GROUP). No offsets are committed
// for it.
const toolsGroup = "TOOLS_CONSUMER"

// Pull reads messages of a queue.
func (c *Client) Pull(ctx context.Context, q Queue, o PullOptions) (Page, error) {
	response, next, err := c.pull(ctx, q, o, true)
	if err != nil {
		return Page{}, err
	}
	fields := response.Reader()
	page := Page{
		Next: next, Withheld: fields.OptionalString(remoting.WithheldReasonField),
		WithheldOffset: fields.OptionalInt64(remoting.WithheldOffsetField, 0),
	}
	page.Messages, err = messages(response, q.Broker)
	Locate(page.Messages, q)
	return page, err
}

// PullBodies is a faster Pull that passes only the message bodies to each. A body is valid until each returns.
// PullBodies returns the next offset.
func (c *Client) PullBodies(
	ctx context.Context, q Queue, o PullOptions, each func(body []byte),
) (next int64, err error) {
	response, next, err := c.pull(ctx, q, o, false)
	if err != nil {
		return 0, err
	}
	for rest := response.Body; len(rest) > 0; {
		var body []byte
		if body, rest, err = remoting.NextBody(rest); err != nil {
			return 0, errors.Join(ErrProtocol, err)
		}
		each(body)
	}
	response.Memory.Release()
	return next, nil
}

// pull returns the response, whose body holds the concatenated encoded messages, and the next offset.
func (c *Client) pull(
	ctx context.Context, q Queue, o PullOptions, records bool,
) (response *remoting.Command, next int64, err error) {
	flags := int64(remoting.PullSubscription)
	if o.Wait > 0 {
		flags |= int64(remoting.PullSuspend)
	}
	r := q.request(remoting.PullMessage).Field("consumerGroup", cmp.Or(o.Group, toolsGroup)).
		IntField("queueOffset", o.Offset).
		IntField("maxMsgNums", int64(o.Max)).IntField("sysFlag", flags).IntField("commitOffset", 0).
		IntField("suspendTimeoutMillis", o.Wait.Milliseconds()).IntField("subVersion", 0)
	if records {
		r.BoolField(remoting.RecordsField, true)
	}
	if o.SQL != "" {
		r.Field("subscription", o.SQL).Field("expressionType", "SQL92")
	} else {
		r.Field("subscription", cmp.Or(o.Tag, "*")).Field("expressionType", "TAG")
	}
	response, err = c.callAddress(ctx, q.address, r, remoting.PullNotFound, remoting.PullRetryImmediately,
		remoting.PullOffsetMoved)
	if err != nil {
		return nil, 0, err
	}
	next, err = number(response, "nextBeginOffset")
	if err == nil && response.Remark == quotaExceeded && next == o.Offset && o.Wait <= 0 {
		if !o.ThrottleDeadline.IsZero() && time.Now().After(o.ThrottleDeadline) {
			return nil, 0, ErrThrottled
		}
		return c.pull(ctx, q, o, records) // callers would take an empty page for the end of the queue
	}
	return response, next, err
}

// Query selects the messages of a topic to find.
type Query struct {
	Key    string
	Unique bool // match only the client-assigned unique id
	Max    int  // per broker
	// Begin and End are inclusive bounds on the store time. Zero means unbounded.
	Begin, End time.Time
}

// Find searches all brokers of a topic for messages with a key and returns them newest first. An empty result is not an
// error.
func (c *Client) Find(ctx context.Context, topic string, q Query) ([]Message, error) {
	queues, err := c.Queues(ctx, topic)
	if err != nil {
		return nil, err
	}
	return q.Run(queues, func(at Queue, begin, end int64) ([]Message, error) {
		r := remoting.NewRequest(remoting.QueryMessage).Field("topic", topic).Field("key", q.Key).
			IntField("maxNum", int64(q.Max)).BoolField(remoting.RecordsField, true).
			IntField("beginTimestamp", begin).IntField("endTimestamp", end).Field("bname", at.Broker)
		if q.Unique {
			r.Field("_UNIQUE_KEY_QUERY", "true")
		}
		response, err := c.callAddress(ctx, at.address, r, remoting.QueryNotFound)
		if err != nil {
			return nil, err
		}
		return messages(response, at.Broker)
	})
}

// Run calls search once for each broker of the queues, with the time bounds in ms, and merges the results.
func (q Query) Run(queues []Queue, search func(at Queue, begin, end int64) ([]Message, error)) ([]Message, error) {
	begin, end := int64(0), int64(math.MaxInt64)
	if !q.Begin.IsZero() {
		begin = q.Begin.UnixMilli()
	}
	if !q.End.IsZero() {
		end = q.End.UnixMilli()
	}
	var found []Message
	for _, at := range slices.CompactFunc(slices.Clone(queues), func(a, b Queue) bool { return a.Broker == b.Broker }) {
		list, err := search(at, begin, end)
		if err != nil {
			return nil, err
		}
		found = append(found, list...)
	}
	Locate(found, queues...)
	// Brokers ignore Begin in queries by unique id.
	found = slices.DeleteFunc(found, func(m Message) bool { return m.Stored.UnixMilli() < begin })
	slices.SortStableFunc(found, func(a, b Message) int { return b.Stored.Compare(a.Stored) })
	return found, nil
}

// View returns the message with an offset message id. The bootstrap node finds the broker from the address in the id,
// which may be reachable only inside a container network.
func (c *Client) View(ctx context.Context, id string) (Message, error) {
	_, at, err := rocketfmt.ParseOffsetMessageID(id)
	if err != nil {
		return Message{}, err
	}
	response, err := c.callAddress(ctx, c.bootstrap.address, viewRequest(at).Field(remoting.OffsetIDField, id))
	if err != nil {
		return Message{}, err
	}
	broker, resolved := response.Fields.Get("bname")
	if !resolved {
		return c.viewLegacy(ctx, id)
	}
	return viewed(response, broker)
}

func viewRequest(position int64) *remoting.Command {
	return remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", position).
		BoolField(remoting.RecordsField, true)
}

// viewed decodes the response to a viewRequest.
func viewed(response *remoting.Command, broker string) (Message, error) {
	list, err := messages(response, broker)
	if err != nil || len(list) != 1 {
		return Message{}, errors.Join(ErrProtocol, err)
	}
	m := list[0]
	if partition, err := number(response, remoting.PartitionField); err == nil {
		m.Partition, m.Queue = int32(partition), int32(partition)
	}
	return m, nil
}

// messages decodes the messages of a response, and their records if it has any.
func messages(response *remoting.Command, broker string) ([]Message, error) {
	body, records, err := remoting.CutRecords(response)
	if err != nil {
		return nil, errors.Join(ErrProtocol, err)
	}
	var out []Message
	for len(body) > 0 {
		m, rest, err := remoting.DecodeMessage(body)
		if err != nil {
			return nil, errors.Join(ErrProtocol, err)
		}
		out = append(out, NewMessage(&m, broker))
		body = rest
	}
	for i := range min(len(out), len(records)) {
		out[i].Record = records[i]
	}
	return out, nil
}

// Locate sets each message's partition from its queue.
func Locate(all []Message, queues ...Queue) {
	for i := range all {
		m := &all[i]
		for _, q := range queues {
			if q.Broker == m.Broker && q.Number == m.QueueID {
				m.Partition, m.Queue = q.Partition, q.Partition
			}
		}
	}
}

// NewMessage converts a message that was read from a broker. Its partition is its queue id until Locate is called.
func NewMessage(m *remoting.Message, broker string) Message {
	out := Message{
		Broker: broker, Topic: m.Topic, Partition: m.QueueID, Queue: m.QueueID, QueueID: m.QueueID,
		Offset: m.QueueOffset, OffsetID: rocketfmt.OffsetMessageID(m.StoreHost, m.PhysicalOffset),
		Born: time.UnixMilli(m.BornTime).UTC(), Stored: time.UnixMilli(m.StoreTime).UTC(), Reconsumed: m.ReconsumeTimes,
		Flag: m.Flag, Properties: map[string]string{}, Body: m.Body,
	}
	for name, value := range rocketfmt.Properties(m.Properties) {
		out.Properties[name] = value
		out.Ordered = append(out.Ordered, Property{name, value})
	}
	if m.BornHost.IsValid() && !m.BornHost.Addr().IsUnspecified() {
		out.BornHost = m.BornHost.String()
	}
	out.ID = out.Properties["UNIQ_KEY"]
	out.Keys = out.Properties["KEYS"]
	out.Tag = out.Properties["TAGS"]
	return out
}

// Location formats a message's partition and offset, as in "1@42".
func (m *Message) Location() string {
	return strconv.Itoa(int(m.Partition)) + "@" + strconv.FormatInt(m.Offset, 10)
}

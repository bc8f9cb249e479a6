package rocketcompat

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// send serves SEND_MESSAGE, SEND_MESSAGE_V2 and SEND_BATCH_MESSAGE (class SendMessageProcessor).
//
// The message is on its way into the log before the next request of the connection is looked at, so that the messages of one
// connection for one queue are stored in the order in which they were sent.
func send(r *request) remoting.Answer {
	s, err := r.decodeSend()
	if err != nil {
		return remoting.Reply(r.failure(err))
	}
	r.hearAsker(s)
	sending := r.front.StartSend(s)
	answer := remoting.Deferred(func(ctx context.Context) *remoting.Command {
		sent, err := sending.Wait(ctx)
		if err != nil {
			return r.failure(err)
		}
		r.Appended(sent.Append)
		return r.sent(sent)
	}).ReuseRequest()
	if sending.pending != nil {
		return answer.After(sending.pending)
	}
	return answer
}

func (r *request) decodeSend() (*Send, error) {
	h, err := remoting.DecodeSend(r.Command)
	if err != nil {
		return nil, err
	}
	s := &Send{
		Via: r.via(), Client: r.client(), ProducerGroup: h.ProducerGroup, Topic: h.Topic,
		DefaultTopic: h.DefaultTopic, DefaultQueues: h.DefaultQueues, Broker: h.Broker, QueueID: h.QueueID,
		SysFlag: h.SysFlag, BornTime: h.BornTime, ReconsumeTimes: h.ReconsumeTimes, MaxReconsumeTimes: -1, FromKafka: h.FromKafka,
		Batch: h.Batch || remoting.RequestCode(r.Code) == remoting.SendBatchMessage,
	}
	if h.HasMaxReconsume {
		s.MaxReconsumeTimes = h.MaxReconsumeTimes
	}
	if !s.Batch {
		s.one[0] = Item{Flag: h.Flag, Body: r.Body, Properties: h.Properties}
		s.Items = s.one[:]
		return s, nil
	}
	s.Items, err = r.batchItems(s)
	return s, err
}

// batchItems decodes the messages of a batch body. Clients may compress it as a whole.
func (r *request) batchItems(s *Send) ([]Item, error) {
	body, err := message.DecompressBody(r.Body, s.SysFlag, r.front.options().MaxExpandedBytes)
	if err != nil {
		return nil, err
	}
	s.SysFlag &^= remoting.SysCompressed | remoting.SysCompression
	decoded, err := remoting.DecodeBatch(body, r.front.options().MaxBatch)
	if err != nil {
		return nil, err
	}
	items := make([]Item, len(decoded))
	for i, item := range decoded {
		items[i] = Item(item)
	}
	return items, nil
}

// sent is the answer to a send that was stored. Java clients read MSG_REGION and TRACE_ON without looking whether they
// are there.
func (r *request) sent(sent Sent) *remoting.Command {
	answer, o := r.ok(), r.front.options()
	answer.Fields = make(remoting.Fields, 0, 7)
	answer.Field("msgId", sent.MessageID)
	answer.Field("queueId", strconv.Itoa(int(sent.QueueID)))
	answer.IntField("queueOffset", sent.QueueOffset)
	if sent.TransactionID != "" {
		answer.Field("transactionId", sent.TransactionID)
	}
	if sent.RecallHandle != "" {
		answer.Field("recallHandle", sent.RecallHandle)
	}
	answer.Field("MSG_REGION", o.Region)
	answer.BoolField("TRACE_ON", o.TraceOn)
	return answer
}

// Send is one message, or one batch of messages of a topic, that a client wants stored.
type Send struct {
	Via            Endpoint
	Client         netip.AddrPort
	ProducerGroup  string
	Topic          string
	DefaultTopic   string // template for a topic that does not exist
	DefaultQueues  int32  // queues wanted for it
	Broker         string // "" from old clients
	QueueID        int32  // negative: any
	SysFlag        int32
	BornTime       int64 // ms
	ReconsumeTimes int32
	// MaxReconsumeTimes is a consumer's limit of retries, of a copy that it sends to its retry topic; negative: none.
	MaxReconsumeTimes int32
	Items             []Item
	Batch             bool
	// FromKafka says that the properties are headers that a Kafka client wrote: none of them has a meaning here.
	FromKafka bool

	one      [1]Item      // memory for Items
	prepared *preparation // of a transactional message; nil: it is none
	priority int          // one more than the message's; 0: it has none
}

// Item is one message of a Send. Its body is not kept after StartSend has stored or refused the message.
type Item struct {
	Flag       int32
	Body       []byte
	Properties string // encoded
}

// Sent says where messages were stored.
type Sent struct {
	// MessageID is the offset message id, or those of a batch joined by commas.
	MessageID   string
	QueueID     int32
	QueueOffset int64 // of the first message
	// TransactionID is the UNIQ_KEY of a single message.
	TransactionID string
	// RecallHandle takes a delayed message back; "" if it was not delayed.
	RecallHandle string
	// Append is where the time went.
	Append wire.Append
}

// Sending is a Send under way.
type Sending struct {
	front *Front
	send  *Send
	topic *image.Topic // nil: it has to be created first
	err   error        // why the send was refused

	pending *rocketcore.Pending // nil: nothing was handed to the log yet
	to      place
	queueID int32
	host    netip.AddrPort // see storeHost
	batch   batch
}

// StartSend checks a send and hands it to the log; Wait says what became of it. Sends to one queue are stored in the
// order in which they were started. It waits only while the log takes no more; a topic that must be created first is created
// in Wait, where order is not kept.
//
// The order of the checks is that of SendMessageProcessor: name, system topic, existence, queue, properties, size.
func (f *Front) StartSend(s *Send) *Sending {
	img := f.cluster.Image()
	sending := &Sending{front: f, send: s}
	if sending.err = f.checkSend(img, s); sending.err != nil {
		return sending
	}
	if sending.err = s.takePriority(); sending.err != nil {
		return sending
	}
	if sending.err = f.takePrepared(s); sending.err != nil {
		return sending
	}
	if _, retry := retryGroup(s.Topic); retry {
		return sending
	}
	if topic, ok := f.resolve(img, s.Topic); ok {
		sending.topic = topic
		sending.append(img)
	}
	return sending
}

// Wait returns where the messages were stored, once that is certain.
func (s *Sending) Wait(ctx context.Context) (Sent, error) {
	group, retry := retryGroup(s.send.Topic)
	switch {
	case s.topic == nil && s.err != nil:
		return Sent{}, s.err
	case retry:
		return s.front.storeFailedCopy(ctx, s.send, group)
	case s.topic == nil:
		if err := s.front.createForSend(ctx, s.send); err != nil {
			return Sent{}, err
		}
		return s.front.appendAndWait(ctx, s.send)
	}
	sent, err := s.stored(ctx)
	if errors.Is(err, rocketcore.ErrUnknownQueue) {
		// Another client's first message is creating the topic at this moment: the metadata has it, and its queues are not open yet.
		if err := s.front.awaitQueues(ctx, s.topic); err != nil {
			return Sent{}, err
		}
		return s.front.appendAndWait(ctx, s.send)
	}
	return sent, err
}

// appendAndWait stores the messages of a topic that exists.
func (f *Front) appendAndWait(ctx context.Context, s *Send) (Sent, error) {
	sending := &Sending{front: f, send: s}
	if sending.append(f.cluster.Image()); sending.err != nil {
		return Sent{}, sending.err
	}
	return sending.stored(ctx)
}

// append hands the messages to the log, or sets err.
func (s *Sending) append(img *image.Image) {
	f := s.front
	if s.queueID, s.to, s.err = f.sendQueue(img, s.send); s.err != nil {
		return
	}
	s.host = f.storeHost(img, s.send.Via)
	if s.batch, s.err = f.buildBatch(s.send, s.to, s.queueID, s.host); s.err != nil {
		return
	}
	a := rocketcore.Append{
		Queue: s.to.queue, Batch: s.batch.bytes, Memory: s.batch.memory, Attributes: s.batch.attributes,
		TagHash: s.batch.tagHash, HasTagHash: s.batch.sameTag, Due: s.batch.due, Mark: message.Mark(s.batch.uniqueID),
		LogAppendTime: f.settingsOf(s.to.topic).LogAppendTime,
	}
	if p := s.send.prepared; p != nil {
		s.pending = s.to.store.Prepare(rocketcore.Preparation{Append: a, Group: p.group, Immunity: p.immunity})
		return
	}
	s.pending = s.to.store.Append(a)
	a.Memory.Release() // the log holds it itself
}

// stored waits for the log.
func (s *Sending) stored(ctx context.Context) (Sent, error) {
	if s.err != nil {
		return Sent{}, s.err
	}
	appended, err := s.pending.Wait(ctx)
	if err != nil {
		return Sent{}, err
	}
	s.front.traffic.sent.Add(int64(len(s.send.Items)))
	sent := Sent{
		MessageID: messageIDs(s.host, appended.Position, len(s.send.Items)), QueueID: s.queueID,
		QueueOffset: int64(appended.BaseOffset), TransactionID: s.batch.uniqueID,
	}
	queued, stored := s.pending.Times()
	sent.Append = wire.Append{Topic: s.send.Topic, Bytes: len(s.batch.bytes), Queued: queued, Stored: stored}
	switch {
	case appended.Delayed:
		sent.QueueOffset = 0 // it has none yet
		sent.RecallHandle = recallHandle(s.send.Topic, s.to.shard.Name, s.batch.due, s.batch.uniqueID)
	case s.send.prepared != nil:
		sent.QueueOffset = appended.Number // it has no offset yet; the producer's decision brings this number back
	}
	return sent, nil
}

// checkSend makes the checks that need no topic.
func (f *Front) checkSend(img *image.Image, s *Send) error {
	if err := checkSendName(img, s.Topic); err != nil {
		return err
	}
	switch {
	case s.Batch && image.GroupTopic(s.Topic):
		return refuse(remoting.MessageIllegal, "topic %q: a batch can't go to a retry topic", s.Topic)
	case len(s.Items) == 0:
		return refuse(remoting.MessageIllegal, "the batch is empty")
	case len(s.Items) > f.options().MaxBatch:
		return refuse(remoting.MessageIllegal, "the batch has %d messages, the limit is %d", len(s.Items), f.options().MaxBatch)
	}
	return nil
}

// checkSendName refuses names that no topic can have, and topics that are not the clients' to write to. A topic of a Kafka
// client may be named as only Kafka allows.
func checkSendName(img *image.Image, name string) error {
	if name == "" {
		return refuse(remoting.InvalidParameter, "the topic has no name")
	}
	if closedTopics[name] {
		return refuse(remoting.NoPermission, "topic %q is a system topic: clients may not send to it", name)
	}
	if image.RocketMQLegal(name) {
		return nil
	}
	if _, ok := img.Resolve(name); ok {
		return nil
	}
	return refuse(remoting.InvalidParameter, "%v", controller.CheckTopicName(name, image.ByRocketMQ, false))
}

// createForSend creates the topic of a send where that is allowed: a retry topic for its group, any other if the client
// names the template that has a route.
func (f *Front) createForSend(ctx context.Context, s *Send) error {
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	if missing, ensure := f.ensureSystemTopic(s.Topic); missing {
		return ensure(ctx)
	}
	img := f.cluster.Image()
	if n, ok := f.namesake(img, s.Topic); ok {
		return f.ensureStore(ctx, n)
	}
	_, unknown := f.topic(img, s.Topic)
	queues, broker, ok := f.template(img, s.DefaultTopic)
	if !f.options().AutoCreate || !ok || image.GroupTopic(s.Topic) || s.Topic == templateTopic {
		return unknown
	}
	if s.DefaultQueues > 0 && s.QueueID < s.DefaultQueues { // who names a later one goes by all of the template's route
		queues = min(queues, s.DefaultQueues)
	}
	if broker == "" {
		queues = perBroker(img, queues)
	}
	_, err := controller.EnsureTopic(ctx, f.cluster, controller.NewTopic{Name: s.Topic, Queues: queues, Replicas: -1, Broker: broker}, image.ByRocketMQ)
	return err
}

// awaitQueues waits until the queues of a topic that the metadata has are open.
func (f *Front) awaitQueues(ctx context.Context, topic *image.Topic) error {
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	_, err := controller.EnsureTopic(ctx, f.cluster, controller.NewTopic{
		Name: topic.Name, Queues: int32(len(topic.Queues)), Replicas: -1, Internal: topic.Internal,
	}, topic.Origin)
	return err
}

// sendQueue chooses the queue: the one that was asked for, or any on the shard. A message's priority has precedence.
func (f *Front) sendQueue(img *image.Image, s *Send) (int32, place, error) {
	queueID := s.QueueID
	if queueID < 0 || s.priority > 0 {
		t, err := f.topic(img, s.Topic)
		if err != nil {
			return 0, place{}, err
		}
		shard, err := f.shard(img, s.Via, s.Broker)
		if err != nil {
			return 0, place{}, err
		}
		switch n := shapeOf(t, shard).write; {
		case n > 0 && s.priority > 0:
			queueID = int32(min(s.priority, n) - 1)
		case n > 0:
			queueID = rand.Int32N(int32(n))
		}
	}
	at, err := f.find(img, s.Via, s.Topic, s.Broker, queueID)
	if err == nil && at.topic.Configs[controller.Order] == "true" && !f.takesMessages(at.shard.Name) {
		// Clients keep other topics away by their routes; here a message more could come out of order.
		err = refuse(remoting.NoPermission, "broker %q takes no messages (WIPE_WRITE_PERM_OF_BROKER), and topic %q is ordered", at.shard.Name, at.topic.Name)
	}
	return queueID, at, err
}

// messageIDs names the messages of a batch, whose positions follow each other.
func messageIDs(host netip.AddrPort, position message.Position, count int) string {
	if count == 1 {
		return remoting.OffsetMessageID(host, int64(position))
	}
	ids := make([]string, count)
	for i := range ids {
		ids[i] = remoting.OffsetMessageID(host, int64(position)+int64(i))
	}
	return strings.Join(ids, ",")
}

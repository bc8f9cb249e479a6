// Package produce stores the messages of all protocols: it applies the rules of their topic (admission.go), builds
// batches, schedules delayed messages, and prepares and decides transactional ones. Operations run on the node that
// leads the queue. They authorize only individual records (access.Guard.AuthorizeCopy); the caller authorizes the
// operation.
package produce

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/netip"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
	"github.com/duolog/duolog/service/traffic"
)

// Service stores messages. It is safe for concurrent use.
type Service struct {
	Verifier Verifier // verifies transactional record batches
	// RecallOn runs a recall on the leader of its broker, for partitions that have moved there.
	RecallOn func(context.Context, *Recall) (string, error)

	env    *env.Env
	router *route.Router
	guard  *access.Guard
	dead   *deadletter.Service
	meter  *traffic.Meter
	ids    *rocketfmt.UniqueIDs

	endByID      *route.QueueMethod[movedDecision, bool]
	delayHeaders delayHeaderLog

	checks, checksUnsent, undecided metrics.Counter // for half messages; the engine counts stored and decided ones
	oldestPrepared                  metrics.Gauge
	schemaRejections                metrics.Counter
}

// New returns the service.
func New(r *route.Router, guard *access.Guard, dead *deadletter.Service, meter *traffic.Meter) *Service {
	m := r.Metrics
	p := &Service{
		env: r.Env, router: r, guard: guard, dead: dead, meter: meter,
		ids:    rocketfmt.NewUniqueIDs(netip.Addr{}, int(r.ID()), rand.Uint32(), r.Now),
		checks: m.Counter("duolog_rocketmq_transaction_questions_total", "Transaction checks sent to producers."),
		checksUnsent: m.Counter("duolog_rocketmq_transaction_questions_unheard_total",
			"Transaction checks not sent because no producer was connected."),
		undecided: m.Counter("duolog_rocketmq_transaction_undecided_total",
			"Times that a producer reported an unknown transaction state."),
		oldestPrepared: m.Gauge("duolog_half_oldest_seconds",
			"Age of the oldest undecided transactional message on this node's shards."),
		schemaRejections: m.Counter("duolog_schema_rejected_batches_total",
			"Batches rejected because a record has no schema id that is registered for its topic."),
	}
	p.endByID = route.ProvideOnQueue(p.router, "end moved transaction", p.serveEndByID)
	return p
}

// Send is a request to store one message, or one batch of messages, in a queue. A negative QueueID selects any queue.
type Send struct {
	route.QueueRef
	ProducerGroup string
	Template      topics.Template // for a topic that does not exist
	SysFlag       int32
	BornTime      int64 // ms
	Items         []Item
	Batch         bool
	// FromKafka marks the properties as headers written by a Kafka client, which are not interpreted.
	FromKafka bool
	Inline    bool // see rocketcore.Append

	// For a consumer's copy of a failed message: its failure count, the retry limit (negative: none), and a function
	// that reports whether the group holds queue locks on the shard (nil: it does not).
	ReconsumeTimes, MaxReconsumeTimes int32
	Orderly                           func(context.Context, *image.Shard, *rocketcore.Store, string) (bool,
		error) `json:"-"`

	source   *source      // set by DecodeRecords
	prepared *preparation // nil unless the message is transactional
	priority int          // the message's priority plus one; 0 if it has none
}

// Sent is the result of a successful send.
type Sent struct {
	// MessageID is the offset message id or, for a batch, a comma-separated list of them.
	MessageID   string
	QueueID     int32
	QueueOffset int64            // of the first message
	Position    message.Position // of the first message
	// TransactionID is the UNIQ_KEY of a single message.
	TransactionID string
	// RecallHandle is the handle to recall a delayed message; "" if it was not delayed.
	RecallHandle string
	// The size and timing of the append, for the slow request log.
	Bytes          int           `json:"-"`
	Queued, Stored time.Duration `json:"-"`
}

// Start validates a send and submits it to the log; Wait returns the result. Sends to one queue are stored in the order
// in which they were started. Start blocks only on log backpressure and to look up an unknown schema id. A missing
// topic is created in Wait, where order is not preserved.
//
// The checks follow the order of SendMessageProcessor: name, system topic, existence, queue, properties, size.
func (p *Service) Start(s *Send) *PendingSend {
	sending := &PendingSend{service: p, send: s, err: p.checkSend(s)}
	if sending.err == nil {
		sending.err = s.takePriority()
	}
	if sending.err == nil {
		sending.err = p.takePrepared(s)
	}
	if _, retry := route.RetryGroup(s.Topic.Name); sending.err == nil && !retry && s.Topic.Topic != nil {
		sending.append(p.env.Image())
	}
	return sending
}

// Appending returns the append in progress, or nil if Wait has yet to start it.
func (s *PendingSend) Appending() *rocketcore.Pending { return s.pending }

// Wait blocks until the messages are committed and returns where they were stored.
func (s *PendingSend) Wait(ctx context.Context) (sent Sent, err error) {
	p, topic := s.service, s.send.Topic
	switch group, retry := route.RetryGroup(topic.Name); {
	case s.err == nil && retry:
		return p.storeFailedCopy(ctx, s.send, group)
	case s.err == nil && topic.Topic == nil:
		err = topics.AutoCreate(ctx, p.router, &s.send.Caller, topic, s.send.Template)
	default:
		sent, err = s.stored(ctx)
		if topic.Topic == nil || !errors.Is(err, rocketcore.ErrUnknownQueue) {
			return sent, err
		}
		// Another client's send is creating the topic: it is in the metadata, but its queues are not open yet.
		err = topics.AwaitQueues(ctx, p.router, topic.Topic)
	}
	if err != nil {
		return sent, err
	}
	img := p.env.Image()
	s.send.Topic = p.router.Resolve(img, topic.Name)
	s.append(img)
	return s.stored(ctx)
}

// Item is one message of a Send. Its body is not retained after the message has been stored or rejected.
type Item struct {
	Flag       int32
	Body       []byte
	Properties string // encoded
}

// PendingSend is a Send in progress.
type PendingSend struct {
	service *Service
	send    *Send
	err     error // set if the send was rejected

	pending *rocketcore.Pending // nil until submitted to the log
	to      route.Queue
	host    netip.AddrPort // see ShardHost
	batch   batch
}

// append submits the messages to the log, or sets err.
func (s *PendingSend) append(img *image.Image) {
	p := s.service
	if s.to, s.err = p.sendQueue(img, s.send); s.err != nil {
		return
	}
	s.host = p.router.ShardHost(img, s.send.Caller.Endpoint, s.to.Shard)
	s.batch, s.err = p.admit(&write{form: messageList, caller: s.send.Caller, to: s.to, send: s.send, host: s.host})
	if s.err != nil {
		return
	}
	a := rocketcore.Append{
		Queue: s.to.Queue, Batch: s.batch.bytes, Memory: s.batch.memory, Attributes: s.batch.attributes,
		TagHash: s.batch.tagHash, HasTagHash: s.batch.sameTag, Due: s.batch.due,
		IDHash:        message.IDHash(s.batch.uniqueID),
		LogAppendTime: s.batch.logAppendTime,
	}
	if half := s.send.prepared; half != nil {
		preparation := rocketcore.Preparation{Append: a, Group: half.group, Immunity: half.immunity}
		s.pending = s.to.Store.HalfMessages().Prepare(preparation)
		return
	}
	a.Inline = s.send.Inline
	s.pending = s.to.Store.Append(a)
	a.Memory.Release() // the log holds its own reference
}

// stored waits for the append to complete.
func (s *PendingSend) stored(ctx context.Context) (Sent, error) {
	if s.err != nil {
		return Sent{}, s.err
	}
	appended, err := s.pending.Wait(ctx)
	if err != nil {
		failed := Sent{Bytes: len(s.batch.bytes)} // for the slow request log
		failed.Queued, failed.Stored = s.pending.Times()
		return failed, s.to.Explain(err)
	}
	s.service.meter.Sent.Add(int64(len(s.send.Items)))
	ids := len(s.send.Items)
	if s.send.source != nil {
		ids = 1 // the sender needs only offsets
	}
	sent := Sent{
		MessageID: messageIDs(s.host, appended.Position, ids), Position: appended.Position,
		QueueID:     s.to.LocalID(),
		QueueOffset: int64(appended.BaseOffset), TransactionID: s.batch.uniqueID,
	}
	sent.Bytes = len(s.batch.bytes)
	sent.Queued, sent.Stored = s.pending.Times()
	switch {
	case appended.Delayed:
		sent.QueueOffset = 0 // no offset is assigned yet
		sent.RecallHandle = RecallHandle(s.send.Topic.Name, s.to.Home().Name, s.batch.due, s.batch.uniqueID)
	case s.send.prepared != nil:
		// There is no offset yet. The producer returns this number in END_TRANSACTION.
		sent.QueueOffset = halfNumber(&s.to, appended.Number)
	}
	return sent, nil
}

// messageIDs returns the ids of a batch's messages, whose positions are consecutive.
func messageIDs(host netip.AddrPort, position message.Position, count int) string {
	if count == 1 {
		return rocketfmt.OffsetMessageID(host, int64(position))
	}
	ids := make([]string, count)
	for i := range ids {
		ids[i] = rocketfmt.OffsetMessageID(host, int64(position)+int64(i))
	}
	return strings.Join(ids, ",")
}

// Bodies lets package rpc send the bodies without encoding them.
func (s *Send) Bodies() (bodies []*[]byte) {
	for i := range s.Items {
		bodies = append(bodies, &s.Items[i].Body)
	}
	return bodies
}

// itemJSON is an Item whose properties survive JSON, which would replace invalid UTF-8 in a string.
type itemJSON struct {
	Flag             int32
	Body, Properties []byte
}

// MarshalJSON encodes an item for another node.
func (i Item) MarshalJSON() ([]byte, error) {
	return json.Marshal(itemJSON{i.Flag, i.Body, []byte(i.Properties)})
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (i *Item) UnmarshalJSON(b []byte) error {
	var in itemJSON
	err := json.Unmarshal(b, &in)
	*i = Item{in.Flag, in.Body, string(in.Properties)}
	return err
}

// ClosedTopics are the system topics to which clients cannot send (TopicValidator.isNotAllowedSendTopic), plus Kafka's
// offsets topic.
var ClosedTopics = map[string]bool{
	"SCHEDULE_TOPIC_XXXX":         true,
	"RMQ_SYS_TRANS_HALF_TOPIC":    true,
	"RMQ_SYS_TRANS_OP_HALF_TOPIC": true,
	"TRANS_CHECK_MAX_TIME_TOPIC":  true,
	"SELF_TEST_TOPIC":             true,
	"OFFSET_MOVED_EVENT":          true,
	image.OffsetsTopic:            true,
}

// CheckTopic checks that clients may send to a topic of this name. An existing topic may have a name that is valid only
// in Kafka.
func CheckTopic(topic route.Resource) error {
	switch name := topic.Name; {
	case name == "":
		return fault.New(fault.Invalid, "the topic name is missing")
	case ClosedTopics[name]:
		return fault.New(fault.Forbidden, "topic %q is a system topic: clients may not send to it", name)
	case topic.Topic == nil && !image.RocketMQLegal(name):
		return fault.New(fault.Invalid, "%v", controller.CheckTopicName(name, image.ByRocketMQ, false))
	}
	return nil
}

// checkSend performs the checks that do not need the topic.
func (p *Service) checkSend(s *Send) error {
	switch err := CheckTopic(s.Topic); {
	case err != nil:
		return err
	case s.Batch && image.GroupTopic(s.Topic.Name):
		return fault.New(fault.InvalidMessage, "topic %q: a batch cannot be sent to a retry topic", s.Topic.Name)
	case len(s.Items) == 0:
		return fault.New(fault.InvalidMessage, "the batch is empty")
	case len(s.Items) > p.env.Options().MaxBatch:
		return fault.New(fault.InvalidMessage, "the batch has %d messages, the limit is %d", len(s.Items),
			p.env.Options().MaxBatch)
	}
	return nil
}

// sendQueue locates the queue of a send.
func (p *Service) sendQueue(img *image.Image, s *Send) (at route.Queue, err error) {
	t, err := p.router.Require(&s.Caller, s.Topic)
	if err != nil {
		return at, err
	}
	shard, err := p.router.Shard(img, s.Caller.Endpoint, s.Broker)
	if err != nil {
		return at, err
	}
	if err := route.CheckPartition(t, shard, &s.QueueRef); err != nil {
		return at, err
	}
	p.router.NoteClient(t, &s.QueueRef, s.ProducerGroup)
	at, err = p.router.QueueOn(img, t, shard, s.chooseQueue(t, shard))
	if err == nil && t.Configs[controller.Order] == "true" && !p.router.IsWritable(shard.Name) {
		// Other topics rely on routes alone. For an ordered topic, one more message could arrive out of order.
		err = fault.New(fault.Forbidden,
			"broker %q is closed for writes (WIPE_WRITE_PERM_OF_BROKER), and topic %q is ordered",
			shard.Name, t.Name)
	}
	return at, err
}

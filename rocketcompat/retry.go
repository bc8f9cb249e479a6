package rocketcompat

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Properties of messages that a group has failed to consume (class MessageConst).
const (
	propertyRetryTopic      = "RETRY_TOPIC"
	propertyOriginMessageID = "ORIGIN_MESSAGE_ID"
	propertyDeadTopic       = "DLQ_ORIGIN_TOPIC"
	propertyDeadMessageID   = "DLQ_ORIGIN_MESSAGE_ID"
)

// clientRetryMax is what clients send as their limit of retries when nobody has set one.
const clientRetryMax = 16

// firstRetryLevel is the delay level of a message's first retry; that of the next is one higher.
const firstRetryLevel = 3

// failure is a message that a group has failed to consume, on its way to the group's retry topic or its dead letters.
type failure struct {
	group    string
	via      Endpoint
	shard    *image.Shard
	settings controller.GroupSettings
	message  message.Message // as it is to be stored
	origin   origin
	// level is what the client asks for: a delay level, 0 for the server's choice, noDelay, or any other negative number for the dead
	// letters.
	level int32
	// limit is the client's limit of retries; negative: it has none.
	limit int32
	dead  bool // it goes to the dead letters
	// fromKafka says that a Kafka client wrote the message. Its headers are data, even if RocketMQ has a meaning for their names.
	fromKafka bool
}

// noDelay is the level of a copy that is delivered at once.
const noDelay = math.MinInt32

// origin identifies a message through all its retries: by its UNIQ_KEY or, since Kafka's producers make none, by the position of the first
// copy. Position, queue and offset are those of the copy that has failed now, if they are known.
type origin struct {
	id       string
	known    bool
	position message.Position
	queue    message.Queue
	offset   message.Offset
}

// failures is how often the message has failed, this time included.
func (f *failure) failures() int32 { return f.message.ReconsumeTimes }

// retryLimit is how many retries a message gets. The client's limit takes precedence, as upstream (SendMessageProcessor), unless it is only the
// client's default and the group has a limit that was set.
func (f *failure) retryLimit(img *image.Image) int32 {
	_, set := controller.ConfigOn(groupConfigs(img, f.group), controller.RetryMax, f.shard.Name)
	if f.limit < 0 || set && f.limit == clientRetryMax {
		return f.settings.RetryMax
	}
	return f.limit
}

// wait returns how long the message waits until it is delivered again, and its delay level: what the client asks for, else what the group's retry
// policy says, else the level that belongs to the number of failures. Clients that send the copy themselves always name that last level.
func (f *Front) wait(c *failure) (time.Duration, int) {
	before := c.failures() - 1
	next, levels := firstRetryLevel+before, f.options().DelayLevels
	level := int(cmp.Or(c.level, next))
	wait := levels.Delay(level)
	if level == int(next) {
		if own, ok := c.settings.Retry.Wait(before); ok {
			wait = own
		}
	}
	return wait, min(max(level, 1), len(levels))
}

// scheduleRetry returns when the copy is to be delivered, 0 if at once, and sets the properties that its consumers look for, as upstream does
// (AbstractSendMessageProcessor, ScheduleMessageService).
func (f *Front) scheduleRetry(c *failure, queueID int32, now int64) int64 {
	if c.dead {
		return 0
	}
	c.message.Properties = without(slices.Clone(c.message.Properties), func(name string) bool {
		return message.Delays(name) && !c.isData(name) // they have had their effect
	})
	if c.level == noDelay {
		return 0
	}
	wait, level := f.wait(c)
	c.note(message.PropertyDelay, strconv.Itoa(level))
	setProperty(&c.message, propertyRealTopic, retryTopic(c.group))
	setProperty(&c.message, propertyRealQueue, strconv.Itoa(int(queueID)))
	return now + wait.Milliseconds()
}

// storeFailure stores the copy in the retry topic, to be delivered after its wait, or in the group's dead-letter topic. It stores one copy for each
// failure, however often the failure is reported: two members that got the message one after the other may both report it, and a client that
// got no answer reports it again.
func (f *Front) storeFailure(ctx context.Context, c *failure) (stored rocketcore.Appended, queueID int32, err error) {
	topic, err := f.failureTopic(ctx, c)
	if err != nil {
		return stored, 0, err
	}
	at, queueID, err := f.failureQueue(topic, c)
	if err != nil {
		return stored, 0, err
	}
	a, err := f.failureAppend(topic, c, at, queueID)
	if err != nil {
		return stored, 0, err
	}
	stored, err = appendOnce(ctx, at.store, a, c)
	if err == nil {
		f.countFailure(c, stored.Duplicate)
	}
	return stored, queueID, err
}

// failureAppend is the copy as it is to be stored in a queue.
func (f *Front) failureAppend(topic *image.Topic, c *failure, at place, queueID int32) (rocketcore.Append, error) {
	due := f.scheduleRetry(c, queueID, at.store.Now())
	record, attributes, err := message.ToRecord(c.message)
	return rocketcore.Append{
		Queue: at.queue, Batch: message.Build([]message.Record{record}, message.BuildOptions{}), Attributes: message.EncodeAttributes([]message.Attributes{attributes}),
		TagHash: message.TagHash(c.message.Tag()), HasTagHash: true, LogAppendTime: f.settingsOf(topic).LogAppendTime,
		Due: due,
	}, err
}

// appendOnce stores a copy unless it is stored already. A message that a producer sent and stored twice also fails twice. Such copies differ only
// in their positions, so the key of the second one contains its position.
func appendOnce(ctx context.Context, store *rocketcore.Store, a rocketcore.Append, c *failure) (rocketcore.Appended, error) {
	if c.origin.id == "" {
		return store.Append(a).Wait(ctx) // its sender did not say of which message it is a copy
	}
	key := failureKey(c, 0)
	a.Once = &rocketcore.Once{Key: key, Note: c.origin.note()}
	stored, err := store.Append(a).Wait(ctx)
	if err != nil || !stored.Duplicate || !c.origin.known {
		return stored, err
	}
	record, _ := store.State(key)
	had, ok := readFailure(record)
	if !ok || !had.known || had.position == c.origin.position {
		return stored, nil
	}
	a.Once.Key = failureKey(c, c.origin.position)
	return store.Append(a).Wait(ctx)
}

func (f *Front) countFailure(c *failure, duplicate bool) {
	switch {
	case duplicate:
		f.counters.repeated.Inc()
		return
	case c.dead:
		f.counters.dead.Inc()
	default:
		f.counters.retries.Inc()
	}
	f.countSentBack(c)
}

// failureTopic finds or creates the topic for the copy.
func (f *Front) failureTopic(ctx context.Context, c *failure) (*image.Topic, error) {
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	if c.dead {
		return f.ensureGroupTopic(ctx, image.DeadLetterTopic(c.group), 1)
	}
	return f.ensureGroupTopic(ctx, retryTopic(c.group), c.settings.RetryQueues)
}

// failureQueue chooses a queue of the topic on the shard on which the message failed.
func (f *Front) failureQueue(t *image.Topic, c *failure) (place, int32, error) {
	n := len(t.OnShard(c.shard.ID))
	if !c.dead {
		n = min(n, int(c.settings.RetryQueues))
	}
	if n == 0 {
		return place{}, 0, refuse(remoting.ServiceNotAvailable, "topic %q has no queues on broker %q", t.Name, c.shard.Name)
	}
	queueID := rand.Int32N(int32(n))
	at, err := f.find(f.cluster.Image(), c.via, t.Name, c.shard.Name, queueID)
	return at, queueID, err
}

// ensureGroupTopic creates a topic of a group with so many queues per broker, or adds the missing ones. A failed message is stored on the broker on
// which it failed, so the topic also comes back on a broker on which tools have deleted it.
func (f *Front) ensureGroupTopic(ctx context.Context, name string, queues int32) (*image.Topic, error) {
	img := f.cluster.Image()
	queues = max(queues, 1)
	t, ok := img.Topic(name)
	if !ok {
		return controller.EnsureTopic(ctx, f.cluster, controller.NewTopic{Name: name, Queues: perBroker(img, queues), Replicas: -1, Internal: true}, image.ByRocketMQ)
	}
	t, err := f.grow(ctx, img, t, queues, "")
	if err != nil {
		return nil, err
	}
	ops := append(ownConfigs(img, t.Configs, controller.ReadQueues), ownConfigs(img, t.Configs, controller.WriteQueues)...)
	if len(ops) == 0 {
		return t, nil
	}
	if err := controller.AlterTopic(ctx, f.cluster, controller.ConfigChange{Name: name, Ops: ops}); err != nil {
		return nil, err
	}
	t, ok = f.cluster.Image().Topic(name)
	if !ok {
		return nil, refuse(remoting.TopicNotExist, "topic %q was deleted at this moment", name)
	}
	return t, nil
}

// markOrigin records in a dead letter where it comes from, for those who send it there again.
func (c *failure) markOrigin() {
	if !c.dead {
		return
	}
	for _, p := range [][2]string{{propertyRetryTopic, propertyDeadTopic}, {propertyOriginMessageID, propertyDeadMessageID}} {
		if value, ok := c.message.Property(p[0]); ok {
			addProperty(&c.message, p[1], value)
		}
	}
}

// isData says whether a property is a header that a Kafka client wrote. The broker appends its own properties behind those.
func (c *failure) isData(name string) bool {
	named := func(name string) int {
		return slices.IndexFunc(c.message.Properties, func(p message.Property) bool { return p.Name == name })
	}
	at, noted := named(name), named(propertyOriginMessageID)
	return c.fromKafka && at >= 0 && (noted < 0 || at < noted)
}

// note sets a property for the copy's consumers, unless it would replace data.
func (c *failure) note(name, value string) {
	if !c.isData(name) {
		setProperty(&c.message, name, value)
	}
}

// addProperty sets a property unless it is there.
func addProperty(m *message.Message, name, value string) {
	if _, ok := m.Property(name); !ok {
		m.Properties = append(m.Properties, message.Property{Name: name, Value: value})
	}
}

// originOf identifies a message by its UNIQ_KEY or, if it has none, by the message id of the first copy. Own is the message id of this copy.
func originOf(m *message.Message, own string) string {
	if id := m.UniqKey(); id != "" {
		return "u" + id
	}
	first, ok := m.Property(propertyOriginMessageID)
	if !ok {
		first = own
	}
	if _, position, err := remoting.ParseOffsetMessageID(first); err == nil {
		return "p" + strconv.FormatInt(position, 10) // whatever the address by which a client knows the broker
	}
	return "o" + first
}

// failureRecords is the prefix of the keys of the records that remember copies; the group's name, a slash and a hash follow.
const failureRecords = "rocketmq.failed/"

// failureKey is the key of the record that a message has failed so many times in a group. Position distinguishes copies that are otherwise the
// same; else it is 0.
func failureKey(c *failure, position message.Position) string {
	h := sha256.New()
	fmt.Fprintf(h, "%d/%d/%s", c.failures(), position, c.origin.id)
	return failureRecords + c.group + "/" + hex.EncodeToString(h.Sum(nil)[:16])
}

const noteBytes = 8 + 16 + 4 + 8

// note encodes what is remembered of a copy: position, topic id, queue number and offset of the message that failed; nothing
// if they are not known.
func (o *origin) note() []byte {
	if !o.known {
		return nil
	}
	le := binary.LittleEndian
	b := le.AppendUint64(make([]byte, 0, noteBytes), uint64(o.position))
	b = append(b, o.queue.Topic[:]...)
	b = le.AppendUint32(b, uint32(o.queue.Number))
	return le.AppendUint64(b, uint64(o.offset))
}

// readFailure reads the note of a record.
func readFailure(record []byte) (origin, bool) {
	_, b, err := rocketcore.ReadOnce(record)
	if err != nil || len(b) != 0 && len(b) != noteBytes {
		return origin{}, false
	}
	if len(b) == 0 {
		return origin{}, true
	}
	le := binary.LittleEndian
	o := origin{known: true, position: message.Position(le.Uint64(b))}
	copy(o.queue.Topic[:], b[8:])
	o.queue.Number = int32(le.Uint32(b[24:]))
	o.offset = message.Offset(le.Uint64(b[28:]))
	return o, true
}

// notSent explains the failure of a send-back whose position has no message.
func notSent(position int64, err error) error {
	if errors.Is(err, rocketcore.ErrNotFound) {
		return refuse(remoting.SystemError, "there is no message at position %d to send back: it was deleted, or is not of this broker", position)
	}
	return err
}

package rocketcompat

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// resetOffset serves INVOKE_BROKER_TO_RESET_OFFSET (class AdminBrokerProcessor). It sets a group's offsets in a topic,
// even if the group has no members, notifies the members, and responds with the new offsets.
func resetOffset(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	reset := &offsetReset{
		group: fields.String("group"), topic: fields.String("topic"), queueID: fields.OptionalInt32("queueId", -1),
		offset: fields.OptionalInt64("offset", -1), time: fields.Int64("timestamp"),
		force: fields.OptionalBool("isForce", false),
	}
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	f, img := r.front, r.front.cluster.Image()
	t, err := f.topic(img, reset.topic)
	if err != nil {
		return r.failure(err)
	}
	if err := checkGroup(reset.group); err != nil {
		return r.failure(err)
	}
	if !f.groupKnown(img, reset.group, "") {
		return r.failure(noGroup(reset.group))
	}
	s, store, err := f.led(img, r.endpoint(), "")
	if err != nil {
		return r.failure(err)
	}
	table, queues, wrong := map[remoting.MessageQueue]int64{}, map[message.Queue]int64{}, error(nil)
	queuesOn(t, s, reset.topic, func(name remoting.MessageQueue, q message.Queue) {
		if reset.queueID >= 0 && name.QueueID != reset.queueID {
			return
		}
		at, err := reset.target(store, q)
		if err != nil && wrong == nil {
			wrong = err
		}
		table[name], queues[q] = at, at
	})
	switch {
	case wrong != nil:
		return r.failure(wrong)
	case len(table) == 0:
		return r.failure(reject(remoting.SystemError, "topic %q has no queue %d on broker %q", reset.topic,
			reset.queueID, s.Name))
	}
	if err := f.storeReset(ctx, reset.group, queues); err != nil {
		return r.failure(err)
	}
	f.notifyReset(reset, table)
	return r.body(remoting.AppendQueueOffsets(nil, table), nil)
}

// offsetReset is a request to reset a group's offsets in a topic.
type offsetReset struct {
	group, topic string
	// queueID and offset name one queue and an offset in it; both negative: all queues of the broker.
	queueID int32
	offset  int64
	// time is the store time of the first message to consume, in ms; negative means the end of the queue.
	time  int64
	force bool
}

// target returns the offset to which a queue is reset.
func (r *offsetReset) target(store *rocketcore.Store, q message.Queue) (int64, error) {
	b, err := store.Bounds(q)
	switch {
	case err != nil:
		return 0, err
	case r.queueID >= 0 && r.offset >= 0:
		if r.offset < int64(b.Start) || r.offset > int64(b.Stable)+1 {
			return 0, reject(remoting.SystemError, "offset %d is outside the range %d to %d of queue %d", r.offset,
				b.Start, b.Stable, r.queueID)
		}
		return min(r.offset, int64(b.Stable)), nil
	case r.time < 0:
		return int64(b.Stable), nil
	}
	offset, _, err := store.OffsetAtStoreTime(q, r.time)
	return int64(offset), err
}

func (f *Front) storeReset(ctx context.Context, group string, queues map[message.Queue]int64) error {
	store, err := f.offsetsOf(group)
	if err != nil {
		return err
	}
	for q, at := range queues {
		f.resets.set(resetKey{group, q}, at, f.now())
	}
	return store.set(ctx, group, queues)
}

const (
	// resetVersion is the first client version that supports this request (V3_0_7_SNAPSHOT).
	resetVersion = 28
	// resetByPull is the first Java client version that must not receive this request (V5_2_0). These clients handle it
	// by calling the broker on the same few threads that process responses, so several concurrent resets block them for
	// minutes. Apache RocketMQ brokers of these versions do not send it.
	resetByPull = 453
)

// notifyReset sends a group's members the new offsets (code 220). Members that are skipped learn of the reset from
// their next pull.
func (f *Front) notifyReset(r *offsetReset, table map[remoting.MessageQueue]int64) {
	body := remoting.AppendQueueOffsets(nil, table)
	for _, m := range f.clients.memberSessions(r.group) {
		if m.version < resetVersion || m.version >= resetByPull && m.language == remoting.LanguageJava.String() {
			continue
		}
		request := remoting.NewRequest(remoting.ResetConsumerClientOffset).Field("topic", r.topic).
			Field("group", r.group).
			IntField("timestamp", r.time).BoolField("isForce", r.force)
		request.Body = body
		if m.language == remoting.LanguageCPP.String() {
			request.Body = remoting.AppendQueueOffsetList(nil, table)
		}
		_ = m.session.Push(request)
	}
}

// OffsetReset is the status of a pull from an offset that predates a reset. The client must continue from the returned
// offset.
const OffsetReset PullStatus = "OFFSET_RESET" // 21

// resets tracks pending offset resets until a member pulls from the new offset. Commits until then predate the reset
// and are ignored (ConsumerOffsetManager.assignResetOffset). This state is in memory only: the offset itself is stored,
// and a new member starts from it.
type resets struct {
	some atomic.Bool // true if targets may be non-empty; read without mu

	mu      sync.Mutex
	targets map[resetKey]resetTarget

	changed notify.Broadcast // wakes held pulls to check for a reset
}

type resetKey struct {
	group string
	queue message.Queue
}

type resetTarget struct {
	offset int64
	since  time.Time
}

const (
	// maxResets limits the queues with a pending reset. Further queues are reset without being tracked.
	maxResets = 100_000
	// resetMemory is how long a reset stays pending without a pull from the new offset.
	resetMemory = 10 * time.Minute
)

func (r *resets) set(k resetKey, offset int64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.targets == nil {
		r.targets = map[resetKey]resetTarget{}
	}
	if len(r.targets) < maxResets {
		r.targets[k] = resetTarget{offset, now}
		r.some.Store(true)
	}
	r.changed.Notify()
}

// pending returns the offset to which a group was reset in a queue; false if no reset is pending. A pull from that
// offset ends the reset.
func (r *resets) pending(k resetKey, at int64) (int64, bool) {
	if !r.some.Load() {
		return 0, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	target, ok := r.targets[k]
	if ok && target.offset == at {
		delete(r.targets, k)
		r.some.Store(len(r.targets) > 0)
		return 0, false
	}
	return target.offset, ok
}

// voids reports whether a commit predates a pending reset.
func (r *resets) voids(k resetKey, offset int64) bool {
	if !r.some.Load() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	target, ok := r.targets[k]
	return ok && target.offset != offset
}

// expire drops resets that no member has picked up in time.
func (r *resets) expire(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, target := range r.targets {
		if now.Sub(target.since) > resetMemory {
			delete(r.targets, k)
		}
	}
	r.some.Store(len(r.targets) > 0)
}

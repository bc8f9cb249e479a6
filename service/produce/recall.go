package produce

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Recall is a request to cancel a delayed message, by the handle that its send returned. Broker is that of the handle.
type Recall struct {
	route.QueueRef
	Handle string
	// Moved asks Broker, which is not that of the handle, because the message's partition may have moved there. The
	// error is of kind NotFound unless the message is pending or was delivered there.
	Moved bool `json:",omitempty"`
}

// Recall cancels a delayed message and returns its UNIQ_KEY. It fails if the message has already been delivered.
// A repeated recall succeeds until the message would have been due, as in Apache RocketMQ, so clients can retry.
func (p *Service) Recall(ctx context.Context, r *Recall) (string, error) {
	h, err := ParseRecallHandle(r.Handle)
	if err != nil {
		return "", err
	}
	if topic := r.Topic.Name; topic != h.Topic {
		return "", fault.New(fault.Illegal, "the recall handle is for topic %q, not %q", fault.Clip(h.Topic),
			fault.Clip(topic))
	}
	t, err := p.router.Require(&r.Caller, r.Topic)
	if err != nil {
		return "", err
	}
	if r.Moved {
		h.Broker = r.Broker
	}
	shard, store, err := p.router.Led(p.env.Image(), r.Caller.Endpoint, h.Broker)
	if err != nil {
		return "", err
	}
	found, err := findPending(ctx, store, route.QueuesOn(t, shard.ID), h)
	if err == nil && found == nil && h.Due > store.Now() {
		// A message that is missing before it is due counts as recalled, so a stale view must not miss it.
		if t, err = p.currentTopic(ctx, store, t); err != nil {
			return "", err
		}
		found, err = findPending(ctx, store, route.QueuesOn(t, shard.ID), h)
	}
	if err != nil {
		return "", err
	}
	outcome := rocketcore.RecallTooLate
	if found != nil {
		outcomes, err := store.Timers().Recall(ctx, *found)
		if err != nil {
			return "", err
		}
		outcome = outcomes[0]
	}
	switch {
	case outcome != rocketcore.RecallTooLate:
		return h.UniqKey, nil
	case h.Due <= store.Now():
		return "", fault.New(fault.Illegal,
			"too late: message %s was due at %s and has been delivered or recalled", fault.Clip(h.UniqKey),
			time.UnixMilli(h.Due).UTC().Format(time.RFC3339Nano))
	}
	if _, byPosition := h.position(); found == nil && !byPosition {
		if !r.Moved {
			if known, err := p.recallElsewhere(ctx, r, t, shard); err != nil {
				return "", err
			} else if known {
				return h.UniqKey, nil
			}
		}
		// Only an operator can deliver a message before it is due, so any other message has been recalled.
		delivered, err := store.Search().FindByUniqueID(ctx, message.TopicID(t.ID), h.UniqKey, rocketcore.FindOptions{})
		if err != nil {
			return "", err
		}
		if !slices.ContainsFunc(delivered, func(m rocketcore.Match) bool { return m.Batch.Due == h.Due }) {
			if r.Moved {
				return "", fault.New(fault.NotFound, "broker %q does not have the message", shard.Name)
			}
			if len(t.Moves) > 0 { // the message may have moved to a shard that was already searched
				return "", rocketcore.ErrMoving
			}
			return h.UniqKey, nil
		}
	}
	return "", fault.New(fault.Illegal, "message %s is not pending: it has already been recalled or delivered",
		fault.Clip(h.UniqKey))
}

// findPending is FindDelayed for the queues that the metadata places on a shard.
func findPending(
	ctx context.Context, store *rocketcore.Store, queues []message.Queue, h DelayedRef,
) (*rocketcore.Delayed, error) {
	if len(queues) == 0 {
		return nil, nil
	}
	found, err := FindDelayed(ctx, store, queues, h)
	departed := func(q message.Queue) bool { return store.Moves().Of(q).Phase == rocketcore.Departed }
	if err == nil && found == nil && slices.ContainsFunc(queues, departed) { // this node's metadata is behind
		return nil, rocketcore.ErrMoving
	}
	return found, err
}

// currentTopic waits until the metadata and a store have applied all earlier changes, and looks the topic up again.
func (p *Service) currentTopic(ctx context.Context, store *rocketcore.Store, t *image.Topic) (*image.Topic, error) {
	if err := p.env.Barrier(ctx); err != nil {
		return nil, err
	}
	if err := store.Barrier(ctx); err != nil {
		return nil, err
	}
	if current, ok := p.env.Image().TopicByID(t.ID); ok {
		return current, nil
	}
	return t, nil
}

// RecallHandle returns the RECALL_MESSAGE handle of a delayed message (class RecallMessageHandle): five space-separated
// fields in base64url.
func RecallHandle(topic, broker string, due int64, uniqKey string) string {
	return base64.URLEncoding.EncodeToString(
		[]byte(strings.Join([]string{"v1", topic, broker, strconv.FormatInt(due, 10), uniqKey}, " ")))
}

// DelayedRef is a decoded recall handle.
type DelayedRef struct {
	Topic, Broker string
	Due           int64
	UniqKey       string
}

// maxHandle bounds a recall handle.
const maxHandle = 4 << 10

// ParseRecallHandle is the inverse of RecallHandle.
func ParseRecallHandle(handle string) (DelayedRef, error) {
	bad := fault.New(fault.Illegal,
		"invalid recall handle %q: use the handle returned by the send of a delayed message", fault.Clip(handle))
	if len(handle) > maxHandle {
		return DelayedRef{}, bad
	}
	plain, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(handle, "="))
	if err != nil {
		return DelayedRef{}, bad
	}
	words := strings.Split(string(plain), " ")
	if len(words) != 5 || words[0] != "v1" {
		return DelayedRef{}, bad
	}
	due, err := strconv.ParseInt(words[3], 10, 64)
	if err != nil || due <= 0 || words[4] == "" {
		return DelayedRef{}, bad
	}
	return DelayedRef{words[1], words[2], due, words[4]}, nil
}

// FindDelayed returns the delayed message that a handle identifies, or nil if it is not pending.
func FindDelayed(
	ctx context.Context, store *rocketcore.Store, queues []message.Queue, h DelayedRef,
) (*rocketcore.Delayed, error) {
	mark := message.IDHash(h.UniqKey)
	o := rocketcore.DelayedOptions{From: h.Due, Until: h.Due, Queues: queues, IDHash: &mark}
	position, byPosition := h.position()
	if byPosition {
		o.IDHash = nil
	}
	for {
		list, err := store.Timers().List(ctx, o)
		if err != nil || len(list) == 0 {
			return nil, err
		}
		for i := range list {
			is, err := list[i].Position == position, error(nil)
			if !byPosition {
				is, err = isDelayed(ctx, store, &list[i], h.UniqKey)
			}
			switch {
			case err != nil && !errors.Is(err, rocketcore.ErrNotFound):
				return nil, err
			case is:
				return &list[i], nil
			}
		}
		o.After = list[len(list)-1]
	}
}

// PositionMark prefixes the last field of a handle that identifies a message by position, because it has no unique key.
const PositionMark = "@"

// position returns the message's position, if the handle contains one.
func (h *DelayedRef) position() (message.Position, bool) {
	text, ok := strings.CutPrefix(h.UniqKey, PositionMark)
	if !ok {
		return 0, false
	}
	p, err := message.ParsePosition(text)
	return p, err == nil
}

// isDelayed reports whether a delayed batch contains a message with the unique key.
func isDelayed(ctx context.Context, store *rocketcore.Store, d *rocketcore.Delayed, uniqKey string) (bool, error) {
	found, err := store.Timers().Read(ctx, *d)
	if err != nil {
		return false, err
	}
	records, err := store.Decoder().Records(&found)
	if err != nil {
		return false, err
	}
	for i := range records {
		m := message.FromRecord(records[i], nil)
		if m.UniqKey() == uniqKey {
			return true, nil
		}
	}
	return false, nil
}

package rocketcompat

import (
	"context"
	"encoding/base64"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// recallMessage serves RECALL_MESSAGE (class RecallMessageProcessor).
func recallMessage(ctx context.Context, r *request) *remoting.Command {
	h := r.Reader()
	topic, handle := h.String("topic"), h.String("recallHandle")
	if err := h.Err(); err != nil {
		return r.failure(err)
	}
	id, err := r.front.RecallMessage(ctx, r.endpoint(), topic, handle)
	if err != nil {
		return r.failure(err)
	}
	response := r.ok()
	response.Field("msgId", id)
	return response
}

// RecallMessage cancels a delayed message by the handle that its send returned, and returns its UNIQ_KEY. It fails if
// the message has already been delivered.
func (f *Front) RecallMessage(ctx context.Context, endpoint Endpoint, topic, handle string) (string, error) {
	h, err := parseRecallHandle(handle)
	if err != nil {
		return "", err
	}
	if topic != h.topic {
		return "", reject(remoting.IllegalOperation, "the recall handle is for topic %q, not %q", clip(h.topic),
			clip(topic))
	}
	store, t, shard, err := f.delayedIn(endpoint, h.broker, topic)
	if err != nil {
		return "", err
	}
	found, err := findDelayed(ctx, store, topicQueues(t, shard.ID), h)
	if err != nil {
		return "", err
	}
	outcome := rocketcore.RecallTooLate
	if found != nil {
		outcomes, err := store.Recall(ctx, *found)
		if err != nil {
			return "", err
		}
		outcome = outcomes[0]
	}
	switch {
	case outcome != rocketcore.RecallTooLate:
		return h.uniqKey, nil
	case h.due <= store.Now():
		return "", reject(remoting.IllegalOperation,
			"too late: message %s was due at %s and has been delivered or recalled", clip(h.uniqKey),
			time.UnixMilli(h.due).UTC().Format(time.RFC3339Nano))
	}
	return "", reject(remoting.IllegalOperation, "message %s is not pending: it has already been recalled or delivered",
		clip(h.uniqKey))
}

// recallHandle returns the RECALL_MESSAGE handle of a delayed message (class RecallMessageHandle): five space-separated
// fields in base64url.
func recallHandle(topic, broker string, due int64, uniqKey string) string {
	return base64.URLEncoding.EncodeToString(
		[]byte(strings.Join([]string{"v1", topic, broker, strconv.FormatInt(due, 10), uniqKey}, " ")))
}

// recall is a decoded recall handle.
type recall struct {
	topic, broker string
	due           int64
	uniqKey       string
}

// maxHandle bounds a recall handle.
const maxHandle = 4 << 10

func parseRecallHandle(handle string) (recall, error) {
	bad := reject(remoting.IllegalOperation,
		"invalid recall handle %q: use the handle returned by the send of a delayed message", clip(handle))
	if len(handle) > maxHandle {
		return recall{}, bad
	}
	plain, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(handle, "="))
	if err != nil {
		return recall{}, bad
	}
	words := strings.Split(string(plain), " ")
	if len(words) != 5 || words[0] != "v1" {
		return recall{}, bad
	}
	due, err := strconv.ParseInt(words[3], 10, 64)
	if err != nil || due <= 0 || words[4] == "" {
		return recall{}, bad
	}
	return recall{topic: words[1], broker: words[2], due: due, uniqKey: words[4]}, nil
}

// ofRecall returns the broker named in a recall handle.
func ofRecall(r *request) (Endpoint, string) {
	text, _ := r.Fields.Get("recallHandle")
	h, err := parseRecallHandle(text)
	if err != nil {
		return named(r) // the handler reports the error
	}
	return r.endpoint(), h.broker
}

// delayedIn resolves a topic, the target broker and its store.
func (f *Front) delayedIn(
	endpoint Endpoint, broker, topic string,
) (*rocketcore.Store, *image.Topic, *image.Shard, error) {
	img := f.cluster.Image()
	t, err := f.topic(img, topic)
	if err != nil {
		return nil, nil, nil, err
	}
	shard, err := f.shard(img, endpoint, broker)
	if err != nil {
		return nil, nil, nil, err
	}
	store, err := f.storeOf(img, shard)
	return store, t, shard, err
}

// topicQueues are a topic's queues on a shard.
func topicQueues(t *image.Topic, shard image.ShardID) []message.Queue {
	var queues []message.Queue
	for _, number := range t.OnShard(shard) {
		queues = append(queues, message.Queue{Topic: message.TopicID(t.ID), Number: number})
	}
	return queues
}

// findDelayed returns the delayed message that a handle identifies, or nil if it is not pending.
func findDelayed(
	ctx context.Context, store *rocketcore.Store, queues []message.Queue, h recall,
) (*rocketcore.Delayed, error) {
	mark := message.IDHash(h.uniqKey)
	o := rocketcore.DelayedOptions{From: h.due, Until: h.due, Queues: queues, IDHash: &mark}
	position, byPosition := h.position()
	if byPosition {
		o.IDHash = nil
	}
	for {
		list, err := store.Delayed(ctx, o)
		if err != nil || len(list) == 0 {
			return nil, err
		}
		for i := range list {
			is, err := list[i].Position == position, error(nil)
			if !byPosition {
				is, err = isDelayed(store, &list[i], h.uniqKey)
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

// positionMark prefixes the last field of a handle that identifies a message by position, because it has no unique key.
const positionMark = "@"

// position returns the message's position, if the handle contains one.
func (h *recall) position() (message.Position, bool) {
	text, ok := strings.CutPrefix(h.uniqKey, positionMark)
	if !ok {
		return 0, false
	}
	p, err := message.ParsePosition(text)
	return p, err == nil
}

// isDelayed reports whether a delayed batch contains a message with the unique key.
func isDelayed(store *rocketcore.Store, d *rocketcore.Delayed, uniqKey string) (bool, error) {
	found, err := store.ReadDelayed(*d)
	if err != nil {
		return false, err
	}
	records, err := store.Records(&found)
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

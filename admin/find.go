package admin

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// FindByKey returns the messages with a key, newest first. It returns an error if there are none.
func FindByKey(ctx context.Context, c MessageStore, topic string, q client.Query) ([]client.Message, error) {
	found, err := c.Find(ctx, topic, q)
	if err == nil && len(found) == 0 {
		err = notFound("topic %q has no message with key %q%s", topic, q.Key, within(q))
	}
	return found[:min(len(found), q.Max)], err
}

func within(q client.Query) string {
	if q.Begin.IsZero() && q.End.IsZero() {
		return ""
	}
	return " in that time range (--begin, --end)"
}

// FindByID finds a message by id. If a topic is given, the id is first tried as a unique id and then as an offset id,
// because the two can have the same format.
func FindByID(ctx context.Context, c MessageStore, topic string, q client.Query) ([]client.Message, error) {
	q.Unique = true
	if topic != "" {
		found, err := c.Find(ctx, topic, q)
		if err != nil || len(found) > 0 {
			return found[:min(len(found), q.Max)], err
		}
		if _, err := hex.DecodeString(q.Key); err == nil && q.Key != strings.ToUpper(q.Key) {
			// Java's ids are upper case
			found, err = c.Find(ctx, topic, client.Query{Key: strings.ToUpper(q.Key), Unique: true, Max: q.Max})
			if err != nil || len(found) > 0 {
				return found[:min(len(found), q.Max)], err
			}
		}
	}
	if _, _, err := rocketfmt.ParseOffsetMessageID(q.Key); err != nil {
		return nil, notFound("topic %q has no message with the unique id %q%s", topic, q.Key, within(q))
	}
	m, err := c.View(ctx, q.Key)
	var rejection *client.ResponseError
	if errors.As(err, &rejection) && rejection.Code != remoting.NoPermission &&
		rejection.Code != remoting.ServiceNotAvailable {
		err = notFound("message with id %q not found: %s", q.Key, rejection.Remark)
	}
	if err != nil {
		return nil, err
	}
	return []client.Message{m}, nil
}

// FindByOffset returns the message at an offset of a partition or, if broker is set, of one of that broker's queues.
func FindByOffset(
	ctx context.Context, c MessageStore, topic string, queue int32, broker string, offset int64,
) ([]client.Message, error) {
	queues, err := c.Queues(ctx, topic)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(queues, func(q client.Queue) bool { return isQueue(&q, queue, broker) })
	if at < 0 {
		return nil, notFound("topic %q has no queue %d; it has %s", topic, queue, text.Count(len(queues), "queue"))
	}
	page, err := c.Pull(ctx, queues[at], client.PullOptions{Offset: offset, Max: 1})
	if err != nil {
		return nil, err
	}
	if len(page.Messages) == 0 || page.Messages[0].Offset != offset {
		first, end, err := c.Bounds(ctx, queues[at])
		switch {
		case err != nil:
			return nil, err
		case first == end:
			return nil, notFound("queue %d of topic %q is empty; its next offset is %d", queue, topic, end)
		case first <= offset && offset < end:
			return nil, notFound("offset %d in queue %d of topic %q is not a message visible to consumers", offset,
				queue, topic)
		}
		return nil, notFound("queue %d of topic %q has no offset %d; its offsets are %d to %d", queue, topic, offset,
			first, end-1)
	}
	return page.Messages, nil
}

// isQueue reports whether number identifies q: as a partition number or, if broker is set, as a queue id on it.
func isQueue(q *client.Queue, number int32, broker string) bool {
	if broker != "" {
		return q.Broker == broker && q.Number == number
	}
	return q.Partition == number
}

package admin

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// FindByKey returns the messages with a key, the latest first. None is an error.
func FindByKey(ctx context.Context, c *client.Client, topic string, q client.Query) ([]client.Message, error) {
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
	return " that was stored in that time (--begin, --end)"
}

// FindByID takes an id for a unique one first, where there is a topic: both kinds may have the same form.
func FindByID(ctx context.Context, c *client.Client, topic string, q client.Query) ([]client.Message, error) {
	q.Unique = true
	if topic != "" {
		found, err := c.Find(ctx, topic, q)
		if err != nil || len(found) > 0 {
			return found[:min(len(found), q.Max)], err
		}
		if _, err := hex.DecodeString(q.Key); err == nil && q.Key != strings.ToUpper(q.Key) { // Java's ids are upper case
			found, err = c.Find(ctx, topic, client.Query{Key: strings.ToUpper(q.Key), Unique: true, Max: q.Max})
			if err != nil || len(found) > 0 {
				return found[:min(len(found), q.Max)], err
			}
		}
	}
	if _, _, err := remoting.ParseOffsetMessageID(q.Key); err != nil {
		return nil, notFound("topic %q has no message with the unique id %q%s", topic, q.Key, within(q))
	}
	m, err := c.View(ctx, q.Key)
	var refused *client.Refused
	if errors.As(err, &refused) && refused.Code != remoting.NoPermission {
		err = notFound("there is no message with the id %q: %s", q.Key, refused.Remark)
	}
	if err != nil {
		return nil, err
	}
	return []client.Message{m}, nil
}

// FindByOffset returns the one message at an offset of a partition or, if a broker is named, of one of its queues.
func FindByOffset(ctx context.Context, c *client.Client, topic string, queue int32, broker string, offset int64) ([]client.Message, error) {
	queues, err := c.Queues(ctx, topic)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(queues, func(q client.Queue) bool { return isQueue(&q, queue, broker) })
	if at < 0 {
		return nil, notFound("topic %q has no queue %d, it has %s", topic, queue, text.Count(len(queues), "queue"))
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
			return nil, notFound("offset %d in queue %d of topic %q is no message that readers see", offset, queue, topic)
		}
		return nil, notFound("queue %d of topic %q has no offset %d, it has %d to %d", queue, topic, offset, first, end-1)
	}
	return page.Messages, nil
}

// isQueue says whether a number means a queue: as a partition's or, if a broker is named, as that of one of its queues.
func isQueue(q *client.Queue, number int32, broker string) bool {
	if broker != "" {
		return q.Broker == broker && q.Number == number
	}
	return q.Partition == number
}

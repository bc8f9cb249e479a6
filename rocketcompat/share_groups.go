package rocketcompat

import (
	"context"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Members of Kafka share groups lease records in the same way as POP consumers, and a share group and a POP group with
// the same name are one group. The Kafka front therefore delegates the common parts to this front: start offsets,
// offset commits and dead letters.

// LeaseStartOffsets returns a group's start offset for each queue in which it has not leased any records. first is
// called for queues without a committed offset. Leases are reconciled with committed offsets beforehand.
func (f *Front) LeaseStartOffsets(
	ctx context.Context, group string, queues []message.Queue, first func(message.Queue) (int64, error),
) (map[message.Queue]message.Offset, error) {
	img := f.cluster.Image()
	begin := make(map[message.Queue]message.Offset, len(queues))
	parts := map[popKey]*popper{}
	for _, q := range queues {
		at, err := f.resolveQueue(img, q)
		if err != nil {
			return nil, err
		}
		k := popKey{group, at.topic.ID, at.shard.ID}
		if parts[k] == nil {
			parts[k] = &popper{Pop: &Pop{Group: group}, front: f, first: first}
		}
		parts[k].queues = append(parts[k].queues, puller{resolvedQueue: at})
	}
	for _, p := range parts {
		if err := f.popFrom(ctx, p); err != nil {
			return nil, err
		}
		for i, at := range p.begin {
			begin[p.queues[i].queue] = at
		}
	}
	return begin, nil
}

// resolveQueue finds a queue that this node leads.
func (f *Front) resolveQueue(img *image.Image, q message.Queue) (resolvedQueue, error) {
	t, ok := img.TopicByID(image.UUID(q.Topic))
	if !ok || int(q.Number) >= len(t.Queues) {
		return resolvedQueue{}, rocketcore.ErrUnknownQueue
	}
	s, ok := img.Shard(t.Queues[q.Number].Shard)
	if !ok {
		return resolvedQueue{}, rocketcore.ErrUnknownQueue
	}
	store, err := f.storeOf(img, s)
	if err != nil {
		return resolvedQueue{}, rocketcore.ErrNotLeader
	}
	return resolvedQueue{t, s, store, q}, nil
}

// CommitAcknowledged commits the offset up to which a group has acknowledged a queue. It does not wait.
func (f *Front) CommitAcknowledged(group string, q message.Queue) {
	if at, err := f.resolveQueue(f.cluster.Image(), q); err == nil {
		f.commitAcknowledged(&at, group)
	}
}

// DeadLetter moves records that will not be delivered again to the group's dead-letter topic.
func (f *Front) DeadLetter(ctx context.Context, group string, q message.Queue, exhausted []rocketcore.ExhaustedRecord) {
	if len(exhausted) == 0 {
		return
	}
	at, err := f.resolveQueue(f.cluster.Image(), q)
	if err != nil {
		return // the current leader will move them
	}
	queueID := int32(0)
	for id, n := range at.topic.OnShard(at.shard.ID) {
		if n == q.Number {
			queueID = int32(id)
		}
	}
	f.moveExhausted(ctx, &puller{Pull: &Pull{Group: group, Topic: at.topic.Name, QueueID: queueID}, resolvedQueue: at},
		exhausted)
}

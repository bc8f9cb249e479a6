package rocketcompat

import (
	"context"
	"errors"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// moveExhausted dead-letters messages that were rejected or have reached the delivery limit. Failures are retried on
// the next acquisition.
func (f *Front) moveExhausted(ctx context.Context, q *puller, exhausted []rocketcore.ExhaustedRecord) {
	for i := range exhausted {
		if err := f.moveOne(ctx, q, &exhausted[i]); err != nil && !errors.Is(err, rocketcore.ErrNotLeased) &&
			ctx.Err() == nil {
			f.log.Warn("failed to store dead letter; retrying", "group", q.Group, "topic", q.Topic,
				"queue", q.QueueID, "offset", exhausted[i].Offset, "reason", err)
		}
	}
}

// moveOne dead-letters one record. It reads the record regardless of its transaction's outcome, because share groups
// receive uncommitted records by default.
func (f *Front) moveOne(ctx context.Context, q *puller, s *rocketcore.ExhaustedRecord) error {
	if _, open := q.store.DeliveryCount(q.Group, q.queue, s.Offset); !open {
		return nil // another request has moved it
	}
	img := f.cluster.Image()
	if named, ok := f.deadLetterTopicOf(img, q.Group); ok {
		return f.moveToNamed(ctx, img, named, q, s)
	}
	got, err := q.store.Read(q.queue, s.Offset, rocketcore.ReadOptions{MinOne: true, MaxBatches: 1})
	if err != nil {
		return err
	}
	defer got.Release()
	if len(got.Batches) == 0 {
		return rocketcore.ErrNotFound
	}
	found := &got.Batches[0]
	c := &failure{
		group: q.Group, endpoint: q.Endpoint, shard: q.shard, settings: groupSettings(img, q.Group, q.shard.Name),
		level: -1, limit: -1,
	}
	if err := f.copyFailed(img, c, q.store, found, int(s.Offset-found.BaseOffset), q.Topic); err != nil {
		return err
	}
	c.message.ReconsumeTimes += int32(s.DeliveryCount) - 1
	return f.moveLeased(ctx, q, s.Offset, c)
}

func (f *Front) moveLeased(ctx context.Context, q *puller, at message.Offset, c *failure) error {
	topic, err := f.failureTopic(ctx, c)
	if err != nil {
		return err
	}
	to, queueID, err := f.failureQueue(topic, c)
	if err != nil {
		return err
	}
	a, err := f.failureAppend(topic, c, to, queueID)
	if err != nil {
		return err
	}
	if _, err = to.store.MoveLeased(ctx, q.Group, q.queue, at, &a); err == nil {
		f.countFailure(c, false)
	}
	return err
}

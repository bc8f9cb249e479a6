package deadletter

import (
	"context"
	"errors"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// Source is a queue from which a group leases records.
type Source struct {
	route.Queue
	Group    string
	Called   route.Resource // the consumer's name for the topic
	Endpoint route.Endpoint // determines the address in message ids
}

// Move dead-letters messages that were rejected or have reached the delivery limit. Failures are retried on
// the next acquisition.
func (d *Service) Move(ctx context.Context, q *Source, exhausted []rocketcore.ExhaustedRecord) {
	for i := range exhausted {
		err := d.moveOne(ctx, q, &exhausted[i])
		failed := err != nil && !errors.Is(err, rocketcore.ErrNotLeased) && ctx.Err() == nil
		if failed && !d.isRemoved(ctx, q, exhausted[i].Offset) {
			d.env.Log.Warn("failed to store dead letter; retrying", "group", q.Group, "topic", q.Called.Name,
				"queue", q.LocalID(), "offset", exhausted[i].Offset, "reason", err)
		}
	}
}

// isRemoved reports whether compaction or retention has removed a record. The next acquisition drops its lease.
func (d *Service) isRemoved(ctx context.Context, q *Source, at message.Offset) bool {
	_, _, err := recordAt(ctx, d.env.Image(), q, at)
	return errors.Is(err, rocketcore.ErrNotFound) || errors.Is(err, rocketcore.ErrOffsetOutOfRange)
}

// moveOne dead-letters one record. It reads the record regardless of its transaction's outcome, because share groups
// receive uncommitted records by default.
func (d *Service) moveOne(ctx context.Context, q *Source, s *rocketcore.ExhaustedRecord) error {
	if _, open := q.Store.Leases().DeliveryCount(q.Group, q.Queue.Queue, s.Offset); !open {
		return nil // another request has moved it
	}
	img := d.env.Image()
	if named, ok := d.deadLetterTopicOf(img, q.Group); ok {
		return d.moveToNamed(ctx, img, named, q, s)
	}
	got, err := q.Store.Read(ctx, q.Queue.Queue, s.Offset, rocketcore.ReadOptions{MinOne: true, MaxBatches: 1})
	if err != nil {
		return err
	}
	defer got.Release()
	if len(got.Batches) == 0 {
		return rocketcore.ErrNotFound
	}
	found := &got.Batches[0]
	c := &failure{
		group: q.Group, endpoint: q.Endpoint, shard: q.Shard, broker: q.Home().Name,
		settings: route.GroupSettings(img, q.Group, q.Home().Name), level: -1, limit: -1,
	}
	ordinal := int(s.Offset - found.BaseOffset)
	if err := d.copyFailed(img, c, q.Store.Decoder(), found, ordinal, q.Called, nil); err != nil {
		return err
	}
	c.message.ReconsumeTimes += int32(s.DeliveryCount) - 1
	a, to, err := d.prepare(ctx, c)
	if err == nil {
		_, err = to.Store.Leases().Move(ctx, q.Group, q.Queue.Queue, s.Offset, &a)
	}
	if err == nil {
		d.countFailure(c, false)
	}
	return err
}

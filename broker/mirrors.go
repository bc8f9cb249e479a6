package broker

import (
	"context"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// openQueues opens queues in a shard. Those of mirrored topics are read-only from the start, so that no client writes
// to them before their copier does.
func (a *assigner) openQueues(ctx context.Context, store *rocketcore.Store, queues []message.Queue) error {
	img := a.shards.b.meta.Image()
	var mirrored []message.Queue
	for _, q := range queues {
		if topic, ok := img.TopicByID(image.UUID(q.Topic)); ok {
			if m, ok := img.MirrorOf(topic); ok && m.ReadOnly() && m.Partition(q.Number) != nil {
				mirrored = append(mirrored, q)
			}
		}
	}
	if _, err := store.Mirrors().Begin(ctx, mirror.Generation, mirrored); err != nil {
		return err
	}
	return store.Queues().Open(ctx, queues)
}

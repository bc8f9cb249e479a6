package route

import (
	"context"
	"sync"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// Below feature level 13 the metadata cannot record that RocketMQ clients use a topic. A node remembers those topics
// and records them when the upgrade is finalized, because a client may be idle or stopped by then. This file can be
// deleted once upgrades from feature level 12 are not supported.

// deferredMarks holds the topics to mark at feature level 13.
type deferredMarks struct {
	topics sync.Map // image.UUID → struct{}
	start  sync.Once
}

// deferMark remembers a topic of RocketMQ clients until the feature level is raised.
func (r *Router) deferMark(t *image.Topic) {
	if _, known := r.deferred.topics.Load(t.ID); known {
		return
	}
	r.deferred.topics.Store(t.ID, struct{}{})
	r.deferred.start.Do(func() { r.Go(r.recordDeferredMarks) })
	if controller.MovesPartitions(r.Image()) { // recordDeferredMarks may have missed the topic
		r.NoteRocketMQ(t)
	}
}

// recordDeferredMarks waits for the feature level, and marks the remembered topics.
func (r *Router) recordDeferredMarks(ctx context.Context) {
	for img := r.Image(); !controller.MovesPartitions(img); img = r.Image() {
		select {
		case <-r.Changed(img.Version()):
		case <-ctx.Done():
			return
		}
	}
	for id := range r.deferred.topics.Range {
		if _, err := r.Propose(ctx, &controller.MarkRocketMQ{Topic: id.(image.UUID)}); err != nil && ctx.Err() == nil {
			r.Log.Warn("failed to record RocketMQ clients of topic; their next request retries",
				"topic_id", image.FormatUUID(id.(image.UUID)), "err", err)
		}
	}
	r.deferred.topics.Clear()
}

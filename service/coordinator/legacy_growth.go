package coordinator

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/offsets"
)

// Below feature level 14, shards store no baselines. Instead, a coordinator that sees a topic grow commits offset 0 in
// the new partitions, for the groups that have offsets in the topic or members that subscribe to it. That misses
// stopped groups without offsets, and groups that have no coordinator at that moment.

// followLegacyGrowth does so until the cluster supports baselines. It returns false if ctx is done first.
func (c *Service) followLegacyGrowth(ctx context.Context) bool {
	for img := c.env.Image(); !controller.Baselines(img); {
		select {
		case <-ctx.Done():
			return false
		case <-c.env.Changed(img.Version()):
		}
		before := img
		img = c.env.Image()
		added := addedQueues(before, img)
		if len(added) == 0 {
			continue
		}
		for _, host := range c.GroupHosts() {
			err := commitAdded(ctx, img, host, added)
			if err != nil && !errors.Is(err, group.ErrNotCoordinator) && ctx.Err() == nil {
				c.env.Log.Warn("cannot store start offsets in added partitions; groups use their start policy",
					"err", err)
			}
		}
	}
	return true
}

// addedQueues returns the new queues of the topics that have grown.
func addedQueues(before, img *image.Image) map[message.TopicID][]message.Queue {
	added := map[message.TopicID][]message.Queue{}
	for t := range img.Topics() {
		old, ok := before.TopicByID(t.ID)
		if !ok {
			continue
		}
		for number := len(old.Queues); number < len(t.Queues); number++ {
			added[t.ID] = append(added[t.ID], message.Queue{Topic: t.ID, Number: int32(number)})
		}
	}
	return added
}

// offsetsPerChange limits the commits in one change.
const offsetsPerChange = 256

func commitAdded(
	ctx context.Context, img *image.Image, host *group.Host, added map[message.TopicID][]message.Queue,
) error {
	subscriptions, err := host.Subscriptions()
	if err != nil {
		return err
	}
	storage := host.Storage()
	names := slices.AppendSeq(storage.Groups(), maps.Keys(subscriptions))
	slices.Sort(names)
	var steps []group.Step
	for _, name := range slices.Compact(names) {
		expires := map[message.TopicID]int64{} // by consumed topic
		for _, t := range topicsNamed(img, subscriptions[name]) {
			expires[t] = group.ByGroup
		}
		for _, p := range storage.GroupOffsets(name) {
			expires[p.Queue.Topic] = p.Expires
		}
		for topic, expiry := range expires {
			for _, q := range added[topic] {
				steps = append(steps, group.PutProgress{Group: name, Progress: group.Progress{
					Queue: q, LeaderEpoch: -1, Metadata: offsets.AddedMetadata, Expires: expiry,
				}})
			}
		}
	}
	term, _ := storage.Leadership()
	for some := range slices.Chunk(steps, offsetsPerChange) {
		some = slices.DeleteFunc(some, func(s group.Step) bool {
			put := s.(group.PutProgress)
			_, committed := storage.Progress(put.Group, put.Progress.Queue)
			return committed
		})
		if err := storage.Store(ctx, term, some); err != nil {
			return err
		}
	}
	return nil
}

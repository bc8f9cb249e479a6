package coordinator

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/route"
)

// Positions returns a group's committed offsets and its positions in added partitions, in order of queues; see
// offsets.Positions. host must be the group's coordinator.
func (c *Service) Positions(img *image.Image, host *group.Host, name string) []group.Progress {
	storage := host.Storage().(groupStorage)
	var all []group.Progress
	for _, p := range offsets.Positions(img, storage.store.Offsets(), name) {
		all = append(all, storedProgress(p))
	}
	return storage.withOld(name, all)
}

// Position is Positions for one queue, which need not exist.
func (c *Service) Position(host *group.Host, name string, q message.Queue) (group.Progress, bool) {
	if q.Number < 0 {
		return group.Progress{}, false
	}
	storage := host.Storage().(groupStorage)
	if p, ok := storage.Progress(name, q); ok {
		return p, true
	}
	p, ok := offsets.Position(storage.store.Offsets(), name, q)
	return storedProgress(p), ok
}

// sweepInterval is the period of the check for shards whose baselines are due for a sweep.
const sweepInterval = 5 * time.Second

// maintainBaselines sweeps the baselines of each shard that this node coordinates: when it begins to, and then at the
// interval of the offset retention.
func (c *Service) maintainBaselines(ctx context.Context) {
	if !c.followLegacyGrowth(ctx) {
		return
	}
	swept := map[*shardHosts]time.Time{}
	sweep := func() {
		hosts := hostsOf(c, func(h *shardHosts) *shardHosts { return h })
		maps.DeleteFunc(swept, func(h *shardHosts, at time.Time) bool {
			return !slices.Contains(hosts, h) || c.env.Now().Sub(at) >= c.env.Options().Groups.RetentionInterval
		})
		for _, h := range hosts {
			// A sweep fails on followers, and is repeated with the next tick.
			if _, done := swept[h]; !done && c.sweepBaselines(ctx, h) == nil {
				swept[h] = c.env.Now()
			}
		}
	}
	sweep()
	for range ticks.Every(ctx, sweepInterval) {
		sweep()
	}
}

// baselinesPerChange is the number of baselines after which a sweep stores its change.
const baselinesPerChange = 256

// sweepBaselines gives a baseline to the groups that consumed a topic before the cluster supported baselines. A
// baseline without offsets is renewed while members subscribe to its topic, and expires like an offset afterwards.
func (c *Service) sweepBaselines(ctx context.Context, h *shardHosts) error {
	subscriptions, err := h.groups.Subscriptions()
	if err != nil {
		return err
	}
	names := slices.AppendSeq(h.store.Offsets().GroupsWithState(), maps.Keys(subscriptions))
	slices.Sort(names)
	names = slices.Compact(names)
	term, _ := h.groups.Storage().Leadership()
	change, steps := rocketcore.NewChange(term), 0
	for i, name := range names {
		steps += c.sweepGroup(change, h.store.Offsets(), name, subscriptions[name])
		due := steps >= baselinesPerChange || i == len(names)-1
		if steps == 0 || !due {
			continue
		}
		if err := h.store.Records().Write(ctx, change); err != nil {
			return err
		}
		change, steps = rocketcore.NewChange(term), 0
	}
	return nil
}

// sweepGroup adds the updates of one group's baselines to a change, and returns their number.
func (c *Service) sweepGroup(
	change *rocketcore.Change, stored *rocketcore.Offsets, name string, subscribed []string,
) (steps int) {
	if route.ToolGroups[name] {
		return 0
	}
	img := c.env.Image()
	committed := map[message.TopicID]bool{} // by consumed topic: whether the group has offsets in it
	for _, t := range topicsNamed(img, subscribed) {
		committed[t] = false
	}
	for _, p := range stored.OfGroup(name) {
		committed[p.Queue.Topic] = true
	}
	expiry := c.env.Now().Add(-c.env.Options().Groups.OffsetRetention).UnixMilli()
	for _, baseline := range stored.Baselines(name) {
		hasOffsets, consumed := committed[baseline.Queue.Topic]
		if hasOffsets {
			delete(committed, baseline.Queue.Topic)
		} else if !consumed && baseline.CommitTime <= expiry {
			change.Forget(name, baseline.Queue, baseline.CommitTime)
			steps++
		}
	}
	byID := func(a, b message.TopicID) int { return slices.Compare(a[:], b[:]) }
	for _, id := range slices.SortedFunc(maps.Keys(committed), byID) {
		if t, ok := img.TopicByID(id); ok {
			change.CommitBaseline(name, id, len(t.Queues))
			steps++
		}
	}
	return steps
}

// topicsNamed returns the ids of the topics that exist.
func topicsNamed(img *image.Image, names []string) (ids []message.TopicID) {
	for _, name := range names {
		if t, ok := img.Resolve(name); ok {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

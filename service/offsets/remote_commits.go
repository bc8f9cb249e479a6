package offsets

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// remoteCommits buffers the latest offset of each queue, for storage on other nodes.
type remoteCommits struct {
	mu     sync.Mutex
	shards map[image.ShardID]map[remoteCommit]rocketcore.CommittedOffset
	n      int
}

type remoteCommit struct {
	group string
	queue message.Queue
}

const (
	remoteCommitInterval = time.Second
	// maxRemoteCommits limits the commits buffered for unreachable nodes. Clients commit again every few seconds.
	maxRemoteCommits = 1 << 17
)

func (c *remoteCommits) put(shard image.ShardID, group string, item rocketcore.CommittedOffset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all, key := c.shards[shard], remoteCommit{group, item.Queue}
	before, had := all[key]
	switch {
	case had:
		all[key] = mergeCommits(before, item)
	case c.n < maxRemoteCommits:
		if all == nil {
			all = map[remoteCommit]rocketcore.CommittedOffset{}
			c.shards[shard] = all
		}
		all[key] = item
		c.n++
	}
}

// mergeCommits returns the result of two consecutive commits to a queue.
func mergeCommits(before, item rocketcore.CommittedOffset) rocketcore.CommittedOffset {
	if rocketcore.IsBaseline(item.Queue) {
		item.Offset = min(item.Offset, before.Offset)
		return item
	}
	if !item.Rewind && item.Offset < before.Offset || item.FromLeases && !before.FromLeases {
		return before
	}
	item.Rewind = item.Rewind || before.Rewind
	return item
}

// take removes and returns all buffered commits for a shard.
func (c *remoteCommits) take(shard image.ShardID) map[remoteCommit]rocketcore.CommittedOffset {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.shards[shard]
	delete(c.shards, shard)
	c.n -= len(all)
	return all
}

// requeue restores commits that could not be stored, ordered before any that arrived since.
func (c *remoteCommits) requeue(shard image.ShardID, all map[remoteCommit]rocketcore.CommittedOffset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	since := c.shards[shard]
	for key, item := range since {
		if before, had := all[key]; had {
			item = mergeCommits(before, item)
		}
		all[key] = item
	}
	c.shards[shard] = all
	c.n += len(all) - len(since)
}

func (c *remoteCommits) has(shard image.ShardID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.shards[shard]) > 0
}

func (c *remoteCommits) waiting() []image.ShardID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.shards))
}

// lockFlushes serializes flushes, so that offsets are stored in commit order.
func (s *Service) lockFlushes(ctx context.Context) (release func(), err error) {
	defer worktime.Pause(ctx).Resume()
	select {
	case s.flushing <- struct{}{}:
		return func() { <-s.flushing }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// flushCommits sends a shard's buffered commits to another node. The commits of the moved groups stay buffered.
func (s *Service) flushCommits(ctx context.Context, shard image.ShardID) (moved []string, err error) {
	release, err := s.lockFlushes(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	defer worktime.Pause(ctx).Resume()
	on, ok := s.env.Image().Shard(shard)
	if !ok {
		return nil, nil // reroute transfers the commits
	}
	all := s.commits.take(shard)
	if len(all) == 0 {
		return nil, nil
	}
	m := &offsetsMessage{Do: commitOffsets}
	for key, item := range all {
		m.Queues = append(m.Queues, Offset{
			Group: key.group, Topic: key.queue.Topic[:], Queue: key.queue.Number, Offset: int64(item.Offset),
			Rewind: item.Rewind, Leased: item.FromLeases,
		})
	}
	response, err := Store{service: s, shard: on}.call(ctx, m)
	if err == nil {
		maps.DeleteFunc(all, func(key remoteCommit, _ rocketcore.CommittedOffset) bool {
			_, kept := slices.BinarySearch(response.Moved, key.group)
			return !kept
		})
	}
	if len(all) > 0 {
		s.commits.requeue(shard, all)
	}
	return response.Moved, err
}

func (s *Service) sendCommits(ctx context.Context) {
	if s.reroute(ctx) != nil {
		return // the node is stopping
	}
	for _, shard := range s.commits.waiting() {
		if _, err := s.flushCommits(ctx, shard); err != nil && ctx.Err() == nil {
			s.env.Log.Warn("failed to store one-way offset commits; retrying", "shard", shard, "err", err)
		}
	}
}

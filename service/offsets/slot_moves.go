package offsets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A group's slot can move to another shard while its one-way commits are buffered for the previous one. Later commits
// must not overtake them, or the earlier ones would rewind the offset. Commits therefore keep going to the previous
// shard's buffer, until reroute transfers the buffered ones and changes the route in one step.

// routes holds the shard in whose buffer each slot's commits go.
type routes struct {
	epochs atomic.Uint64 // the image's SlotEpochs when all routes were last current

	mu     sync.RWMutex    // read-locked while a commit is buffered
	shards []image.ShardID // by slot
}

func (r *routes) init(img *image.Image) {
	for slot := range img.SlotCount() {
		r.shards = append(r.shards, img.SlotShard(slot))
	}
	r.epochs.Store(img.SlotEpochs())
}

// of returns a group's route, or otherwise if it has none. The caller holds mu.
func (r *routes) of(img *image.Image, group string, otherwise image.ShardID) image.ShardID {
	if slot := img.SlotNumber(group); slot >= 0 && slot < len(r.shards) && r.shards[slot] != image.NoShard {
		return r.shards[slot]
	}
	return otherwise
}

// isRouted reports whether the group's commits are buffered for the store's shard.
func (o Store) isRouted() bool {
	r := &o.service.routes
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.of(o.service.env.Image(), o.group, o.shard.ID) == o.shard.ID
}

// buffer adds a commit to a shard's buffer on this node.
func (s *Service) buffer(img *image.Image, shard image.ShardID, group string, item rocketcore.CommittedOffset) {
	if on, ok := img.Shard(shard); ok {
		if o := s.storeOn(on, group); o.local != nil {
			o.local.Offsets().CommitLater(group, item)
			return
		}
	}
	s.commits.put(shard, group, item)
}

// reroute makes the routes follow the image.
func (s *Service) reroute(ctx context.Context) error {
	if s.routes.epochs.Load() == s.env.Image().SlotEpochs() {
		return nil
	}
	release, err := s.lockFlushes(ctx)
	if err != nil {
		return err
	}
	defer release()
	img := s.env.Image()
	for slot := range s.routes.shards { // only the holder of the flush lock changes them
		from := s.routes.shards[slot]
		if from == img.SlotShard(slot) {
			continue
		}
		if store, ok := s.env.Store(from); !ok {
			s.rerouteFrom(img, from, nil)
		} else if err := store.Offsets().PauseFlushes(ctx, func() { s.rerouteFrom(img, from, store) }); err != nil {
			return err
		}
	}
	s.routes.epochs.Store(img.SlotEpochs())
	return nil
}

// rerouteFrom transfers the commits of the slots that have left a shard. No flush of the shard's buffers is running.
func (s *Service) rerouteFrom(img *image.Image, from image.ShardID, local *rocketcore.Store) {
	s.routes.mu.Lock()
	defer s.routes.mu.Unlock()
	for slot, shard := range s.routes.shards {
		if shard == from {
			s.routes.shards[slot] = img.SlotShard(slot)
		}
	}
	if local != nil {
		left := func(group string, _ message.Queue) bool { return img.Slot(group) != from }
		for _, c := range local.Offsets().WithdrawCommits(left) {
			s.buffer(img, s.routes.of(img, c.Group, from), c.Group, c.Offset)
		}
	}
	for key, item := range s.commits.take(from) {
		if to := s.routes.of(img, key.group, from); to != from {
			s.buffer(img, to, key.group, item)
		} else {
			s.commits.put(from, key.group, item)
		}
	}
}

const (
	// moveWait limits the wait for a moving slot. Clients time out after three to five seconds.
	moveWait = 3 * time.Second
	// moveRetryInterval is the delay between attempts while a slot moves.
	moveRetryInterval = 20 * time.Millisecond
)

// follow runs an operation, and repeats it on the group's current shard while the group's slot moves.
func (o Store) follow(ctx context.Context, op func(Store) error) error {
	for deadline := time.Now().Add(moveWait); ; {
		err := op(o)
		if o.forwarded || !errors.Is(err, rocketcore.ErrSlotMoved) || time.Now().After(deadline) {
			return err
		}
		paused := worktime.Pause(ctx)
		select {
		case <-time.After(moveRetryInterval):
		case <-ctx.Done():
			deadline = time.Time{}
		}
		paused.Resume()
		if o, err = o.service.Of(o.group); err != nil {
			return err
		}
	}
}

// whileHeld runs an operation on the local replica, and fails unless the replica held the group throughout.
func (o Store) whileHeld(op func() error) error {
	slots := o.local.Slots().View()
	err := op()
	if err == nil && (o.local.Slots().View() != slots || !slots.Holds(o.group)) {
		return o.moved()
	}
	return err
}

func (o Store) moved() error { return fmt.Errorf("group %.100q: %w", o.group, rocketcore.ErrSlotMoved) }

// storeForwarded stores the one-way commits of another node. It returns the groups whose commits may not be stored
// because of a move. The sender keeps those.
func (o Store) storeForwarded(ctx context.Context, commits []Offset) (moved []string, err error) {
	slots := o.local.Slots().View()
	for i := range commits {
		q := &commits[i]
		o.local.Offsets().CommitLater(q.Group, rocketcore.CommittedOffset{
			Queue: q.QueueID(), Offset: message.Offset(q.Offset), LeaderEpoch: -1, Rewind: q.Rewind,
			FromLeases: q.Leased,
		})
	}
	err = o.local.Offsets().Flush(ctx)
	uncertain := errors.Is(err, rocketcore.ErrSlotMoved) || o.local.Slots().View() != slots
	rejected := map[remoteCommit]bool{}
	for i := range commits {
		if q := &commits[i]; uncertain || !slots.Holds(q.Group) {
			rejected[remoteCommit{q.Group, q.QueueID()}] = true
			moved = append(moved, q.Group)
		}
	}
	if len(moved) > 0 {
		o.local.Offsets().WithdrawCommits(func(group string, q message.Queue) bool {
			return rejected[remoteCommit{group, q}]
		})
	}
	if uncertain {
		err = nil
	}
	slices.Sort(moved)
	return slices.Compact(moved), err
}

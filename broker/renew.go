package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// A replica that finds out that it has lost what it acknowledged, by a power failure in async mode or by lost writes, must not go
// on under its id: the others count on it. Nor can one go on whose log is not the others', as after a restore from copies that were made
// one after another. It begins anew, empty and under another one, if they can do without it. While nobody
// else leads the shard that is refused: a start ends with the reason, a node that runs tries again and goes on with its other shards.
// A corrupt replica keeps its id and its data until it is repaired: see repair.go.

// loss is why a replica can't go on.
type loss struct {
	replica uint64
	why     error
}

// errForked says that the history of a replica is not that of its shard's leader.
var errForked = errors.New("the replica's log is not the leader's")

// canRenew says whether the others may have what this error tells of.
func (s *shards) canRenew(err error) bool {
	return s.b.peers != nil && (errors.Is(err, raftlog.ErrUnclean) || errors.Is(err, raftlog.ErrSnapshotTooLarge))
}

// forkInterval is the time between two looks at whether this node's replicas have the same log as their leaders.
const forkInterval = 500 * time.Millisecond

// leaveForks gives up replicas whose log is not that of a leader which serves, until ctx ends: with the leader there is a majority, so
// that what only this replica has can't be had back by waiting.
func (s *shards) leaveForks(ctx context.Context) {
	for range ticks.Every(ctx, forkInterval) {
		for id, store := range *s.open.Load() {
			fork := store.Log().Fork()
			shard, ok := s.b.meta.Image().Shard(id)
			if fork == nil || !ok || shard.Leader == s.b.id() || shard.Term < int64(fork.Term) {
				continue
			}
			s.b.log.Error("what only this replica had is given up, because the other replicas have gone on without it. "+
				"If it came from a backup, that still has it", "shard", shard.Name, "entries", fork.Entries(), "why", fork.String())
			s.giveUp(shard, store, fmt.Errorf("%w: %v", errForked, fork))
		}
	}
}

// watch waits until a shard's replica stops by itself or has to be reopened. If it can be neither repaired nor
// recreated, the node fails.
func (s *shards) watch(ctx context.Context, shard *image.Shard, store *rocketcore.Store) {
	select {
	case <-ctx.Done():
		return
	case <-store.Log().ReplacementReady():
		if open, _ := s.store(shard.ID); open == store {
			s.reopen(ctx, shard, store)
		}
		return
	case <-store.Log().Stopped():
	}
	why := store.Log().Failed()
	if open, _ := s.store(shard.ID); why == nil || ctx.Err() != nil || open != store {
		return // it was closed on purpose
	}
	if s.canRepair(why) {
		s.reopen(ctx, shard, store)
		return
	}
	if _, kept := shard.KeptOn(s.b.id()); !kept || !s.canRenew(why) {
		s.b.fail(fmt.Errorf("shard %s has stopped: %w", shard.Name, s.b.integrity.Advise(why)))
		return
	}
	s.giveUp(shard, store, why)
}

// giveUp closes a replica that can't go on, and has follow begin it anew.
func (s *shards) giveUp(shard *image.Shard, store *rocketcore.Store, why error) {
	replica := uint64(store.Log().Status().Replica)
	s.b.peers.detach(raftlog.UID(shard.UID))
	s.remove(shard.ID)
	_ = store.Close() // why it ends is known
	s.mu.Lock()
	s.losses[shard.ID] = loss{replica, why}
	s.mu.Unlock()
	s.again.Notify()
}

// lost is why a replica must begin anew, nil if it need not.
func (s *shards) lost(id image.ShardID, replica image.Replica) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l, ok := s.losses[id]; ok && l.replica == replica.ID {
		return l.why
	}
	return nil
}

// renewTimeout bounds the wait for the metadata quorum.
const renewTimeout = 10 * time.Second

// renew begins a replica anew, with a copy of what the others have.
func (s *shards) renew(shard *image.Shard, replica image.Replica, why error) error {
	ctx, cancel := context.WithTimeout(s.b.ctx, renewTimeout)
	defer cancel()
	if _, err := s.b.meta.Propose(ctx, &controller.RenewReplica{Shard: shard.ID, Node: s.b.id(), Replica: replica.ID}); err != nil {
		return fmt.Errorf("%w (and the replica can't begin anew: %w)", why, err)
	}
	renewed, ok := s.b.meta.Image().Shard(shard.ID)
	if !ok {
		return why
	}
	next, kept := renewed.KeptOn(s.b.id())
	if kept && next.ID == replica.ID {
		return why
	}
	s.renewed.Add(1)
	s.b.log.Warn("a replica begins anew, with a copy of the others'", "shard", shard.Name, "why", why)
	if err := s.b.opts.FS.RemoveAll(s.dir(shard.ID)); err != nil || !kept { // it was to go in any case
		return err
	}
	return s.openOne(renewed, next)
}

package shards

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

// A replica that has lost acknowledged entries, through a power failure in async mode or lost writes, must not continue
// under its id, because the other replicas rely on those entries. Neither can a replica whose log has diverged, as
// after a restore from copies made at different times. Such a replica is recreated empty under a new id if the others
// can do without it. This is rejected while no other replica leads the shard: startup then fails with the reason, and a
// running node retries while it serves its other shards. A corrupt replica keeps its id and data until it is repaired:
// see repair.go.

// loss records why a replica cannot continue.
type loss struct {
	replica uint64
	cause   error
}

// errForked means that a replica's log has diverged from its leader's.
var errForked = errors.New("the replica's log has diverged from the leader's")

// canRecreate reports whether recreating the replica from the other replicas could resolve err.
func (s *Set) canRecreate(err error) bool {
	return s.peers != nil && (errors.Is(err, raftlog.ErrUnclean) || errors.Is(err, raftlog.ErrSnapshotTooLarge))
}

// forkInterval is the interval between checks for replicas that have diverged from their leaders.
const forkInterval = 500 * time.Millisecond

// discardDiverged discards replicas whose log has diverged from that of a serving leader, until ctx is done. That
// leader has a majority, so waiting cannot bring back the entries that only this replica has.
func (s *Set) discardDiverged(ctx context.Context) {
	for range ticks.Every(ctx, forkInterval) {
		for id, store := range s.Stores() {
			fork := store.Log().Fork()
			shard, ok := s.meta.Image().Shard(id)
			if fork == nil || !ok || shard.Leader == s.id() || shard.Term < int64(fork.Term) {
				continue
			}
			s.log.Error("discarding diverged entries because the other replicas continued without them. If they "+
				"were restored from a backup, the backup still has them", "shard", shard.Name, "entries",
				fork.Entries(), "why", fork.String())
			s.discard(shard, store, fmt.Errorf("%w: %v", errForked, fork))
		}
	}
}

// watch waits until a shard's replica stops by itself or has to be reopened. If it can be neither repaired nor
// recreated, the node fails.
func (s *Set) watch(ctx context.Context, shard *image.Shard, store *rocketcore.Store) {
	select {
	case <-ctx.Done():
		return
	case <-store.Log().ReplacementReady():
		if open, _ := s.Store(shard.ID); open == store {
			s.reopen(ctx, shard, store)
		}
		return
	case <-store.Log().Stopped():
	}
	reason := store.Log().Failed()
	if open, _ := s.Store(shard.ID); reason == nil || ctx.Err() != nil || open != store {
		return // closed deliberately
	}
	if s.dirs.FailsWith(s.dirs.Of(shard.ID), reason) {
		s.closeOffline()
		return
	}
	if s.canRepair(reason) {
		s.reopen(ctx, shard, store)
		return
	}
	if _, kept := shard.KeptOn(s.id()); !kept || !s.canRecreate(reason) {
		s.fail(fmt.Errorf("shard %s stopped: %w", shard.Name, s.integrity.Advise(reason)))
		return
	}
	s.discard(shard, store, reason)
}

// discard closes a replica that cannot continue, and makes follow recreate it.
func (s *Set) discard(shard *image.Shard, store *rocketcore.Store, reason error) {
	replica := uint64(store.Log().Status().Replica)
	s.peers.Detach(raftlog.UID(shard.UID))
	s.remove(shard.ID)
	_ = store.Close() // the cause is already known
	s.mu.Lock()
	s.losses[shard.ID] = loss{replica, reason}
	s.mu.Unlock()
	s.again.Notify()
}

// lost returns the reason why a replica must be recreated, or nil.
func (s *Set) lost(id image.ShardID, replica image.Replica) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l, ok := s.losses[id]; ok && l.replica == replica.ID {
		return l.cause
	}
	return nil
}

// recreateTimeout limits the wait for the metadata quorum.
const recreateTimeout = 10 * time.Second

// recreate replaces a replica with a new one that copies its data from the others.
func (s *Set) recreate(shard *image.Shard, replica image.Replica, reason error) error {
	ctx, cancel := context.WithTimeout(s.ctx, recreateTimeout)
	defer cancel()
	if _, err := s.meta.Propose(ctx,
		&controller.RenewReplica{Shard: shard.ID, Node: s.id(), Replica: replica.ID}); err != nil {
		return fmt.Errorf("%w (and the replica cannot be recreated: %w)", reason, err)
	}
	renewed, ok := s.meta.Image().Shard(shard.ID)
	if !ok {
		return reason
	}
	next, kept := renewed.KeptOn(s.id())
	if kept && next.ID == replica.ID {
		return reason
	}
	s.renewed.Add(1)
	s.log.Warn("recreating replica from the other replicas", "shard", shard.Name, "why", reason)
	if err := s.opts.FS.RemoveAll(s.Dir(shard.ID)); err != nil || !kept {
		// !kept: the replica was being removed anyway
		return err
	}
	return s.openOne(renewed, next)
}

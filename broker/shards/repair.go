package shards

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/rocketcore"
)

// Package raftlog detects and repairs corruption. The node transports its requests, reopens a replica whose files were
// replaced, and keeps a replica that fails to open out of service during the repair.

// canRepair reports whether err is corruption that another node may be able to repair.
func (s *Set) canRepair(err error) bool {
	return integrity.IsCorrupt(err) && s.peers != nil && len(s.peers.Others()) > 0
}

// setRepairing sets whether a shard is under repair, during which follow does not open it.
func (s *Set) setRepairing(id image.ShardID, repairing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repairing[id] = repairing
	if !repairing {
		s.again.Notify()
	}
}

func (s *Set) isRepairing(id image.ShardID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.repairing[id]
}

// reopen closes a replica, which installs the replacement for its corrupt files if one is ready, and makes follow open
// it again. If corruption stopped the replica, it is repaired in between.
func (s *Set) reopen(ctx context.Context, shard *image.Shard, store *rocketcore.Store) {
	s.setRepairing(shard.ID, true)
	defer s.setRepairing(shard.ID, false)
	s.peers.Detach(raftlog.UID(shard.UID))
	s.remove(shard.ID)
	if err := store.Close(); err != nil {
		s.failShard(shard.ID, fmt.Errorf("shard %s: %w", shard.Name, err))
	} else if cause := store.Log().Failed(); integrity.IsCorrupt(cause) {
		s.repairClosed(ctx, shard, uint64(store.Log().Status().Replica), cause)
	}
}

// repairInBackground repairs a replica that fails to open, while the node serves its other shards.
func (s *Set) repairInBackground(shard *image.Shard, replica image.Replica, cause error) {
	s.setRepairing(shard.ID, true)
	s.run(func(ctx context.Context) {
		defer s.setRepairing(shard.ID, false)
		s.repairClosed(ctx, shard, replica.ID, cause)
	})
}

// repairClosed returns when a closed replica is repaired, the shard no longer needs it, or ctx ends.
func (s *Set) repairClosed(ctx context.Context, shard *image.Shard, replica uint64, cause error) {
	dir, uid := s.Dir(shard.ID), raftlog.UID(shard.UID)
	if now, ok := s.meta.Image().Shard(shard.ID); ok && len(now.Replicas) == 1 && len(now.Retiring) == 0 {
		err := s.integrity.RecordUnreplicated(uid, dir, cause)
		s.log.Error("corrupt shard is offline", "shard", shard.Name, "err", err)
		<-ctx.Done()
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.run(func(context.Context) {
		for range ticks.Every(ctx, time.Second) {
			if !s.keeps(shard.ID, replica) || s.dirs.Of(shard.ID).Offline() {
				cancel()
			}
		}
	})
	options := s.now().StoreOptions().Log
	options.Integrity = s.integrity
	err := raftlog.Repair(ctx, raftlog.Config{
		FS: s.opts.FS, Dir: dir, UID: uid, Replica: raftlog.ReplicaID(replica), Options: options,
		Transport: s.peers.Transport(uid, func(id raftlog.ReplicaID) image.NodeID { return s.nodeOf(shard.ID, id) }),
		Logger:    s.log.With("shard", shard.Name),
	}, cause)
	if err != nil && !s.keeps(shard.ID, replica) {
		s.log.Info("deleting a corrupt replica that its shard no longer has", "shard", shard.Name)
		s.integrity.Forget(dir)
		err = s.dirs.Remove(shard.ID)
	}
	if err != nil && s.ctx.Err() == nil {
		s.failShard(shard.ID, fmt.Errorf("shard %s: %w", shard.Name, errors.Join(cause, err)))
	}
}

// keeps reports whether a replica on this node is, or may still be, a member of its shard.
func (s *Set) keeps(id image.ShardID, replica uint64) bool {
	shard, ok := s.meta.Image().Shard(id)
	if !ok {
		return true
	}
	kept, here := shard.KeptOn(s.id())
	if here {
		return kept.ID == replica
	}
	return shard.Settled != shard.Version // the removal is not complete
}

package broker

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
func (s *shards) canRepair(err error) bool {
	return integrity.IsCorrupt(err) && s.b.peers != nil && len(s.b.peers.Others()) > 0
}

// setRepairing sets whether a shard is under repair, during which follow does not open it.
func (s *shards) setRepairing(id image.ShardID, repairing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repairing[id] = repairing
	if !repairing {
		s.again.Notify()
	}
}

func (s *shards) isRepairing(id image.ShardID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.repairing[id]
}

// reopen closes a replica, which installs the replacement for its corrupt files if one is ready, and makes follow open
// it again. If corruption stopped the replica, it is repaired in between.
func (s *shards) reopen(ctx context.Context, shard *image.Shard, store *rocketcore.Store) {
	s.setRepairing(shard.ID, true)
	defer s.setRepairing(shard.ID, false)
	s.b.peers.Detach(raftlog.UID(shard.UID))
	s.remove(shard.ID)
	if err := store.Close(); err != nil {
		s.failShard(shard.ID, fmt.Errorf("shard %s: %w", shard.Name, err))
	} else if cause := store.Log().Failed(); integrity.IsCorrupt(cause) {
		s.repairClosed(ctx, shard, uint64(store.Log().Status().Replica), cause)
	}
}

// repairInBackground repairs a replica that fails to open, while the node serves its other shards.
func (s *shards) repairInBackground(shard *image.Shard, replica image.Replica, cause error) {
	s.setRepairing(shard.ID, true)
	s.b.run(func(ctx context.Context) {
		defer s.setRepairing(shard.ID, false)
		s.repairClosed(ctx, shard, replica.ID, cause)
	})
}

// repairClosed returns when a closed replica is repaired, the shard no longer needs it, or ctx ends.
func (s *shards) repairClosed(ctx context.Context, shard *image.Shard, replica uint64, cause error) {
	dir, uid := s.dir(shard.ID), raftlog.UID(shard.UID)
	if now, ok := s.b.meta.Image().Shard(shard.ID); ok && len(now.Replicas) == 1 && len(now.Retiring) == 0 {
		err := s.b.integrity.RecordUnreplicated(uid, dir, cause)
		s.b.log.Error("corrupt shard is offline", "shard", shard.Name, "err", err)
		<-ctx.Done()
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.b.run(func(context.Context) {
		for range ticks.Every(ctx, time.Second) {
			if !s.keeps(shard.ID, replica) || s.b.dirs.Of(shard.ID).Offline() {
				cancel()
			}
		}
	})
	options := s.b.now().StoreOptions().Log
	options.Integrity = s.b.integrity
	err := raftlog.Repair(ctx, raftlog.Config{
		FS: s.b.opts.FS, Dir: dir, UID: uid, Replica: raftlog.ReplicaID(replica), Options: options,
		Transport: s.b.peers.Transport(uid, func(id raftlog.ReplicaID) image.NodeID { return s.nodeOf(shard.ID, id) }),
		Logger:    s.b.log.With("shard", shard.Name),
	}, cause)
	if err != nil && !s.keeps(shard.ID, replica) {
		s.b.log.Info("deleting a corrupt replica that its shard no longer has", "shard", shard.Name)
		s.b.integrity.Forget(dir)
		err = s.b.dirs.Remove(shard.ID)
	}
	if err != nil && s.b.ctx.Err() == nil {
		s.failShard(shard.ID, fmt.Errorf("shard %s: %w", shard.Name, errors.Join(cause, err)))
	}
}

// keeps reports whether a replica on this node is, or may still be, a member of its shard.
func (s *shards) keeps(id image.ShardID, replica uint64) bool {
	shard, ok := s.b.meta.Image().Shard(id)
	if !ok {
		return true
	}
	kept, here := shard.KeptOn(s.b.id())
	return here && kept.ID == replica || !here && shard.Settled != shard.Version
}

// salvageCheckpointTimeout bounds the wait for checkpoints at shutdown: on a full disk they wait for space.
const salvageCheckpointTimeout = 5 * time.Second

// checkpointForSalvage runs at a clean stop. It checkpoints the logs that have no healthy peer, so that `duolog log
// repair` knows the effect of every entry. Without the checkpoint, the node still starts.
func (b *Broker) checkpointForSalvage() {
	if b.shards == nil || b.Err() != nil {
		return
	}
	done := make(chan error, 1)
	go func() { // ends at the latest when the logs are closed
		err := b.meta.CheckpointForSalvage()
		for _, store := range *b.shards.open.Load() {
			err = errors.Join(err, store.Log().CheckpointForSalvage())
		}
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			b.log.Warn("checkpoint at shutdown failed", "err", err)
		}
	case <-time.After(salvageCheckpointTimeout):
		b.log.Warn("checkpoint at shutdown timed out", "timeout", salvageCheckpointTimeout)
	}
}

package shards

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/raftlog/recovery"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// openAll opens every shard that the image assigns to this node.
func (s *Set) openAll(img *image.Image) error {
	for shard := range img.Shards() {
		replica, kept := shard.KeptOn(s.id())
		if store, isOpen := s.Store(shard.ID); isOpen && kept &&
			store.Log().Status().Replica != raftlog.ReplicaID(replica.ID) {
			if err := s.drop(shard); err != nil {
				// the old replica retired, and a new one was assigned before this node noticed
				return err
			}
		} else if !kept || isOpen || s.isRepairing(shard.ID) {
			continue
		}
		s.stored[shard.ID] = true
		if cause := s.dirs.Missing(shard.ID, replica); cause != nil {
			s.rebuildInBackground(shard, replica, cause)
			continue
		}
		open := s.openOne
		if reason := s.lost(shard.ID, replica); reason != nil {
			open = func(shard *image.Shard, replica image.Replica) error { return s.recreate(shard, replica, reason) }
		}
		if err := open(shard, replica); err != nil {
			return fmt.Errorf("shard %s: %w", shard.Name, err)
		}
	}
	return s.dropSurplus(img)
}

// openOne opens a shard.
func (s *Set) openOne(shard *image.Shard, replica image.Replica) error {
	var initial []raftlog.ReplicaID
	for id := uint64(1); id <= shard.Founders; id++ {
		initial = append(initial, raftlog.ReplicaID(id))
	}
	if replica.ID > shard.Founders {
		initial = nil // a later replica learns the membership from the others
	}
	s.opening = &recovery.Tracker{}
	if !s.started {
		s.health.SetRecovering(shard.Name, s.opening.Progress)
	}
	dir := s.dirs.Place(shard.ID)
	c := rocketcore.Config{
		FS: s.opts.FS, Dir: dir.ShardDir(shard.ID),
		UID: raftlog.UID(shard.UID), Replica: raftlog.ReplicaID(replica.ID), Bootstrap: initial,
		Options: s.now().StoreOptions(), Disk: dir.Disk.Full, Cleaner: s.cleaner,
		Retention:     func(q message.Queue) rocketcore.RetentionPolicy { return s.Retention(shard.ID, q) },
		MergePacks:    func() bool { return controller.MergedPacks(s.meta.Image()) },
		NumberChanges: func() bool { return controller.NumberedChanges(s.meta.Image()) },
		Metrics:       s.metrics, LogMetrics: s.metrics.Labeled("log", shard.Name),
		Logger:  s.log.With("shard", shard.Name),
		Tier:    s.tiering.ShardConfig(shard.ID),
		Opening: s.opening, InjectedFaults: s.opts.Faults.Store,
	}
	c.Options.Log.Integrity = s.integrity
	c.Options.Log.Space = dir.Disk.Monitor
	c.Options.Log.Activity, c.Options.Log.Unfit = &dir.Activity, s.fitness.AvoidsElections(dir)
	if s.peers != nil {
		c.Transport = s.peers.Transport(c.UID, func(id raftlog.ReplicaID) image.NodeID {
			return s.nodeOf(shard.ID, id)
		})
		c.Forward = s.forward(shard.ID)
	}
	store, err := rocketcore.Open(c)
	if errors.Is(err, raftlog.ErrReplaced) { // the node stopped before it deleted the old replica
		if err = s.opts.FS.RemoveAll(c.Dir); err == nil {
			store, err = rocketcore.Open(c)
		}
	}
	if err == nil {
		if err = s.dirs.Opened(shard.ID, replica.ID, dir); err != nil {
			return errors.Join(err, store.Close())
		}
	} else if s.dirs.FailsWith(dir, err) {
		s.closeOffline()
		s.again.Notify()
		return nil
	}
	if s.canRecreate(err) {
		return s.recreate(shard, replica, err)
	}
	if s.canRepair(err) {
		s.repairInBackground(shard, replica, err)
		return nil
	}
	if err != nil {
		return s.integrity.Advise(err)
	}
	if s.peers != nil {
		s.peers.Attach(c.UID, store.Log())
	}
	s.add(shard.ID, store)
	if err := store.SetLimits(s.now().ShardLimits()); err != nil { // the limits may have changed in the meantime
		return err
	}
	stats.RegisterLogStatus(s.metrics, shard.Name, store.Log().Status)
	stats.RegisterLogCounters(s.metrics, shard.Name, store.Log().Metrics)
	s.run(func(ctx context.Context) { s.watch(ctx, shard, store) })
	if s.peers != nil {
		s.run(func(ctx context.Context) { s.notifyLeaderChanges(ctx, store.Log()) })
	}
	return nil
}

// dropSurplus deletes the replicas, open or not, that their shards no longer have on this node. A replica that was
// removed while the node was down is never opened.
func (s *Set) dropSurplus(img *image.Image) error {
	if err := s.dropRetired(img); err != nil {
		return err
	}
	for shard := range img.Shards() {
		_, assigned := shard.ReplicaOn(s.id())
		if assigned || shard.Settled != shard.Version || !s.stored[shard.ID] || s.isRepairing(shard.ID) {
			continue
		}
		if err := s.drop(shard); err != nil {
			return err
		}
	}
	return nil
}

// dropRetired deletes the replicas of retired shards.
func (s *Set) dropRetired(img *image.Image) error {
	for r := range img.Retirements() {
		if !img.Retired(r.Shard) || !s.stored[r.Shard] || s.isRepairing(r.Shard) {
			continue
		}
		if err := s.drop(&image.Shard{ID: r.Shard, Name: r.Name, UID: r.UID}); err != nil {
			return err
		}
	}
	return nil
}

// drop closes this node's replica of a shard, if it is open, and deletes its data.
func (s *Set) drop(shard *image.Shard) (err error) {
	s.log.Info("deleting a replica that its shard no longer has", "shard", shard.Name)
	if store, isOpen := s.Store(shard.ID); isOpen {
		s.remove(shard.ID)
		if s.peers != nil {
			s.peers.Detach(raftlog.UID(shard.UID))
		}
		err = store.Close()
	}
	dir := s.Dir(shard.ID)
	if err := errors.Join(err, s.dirs.Remove(shard.ID)); err != nil {
		return fmt.Errorf("shard %s: %w", shard.Name, err)
	}
	delete(s.stored, shard.ID)
	s.integrity.Forget(dir)
	return nil
}

// Retention returns a queue's retention policy from the image.
func (s *Set) Retention(id image.ShardID, q message.Queue) rocketcore.RetentionPolicy {
	img := s.meta.Image()
	topic, ok := img.TopicByID(image.UUID(q.Topic))
	if !ok || !belongs(img, id, q) {
		return rocketcore.RetentionPolicy{} // the queue is about to be deleted, or follows the source of its move
	}
	policy := s.now().TopicPolicy(img, topic)
	if _, moving := topic.MoveOf(q.Number); moving {
		policy.Compact = nil // otherwise the copy would have to start again
		policy.Tier.Moving = true
	}
	return policy
}

package shards

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// watchDir probes a directory until it is offline, and then closes its replicas.
func (s *Set) watchDir(ctx context.Context, d *logdirs.Dir) {
	for range ticks.Every(ctx, logdirs.ProbeInterval) {
		if d.Offline() {
			s.closeOffline()
		} else if err := s.dirs.Probe(d); err != nil {
			s.dirs.SetOffline(d, err)
			s.closeOffline()
		}
	}
}

// failShard handles an error that a replica cannot recover from. It costs the replica's directory if that disk has
// failed, and otherwise the node.
func (s *Set) failShard(id image.ShardID, err error) {
	if s.dirs.FailsWith(s.dirs.Of(id), err) {
		s.closeOffline()
	} else {
		s.fail(err)
	}
}

// closeOffline closes the replicas in offline directories, and makes follow rebuild them.
func (s *Set) closeOffline() {
	s.closing.Lock()
	defer s.closing.Unlock()
	for id, store := range s.Stores() {
		if !s.dirs.Of(id).Offline() {
			continue
		}
		if s.peers != nil {
			s.peers.Detach(store.Log().UID())
		}
		s.remove(id)
		s.again.Notify()
		s.run(func(context.Context) { _ = store.Close() }) // may block on the disk, whose failure is known
	}
}

const (
	// rebuildInterval is the delay between attempts to replace a lost replica.
	rebuildInterval = 500 * time.Millisecond
	// spaceRetryAttempts is the number of intervals between attempts while no directory has enough space.
	spaceRetryAttempts = 20
	// blockedAttempts is the number of failed attempts after which the reason is logged. They take longer than an
	// election.
	blockedAttempts = 7
)

var errNoRoom = errors.New("no log directory has enough free space; add a disk, or drain the node")

// rebuildInBackground gives a lost replica a new id as soon as that is safe, after which follow creates it. The node
// serves its other shards meanwhile.
func (s *Set) rebuildInBackground(shard *image.Shard, replica image.Replica, cause error) {
	s.setRepairing(shard.ID, true)
	s.run(func(ctx context.Context) {
		defer s.setRepairing(shard.ID, false)
		s.integrity.Forget(s.Dir(shard.ID))
		var blocked health.Condition
		skip := 0
		for range ticks.Every(ctx, rebuildInterval) {
			now, exists := s.meta.Image().Shard(shard.ID)
			if !exists || !s.keeps(shard.ID, replica.ID) {
				return
			}
			skip = max(skip-1, 0)
			if skip > 0 {
				continue
			}
			err := s.renew(ctx, now, replica)
			if err == nil {
				s.renewed.Add(1)
				s.log.Warn("recreating replica from the other replicas", "shard", shard.Name, "why", cause)
				return
			}
			after := blockedAttempts
			if errors.Is(err, errNoRoom) {
				skip, after = spaceRetryAttempts, 1
			}
			if raised, _ := blocked.Update(err.Error(), after); raised && ctx.Err() == nil {
				s.log.Error("lost replica cannot be recreated", "shard", shard.Name, "why", cause, "err", err)
			}
		}
	})
}

// renew reserves space for a replica's successor, and assigns it an id.
func (s *Set) renew(ctx context.Context, shard *image.Shard, replica image.Replica) error {
	switch {
	case len(shard.Replicas)+len(shard.Retiring) == 1:
		return errors.New("the shard has no other replica, and is offline; bring its disk back and restart the node, " +
			"or restore a backup")
	case shard.Leader == s.id() || shard.Leader == image.NoNode:
		return errors.New("the shard has no leader on another node")
	}
	ctx, cancel := context.WithTimeout(ctx, recreateTimeout)
	defer cancel()
	report, err := s.meta.Placement(ctx, false)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(report.Shards, func(r placement.ShardReport) bool { return r.Name == shard.Name })
	if i >= 0 && !s.reserve(shard.ID, report.Shards[i].Bytes) {
		return errNoRoom
	}
	_, err = s.meta.Propose(ctx, &controller.RenewReplica{Shard: shard.ID, Node: s.id(), Replica: replica.ID})
	return err
}

// reserve chooses a directory with room for a lost replica, next to the replicas that are still being copied.
func (s *Set) reserve(id image.ShardID, bytes int64) bool {
	img := s.meta.Image()
	return s.dirs.Reserve(id, bytes, func(other image.ShardID, reserved int64) int64 {
		store, open := s.Store(other)
		if !open {
			return reserved
		}
		if shard, exists := img.Shard(other); exists && shard.Moving() {
			return max(reserved-store.Space().DiskBytes(), 0)
		}
		return 0
	})
}

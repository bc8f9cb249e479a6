package shards

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/broker/fitness"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// reconfigureInterval is the interval between comparisons of a shard's raft configuration with the image.
const reconfigureInterval = 500 * time.Millisecond

// reconfigure makes the shard's raft configuration converge on the replicas in the image. It compares the two even
// after the shard has settled, because a change with an unknown outcome can still take effect then.
func (l *leadership) reconfigure(ctx context.Context) {
	for ctx.Err() == nil {
		img := l.meta.Image()
		changed := l.meta.Changed(img.Version())
		if shard, ok := img.Shard(l.shard); ok && (shard.Moving() || !l.store.Log().HasMembers(members(shard))) {
			if err := l.reconfigureOnce(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, raftlog.ErrNotLeader) {
				l.logReportFailure("shard membership change failed; retrying", l.shard, err)
			}
			changed = nil
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(reconfigureInterval):
		}
	}
}

func members(shard *image.Shard) []raftlog.Member {
	all := make([]raftlog.Member, len(shard.Replicas))
	for i, r := range shard.Replicas {
		all[i] = raftlog.Member{Replica: raftlog.ReplicaID(r.ID), Voter: true}
	}
	return all
}

// reconfigureOnce takes one step. Both barriers are needed: a stale image would undo a newer move, and a deposed leader
// would settle the shard on a stale configuration, after which nodes delete replicas that still vote.
func (l *leadership) reconfigureOnce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout+fitness.TransferTimeout)
	defer cancel()
	if err := l.meta.Barrier(ctx); err != nil {
		return err
	}
	shard, _ := l.meta.Image().Shard(l.shard) // shards are never deleted
	if err := l.store.Barrier(ctx); err != nil {
		return err
	}
	inEffect, err := l.store.Log().Reconfigure(ctx, members(shard))
	if used, ok := errors.AsType[*raftlog.UsedIDError](err); ok {
		return l.reissue(ctx, shard, uint64(used.Replica))
	}
	if err != nil || !inEffect || !shard.Moving() {
		return err
	}
	l.log.Info("shard membership change complete", "shard", shard.Name, "nodes", shard.Nodes())
	_, err = l.meta.Propose(ctx, &controller.SettleReplicas{Shard: shard.ID, Version: shard.Version})
	return err
}

// reissue assigns a new id to a replica that was added back after the log had removed or skipped its id. The replica is
// not a member, so discarding its data cannot affect a majority.
func (l *leadership) reissue(ctx context.Context, shard *image.Shard, id uint64) error {
	for _, r := range shard.Replicas {
		if r.ID == id {
			l.log.Info("replica has left its shard; recreating it with a new id", "shard", shard.Name, "node", r.Node)
			_, err := l.meta.Propose(ctx, &controller.RenewReplica{Shard: shard.ID, Node: r.Node, Replica: id})
			return err
		}
	}
	return nil
}

// removalLeaderTimeout is how long the removal of a node waits for its shards to elect other leaders.
const removalLeaderTimeout = 5 * time.Second

// CheckRemovable rejects the removal of a node while a shard with a replica on it has no leader. Only that replica
// could restore the majority, it may hold records that no other replica has, and a removed node cannot bring it back.
func (s *Set) CheckRemovable(ctx context.Context, id image.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, removalLeaderTimeout)
	defer cancel()
	img := s.meta.Image()
	away := s.unreachableNodes(img)
	for shard := range img.Shards() {
		if _, kept := shard.KeptOn(id); !kept {
			continue
		}
		leads := false
		if store, here := s.Store(shard.ID); here {
			leads = awaitLeader(ctx, store) == nil
		} else {
			leads = s.acceptsWrites(shard, away)
		}
		if !leads {
			return fmt.Errorf("%w: shard %q has no leader without node %d and would lose data that only this node "+
				"has; restart node %d, and remove it once duolog doctor reports no problems",
				controller.ErrNodeInUse, shard.Name, id, id)
		}
	}
	return nil
}

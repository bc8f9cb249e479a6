package shards

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// A shard's leader tracks its followers' progress. It reports every change of the in-sync set to the metadata quorum,
// so that any node can describe the shard.

const (
	// inSyncInterval is the interval between follower checks, and so the minimum interval between reports for a shard.
	inSyncInterval = 500 * time.Millisecond
	// inSyncLag is the maximum lag of an in-sync replica, like Kafka's replica.lag.time.max.ms. It is also the minimum
	// time that a replica stays in sync before it can be reported as lagging again.
	inSyncLag = 3 * time.Second
)

// reportInSync reports the shard's in-sync replicas to the quorum.
func (l *leadership) reportInSync(ctx context.Context) {
	var f *followers
	for range ticks.Every(ctx, inSyncInterval) {
		shard, ok := l.meta.Image().Shard(l.shard)
		if !ok || len(shard.Replicas) < 2 || shard.Leader != l.id() || shard.Term != int64(l.term) {
			f = nil // the leader must be reported first
			continue
		}
		if f == nil {
			f = newFollowers(shard, time.Now())
		}
		behind := f.behind(shard, l.store, time.Now())
		if slices.Equal(behind, shard.Behind) {
			continue
		}
		if err := l.reportBehind(ctx, shard, behind); err != nil && ctx.Err() == nil {
			l.logReportFailure("failed to report in-sync replicas", l.shard, err)
		}
	}
}

func (l *leadership) reportBehind(ctx context.Context, shard *image.Shard, behind []uint64) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return l.meta.ReportInSync(ctx, shard.ID, shard.Term, behind)
}

// catchingUp describes the shards whose local replica is out of sync, or returns "" if there are none. Until they catch
// up, no other node with a replica of them may be stopped.
func (s *Set) catchingUp() string {
	var names []string
	unconfirmed := s.unconfirmed()
	for shard := range s.meta.Image().Shards() {
		replica, ours := shard.ReplicaOn(s.id())
		switch store, open := s.Store(shard.ID); {
		case !ours:
		case open && store.Log().Fork() != nil:
			names = append(names, shard.Name+" (log diverged from the leader's)")
		case !open || shard.Lags(replica) || unconfirmed[shard.ID]:
			names = append(names, shard.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "this node is still catching up on " + strings.Join(names, ", ") + "; do not stop another node yet"
}

// confirmTimeout limits the wait of a readiness probe for the shards' leaders.
const confirmTimeout = 750 * time.Millisecond

// unconfirmed returns the shards whose local replica cannot prove that it is up to date. Without the quorum, the
// in-sync sets in the image are frozen, so the replicas ask their leaders.
func (s *Set) unconfirmed() map[image.ShardID]bool {
	if s.meta.QuorumReachable() {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, confirmTimeout)
	defer cancel()
	failed := map[image.ShardID]bool{}
	var mu sync.Mutex
	var barriers sync.WaitGroup
	for id, store := range s.Stores() {
		barriers.Go(func() {
			err := awaitLeader(ctx, store)
			mu.Lock()
			defer mu.Unlock()
			failed[id] = err != nil
		})
	}
	barriers.Wait()
	return failed
}

// followers tracks the progress of a shard's replicas since this node became leader.
type followers struct {
	by map[uint64]*follower // by raft id
}

// follower is the progress of one replica.
type follower struct {
	caughtUpAt time.Time     // the replica has every entry committed at this time; zero: unknown
	target     raftlog.Index // the commit index at targetAt
	targetAt   time.Time
}

// newFollowers starts from the previous leader's report: replicas that were in sync get inSyncLag to prove that they
// still are.
func newFollowers(shard *image.Shard, now time.Time) *followers {
	f := &followers{by: map[uint64]*follower{}}
	for _, r := range shard.Replicas {
		if !shard.Lags(r) {
			f.by[r.ID] = &follower{caughtUpAt: now}
		}
	}
	return f
}

// behind returns the raft ids of the out-of-sync followers, in the order of the shard's replicas.
func (f *followers) behind(shard *image.Shard, store *rocketcore.Store, now time.Time) []uint64 {
	status := store.Log().Status()
	progress := store.Log().Progress()
	return f.evaluate(shard, status.Commit, func(id uint64) (raftlog.Index, bool) {
		if raftlog.ReplicaID(id) == status.Replica {
			return status.Commit, true
		}
		p := progress[raftlog.ReplicaID(id)]
		return p.Match, p.Active && !p.Learner && !p.Snapshot
	}, now)
}

// evaluate implements behind, given the commit index and a function that returns a replica's match index and whether it
// is actively replicating.
func (f *followers) evaluate(
	shard *image.Shard, commit raftlog.Index, has func(id uint64) (raftlog.Index, bool), now time.Time,
) (behind []uint64) {
	for _, r := range shard.Replicas {
		one := f.by[r.ID]
		if one == nil {
			one = &follower{target: commit, targetAt: now}
			f.by[r.ID] = one
		}
		if match, follows := has(r.ID); follows && match >= one.target {
			if !one.targetAt.IsZero() {
				one.caughtUpAt = one.targetAt
			}
			if match >= commit {
				one.caughtUpAt = now
			}
			one.target, one.targetAt = commit, now
		}
		if now.Sub(one.caughtUpAt) > inSyncLag {
			behind = append(behind, r.ID)
		}
	}
	return behind
}

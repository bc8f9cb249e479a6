package rocketcore

import (
	"cmp"
	"context"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/message"
)

// Leadership returns the term in which this replica believes it leads the shard. leads is false on a follower.
func (s *Store) Leadership() (term uint64, leads bool) { return s.commitLog.leadership() }

// Lead calls f once for each term in which this replica serves as the shard's leader, never concurrently. The context
// of f is canceled when that leadership is lost. Lead returns when ctx is done or the replica stops.
func (s *Store) Lead(ctx context.Context, f func(ctx context.Context, term uint64)) {
	s.commitLog.lead(ctx, f)
}

// HasLeader reports whether this replica leads the shard or has recently heard from the leader, and its disk is not
// stalled. If so, its applied state lags only by the replication latency.
func (s *Store) HasLeader() bool {
	leader, _ := s.log.Leader()
	return leader != 0 && !s.log.Stalled()
}

// CatchesUp reports whether this replica's log has unapplied entries, in which case an offset beyond a queue's end may
// exist soon.
func (s *Store) CatchesUp() bool { return s.log.Last() > s.log.Applied() }

// maxInSyncLag is the maximum lag, in entries, of a replica that Holders returns.
const maxInSyncLag = 100

// Holders returns the raft IDs of the other replicas that are in sync and have all of a queue below an offset, the most
// advanced first. It returns none if this replica is not the leader.
func (s *Store) Holders(q message.Queue, below message.Offset) (holders []uint64, err error) {
	var last raftlog.Index // entry of the last batch below the offset
	err = s.reads.WithView(q, func(v *read.View) error {
		last = 0
		if below <= v.Start {
			return nil
		}
		p, found, err := s.reads.EntryAt(v, below-1)
		if err == nil && found {
			last = raftlog.Index(p.Index)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	last = max(last, s.log.Last()-min(s.log.Last(), maxInSyncLag))
	progress := s.log.Progress()
	for id, p := range progress {
		if id != s.cfg.Replica && p.Active && !p.Snapshot && !p.Learner && p.Match >= last {
			holders = append(holders, uint64(id))
		}
	}
	slices.SortFunc(holders, func(a, b uint64) int {
		return cmp.Or(-cmp.Compare(progress[raftlog.ReplicaID(a)].Match, progress[raftlog.ReplicaID(b)].Match),
			cmp.Compare(a, b))
	})
	return holders, nil
}

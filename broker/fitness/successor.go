package fitness

import (
	"context"
	"errors"
	"time"

	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

const (
	// TransferInterval is the interval between checks of whether another node should lead.
	TransferInterval = 500 * time.Millisecond
	// TransferTimeout limits one leadership transfer.
	TransferTimeout = 2 * time.Second
	// handBackLag is the maximum lag, in entries, of a transfer target.
	handBackLag = 100
	// maxTargetSync is the sync time from which a disk is too slow to be worth an election.
	maxTargetSync = time.Second

	successorAttempts = 3
	successorRetry    = 60 * time.Millisecond
)

// Successor returns the first of a log's replicas that can take over. One on probation is the last resort. If this
// node's problem is its disk, the successor's disk must be better.
func (m *Monitor) Successor(
	ctx context.Context, log *raftlog.Log, replicas []image.Replica, problem stats.Problem,
) (best image.Replica, found bool) {
	for _, r := range replicas {
		report, ok := m.Candidate(ctx, log, r)
		switch {
		case !ok, problem.Dir != "" && report.SyncTime >= maxTargetSync:
		case !report.Probation:
			return r, true
		case !found:
			best, found = r, true
		}
	}
	return best, found
}

// Candidate returns the report of another replica if it is a voter, is caught up enough to lead immediately, and does
// not decline.
func (m *Monitor) Candidate(ctx context.Context, log *raftlog.Log, r image.Replica) (*Report, bool) {
	p := log.Progress()[raftlog.ReplicaID(r.ID)]
	if r.Node == m.id() || !p.Active || p.Learner || p.Match+handBackLag < log.Last() {
		return nil, false
	}
	report, err := m.ReportOf(ctx, r.Node, log.UID())
	return report, err == nil && report.Declines == ""
}

// CanTakeBack reports whether a preferred leader with this report should replace a healthy leader in a directory.
func (m *Monitor) CanTakeBack(report *Report, d *logdirs.Dir) bool {
	if report.Probation || report.SyncTime >= maxTargetSync {
		return false
	}
	// The preferred leader may not have noticed yet that its disk is slow.
	return !farSlower(report.SyncTime, m.disks[d].highEstimate())
}

// TransferTo transfers a log's leadership on behalf of a leader task, whose context ends when the transfer succeeds.
func TransferTo(ctx context.Context, log *raftlog.Log, to image.Replica) error {
	ctx, cancel := context.WithTimeout(ctx, TransferTimeout)
	defer cancel()
	if err := log.Transfer(ctx, raftlog.ReplicaID(to.ID)); !errors.Is(err, raftlog.ErrNotLeader) {
		return err
	}
	return nil
}

// HandOver transfers a log's leadership to a fit replica or, failing that, to any voter.
func (m *Monitor) HandOver(ctx context.Context, log *raftlog.Log, replicas []image.Replica) error {
	choosing, cancel := context.WithTimeout(ctx, TransferTimeout/4)
	defer cancel()
	// A leader periodically resets which followers are active, until they respond to its next heartbeat.
	for range successorAttempts {
		if to, found := m.Successor(choosing, log, replicas, stats.Problem{}); found {
			if log.Transfer(ctx, raftlog.ReplicaID(to.ID)) == nil {
				return nil
			}
			break
		}
		select {
		case <-time.After(successorRetry):
		case <-choosing.Done():
		}
	}
	return log.HandOver(ctx)
}

// YieldQuorum runs while this node leads the metadata quorum, and transfers that leadership if the disk of the data
// directory cannot keep up. The leader of the quorum has none of the other problems.
func (m *Monitor) YieldQuorum(ctx context.Context, _ raftlog.Term) {
	log, dir := m.metadata().Log(), m.dirs.Data()
	for range ticks.Every(ctx, TransferInterval) {
		state := m.disks[dir].verdict.state()
		reason := "node is unfit to lead"
		switch {
		case state.Persists:
		case log.Stalled() && dir.Disk.Monitor.Waiting() > 0:
			reason = "disk full"
		default:
			continue
		}
		if to, found := m.Successor(ctx, log, m.QuorumReplicas(), state.Problem); found {
			err := TransferTo(ctx, log, to)
			m.log.Warn(reason+": transferring metadata quorum leadership", "node", to.Node, "err", err)
		}
	}
}

// QuorumReplicas returns the replicas of the metadata log.
func (m *Monitor) QuorumReplicas() (replicas []image.Replica) {
	if q, known := m.metadata().Image().Quorum(); known {
		for _, m := range q.Members {
			replicas = append(replicas, image.Replica{Node: m.Node, ID: m.Replica})
		}
	}
	return replicas
}

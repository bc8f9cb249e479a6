package raftlog

import (
	"errors"
	"fmt"

	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Errors of a log. Those that a Ticket returns indicate whether the command was stored.
var (
	// ErrClosed means that the log is closed or closing. The command was not stored.
	ErrClosed = errors.New("log is closed")
	// ErrNotLeader means that this replica is not the leader. The command was definitely not stored.
	ErrNotLeader = errors.New("replica is not the leader")
	// ErrUnknownOutcome means that this replica cannot determine whether the command was, or will be, stored.
	ErrUnknownOutcome = errors.New("outcome unknown: the command may or may not be stored")
	// ErrNoMajority means that there has been no leader for Options.NoMajorityAfter, so a majority of replicas is
	// presumably unreachable. It also matches ErrNotLeader.
	ErrNoMajority = errors.New("no quorum: a majority of replicas is unreachable")
	// ErrMajorityLost is ErrNoMajority for a command that this replica appended while it was the leader. It matches
	// ErrUnknownOutcome.
	ErrMajorityLost = fmt.Errorf("%w: quorum was lost after the command was appended", ErrUnknownOutcome)
	// ErrFull means that the proposals in memory have reached Options.ProposalBytes. The command was not stored.
	ErrFull = errors.New("proposal memory limit reached")
	// ErrTooLarge means that a command exceeds Options.CommandBytes. It was not stored.
	ErrTooLarge = errors.New("command exceeds the size limit of the log")
	// ErrFailed means that a write or sync failed, or that an invariant was violated. The replica has stopped
	// permanently.
	ErrFailed = errors.New("replica stopped after a failure")
	// ErrDiverged means that two replicas computed different states from the same entries.
	ErrDiverged = errors.New("replica state diverged from the leader's")
	// ErrUnclean means that the replica may have lost acknowledged entries. It must not rejoin under the same id.
	ErrUnclean = errors.New("log is missing entries that this node acknowledged: its directory was restored from a " +
		"copy, or its disk lost writes")
	// ErrWrongLog means that the directory belongs to another log or replica.
	ErrWrongLog = layout.ErrWrongLog
	// ErrReplaced means that the directory belongs to an older replica of the same log. It also matches ErrWrongLog.
	ErrReplaced = fmt.Errorf("%w: the replica has been replaced", ErrWrongLog)
	// ErrUndecodable is the result of a command that cannot be decoded. All replicas get the same result.
	ErrUndecodable = entry.ErrUndecodable
	// ErrCorrupt means that durable data is corrupt or missing. The error names the file and position.
	ErrCorrupt = segment.ErrCorrupt
	// ErrCompacted means that an entry or segment has been deleted.
	ErrCompacted = segment.ErrCompacted
	// ErrMembership means that a membership change was rejected.
	ErrMembership = errors.New("membership change rejected")
)

// NotLeaderError is ErrNotLeader with the leader known to this replica.
type NotLeaderError struct {
	Leader     ReplicaID // 0 if unknown
	NoMajority bool      // see ErrNoMajority
}

func (e *NotLeaderError) Error() string {
	if e.NoMajority {
		return ErrNoMajority.Error()
	}
	if e.Leader == 0 {
		return "replica is not the leader; the leader is unknown"
	}
	return fmt.Sprintf("replica is not the leader; the leader is replica %d", e.Leader)
}

// Is matches ErrNotLeader, and ErrNoMajority if NoMajority is set.
func (e *NotLeaderError) Is(target error) bool {
	return target == ErrNotLeader || target == ErrNoMajority && e.NoMajority
}

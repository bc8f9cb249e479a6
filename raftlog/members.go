package raftlog

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"
)

// AddLearner adds a replica that receives the log but does not vote. Ids are never reused, so id must be higher than
// that of any past member. Errors: ErrMembership, ErrNotLeader, ErrUnknownOutcome.
func (l *Log) AddLearner(ctx context.Context, id ReplicaID) error {
	return l.changeMember(ctx, raftpb.ConfChangeAddLearnerNode, id)
}

// Promote makes a learner a voter. The caller must ensure that the learner has caught up (Status.Progress).
func (l *Log) Promote(ctx context.Context, id ReplicaID) error {
	return l.changeMember(ctx, raftpb.ConfChangeAddNode, id)
}

// Demote makes a voter a learner.
func (l *Log) Demote(ctx context.Context, id ReplicaID) error {
	return l.changeMember(ctx, raftpb.ConfChangeAddLearnerNode, id, demotion)
}

// demotion follows the mark of a change that makes a voter a learner. Without it, the change adds a learner, and a
// voter's id is an error.
const demotion = 'd'

// Remove removes a replica. It can rejoin only under a new id.
func (l *Log) Remove(ctx context.Context, id ReplicaID) error {
	return l.changeMember(ctx, raftpb.ConfChangeRemoveNode, id)
}

func (l *Log) changeMember(ctx context.Context, kind raftpb.ConfChangeType, id ReplicaID, more ...byte) error {
	done := make(chan error, 1)
	ok := l.inbox.call(func() {
		if err := l.host.proposeChange(kind, uint64(id), done, more); err != nil {
			done <- err
		}
	})
	if !ok {
		return l.endReason()
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, context.Cause(ctx))
	case <-l.ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, l.endReason())
	}
}

// proposeChange appends a membership change. The change's context identifies the proposal, so that the applier can
// complete it.
func (h *host) proposeChange(kind raftpb.ConfChangeType, id uint64, done chan<- error, more []byte) error {
	if h.role != raft.StateLeader {
		return h.notLeaderError()
	}
	h.serial++
	change := &raftpb.ConfChangeV2{
		Changes: []*raftpb.ConfChangeSingle{{Type: kind.Enum(), NodeId: &id}},
		Context: append(h.changeMark(h.serial), more...),
	}
	if err := h.rn.ProposeConfChange(change); err != nil {
		if h.transfer { // raft drops proposals until the next leader is elected
			err = fmt.Errorf("%w: leadership is being transferred", ErrNotLeader)
		}
		return fmt.Errorf("%w: %w", ErrMembership, err)
	}
	h.changes[h.serial] = done
	h.proposed = h.serial
	return nil
}

// checkChange fails the change just proposed if the raft library replaced it with an empty entry, which it does while
// an earlier change is unapplied.
func (h *host) checkChange(entries []*raftpb.Entry) {
	if h.proposed == 0 {
		return
	}
	mark := h.changeMark(h.proposed)
	placed := slices.ContainsFunc(entries, func(e *raftpb.Entry) bool {
		return e.GetType() == raftpb.EntryConfChangeV2 && bytes.Contains(e.Data, mark)
	})
	if done, ok := h.changes[h.proposed]; ok && !placed {
		delete(h.changes, h.proposed)
		done <- fmt.Errorf("%w: an earlier change is still pending", ErrMembership)
	}
	h.proposed = 0
}

// markBytes is the length of a changeMark.
const markBytes = 24

// changeMark identifies a change proposed by this incarnation of the replica.
func (h *host) changeMark(serial uint64) []byte {
	mark := binary.LittleEndian.AppendUint64(nil, uint64(h.l.cfg.Replica))
	mark = binary.LittleEndian.AppendUint64(mark, h.incarnation)
	return binary.LittleEndian.AppendUint64(mark, serial)
}

// abandonChanges fails pending changes after a loss of leadership, because their outcome is unknown.
func (h *host) abandonChanges() {
	for serial, done := range h.changes {
		done <- ErrUnknownOutcome
		delete(h.changes, serial)
	}
}

// changeMembers applies a committed change. The raft library updates its configuration on the host goroutine; the
// applier waits for that, so that a checkpoint's membership matches its index.
func (a *applier) changeMembers(c *committedEntry) error {
	change := &raftpb.ConfChangeV2{}
	if err := proto.Unmarshal(c.payload.prefix, change); err != nil {
		return fmt.Errorf("membership change at entry %d: %w", c.index, err)
	}
	rejection := a.validateChange(change)
	done := make(chan *raftpb.ConfState, 1)
	ok := a.l.inbox.call(func() { done <- a.l.host.applyChange(c.index, change, rejection) })
	if !ok {
		return ErrClosed
	}
	if conf := <-done; conf != nil {
		a.conf = conf
		for _, id := range slices.Concat(conf.Voters, conf.Learners) {
			a.maxReplicaID = max(a.maxReplicaID, id)
		}
		a.checkpointer.request() // checkpoint the new membership, for new members and for the next start
	}
	return nil
}

// validateChange returns an error if a change must not take effect. The result depends only on the log, so it is the
// same on every replica.
func (a *applier) validateChange(change *raftpb.ConfChangeV2) error {
	for _, c := range change.Changes {
		id := c.GetNodeId()
		voter, learner := slices.Contains(a.conf.Voters, id), slices.Contains(a.conf.Learners, id)
		switch c.GetType() {
		case raftpb.ConfChangeAddLearnerNode:
			if voter && bytes.HasSuffix(change.Context, []byte{demotion}) && len(change.Context) == markBytes+1 {
				if len(a.conf.Voters) == 1 {
					return fmt.Errorf("%w: replica %d is the last voter", ErrMembership, id)
				}
				continue
			}
			if voter || learner {
				return fmt.Errorf("%w: replica %d is already a member", ErrMembership, id)
			}
			if id <= a.maxReplicaID {
				return &UsedIDError{Replica: ReplicaID(id), Highest: ReplicaID(a.maxReplicaID)}
			}
		case raftpb.ConfChangeAddNode:
			if !learner {
				return fmt.Errorf("%w: replica %d is not a learner", ErrMembership, id)
			}
		case raftpb.ConfChangeRemoveNode:
			if !voter && !learner {
				return fmt.Errorf("%w: replica %d is not a member", ErrMembership, id)
			}
			if voter && len(a.conf.Voters) == 1 {
				return fmt.Errorf("%w: replica %d is the last voter", ErrMembership, id)
			}
		}
	}
	return nil
}

// applyChange runs on the host. It returns the new membership, or nil if the change was rejected.
func (h *host) applyChange(index uint64, change *raftpb.ConfChangeV2, rejection error) *raftpb.ConfState {
	var conf *raftpb.ConfState
	if rejection == nil {
		conf = proto.Clone(h.rn.ApplyConfChange(change)).(*raftpb.ConfState)
		h.clock.SetVoters(conf.Voters)
		h.publish(conf)
		h.l.logger.Info("membership changed", "voters", conf.Voters, "learners", conf.Learners)
	}
	for serial, done := range h.changes {
		if bytes.HasPrefix(change.Context, h.changeMark(serial)) {
			delete(h.changes, serial)
			h.appliedChanges = append(h.appliedChanges, appliedChange{index, rejection, done})
		}
	}
	return conf
}

// appliedChange is an applied change whose proposer has not been notified yet.
type appliedChange struct {
	index   uint64
	outcome error
	done    chan<- error
}

// completeChanges notifies the proposers of changes that the raft library has seen applied. Only then does it accept
// the next change.
func (h *host) completeChanges() {
	if len(h.appliedChanges) == 0 {
		return
	}
	applied := h.rn.BasicStatus().Applied
	h.appliedChanges = slices.DeleteFunc(h.appliedChanges, func(s appliedChange) bool {
		if s.index <= applied {
			s.done <- s.outcome
		}
		return s.index <= applied
	})
}

// Transfer transfers leadership from this replica, which must be the leader, to a caught-up voter, or to the best one
// if id is 0. It returns when another replica leads, or when the voter has not taken over within an election timeout,
// because its messages were lost or the others did not vote for it. Proposals wait in the meantime.
func (l *Log) Transfer(ctx context.Context, id ReplicaID) error {
	ctx, missed := context.WithCancelCause(ctx)
	defer missed(nil)
	// After each quorum check, the leader marks all followers inactive until they respond to the next heartbeat.
	timeout := time.After(time.Duration(l.opt.ElectionTicks) * l.opt.Tick)
	for {
		err := l.transfer(id, missed)
		if err == nil {
			break
		}
		if !errors.Is(err, errNoReachableVoter) {
			return err
		}
		select {
		case <-time.After(l.opt.Tick):
		case <-timeout:
			return err
		case <-ctx.Done():
			return err
		}
	}
	return l.awaitLeader(ctx, func(leader uint64) bool { return leader != uint64(l.cfg.Replica) })
}

// HandOver transfers leadership before a clean shutdown. It retries until another replica leads or ctx is done.
func (l *Log) HandOver(ctx context.Context) error {
	for {
		if err := l.Transfer(ctx, 0); !errors.Is(err, errTransferTimeout) {
			return err
		}
	}
}

// transfer starts a leadership transfer. If the transfer fails, missed is called.
func (l *Log) transfer(id ReplicaID, missed context.CancelCauseFunc) error {
	result := make(chan error, 1)
	if !l.inbox.call(func() {
		err := l.host.transferTo(uint64(id))
		if err == nil {
			l.host.transferWaiters = append(l.host.transferWaiters, missed)
		}
		result <- err
	}) {
		return l.endReason()
	}
	return <-result
}

// errNoReachableVoter means that no follower has responded recently.
var errNoReachableVoter = fmt.Errorf("%w: no voter is reachable", ErrMembership)

// errTransferTimeout means that leadership did not change.
var errTransferTimeout = errors.New("leadership transfer timed out")

// transferMissed notifies the callers of Transfer that this replica is still, or again, the leader.
func (h *host) transferMissed() {
	h.transfer = false
	for _, missed := range h.transferWaiters {
		missed(errTransferTimeout)
	}
	h.transferWaiters = nil
}

func (h *host) transferTo(id uint64) error {
	if h.role != raft.StateLeader {
		return h.notLeaderError()
	}
	if id == 0 {
		id = h.bestFollower()
		if id == 0 {
			return errNoReachableVoter
		}
	}
	h.transfer = true
	h.rn.TransferLeader(id)
	return nil
}

// bestFollower returns the reachable voter with the longest log, or 0 if there is none.
func (h *host) bestFollower() (best uint64) {
	var match uint64
	h.rn.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		if kind == raft.ProgressTypePeer && id != uint64(h.l.cfg.Replica) && p.RecentActive && p.Match >= match {
			best, match = id, p.Match
		}
	})
	return best
}

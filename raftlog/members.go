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

// AddLearner adds a replica that receives the log and does not vote. Its id must be higher than any that was ever a
// member: ids are issued once. Errors: ErrMembership, ErrNotLeader, ErrUnknownOutcome.
func (l *Log) AddLearner(ctx context.Context, id ReplicaID) error {
	return l.changeMember(ctx, raftpb.ConfChangeAddLearnerNode, id)
}

// Promote makes a learner a voter. The caller sees to it that the learner has caught up (Status.Progress).
func (l *Log) Promote(ctx context.Context, id ReplicaID) error {
	return l.changeMember(ctx, raftpb.ConfChangeAddNode, id)
}

// Demote makes a voter a learner.
func (l *Log) Demote(ctx context.Context, id ReplicaID) error {
	return l.changeMember(ctx, raftpb.ConfChangeAddLearnerNode, id, demotion)
}

// demotion stands behind the mark of a change that makes a voter a learner. Without it, a learner is to be added, and the id of a
// voter is a mistake.
const demotion = 'd'

// Remove takes a replica out. It can come back only under a new id.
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

// proposeChange puts a membership change into the log. Its context names the proposal, so that Apply can answer it.
func (h *host) proposeChange(kind raftpb.ConfChangeType, id uint64, done chan<- error, more []byte) error {
	if h.role != raft.StateLeader {
		return h.notLeading()
	}
	h.serial++
	change := &raftpb.ConfChangeV2{
		Changes: []*raftpb.ConfChangeSingle{{Type: kind.Enum(), NodeId: &id}}, Context: append(h.changeMark(h.serial), more...),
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

// checkChange answers the change that was just proposed if the library has put an empty entry in its place: it does so
// while an earlier one is not applied.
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
		done <- fmt.Errorf("%w: an earlier one is not applied yet", ErrMembership)
	}
	h.proposed = 0
}

// markBytes is the length of a mark.
const markBytes = 24

// changeMark names a change that was proposed by this incarnation of the replica.
func (h *host) changeMark(serial uint64) []byte {
	mark := binary.LittleEndian.AppendUint64(nil, uint64(h.l.cfg.Replica))
	mark = binary.LittleEndian.AppendUint64(mark, h.incarnation)
	return binary.LittleEndian.AppendUint64(mark, serial)
}

// forgetChanges answers those who wait for a change: without leadership nobody here can tell what becomes of it.
func (h *host) forgetChanges() {
	for serial, done := range h.changes {
		done <- ErrUnknownOutcome
		delete(h.changes, serial)
	}
}

// changeMembers applies a committed change. The library changes its configuration on the host goroutine; the machine
// waits for that, so that a checkpoint's membership fits its index.
func (a *applier) changeMembers(c *committed) error {
	change := &raftpb.ConfChangeV2{}
	if err := proto.Unmarshal(c.payload.prefix, change); err != nil {
		return fmt.Errorf("membership change at entry %d: %w", c.index, err)
	}
	refused := a.refuse(change)
	done := make(chan *raftpb.ConfState, 1)
	ok := a.l.inbox.call(func() { done <- a.l.host.applyChange(c.index, change, refused) })
	if !ok {
		return ErrClosed
	}
	if conf := <-done; conf != nil {
		a.conf = conf
		for _, id := range slices.Concat(conf.Voters, conf.Learners) {
			a.top = max(a.top, id)
		}
		a.saver.want() // a checkpoint that knows the members, for new ones and for the next start
	}
	return nil
}

// refuse says why a change may not take effect: the same answer on every replica, from the log alone.
func (a *applier) refuse(change *raftpb.ConfChangeV2) error {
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
				return fmt.Errorf("%w: replica %d is a member already", ErrMembership, id)
			}
			if id <= a.top {
				return &UsedIDError{Replica: ReplicaID(id), Highest: ReplicaID(a.top)}
			}
		case raftpb.ConfChangeAddNode:
			if !learner {
				return fmt.Errorf("%w: replica %d is no learner", ErrMembership, id)
			}
		case raftpb.ConfChangeRemoveNode:
			if !voter && !learner {
				return fmt.Errorf("%w: replica %d is no member", ErrMembership, id)
			}
			if voter && len(a.conf.Voters) == 1 {
				return fmt.Errorf("%w: replica %d is the last voter", ErrMembership, id)
			}
		}
	}
	return nil
}

// applyChange runs on the host. It returns the new membership, nil if the change was refused.
func (h *host) applyChange(index uint64, change *raftpb.ConfChangeV2, refused error) *raftpb.ConfState {
	var conf *raftpb.ConfState
	if refused == nil {
		conf = proto.Clone(h.rn.ApplyConfChange(change)).(*raftpb.ConfState)
		h.clock.members(conf.Voters)
		h.publish(conf)
		h.l.logger.Info("membership", "voters", conf.Voters, "learners", conf.Learners)
	}
	for serial, done := range h.changes {
		if bytes.HasPrefix(change.Context, h.changeMark(serial)) {
			delete(h.changes, serial)
			h.settled = append(h.settled, settledChange{index, refused, done})
		}
	}
	return conf
}

// settledChange is an applied change whose proposer is not answered yet.
type settledChange struct {
	index   uint64
	outcome error
	done    chan<- error
}

// answerChanges tells proposers of changes that the library knows to be applied: from then on it takes the next one.
func (h *host) answerChanges() {
	if len(h.settled) == 0 {
		return
	}
	applied := h.rn.BasicStatus().Applied
	h.settled = slices.DeleteFunc(h.settled, func(s settledChange) bool {
		if s.index <= applied {
			s.done <- s.outcome
		}
		return s.index <= applied
	})
}

// Transfer asks the leader, which this replica must be, to hand over to a voter that has caught up, or to the best one
// if id is 0. It returns when another replica leads, or when the voter has not taken over within an election timeout: its messages
// may be lost, or the others do not vote for it. Proposals wait meanwhile.
func (l *Log) Transfer(ctx context.Context, id ReplicaID) error {
	ctx, missed := context.WithCancelCause(ctx)
	defer missed(nil)
	// Each time that a leader has counted who is in reach, it forgets them until the answers to its next heartbeat.
	patience := time.After(time.Duration(l.opt.ElectionTicks) * l.opt.Tick)
	for {
		err := l.transfer(id, missed)
		if err == nil {
			break
		}
		if !errors.Is(err, errNobodyInReach) {
			return err
		}
		select {
		case <-time.After(l.opt.Tick):
		case <-patience:
			return err
		case <-ctx.Done():
			return err
		}
	}
	return l.awaitLeader(ctx, func(leader uint64) bool { return leader != uint64(l.cfg.Replica) })
}

// HandOver gives the leadership away before a clean stop: it tries until another replica leads, or ctx ends.
func (l *Log) HandOver(ctx context.Context) error {
	for {
		if err := l.Transfer(ctx, 0); !errors.Is(err, errNotTaken) {
			return err
		}
	}
}

// transfer begins a change of leadership. If it leads nowhere, missed is told.
func (l *Log) transfer(id ReplicaID, missed context.CancelCauseFunc) error {
	result := make(chan error, 1)
	if !l.inbox.call(func() {
		err := l.host.transferTo(uint64(id))
		if err == nil {
			l.host.handing = append(l.host.handing, missed)
		}
		result <- err
	}) {
		return l.endReason()
	}
	return <-result
}

// errNobodyInReach says that no follower has answered lately.
var errNobodyInReach = fmt.Errorf("%w: no voter is in reach", ErrMembership)

// errNotTaken says that the leadership is where it was.
var errNotTaken = errors.New("the voter did not take over in time")

// transferMissed tells those who wait for another leader that this replica goes on to lead, or does so again.
func (h *host) transferMissed() {
	h.transfer = false
	for _, missed := range h.handing {
		missed(errNotTaken)
	}
	h.handing = nil
}

func (h *host) transferTo(id uint64) error {
	if h.role != raft.StateLeader {
		return h.notLeading()
	}
	if id == 0 {
		if id = h.bestFollower(); id == 0 {
			return errNobodyInReach
		}
	}
	h.transfer = true
	h.rn.TransferLeader(id)
	return nil
}

// bestFollower is the voter in reach with the longest log, 0 if there is none.
func (h *host) bestFollower() (best uint64) {
	var match uint64
	h.rn.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		if kind == raft.ProgressTypePeer && id != uint64(h.l.cfg.Replica) && p.RecentActive && p.Match >= match {
			best, match = id, p.Match
		}
	})
	return best
}

// yieldLeadership hands over because this replica cannot do the leader's work.
func (h *host) yieldLeadership(why string) {
	if h.transfer {
		return
	}
	if id := h.bestFollower(); id != 0 {
		h.l.logger.Warn("handing over leadership", "to", id, "why", why)
		_ = h.transferTo(id)
	}
}

// Campaign makes this replica stand for election now. Tests and operators use it.
func (l *Log) Campaign() {
	l.inbox.call(func() { l.host.campaign() })
}

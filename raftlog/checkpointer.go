package raftlog

import (
	"fmt"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
)

// checkpointer writes checkpoints in the background, one at a time.
type checkpointer struct {
	l       *Log
	mu      sync.Mutex
	running bool
	failed  error
	tasks   sync.WaitGroup
	force   []chan error // callers waiting for a checkpoint
	wanted  bool         // a snapshot needs a newer checkpoint, or the last attempt ran out of space
	unsaved int64        // log bytes that the failed attempt would have covered
}

// request requests a checkpoint of the current state, because the newest one is not usable by every member.
func (s *checkpointer) request() {
	s.mu.Lock()
	first := !s.wanted
	s.wanted = true
	s.mu.Unlock()
	if first {
		s.l.scheduleCheckpoint()
	}
}

func (s *checkpointer) wait() { s.tasks.Wait() }

// maybeStart starts a checkpoint if enough log has been applied since the last one, or if one was requested. It runs on
// the applier's goroutine.
func (s *checkpointer) maybeStart(a *applier) error {
	s.mu.Lock()
	due := !s.running && (len(s.force) > 0 || s.wanted || a.sinceFreeze >= a.l.opt.CheckpointBytes)
	err := s.failed
	s.mu.Unlock()
	if err != nil || !due {
		return err
	}
	return s.begin(a)
}

// begin freezes the state machine and starts writing the checkpoint. It runs on the applier's goroutine.
func (s *checkpointer) begin(a *applier) error {
	members, err := proto.Marshal(a.conf)
	if err != nil {
		return err
	}
	meta := checkpoint.Meta{
		UID: [16]byte(a.l.cfg.UID), Replica: uint64(a.l.cfg.Replica), Index: a.index, Term: a.term, Time: a.time,
		Hash: a.l.cfg.Machine.Hash(), Members: members, Top: a.maxReplicaID,
	}
	frozen := a.l.cfg.Machine.Freeze()
	bytes := a.sinceFreeze
	a.sinceFreeze = 0
	s.mu.Lock()
	s.running = true
	bytes, s.unsaved = bytes+s.unsaved, 0
	waiters := s.force
	s.force, s.wanted = nil, false
	s.mu.Unlock()
	s.tasks.Add(1)
	go func() {
		defer s.tasks.Done()
		err := s.write(meta, frozen)
		if err == nil {
			a.unpublished.Add(-bytes)
			a.l.inbox.wake.Notify()
		}
		postponed, retry := a.l.canRetryCheckpoint(err), false
		if postponed {
			a.l.warnSpace("checkpoint postponed: not enough free disk space", "err", err)
			retry = a.l.opt.Space.Wait(a.l.ctx) // fails without a delay once the node is shutting down
		}
		s.mu.Lock()
		s.running = false
		if postponed {
			s.wanted, s.unsaved = s.wanted || retry, bytes
		} else if err != nil {
			s.failed = err
		}
		s.mu.Unlock()
		for _, c := range waiters {
			c <- err
		}
		a.l.scheduleCheckpoint()
	}()
	return nil
}

// write publishes a checkpoint once the log is durable up to its index. A failure stops the replica, because continuing
// would let the replay at restart grow without bound, on a failing disk. Only a full disk is retried.
func (s *checkpointer) write(m checkpoint.Meta, frozen Frozen) error {
	l := s.l
	if l.seg().Durable() < m.Index {
		if err := l.seg().Sync(); err != nil {
			frozen.Release(false)
			return err
		}
	}
	err := l.ckpt().Write(m, func(emit checkpoint.Emit) error { return frozen.Records(emit) })
	all, canRewrite := l.cfg.Machine.(CheckpointRewriter)
	if canRewrite && (integrity.IsCorrupt(err) || err == nil && l.corruptCheckpoint()) {
		l.logger.Warn("rewriting a corrupt checkpoint from memory", "index", m.Index, "err", err)
		err = l.ckpt().Rewrite(m, func(emit checkpoint.Emit) error { return all.AllRecords(frozen, emit) })
	}
	frozen.Release(err == nil)
	if err != nil {
		return fmt.Errorf("checkpoint at %d: %w", m.Index, err)
	}
	l.seg().SetFloor(m.Index)
	l.counters.checkpoints.Add(1)
	l.logger.Debug("checkpoint written", "index", m.Index)
	return nil
}

// scheduleCheckpoint makes the applier check whether a checkpoint is due, even if no entry arrives.
func (l *Log) scheduleCheckpoint() {
	l.applier.do(func() {
		if err := l.applier.checkpointer.maybeStart(l.applier); err != nil {
			l.fail(err)
		}
	})
}

// Checkpoint writes a checkpoint of the current state and returns when it is published. It is for tests, clean shutdown
// and operators; the log also writes checkpoints automatically.
func (l *Log) Checkpoint() error {
	done := make(chan error, 1)
	s := &l.applier.checkpointer
	s.mu.Lock()
	s.force = append(s.force, done)
	s.mu.Unlock()
	l.scheduleCheckpoint()
	select {
	case err := <-done:
		return err
	case <-l.ctx.Done():
		return l.endReason()
	}
}

// ensureCheckpoint returns once the newest checkpoint covers entry, which must be applied.
func (l *Log) ensureCheckpoint(entry uint64) error {
	if l.ckpt().Newest().Index >= entry {
		return nil
	}
	if err := l.Checkpoint(); err != nil {
		return err
	}
	if newest := l.ckpt().Newest().Index; newest < entry {
		return fmt.Errorf("entry %d is not applied: the newest checkpoint ends at entry %d", entry, newest)
	}
	return nil
}

func (l *Log) endReason() error {
	if err := l.Failed(); err != nil {
		return err
	}
	return ErrClosed
}

// confOf reads a checkpoint's membership.
func confOf(s *checkpoint.Snapshot) (*raftpb.ConfState, error) {
	conf := &raftpb.ConfState{}
	if err := proto.Unmarshal(s.Members, conf); err != nil {
		return nil, fmt.Errorf("checkpoint %d: membership: %w", s.Index, err)
	}
	return conf, nil
}

// CheckpointForSalvage writes a checkpoint if this replica is the only one, or has unrepaired corruption. A salvage
// can rebuild any entry that a checkpoint covers, so a node calls this at shutdown.
func (l *Log) CheckpointForSalvage() error {
	mayNeedSalvage := l.loneVoter() || l.Corrupt()
	if !mayNeedSalvage || l.Failed() != nil || l.ckpt().Newest().Index >= l.applied.Load() {
		return nil
	}
	return l.Checkpoint()
}

package raftlog

import (
	"context"
	"sync"

	"go.etcd.io/raft/v3"
)

// IsLeader reports whether this replica considers itself the leader.
func (l *Log) IsLeader() bool { return l.view.Load().role == raft.StateLeader }

// Leader returns the known leader, or 0 if there is none, and the term.
func (l *Log) Leader() (ReplicaID, Term) {
	v := l.view.Load()
	return ReplicaID(v.leader), Term(v.term)
}

// Serving reports whether this replica is the leader and has applied everything committed before its term.
func (l *Log) Serving() bool {
	_, serving := l.servedTerm()
	return serving
}

// servedTerm returns the current term and whether this replica is serving as its leader.
func (l *Log) servedTerm() (Term, bool) {
	v := l.view.Load()
	return Term(v.term), v.role == raft.StateLeader && l.applier.servedTerm.Load() == v.term
}

// LeaderChanged returns a channel that is closed when the result of Leader, IsLeader, Serving or NoMajority may have
// changed. To miss no change, get the channel before calling them.
func (l *Log) LeaderChanged() <-chan struct{} { return l.leaderChanged.Next() }

// Lead calls f once for each term in which this replica serves as the leader. The context of f is canceled when that
// leadership ends. Calls to f never overlap. Lead returns when ctx is done or the replica stops.
func (l *Log) Lead(ctx context.Context, f func(ctx context.Context, term Term)) {
	led := Term(0)
	for ctx.Err() == nil && l.ctx.Err() == nil {
		changed := l.LeaderChanged()
		if term, serving := l.servedTerm(); serving && term != led {
			led = term
			l.leadTerm(ctx, term, f)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-l.ctx.Done():
		}
	}
}

// leadTerm calls f with a context that is canceled when this replica stops leading in this term.
func (l *Log) leadTerm(ctx context.Context, term Term, f func(ctx context.Context, term Term)) {
	ctx, end := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer end(ErrNotLeader)
		for {
			changed := l.LeaderChanged()
			if now, serving := l.servedTerm(); !serving || now != term {
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			case <-l.ctx.Done():
				return
			}
		}
	})
	f(ctx, term)
	end(nil)
	watching.Wait()
}

// AwaitLeader waits until this replica knows a leader.
func (l *Log) AwaitLeader(ctx context.Context) error {
	return l.awaitLeader(ctx, func(uint64) bool { return true })
}

// awaitLeader waits until this replica knows a leader that satisfies ok.
func (l *Log) awaitLeader(ctx context.Context, ok func(leader uint64) bool) error {
	for {
		changed := l.LeaderChanged()
		if leader := l.view.Load().leader; leader != raft.None && ok(leader) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-l.ctx.Done():
			return l.endReason()
		}
	}
}

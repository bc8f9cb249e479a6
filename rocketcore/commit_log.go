package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// commitLog is a shard's log as the store's subjects use it: it stores commands, and reports the log time and the
// leadership. Together with the machine, it is all that the subjects share.
type commitLog struct {
	raft    *raftlog.Log    // nil until the log is open
	ctx     context.Context // done when the store closes
	options *Options
	forward Forward // may be nil
	slowed  metrics.Counter
}

// now returns the log time; see Store.Now.
func (l *commitLog) now() int64 { return l.raft.LogTime() }

// barrier waits until this replica has applied all committed entries; see Store.Barrier.
func (l *commitLog) barrier(ctx context.Context) error { return fromLog(l.raft.ReadIndex(ctx)) }

// leadership returns the term in which this replica believes it leads the shard.
func (l *commitLog) leadership() (term uint64, leads bool) {
	if !l.raft.IsLeader() {
		return 0, false
	}
	_, t := l.raft.Leader()
	return uint64(t), true
}

// lead calls f for each term in which this replica is the leader; see Store.Lead.
func (l *commitLog) lead(ctx context.Context, f func(ctx context.Context, term uint64)) {
	l.raft.Lead(ctx, func(ctx context.Context, term raftlog.Term) { f(ctx, uint64(term)) })
}

// propose proposes a command to the log, waiting for capacity if necessary.
func (l *commitLog) propose(c raftlog.Command) *raftlog.Ticket {
	t, _ := l.proposeIf(c, func() error { return nil })
	return t
}

// proposeIf is propose with a check that runs after each wait. It returns the check's error.
func (l *commitLog) proposeIf(c raftlog.Command, check func() error) (*raftlog.Ticket, error) {
	t := l.raft.Propose(c)
	for isFull(t) {
		l.slowed.Inc()
		ctx, cancel := context.WithTimeout(l.ctx, l.options.AppendWait)
		err := l.raft.WaitCapacity(ctx)
		cancel()
		if err != nil {
			return t, nil
		}
		if err := check(); err != nil {
			return nil, err
		}
		t = l.raft.Propose(c)
	}
	return t, nil
}

func isFull(t *raftlog.Ticket) bool {
	select {
	case <-t.Done():
		_, err := t.Wait(context.Background())
		return errors.Is(err, raftlog.ErrFull)
	default:
		return false
	}
}

// run proposes a command and waits for its result.
func (l *commitLog) run(ctx context.Context, c state.Command) (any, error) {
	response, err := l.propose(state.Propose(c)).Wait(ctx)
	return response, fromLog(err)
}

// await waits for the result of a command, which is of type T.
func await[T any](ctx context.Context, t *raftlog.Ticket) (T, error) {
	result, err := t.Wait(ctx)
	typed, ok := result.(T)
	if err == nil && !ok {
		err = fmt.Errorf("unexpected result type %T: %w", result, ErrFailed)
	}
	return typed, fromLog(err)
}

// runFor is commitLog.run for a command whose result is of type T.
func runFor[T any](ctx context.Context, l *commitLog, c state.Command) (T, error) {
	return await[T](ctx, l.propose(state.Propose(c)))
}

// Any replica accepts offset commits and coordinator changes. These commands return only an error, so the leader can
// propose them on behalf of another replica. Reads need no forwarding: after a Barrier, every replica has applied all
// committed entries.

// Forward sends a command to the shard's leader; see Store.Accept. An error that wraps ErrNotLeader means that the
// command was not stored.
type Forward func(ctx context.Context, kind, version uint8, body []byte) error

const (
	forwardTimeout = 5 * time.Second
	forwardPause   = 50 * time.Millisecond
)

// runAnywhere stores a command that has no result, forwarding it if this replica is not the leader.
func (l *commitLog) runAnywhere(ctx context.Context, cmd state.Command) error {
	c := state.Propose(cmd)
	return l.waitOrForward(ctx, l.propose(c), c)
}

// waitOrForward waits for a locally proposed command that has no result, and forwards it if this replica is not the
// leader.
func (l *commitLog) waitOrForward(ctx context.Context, t *raftlog.Ticket, c raftlog.Command) error {
	defer worktime.Pause(ctx).Resume()
	_, err := t.Wait(ctx)
	if !errors.Is(err, raftlog.ErrNotLeader) || l.forward == nil {
		return fromLog(err)
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	for {
		err := l.forward(ctx, c.Kind, c.Version, c.Body)
		if !errors.Is(err, ErrNotLeader) {
			return err
		}
		select { // wait for a new leader
		case <-time.After(forwardPause):
		case <-ctx.Done():
			return err
		case <-l.ctx.Done():
			return ErrClosed
		}
	}
}

// Accept stores a command that another replica has forwarded.
func (s *Store) Accept(ctx context.Context, kind, version uint8, body []byte) error {
	switch kind {
	case state.KindCommitOffsets, state.KindDeleteOffsets, state.KindCoordinate:
	default:
		return fmt.Errorf("%s commands cannot be forwarded: %w", state.Name(kind), ErrUndecodable)
	}
	if len(body) > s.options.Log.CommandBytes {
		return fmt.Errorf("command of %d bytes exceeds the limit of %d: %w", len(body), s.options.Log.CommandBytes,
			ErrTooLarge)
	}
	_, err := s.commitLog.propose(raftlog.Command{Kind: kind, Version: version, Body: body}).Wait(ctx)
	return fromLog(err)
}

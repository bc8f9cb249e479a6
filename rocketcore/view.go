package rocketcore

import (
	"fmt"
	"slices"

	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// The machine serves copies of its state to the packages read, cleaner and tiering, each through its interface Shard.

// View returns a copy of a queue's state. Errors: ErrUnknownQueue, ErrClosed.
func (m *machine) View(k message.Queue) (read.View, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.closed { // a waiter that Close wakes must see why
		return read.View{}, ErrClosed
	}
	q := m.state.Queues.Get(k)
	if q == nil {
		return read.View{}, fmt.Errorf("queue %s: %w", k, ErrUnknownQueue)
	}
	var remote *state.Remote
	if q.Evicted.Until > q.Start {
		remote = m.state.Tiers.Of(q.ID)
	}
	return read.View{
		Key: k, ID: q.ID, Start: q.Start, End: q.End, Stable: m.stable(q), Logged: q.Logged(), Compacted: q.Compacted,
		Files: m.files, Evicted: q.Evicted, Remote: remote,
		Total: q.Bytes, Trimmed: q.Trimmed, Kept: q.Kept(), MaxTime: q.MaxTime,
		Expiry: q.Expiry, Leaderships: m.state.Leaderships, Incarnation: m.incarnation,
		Mirrored: m.state.Mirrors.Until(k, q), Epochs: m.state.Mirrors.EpochsOf(k),
	}, nil
}

// stable returns a queue's last stable offset. The caller holds mu.
func (m *machine) stable(q *state.Queue) message.Offset {
	if m.faults.UnstableReads {
		return q.End
	}
	return m.state.Producers.Stable(q)
}

// Boundaries returns the offsets at which a queue's tiers begin and end.
func (m *machine) Boundaries(k message.Queue) (read.Boundaries, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	q := m.state.Queues.Get(k)
	if q == nil {
		return read.Boundaries{}, false
	}
	return read.Boundaries{
		ID: q.ID, Incarnation: m.incarnation, Start: q.Start, CompactedUntil: q.Compacted.Until,
		EvictedUntil: q.Evicted.Until,
	}, true
}

// Progress describes how much of the log is applied.
func (m *machine) Progress() read.Progress {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return read.Progress{Applied: m.state.Applied, Incarnation: m.incarnation, Leaderships: m.state.Leaderships}
}

// Moving reports whether a queue is being handed over to or from another shard.
func (m *machine) Moving(q message.Queue) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Moves.Get(q).Phase != NotMoving
}

// SourceEpochs returns the leader epochs of a queue's mirrored records, and the offset at which these records end.
func (m *machine) SourceEpochs(q message.Queue) ([]state.EpochStart, message.Offset) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	epochs := m.state.Mirrors.EpochsOf(q)
	if len(epochs) == 0 {
		return nil, 0
	}
	return epochs, m.state.Mirrors.Until(q, m.state.Queues.Get(q))
}

// Undecided returns the transactional message at a position, if it awaits its decision.
func (m *machine) Undecided(at message.Position) (state.PreparedMessage, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Prepared.Get(at)
}

// Remotes returns the remote parts of all queues, in order of queues.
func (m *machine) Remotes() []*state.Remote {
	m.mu.RLock()
	all := slices.Collect(m.state.Tiers.Remotes())
	m.mu.RUnlock()
	slices.SortFunc(all, func(a, b *state.Remote) int { return a.Key.Compare(b.Key) })
	return all
}

// Remote returns the remote part of the queue with an ID, or nil.
func (m *machine) Remote(queue uint64) *state.Remote {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Tiers.Of(queue)
}

// Extent returns the local and remote extent of a queue. Errors: ErrUnknownQueue.
func (m *machine) Extent(k message.Queue) (TierExtent, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	q := m.state.Queues.Get(k)
	if q == nil {
		return TierExtent{}, fmt.Errorf("queue %s: %w", k, ErrUnknownQueue)
	}
	e := TierExtent{LocalStart: q.LocalStart(), LocalBytes: q.LocalBytes()}
	if remote := m.state.Tiers.Of(q.ID); remote != nil {
		last := remote.Last()
		e.Enabled = true
		e.RemoteEnd = last.To
		e.RemoteBytes = max(last.Before+last.Bytes-q.Trimmed, 0)
	}
	return e, nil
}

// Objects lists the objects that ranges refer to, and counts the adoptions of ranges.
func (m *machine) Objects() (names []string, adoptions uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Collect(m.state.Tiers.Objects()), m.state.Tiers.Adoptions
}

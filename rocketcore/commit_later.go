package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// deferredCommits buffers the commits of CommitLater. mu is not held while they are stored.
type deferredCommits struct {
	mu       sync.Mutex
	pending  *coalescedCommits
	full     notify.Signal
	restored notify.Signal // a flush has left commits in the buffer
	flush    chan struct{} // serializes flushes, so that an older value is never proposed after a newer one
}

// maxDeferredCommits is the number of buffered commits that triggers an early flush.
const maxDeferredCommits = 16384

func newDeferredCommits() *deferredCommits {
	return &deferredCommits{
		pending: newCoalesced(maxDeferredCommits), full: notify.NewSignal(), restored: notify.NewSignal(),
		flush: make(chan struct{}, 1),
	}
}

// CommitLater buffers an offset commit that needs no response. If the offset changed, it is stored within
// Options.CommitInterval, batched with other commits; Flush stores it immediately. The commit is dropped if the
// node loses leadership or crashes first, or if Commit would reject it.
func (o *Offsets) CommitLater(group string, item CommittedOffset) {
	if o.checkCommit(group, &item) != nil {
		return
	}
	o.deferred.mu.Lock()
	defer o.deferred.mu.Unlock()
	full := o.deferred.pending.put(commitOf(group, &item))
	if full || o.deferred.pending.len() == 1 {
		o.deferred.full.Notify()
	}
}

// Flush stores the commits buffered by CommitLater. A flush that waits for the shard's leader blocks other
// flushes until their ctx is done. The commits of closed slots stay buffered until the slot is opened, or until
// WithdrawCommits; the error is ErrSlotMoved if a slot was closed during the flush.
func (o *Offsets) Flush(ctx context.Context) (err error) {
	paused := o.PauseFlushes(ctx, func() {
		o.deferred.mu.Lock()
		o.machine.mu.RLock()
		slots := &o.machine.state.Slots
		waiting := o.deferred.pending.withdraw(func(group string, _ message.Queue) bool { return !slots.Holds(group) })
		commits := o.deferred.pending.take(o.machine.state.Offsets.Get)
		o.machine.mu.RUnlock()
		o.deferred.restore(waiting)
		o.deferred.mu.Unlock()
		if err = o.commit(ctx, commits); errors.Is(err, ErrSlotMoved) {
			o.deferred.mu.Lock()
			defer o.deferred.mu.Unlock()
			o.deferred.restore(commits)
		}
	})
	return cmp.Or(paused, err)
}

// restore buffers commits again, ordered before any that arrived since. The caller holds mu.
func (l *deferredCommits) restore(commits []state.Commit) {
	for _, c := range commits {
		k := state.OffsetKey{Group: c.Group, Queue: c.Queue}
		later, ok := l.pending.pending[k]
		l.pending.pending[k] = c
		if ok {
			l.pending.put(later)
		}
	}
	if len(commits) > 0 {
		l.restored.Notify()
	}
}

// PauseFlushes runs f while no other flush is in progress.
func (o *Offsets) PauseFlushes(ctx context.Context, f func()) error {
	defer worktime.Pause(ctx).Resume()
	select {
	case o.deferred.flush <- struct{}{}:
		defer func() { <-o.deferred.flush }()
	case <-ctx.Done():
		return fmt.Errorf("commit offsets: %w", context.Cause(ctx))
	}
	f()
	return nil
}

// BufferedCommit is a commit that CommitLater has not stored yet.
type BufferedCommit struct {
	Group  string
	Offset CommittedOffset
}

// WithdrawCommits removes the selected commits from the buffer, and returns them.
func (o *Offsets) WithdrawCommits(selected func(group string, q message.Queue) bool) (commits []BufferedCommit) {
	o.deferred.mu.Lock()
	defer o.deferred.mu.Unlock()
	for _, c := range o.deferred.pending.withdraw(selected) {
		commits = append(commits, BufferedCommit{c.Group, CommittedOffset{
			Queue: c.Queue, Offset: c.Offset, LeaderEpoch: c.LeaderEpoch, Metadata: c.Metadata, Rewind: c.Rewind,
			FromLeases: c.FromLeases,
		}})
	}
	return commits
}

// flushLoop is the goroutine that stores buffered commits: one interval after the first commit, or immediately when
// the buffer is full.
func (o *Offsets) flushLoop(ctx context.Context) {
	timer := time.NewTimer(o.options.CommitInterval)
	timer.Stop()
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.deferred.full:
			o.deferred.mu.Lock()
			many := o.deferred.pending.len() >= maxDeferredCommits
			o.deferred.mu.Unlock()
			if !many {
				timer.Reset(o.options.CommitInterval)
				continue
			}
		case <-o.deferred.restored:
			timer.Reset(o.options.CommitInterval)
			continue
		case <-timer.C:
		}
		if err := o.Flush(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, ErrSlotMoved) {
			o.logger.Warn("cannot store one-way offset commits", "err", err)
		}
	}
}

// drop removes the buffered commits of keys for which a newer offset is about to be stored.
func (l *deferredCommits) drop(keys []state.OffsetKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range keys {
		l.pending.drop(k)
	}
}

// coalescedCommits merges one-way offset commits. RocketMQ clients commit every queue every few seconds, changed or
// not, and again with each pull, so only the newest commit that changes the offset is worth storing. It is not safe for
// concurrent use.
type coalescedCommits struct {
	limit   int
	pending map[state.OffsetKey]state.Commit
}

// newCoalesced returns an empty buffer that is full at limit commits.
func newCoalesced(limit int) *coalescedCommits {
	return &coalescedCommits{limit: limit, pending: map[state.OffsetKey]state.Commit{}}
}

// put replaces the buffered commit for the same key, unless that would lower the offset without Rewind, or replace a
// client's commit with one derived from leases. It reports whether the buffer is full.
func (l *coalescedCommits) put(c state.Commit) bool {
	k := state.OffsetKey{Group: c.Group, Queue: c.Queue}
	if old, ok := l.pending[k]; ok {
		yieldsToClient := c.FromLeases && !old.FromLeases
		if yields(&c, old.Offset) || yieldsToClient {
			return len(l.pending) >= l.limit
		}
		c.Rewind = c.Rewind || old.Rewind
	}
	l.pending[k] = c
	return len(l.pending) >= l.limit
}

// drop removes a buffered commit.
func (l *coalescedCommits) drop(k state.OffsetKey) { delete(l.pending, k) }

// withdraw removes and returns the selected commits.
func (l *coalescedCommits) withdraw(selected func(group string, q message.Queue) bool) (out []state.Commit) {
	for k, c := range l.pending {
		if selected(k.Group, k.Queue) {
			out = append(out, c)
			delete(l.pending, k)
		}
	}
	return out
}

// len returns the number of buffered commits.
func (l *coalescedCommits) len() int { return len(l.pending) }

// take empties the buffer and returns the commits that would change the stored offsets, sorted by group and queue.
func (l *coalescedCommits) take(stored func(state.OffsetKey) (state.Offset, bool)) []state.Commit {
	var out []state.Commit
	for k, c := range l.pending {
		if old, ok := stored(k); ok && (sameOffset(&c, &old) || yields(&c, old.Offset)) {
			continue
		}
		out = append(out, c)
	}
	clear(l.pending)
	slices.SortFunc(out, func(a, b state.Commit) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), a.Queue.Compare(b.Queue))
	})
	return out
}

// yields reports whether a commit leaves an earlier value in place.
func yields(c *state.Commit, earlier message.Offset) bool {
	if IsBaseline(c.Queue) {
		return c.Offset > earlier
	}
	return c.Offset < earlier && !c.Rewind
}

// sameOffset reports whether a commit would change only the commit time.
func sameOffset(c *state.Commit, old *state.Offset) bool {
	return c.Offset == old.Offset && c.LeaderEpoch == old.LeaderEpoch && c.Metadata == old.Metadata && old.Expires == 0
}

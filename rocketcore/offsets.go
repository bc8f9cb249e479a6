package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Offsets holds the committed offsets of the groups that a shard coordinates.
type Offsets struct {
	machine   *machine
	log       *commitLog
	admission *admission
	options   *Options
	limits    *atomic.Pointer[Limits]
	logger    *slog.Logger
	deferred  *deferredCommits
}

// Offsets returns the committed offsets of the shard's groups.
func (s *Store) Offsets() *Offsets { return s.offsets }

// CommittedOffset is a group's consumption position in a queue. The queue may belong to another shard: the shard that
// owns the group stores the offset.
type CommittedOffset struct {
	Queue       message.Queue
	Offset      message.Offset // next to be consumed
	LeaderEpoch int32          // as sent by the client; -1 if unknown
	CommitTime  int64          // log time in ms; set when stored
	Number      int64          // of the GroupChange that stored it; set when stored
	Metadata    string         // client metadata; at most Options.MetadataBytes
	// Expires tells the coordinator when the commit may be deleted: 0 means never, and the coordinator defines other
	// values. The shard only stores it and expires nothing itself. Only a Change can set it.
	Expires int64
	// Rewind allows this commit to lower the offset. Without it, a lower offset is ignored: a group moves back only at
	// a client's request. It is not stored.
	Rewind bool
	// FromLeases indicates that the offset is derived from acknowledged leases (Leases.Acquire). A Change stores the
	// first such commit. Later ones are ignored if another kind of commit was stored since, or the group's offset was
	// deleted.
	FromLeases bool
}

// LeaseMetadata is the metadata of offsets with FromLeases. It identifies them to readers that see only the metadata.
const LeaseMetadata = state.LeaseMetadata

// commitsPerCommand limits the number of offset commits in one command.
const commitsPerCommand = 1024

// Commit stores a group's offsets and returns when the command is committed. Errors: ErrTooLarge if the metadata
// or group name exceeds its limit, and the log's errors.
func (o *Offsets) Commit(ctx context.Context, group string, items []CommittedOffset) error {
	commits := make([]state.Commit, len(items))
	for i := range items {
		if err := o.checkCommit(group, &items[i]); err != nil {
			return err
		}
		commits[i] = commitOf(group, &items[i])
	}
	return o.commit(ctx, commits)
}

func commitOf(group string, p *CommittedOffset) state.Commit {
	c := state.Commit{
		Group: group, Queue: p.Queue, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Rewind: p.Rewind,
		Metadata: p.Metadata, FromLeases: p.FromLeases,
	}
	if p.FromLeases {
		c.Metadata = state.LeaseMetadata
	}
	return c
}

func (o *Offsets) checkCommit(group string, p *CommittedOffset) error {
	switch {
	case len(group) > maxGroupBytes:
		return fmt.Errorf("group name has %d bytes, the limit is %d: %w", len(group), maxGroupBytes, ErrTooLarge)
	case len(p.Metadata) > o.limits.Load().MetadataBytes:
		return fmt.Errorf("metadata of group %q has %d bytes, the limit is %d: %w", group, len(p.Metadata),
			o.limits.Load().MetadataBytes, ErrTooLarge)
	case p.Offset < 0:
		return fmt.Errorf("group %q cannot commit negative offset %d: %w", group, p.Offset, ErrOffsetOutOfRange)
	}
	return nil
}

// commit proposes all commits and then waits for them.
func (o *Offsets) commit(ctx context.Context, commits []state.Commit) error {
	if err := o.admission.admitToReserve(); err != nil && len(commits) > 0 {
		return fmt.Errorf("commit offsets: %w", err)
	}
	var waits []func() error
	for len(commits) > 0 {
		n, bytes := 0, 0
		for n < len(commits) && n < commitsPerCommand && bytes < o.options.Log.BundleBytes {
			bytes += len(commits[n].Group) + len(commits[n].Metadata) + 64
			n++
		}
		c := state.Propose(&state.CommitOffsets{Commits: commits[:n]})
		t := o.log.propose(c)
		waits = append(waits, func() error { return o.log.waitOrForward(ctx, t, c) })
		commits = commits[n:]
	}
	var errs []error
	for _, wait := range waits {
		errs = append(errs, wait())
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("commit offsets: %w", err)
	}
	return nil
}

// Get returns a group's committed offset in a queue as applied on this replica. It excludes commits that
// CommitLater still buffers.
func (o *Offsets) Get(group string, q message.Queue) (CommittedOffset, bool) {
	o.machine.mu.RLock()
	defer o.machine.mu.RUnlock()
	item, ok := o.machine.state.Offsets.Get(state.OffsetKey{Group: group, Queue: q})
	return committedOffset(q, item), ok
}

func committedOffset(q message.Queue, item state.Offset) CommittedOffset {
	return CommittedOffset{
		Queue: q, Offset: item.Offset, LeaderEpoch: item.LeaderEpoch, CommitTime: item.Time, Number: item.Number(),
		Expires: item.Expires, Metadata: item.Metadata, FromLeases: item.Metadata == state.LeaseMetadata,
	}
}

// OfGroup returns all committed offsets of a group, in order of queues.
func (o *Offsets) OfGroup(group string) []CommittedOffset { return o.groupRows(group, false) }

// groupRows returns either the baselines or the committed offsets of a group.
func (o *Offsets) groupRows(group string, baselines bool) []CommittedOffset {
	o.machine.mu.RLock()
	defer o.machine.mu.RUnlock()
	queues := slices.DeleteFunc(o.machine.state.Offsets.Queues(group), func(q message.Queue) bool {
		return IsBaseline(q) != baselines
	})
	out := make([]CommittedOffset, len(queues))
	for i, q := range queues {
		item, _ := o.machine.state.Offsets.Get(state.OffsetKey{Group: group, Queue: q})
		out[i] = committedOffset(q, item)
	}
	return out
}

// Has reports whether a group has committed offsets.
func (o *Offsets) Has(group string) bool {
	o.machine.mu.RLock()
	defer o.machine.mu.RUnlock()
	return o.machine.state.Offsets.Has(group)
}

// Groups lists the groups that have committed offsets, in order, except those of closed slots.
func (o *Offsets) Groups() []string {
	o.machine.mu.RLock()
	defer o.machine.mu.RUnlock()
	st := o.machine.state
	return slices.DeleteFunc(st.Offsets.Groups(), func(group string) bool {
		return !st.Slots.Holds(group) || !st.Offsets.Has(group)
	})
}

// Delete deletes a group's committed offsets in the given queues, or in all queues if queues is nil.
func (o *Offsets) Delete(ctx context.Context, group string, queues []message.Queue) error {
	if len(group) > maxGroupBytes {
		return fmt.Errorf("group name has %d bytes, the limit is %d: %w", len(group), maxGroupBytes, ErrTooLarge)
	}
	cmd := &state.DeleteOffsets{Group: group, All: queues == nil, Queues: queues}
	if err := o.log.runAnywhere(ctx, cmd); err != nil {
		return fmt.Errorf("delete the committed offsets of group %q: %w", group, err)
	}
	return nil
}

package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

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
func (x *Offsets) Commit(ctx context.Context, group string, items []CommittedOffset) error {
	commits := make([]state.Commit, len(items))
	for i := range items {
		if err := x.store.checkCommit(group, &items[i]); err != nil {
			return err
		}
		commits[i] = commitOf(group, &items[i])
	}
	return x.store.commit(ctx, commits)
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

func (s *Store) checkCommit(group string, p *CommittedOffset) error {
	switch {
	case len(group) > maxGroupBytes:
		return fmt.Errorf("group name has %d bytes, the limit is %d: %w", len(group), maxGroupBytes, ErrTooLarge)
	case len(p.Metadata) > s.limits.Load().MetadataBytes:
		return fmt.Errorf("metadata of group %q has %d bytes, the limit is %d: %w", group, len(p.Metadata),
			s.limits.Load().MetadataBytes, ErrTooLarge)
	case p.Offset < 0:
		return fmt.Errorf("group %q cannot commit negative offset %d: %w", group, p.Offset, ErrOffsetOutOfRange)
	}
	return nil
}

// commit proposes all commits and then waits for them.
func (s *Store) commit(ctx context.Context, commits []state.Commit) error {
	if err := s.admitToReserve(); err != nil && len(commits) > 0 {
		return fmt.Errorf("commit offsets: %w", err)
	}
	var waits []func() error
	for len(commits) > 0 {
		n, bytes := 0, 0
		for n < len(commits) && n < commitsPerCommand && bytes < s.options.Log.BundleBytes {
			bytes += len(commits[n].Group) + len(commits[n].Metadata) + 64
			n++
		}
		c := state.Propose(&state.CommitOffsets{Commits: commits[:n]})
		t := s.propose(c)
		waits = append(waits, func() error { return s.waitOrForward(ctx, t, c) })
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
func (x *Offsets) Get(group string, q message.Queue) (CommittedOffset, bool) {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	item, ok := x.store.machine.state.Offsets.Get(state.OffsetKey{Group: group, Queue: q})
	return committedOffset(q, item), ok
}

func committedOffset(q message.Queue, item state.Offset) CommittedOffset {
	return CommittedOffset{
		Queue: q, Offset: item.Offset, LeaderEpoch: item.LeaderEpoch, CommitTime: item.Time, Number: item.Number(),
		Expires: item.Expires, Metadata: item.Metadata, FromLeases: item.Metadata == state.LeaseMetadata,
	}
}

// OfGroup returns all committed offsets of a group, in order of queues.
func (x *Offsets) OfGroup(group string) []CommittedOffset { return x.store.groupRows(group, false) }

// groupRows returns either the baselines or the committed offsets of a group.
func (s *Store) groupRows(group string, baselines bool) []CommittedOffset {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	queues := slices.DeleteFunc(s.machine.state.Offsets.Queues(group), func(q message.Queue) bool {
		return IsBaseline(q) != baselines
	})
	out := make([]CommittedOffset, len(queues))
	for i, q := range queues {
		item, _ := s.machine.state.Offsets.Get(state.OffsetKey{Group: group, Queue: q})
		out[i] = committedOffset(q, item)
	}
	return out
}

// Has reports whether a group has committed offsets.
func (x *Offsets) Has(group string) bool {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	return x.store.machine.state.Offsets.Has(group)
}

// Groups lists the groups that have committed offsets, in order, except those of closed slots.
func (x *Offsets) Groups() []string {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	st := x.store.machine.state
	return slices.DeleteFunc(st.Offsets.Groups(), func(group string) bool {
		return !st.Slots.Holds(group) || !st.Offsets.Has(group)
	})
}

// Delete deletes a group's committed offsets in the given queues, or in all queues if queues is nil.
func (x *Offsets) Delete(ctx context.Context, group string, queues []message.Queue) error {
	if len(group) > maxGroupBytes {
		return fmt.Errorf("group name has %d bytes, the limit is %d: %w", len(group), maxGroupBytes, ErrTooLarge)
	}
	if err := x.store.runAnywhere(ctx, &state.DeleteOffsets{Group: group, All: queues == nil, Queues: queues}); err != nil {
		return fmt.Errorf("delete the committed offsets of group %q: %w", group, err)
	}
	return nil
}

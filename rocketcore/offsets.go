package rocketcore

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// CommittedOffset is how far a group has come in a queue. The queue need not be one of this shard: the offset is kept by the shard
// that owns the group.
type CommittedOffset struct {
	Queue       message.Queue
	Offset      message.Offset // next to be consumed
	LeaderEpoch int32          // as the client gave it; -1 = unknown
	CommitTime  int64          // ms, set from the log when it is stored
	Number      int64          // of the GroupChange that stored it; set as well
	Metadata    string         // the client's; at most Options.MetadataBytes
	// Expires says when the commit may be forgotten, to whoever looks for such: 0 never, otherwise as agreed with those who
	// commit. The shard keeps it, and forgets nothing by itself. Only a Change can set it.
	Expires int64
	// Rewind lets this commit lower the offset. Without it a lower offset changes nothing: a group goes back only when a
	// client asks for it. Not stored.
	Rewind bool
	// Lent says that the offset is how far the group has settled what its members were lent (Store.Acquire). The first one is stored by a Change. Another
	// commit of this kind is void if somebody else has committed since, or the group's offset was deleted.
	Lent bool
}

// LentMetadata is the metadata of committed offsets that are Lent, by which those who see nothing else know them.
const LentMetadata = state.LentMetadata

// commitsPerCommand keeps commands with committed offsets small.
const commitsPerCommand = 1024

// CommitOffsets stores a group's committed offsets and returns when it is committed. Errors: ErrTooLarge for metadata or group
// beyond their bounds, and those of the log.
func (s *Store) CommitOffsets(ctx context.Context, group string, items []CommittedOffset) error {
	commits := make([]state.Commit, len(items))
	for i := range items {
		if err := s.checkCommit(group, &items[i]); err != nil {
			return err
		}
		commits[i] = commitOf(group, &items[i])
	}
	return s.commit(ctx, commits)
}

func commitOf(group string, p *CommittedOffset) state.Commit {
	c := state.Commit{
		Group: group, Queue: p.Queue, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Rewind: p.Rewind, Metadata: p.Metadata, Lent: p.Lent,
	}
	if p.Lent {
		c.Metadata = state.LentMetadata
	}
	return c
}

func (s *Store) checkCommit(group string, p *CommittedOffset) error {
	switch {
	case len(group) > maxGroupBytes:
		return fmt.Errorf("the group's name has %d bytes, at most %d: %w", len(group), maxGroupBytes, ErrTooLarge)
	case len(p.Metadata) > s.limits.Load().MetadataBytes:
		return fmt.Errorf("metadata of group %q has %d bytes, at most %d: %w", group, len(p.Metadata), s.limits.Load().MetadataBytes, ErrTooLarge)
	case p.Offset < 0:
		return fmt.Errorf("group %q commits offset %d: %w", group, p.Offset, ErrOffsetOutOfRange)
	}
	return nil
}

// commit proposes commits, all of them before it waits for any.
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
		waits = append(waits, func() error { return s.settle(ctx, t, c) })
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

// CommittedOffset returns a group's committed offset in a queue as applied here; what CommitLater still holds is not in it.
func (s *Store) CommittedOffset(group string, q message.Queue) (CommittedOffset, bool) {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	item, ok := s.machine.state.Offsets.Get(state.OffsetKey{Group: group, Queue: q})
	return committedOffset(q, item), ok
}

func committedOffset(q message.Queue, item state.Offset) CommittedOffset {
	return CommittedOffset{
		Queue: q, Offset: item.Offset, LeaderEpoch: item.LeaderEpoch, CommitTime: item.Time, Number: item.Number(),
		Expires: item.Expires, Metadata: item.Metadata, Lent: item.Metadata == state.LentMetadata,
	}
}

// GroupOffsets returns all committed offsets of a group, in order of queues.
func (s *Store) GroupOffsets(group string) []CommittedOffset {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	queues := s.machine.state.Offsets.Queues(group)
	out := make([]CommittedOffset, len(queues))
	for i, q := range queues {
		item, _ := s.machine.state.Offsets.Get(state.OffsetKey{Group: group, Queue: q})
		out[i] = committedOffset(q, item)
	}
	return out
}

// HasOffsets says whether a group has committed offsets.
func (s *Store) HasOffsets(group string) bool {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return s.machine.state.Offsets.Has(group)
}

// Groups lists the groups that have committed offsets, in order.
func (s *Store) Groups() []string {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return s.machine.state.Offsets.Groups()
}

// DeleteOffsets forgets a group's committed offsets in the given queues; nil means in all.
func (s *Store) DeleteOffsets(ctx context.Context, group string, queues []message.Queue) error {
	if len(group) > maxGroupBytes {
		return fmt.Errorf("the group's name has %d bytes, at most %d: %w", len(group), maxGroupBytes, ErrTooLarge)
	}
	if err := s.runAnywhere(ctx, &state.DeleteOffsets{Group: group, All: queues == nil, Queues: queues}); err != nil {
		return fmt.Errorf("delete the committed offsets of group %q: %w", group, err)
	}
	return nil
}

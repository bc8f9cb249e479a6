package rocketcore

import (
	"context"
	"fmt"
	"slices"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Settlement says what becomes of a record that was lent; see Store.Settle.
type Settlement = state.Settlement

// What becomes of a record.
const (
	Accept  = state.Accept  // it is settled: nobody gets it again
	Release = state.Release // somebody may get it again, at once or after a while
	Extend  = state.Extend  // its holder keeps it for so long from now on
	Reject  = state.Reject  // nobody gets it again, and it is among Acquired.Spent
	Return  = state.Return  // it was not looked at: somebody may get it again, and this time does not count
)

// Settle says what became of records that a group was lent. It returns for each why nothing has changed, ErrNotLent or ErrSettled, or nil, and how far
// the group has settled all. A holder whose time is over is still believed, unless somebody else has got the record.
func (s *Store) Settle(ctx context.Context, group string, q message.Queue, items []Settlement) ([]error, message.Offset, error) {
	answer, err := s.run(ctx, &state.Settle{Group: group, Queue: q, Items: items})
	if err != nil {
		return nil, 0, fmt.Errorf("settle records of queue %s: %w", q, err)
	}
	settled, ok := answer.(*state.Settled)
	if !ok {
		return nil, 0, fmt.Errorf("settle records of queue %s: result %T: %w", q, answer, ErrFailed)
	}
	s.lendable.notify(state.OffsetKey{Group: group, Queue: q}, slices.ContainsFunc(items, func(i Settlement) bool { return i.Do != Accept }))
	return settled.Errs, settled.Until, nil
}

// MoveLent stores a copy of a record in another queue of the shard, and settles the group's lease of it, both or neither: as a dead letter, for
// example. ErrNotLent says that somebody has the record now, or that it is settled; other errors are those of Append.
func (s *Store) MoveLent(ctx context.Context, group string, q message.Queue, at message.Offset, to *Append) (Appended, error) {
	part := [1]Part{{Batch: to.Batch, Attributes: to.Attributes, TagHash: to.TagHash, HasTagHash: to.HasTagHash}}
	cmd := state.MoveLent{Group: group, Queue: q, Offset: at}
	if _, err := s.checkAppend(&Append{}, part[:], cmd.Bytes()); err != nil {
		return Appended{}, err
	}
	cmd.Append = to.command(&part[0])
	answer, err := s.run(ctx, &cmd)
	if err != nil {
		return Appended{}, fmt.Errorf("move the record at offset %d of queue %s: %w", at, q, err)
	}
	stored, ok := answer.(*Appended)
	if !ok {
		return Appended{}, fmt.Errorf("move the record at offset %d of queue %s: result %T: %w", at, q, answer, ErrFailed)
	}
	s.lendable.notify(state.OffsetKey{Group: group, Queue: q}, false)
	return *stored, nil
}

// Placing is how a group whose members are lent records goes on; see Store.PlaceLeases.
type Placing = state.Placing

// How it may go on.
const (
	Advance = state.Advance // what lies below the offset counts as settled
	Restart = state.Restart // from the offset on, whatever was settled
	Forget  = state.Forget  // as if the group had been lent nothing
)

// PlaceLeases has a group go on elsewhere in a queue.
func (s *Store) PlaceLeases(ctx context.Context, group string, q message.Queue, how Placing, to message.Offset) error {
	if _, err := s.run(ctx, &state.PlaceLeases{Group: group, Queue: q, How: how, To: to}); err != nil {
		return fmt.Errorf("place group %q in queue %s: %w", group, q, err)
	}
	s.lendable.notify(state.OffsetKey{Group: group, Queue: q}, true)
	return nil
}

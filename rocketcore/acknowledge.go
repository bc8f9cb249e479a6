package rocketcore

import (
	"context"
	"fmt"
	"slices"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Acknowledgement is a member's decision about a leased record; see Leases.Acknowledge.
type Acknowledgement = state.Acknowledgement

// Acknowledgement types.
const (
	Accept  = state.Accept  // processed: never deliver the record again
	Release = state.Release // redeliver the record, immediately or after a delay
	Extend  = state.Extend  // extend the lease by the given time from now
	Reject  = state.Reject  // do not redeliver; list the record in Acquired.Exhausted
	Return  = state.Return  // release the record without counting this delivery
)

// Acknowledge applies acknowledgements to a group's leased records. It returns one error per item (nil, ErrNotLeased or
// ErrAcknowledged), and the offset below which all records are acknowledged. An expired lease can still be acknowledged
// unless another member has acquired the record.
func (ls *Leases) Acknowledge(
	ctx context.Context, group string, q message.Queue, items []Acknowledgement,
) ([]error, message.Offset, error) {
	cmd := &state.Acknowledge{Group: group, Queue: q, Items: items}
	acked, err := runFor[*state.AcknowledgeResult](ctx, ls.log, cmd)
	if err != nil {
		return nil, 0, fmt.Errorf("acknowledge records of queue %s: %w", q, err)
	}
	ls.watches.notify(state.OffsetKey{Group: group, Queue: q},
		slices.ContainsFunc(items, func(i Acknowledgement) bool { return i.Do != Accept }))
	return acked.Errs, acked.Until, nil
}

// Move atomically appends a copy of a record to another queue of the shard, such as a dead-letter queue, and
// acknowledges the group's lease. ErrNotLeased means that a member holds the record or that it is already acknowledged.
// Other errors are those of Store.Append.
func (ls *Leases) Move(
	ctx context.Context, group string, q message.Queue, at message.Offset, to *Append,
) (Appended, error) {
	part := [1]Part{{Batch: to.Batch, Attributes: to.Attributes, TagHash: to.TagHash, HasTagHash: to.HasTagHash}}
	cmd := state.MoveLeased{Group: group, Queue: q, Offset: at}
	if _, err := ls.admission.checkAppend(&Append{}, part[:], cmd.Bytes()); err != nil {
		return Appended{}, err
	}
	cmd.Append = to.command(&part[0])
	stored, err := runFor[*Appended](ctx, ls.log, &cmd)
	if err != nil {
		return Appended{}, fmt.Errorf("move the record at offset %d of queue %s: %w", at, q, err)
	}
	ls.watches.notify(state.OffsetKey{Group: group, Queue: q}, false)
	return *stored, nil
}

// SeekMode selects how Leases.Seek moves a group.
type SeekMode = state.SeekMode

// Values of SeekMode.
const (
	Advance = state.Advance // treat all records below the offset as acknowledged
	Restart = state.Restart // redeliver from the offset, even acknowledged records
	Forget  = state.Forget  // delete the group's lease state in the queue
)

// Seek moves a group's position in a queue that it consumes through leases.
func (ls *Leases) Seek(ctx context.Context, group string, q message.Queue, how SeekMode, to message.Offset) error {
	if _, err := ls.log.run(ctx, &state.SeekLeases{Group: group, Queue: q, Mode: how, To: to}); err != nil {
		return fmt.Errorf("seek group %q in queue %s: %w", group, q, err)
	}
	ls.watches.notify(state.OffsetKey{Group: group, Queue: q}, true)
	return nil
}

package read

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// maxDecodedBatches limits the batches that one search by time decodes. A batch whose header claims a timestamp that
// none of its records has is skipped, and a client that writes many such batches must not make searches expensive.
const maxDecodedBatches = 32

// offsetAt finds the first record with a timestamp at or after timeMs.
func (rd *Reader) offsetAt(
	ctx context.Context, v *View, timeMs int64,
) (offset message.Offset, time int64, ok bool, err error) {
	if v.MaxTime < timeMs {
		return 0, 0, false, nil
	}
	for _, t := range rd.tiersFrom(v, v.Start) {
		if offset, time, ok, err = t.offsetAt(ctx, v, timeMs); err != nil || ok {
			break
		}
	}
	return offset, time, ok, err
}

// offsetOfMaxTime finds the first retained record with the highest timestamp.
func (rd *Reader) offsetOfMaxTime(ctx context.Context, v *View) (message.Offset, int64, bool, error) {
	if v.Start == v.End {
		return 0, 0, false, nil
	}
	// Usually the record with the highest timestamp ever is still retained.
	if offset, time, ok, err := rd.offsetAt(ctx, v, v.MaxTime); err != nil || ok {
		return offset, time, ok, err
	}
	var best highest
	// Newest first: timestamps tend to rise, so the slower tiers can skip most of their data.
	for _, t := range slices.Backward(rd.tiersFrom(v, v.Start)) {
		if err := t.maxTime(ctx, v, &best); err != nil {
			return 0, 0, false, err
		}
	}
	if !best.valid {
		return 0, 0, false, nil
	}
	return rd.offsetAt(ctx, v, best.time)
}

// OffsetAtStoreTime finds the first record stored at or after timeMs. If there is none, it returns the view's end and
// false.
func (rd *Reader) OffsetAtStoreTime(
	ctx context.Context, v *View, timeMs int64,
) (offset message.Offset, ok bool, err error) {
	for _, t := range rd.tiersFrom(v, v.Start) {
		if offset, ok, err = t.offsetAtStoreTime(ctx, v, timeMs); err != nil || ok {
			break
		}
	}
	return offset, ok && offset < v.End, err
}

// storedAt returns the store time of the first batch that ends after an offset. For a mirrored batch, that is the time
// at its source.
func (rd *Reader) storedAt(ctx context.Context, v *View, offset message.Offset) (time int64, ok bool, err error) {
	if offset >= v.End {
		return 0, false, nil
	}
	if offset < v.Mirrored && !v.isEvicted(offset) {
		f, found, err := rd.summaryAt(ctx, v, offset)
		return f.Time, found, err
	}
	return rd.LoggedAt(ctx, v, offset)
}

// LoggedAt returns the log time of the first batch that ends after an offset. Within a remote range it is
// interpolated.
func (rd *Reader) LoggedAt(ctx context.Context, v *View, offset message.Offset) (time int64, ok bool, err error) {
	for _, t := range rd.tiersFrom(v, offset) {
		if time, ok, err = t.storedAt(ctx, v, offset); err != nil || ok {
			break
		}
	}
	return time, ok, err
}

// BytesBefore returns the total size of all batches ever appended to the queue before the batch that holds an offset.
// Within a remote range it is interpolated.
func (rd *Reader) BytesBefore(ctx context.Context, v *View, offset message.Offset) (bytes int64, err error) {
	for _, t := range rd.tiersFrom(v, offset) {
		var ok bool
		if bytes, ok, err = t.bytesBefore(ctx, v, offset); err != nil || ok {
			break
		}
	}
	return bytes, err
}

// termEnd finds the end of the highest term at or below term.
func (rd *Reader) termEnd(ctx context.Context, v *View, term raftlog.Term) (end termEnd, err error) {
	for _, t := range rd.tiersFrom(v, v.Start) {
		var ok bool
		if end, ok, err = t.termEnd(ctx, v, term); err != nil || ok {
			break
		}
	}
	return end, err
}

// lookup asks some tiers for the committed record at a position, newest first.
func (rd *Reader) lookup(ctx context.Context, tiers []tier, q positionQuery) (f Found, ordinal int, err error) {
	for stale := true; stale; {
		for _, t := range slices.Backward(tiers) {
			if f, ordinal, stale, err = t.lookup(ctx, q); !errors.Is(err, ErrNotFound) {
				break
			}
		}
	}
	if err == nil && !f.remote { // objects mark their aborted batches
		err = rd.onlyCommitted(&f)
	}
	if err != nil {
		return Found{}, 0, fmt.Errorf("position %s: %w", q.position, err)
	}
	return f, ordinal, nil
}

// lookupLocal is lookup for records on local disks.
func (rd *Reader) lookupLocal(ctx context.Context, p message.Position) (Found, int, error) {
	return rd.lookup(ctx, rd.tiers[inCompacted:], positionQuery{position: p})
}

// lookupEvicted is lookup for records in the object store.
func (rd *Reader) lookupEvicted(ctx context.Context, q positionQuery) (Found, int, error) {
	return rd.lookup(ctx, rd.tiers[:inCompacted], q)
}

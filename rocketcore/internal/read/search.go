package read

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sort"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/keyindex"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Search finds the records of a replica by position, key, time and term. All methods are safe for concurrent use.
type Search struct {
	rd       *Reader
	keys     *keyindex.Index
	logError func(error) error
}

// NewSearch returns the searches of a replica. logError converts an error of the log to the engine's.
func NewSearch(rd *Reader, keys *keyindex.Index, logError func(error) error) *Search {
	return &Search{rd: rd, keys: keys, logError: logError}
}

// Lookup finds the batch that holds the committed record at p, and the record's ordinal in the batch as originally
// stored. The record's offset is the batch's base offset plus the ordinal. Errors: ErrNotFound, ErrCorrupt, ErrRemote.
func (s *Search) Lookup(ctx context.Context, p message.Position) (f Found, ordinal int, err error) {
	if f, ordinal, err = s.rd.lookupLocal(ctx, p); errors.Is(err, ErrNotFound) {
		return s.rd.lookupEvicted(ctx, positionQuery{position: p})
	}
	return f, ordinal, err
}

// Resolve is Lookup for positions returned to producers. It also finds batches that had no offset when they were
// stored: a waiting delayed batch or transactional message (with BaseOffset -1), or its location in the queue if it has
// been delivered. Recalled, rolled-back and deleted batches are not found.
func (s *Search) Resolve(ctx context.Context, p message.Position) (f Found, ordinal int, err error) {
	if f, ordinal, err = s.resolveLocal(ctx, p); errors.Is(err, ErrNotFound) {
		return s.rd.lookupEvicted(ctx, positionQuery{position: p, origins: true})
	}
	return f, ordinal, err
}

// resolveLocal is Resolve for records on local disks.
func (s *Search) resolveLocal(ctx context.Context, p message.Position) (f Found, ordinal int, err error) {
	rd := s.rd
	f, ordinal, err = rd.lookupLocal(ctx, p)
	if !errors.Is(err, ErrNotFound) || !rd.isApplied(p) {
		return f, ordinal, err
	}
	q, row, ok, other := rd.hiddenAt(ctx, p)
	if other != nil || !ok {
		return Found{}, 0, cmp.Or(ctx.Err(), errors.Join(other, err))
	}
	first := message.Position(row.At)
	ordinal = int(p - first)
	if row.Due == state.PreparedDue {
		if h, undecided := rd.shard.Undecided(first); undecided {
			f, err = rd.ReadPrepared(ctx, first, h)
			return f, ordinal, err
		}
	} else if rd.shard.Delayed(row.Key()) {
		f, err = rd.ReadDelayed(ctx, q, row)
		return f, ordinal, err
	}
	at, ok, other := rd.deliveredAt(ctx, row.Key())
	if other != nil || !ok {
		return Found{}, 0, cmp.Or(ctx.Err(), errors.Join(other, err))
	}
	return s.Lookup(ctx, at+message.Position(ordinal))
}

// OffsetAt returns the offset and timestamp of the first record, in offset order, whose timestamp is at or after timeMs
// (Kafka's ListOffsets). ok is false if there is none. It decodes batches.
func (s *Search) OffsetAt(
	ctx context.Context, q message.Queue, timeMs int64,
) (offset message.Offset, time int64, ok bool, err error) {
	err = s.rd.WithView(q, func(v *View) (err error) {
		offset, time, ok, err = s.rd.offsetAt(ctx, v, timeMs)
		return err
	})
	return offset, time, ok, err
}

// OffsetOfMaxTime finds the first retained record with the highest timestamp (ListOffsets -3).
func (s *Search) OffsetOfMaxTime(
	ctx context.Context, q message.Queue,
) (offset message.Offset, time int64, ok bool, err error) {
	err = s.rd.WithView(q, func(v *View) (err error) {
		offset, time, ok, err = s.rd.offsetOfMaxTime(ctx, v)
		return err
	})
	return offset, time, ok, err
}

// OffsetAtStoreTime finds the first record stored at or after timeMs in log time (RocketMQ's
// SEARCH_OFFSET_BY_TIMESTAMP). If there is no such committed record, it returns the last stable offset and false.
func (s *Search) OffsetAtStoreTime(
	ctx context.Context, q message.Queue, timeMs int64,
) (offset message.Offset, ok bool, err error) {
	err = s.rd.WithView(q, func(v *View) (err error) {
		offset, ok, err = s.rd.OffsetAtStoreTime(ctx, v, timeMs)
		if offset >= v.Stable {
			offset, ok = v.Stable, false
		}
		return err
	})
	return offset, ok, err
}

// StoredAt returns the log time in ms at which the record at an offset, or the next retained record, was stored. ok is
// false if there is none. It never waits for the object store: the time of a remote record is interpolated.
func (s *Search) StoredAt(
	ctx context.Context, q message.Queue, offset message.Offset,
) (time int64, ok bool, err error) {
	err = s.rd.WithView(q, func(v *View) (err error) {
		time, ok, err = s.rd.storedAt(ctx, v, max(offset, v.Start))
		return err
	})
	return time, ok, err
}

// OffsetAtTerm implements Kafka's OffsetForLeaderEpoch. It returns the highest term at or below term in which the shard
// was written to, and the queue's first offset after that term. ok is false if the retained log begins later.
func (s *Search) OffsetAtTerm(
	ctx context.Context, q message.Queue, term raftlog.Term,
) (at raftlog.Term, offset message.Offset, ok bool, err error) {
	var end termEnd
	err = s.rd.WithView(q, func(v *View) (err error) {
		end, err = s.rd.termEnd(ctx, v, term)
		return err
	})
	return end.term, end.offset, end.known, err
}

// RemoteTerm returns the term in which an evicted record was stored, without reading it, or 0 if it was mirrored.
// remote is false if the record is not evicted.
func (s *Search) RemoteTerm(q message.Queue, offset message.Offset) (term raftlog.Term, remote bool) {
	v, _ := s.rd.shard.View(q) // an unknown queue has no evicted records
	r := v.rangeAt(offset)
	if r == nil || offset < v.Mirrored {
		return 0, r != nil
	}
	return raftlog.Term(r.Term), true
}

// EpochEnd is the end of one of the source's leader epochs.
type EpochEnd struct {
	Epoch int32
	End   message.Offset
	Until message.Offset // the end of all copied batches
}

// MirroredEpoch returns the source's highest leader epoch at or below the given one. ok is false if there is none.
func (s *Search) MirroredEpoch(q message.Queue, epoch int32) (e EpochEnd, ok bool) {
	epochs, until := s.rd.shard.SourceEpochs(q)
	next := sort.Search(len(epochs), func(i int) bool { return epochs[i].Epoch > epoch })
	if next == 0 {
		return e, false
	}
	e = EpochEnd{Epoch: epochs[next-1].Epoch, End: until, Until: until}
	if next < len(epochs) {
		e.End = epochs[next].Start
	}
	return e, true
}

// FirstTime returns the log time in ms of the first retained entry, or 0 if there is none.
func (s *Search) FirstTime() (int64, error) {
	for _, l := range s.rd.index.Leaves() {
		entry, ok, err := l.FirstAt(math.MinInt64)
		if err == nil && ok {
			var time int64
			time, _, _, err = l.TimeOf(entry)
			return time, err
		}
		if err != nil && !index.IsGone(err) {
			return 0, err
		}
	}
	return 0, nil
}

package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Lookup finds the batch that holds the committed record at p, and the record's ordinal in the batch as originally
// stored. The record's offset is the batch's base offset plus the ordinal. Errors: ErrNotFound, ErrCorrupt, ErrRemote.
func (x *Search) Lookup(ctx context.Context, p message.Position) (f Found, ordinal int, err error) {
	s := x.store
	if f, ordinal, err = s.lookupLocal(ctx, p); errors.Is(err, ErrNotFound) {
		return s.lookupRemote(ctx, p, false)
	}
	return f, ordinal, err
}

// lookupLocal is Lookup for records on local disks.
func (s *Store) lookupLocal(ctx context.Context, p message.Position) (f Found, ordinal int, err error) {
	for {
		var passed bool
		f, ordinal, passed, err = s.lookup(ctx, p)
		if errors.Is(err, ErrNotFound) {
			f, ordinal, passed, err = s.lookupInFiles(ctx, p)
		}
		if !passed {
			break
		}
	}
	if err == nil {
		err = s.onlyCommitted(&f)
	}
	if err != nil {
		return Found{}, 0, fmt.Errorf("position %s: %w", p, err)
	}
	return f, ordinal, nil
}

// lookup is one attempt of Lookup. passed reports that it failed because retention passed p, or a snapshot replaced the
// log, during the attempt. The next attempt then finds p or reports it as deleted.
func (s *Store) lookup(ctx context.Context, p message.Position) (f Found, ordinal int, passed bool, err error) {
	if !p.Valid() || p.Index() > s.machine.appliedIndex() {
		return Found{}, 0, false, ErrNotFound
	}
	queue, segment, ok, err := s.queueAt(ctx, p)
	if err != nil {
		return Found{}, 0, false, err
	}
	v, err := s.machine.view(queue)
	if !ok || err != nil {
		return Found{}, 0, false, ErrNotFound
	}
	at, ok, err := s.entryAt(&v, segment, p)
	if err != nil {
		return Found{}, 0, index.IsGone(err), err
	}
	ordinal = p.Ordinal() - at.Ordinal
	offset := message.Offset(at.Base) + message.Offset(ordinal)
	if !ok || offset < v.logged {
		return Found{}, 0, false, ErrNotFound
	}
	f, err = s.load(ctx, &v, at)
	return f, ordinal, err != nil && s.machine.moved(&v, offset), err
}

// queueAt reads the log entry of p and returns the record's target queue. ok is false if the entry's segment was
// deleted.
func (s *Store) queueAt(ctx context.Context, p message.Position) (q message.Queue, segment uint64, ok bool, err error) {
	if segments := s.reader.Segments(); len(segments) == 0 || uint64(segments[0].First) > p.Index() {
		return q, 0, false, nil
	}
	e, err := s.reader.ReadEntry(ctx, raftlog.Index(p.Index()))
	if errors.Is(err, raftlog.ErrCompacted) {
		return q, 0, false, nil
	}
	if err != nil {
		return q, 0, false, err
	}
	for b := range state.Batches(&e) {
		if b.At <= p && p < b.At+message.Position(b.Count) {
			return b.Queue, e.Commands[b.Command].Location.Segment, true, nil
		}
	}
	return q, 0, false, nil
}

// entryAt finds the index entry of the batch that holds the record at p, if it was stored.
func (s *Store) entryAt(v *view, segment uint64, p message.Position) (batchLocation, bool, error) {
	leaves, err := s.machine.index.Leaf(segment)
	if err != nil {
		return batchLocation{}, false, nil // dropped meanwhile
	}
	for _, l := range leaves {
		for after := int64(math.MinInt64); ; {
			r, ok, err := l.Find(v.id, after)
			if err != nil {
				return batchLocation{}, false, err
			}
			if !ok {
				break
			}
			i, err := l.SearchPosition(r, p.Index(), p.Ordinal())
			if err != nil {
				return batchLocation{}, false, err
			}
			var e [1]index.Entry
			if n, err := l.Entries(r, i, e[:]); err != nil || n == 1 {
				match := err == nil && e[0].Index == p.Index() && e[0].Ordinal <= p.Ordinal()
				return batchLocation{Entry: e[0], leaf: l}, match, err
			}
			after = r.End
		}
	}
	return batchLocation{}, false, nil
}

// Resolve is Lookup for positions returned to producers. It also finds batches that had no offset when they were
// stored: a waiting delayed batch or transactional message (with BaseOffset -1), or its location in the queue if it has
// been delivered. Recalled, rolled-back and deleted batches are not found.
func (x *Search) Resolve(ctx context.Context, p message.Position) (f Found, ordinal int, err error) {
	s := x.store
	if f, ordinal, err = s.resolveLocal(ctx, p); errors.Is(err, ErrNotFound) {
		return s.lookupRemote(ctx, p, true)
	}
	return f, ordinal, err
}

// resolveLocal is Resolve for records on local disks.
func (s *Store) resolveLocal(ctx context.Context, p message.Position) (f Found, ordinal int, err error) {
	f, ordinal, err = s.lookupLocal(ctx, p)
	if !errors.Is(err, ErrNotFound) || !p.Valid() || p.Index() > s.machine.appliedIndex() {
		return f, ordinal, err
	}
	q, row, ok, other := s.hiddenAt(ctx, p)
	if other != nil || !ok {
		return Found{}, 0, cmp.Or(ctx.Err(), errors.Join(other, err))
	}
	ordinal = int(p - message.Position(row.At))
	if row.Due == state.PreparedDue {
		h, missing := s.HalfMessages().Get(message.Position(row.At))
		if missing == nil {
			f, err = s.HalfMessages().Read(ctx, h)
			return f, ordinal, err
		}
	} else if s.machine.isPending(row.Key()) {
		f, err = s.Timers().Read(ctx, Delayed{
			q, row.Due, message.Position(row.At), int(row.Count), int(row.Size), row.IDHash, row,
		})
		return f, ordinal, err
	}
	at, ok, other := s.deliveredAt(ctx, row.Key())
	if other != nil || !ok {
		return Found{}, 0, cmp.Or(ctx.Err(), errors.Join(other, err))
	}
	return s.Search().Lookup(ctx, at+message.Position(ordinal))
}

// hiddenAt finds the hidden batch (one without offsets) that holds the record at p, and its target queue.
func (s *Store) hiddenAt(
	ctx context.Context, p message.Position,
) (q message.Queue, row index.Hidden, ok bool, err error) {
	e, err := s.reader.ReadEntry(ctx, raftlog.Index(p.Index()))
	if errors.Is(err, raftlog.ErrCompacted) {
		return q, row, false, nil
	}
	if err != nil {
		return q, row, false, fmt.Errorf("position %s: %w", p, err)
	}
	leaf, exists := s.machine.index.LeafAt(p.Index())
	s.machine.leaderships().Correct(&e)
	for b := range state.Batches(&e) {
		if exists && b.Waits && b.At <= p && p < b.At+message.Position(b.Count) {
			row, ok, err = leaf.Hidden(index.HiddenKey{Due: b.Due, At: uint64(b.At)})
			return b.Queue, row, ok, err
		}
	}
	return q, row, false, nil
}

// deliveredAt finds the position at which a hidden batch received its offsets. The search starts at the batch's due
// time.
func (s *Store) deliveredAt(ctx context.Context, k index.HiddenKey) (at message.Position, ok bool, err error) {
	leaves := s.machine.index.Leaves()
	first := 0
	for first < len(leaves) && leaves[first].Sequence() < s.sequenceAt(message.Position(k.At).Index()) {
		first++
	}
	usual := first
	for usual < len(leaves) && k.Due > 0 {
		if _, reached, err := leaves[usual].FirstAt(k.Due); err != nil && !index.IsGone(err) || reached {
			break
		}
		usual++
	}
	for _, part := range [][]index.Leaf{leaves[usual:], leaves[first:usual]} {
		// the second part covers early deliveries
		for _, l := range part {
			if ctx.Err() != nil {
				return 0, false, context.Cause(ctx)
			}
			err := l.EachRef(func(r *index.Ref) bool {
				if r.Body == k.At && r.Due == k.Due {
					at, ok = message.Position(r.At), true
				}
				return !ok
			})
			if ok || err != nil && !index.IsGone(err) {
				return at, ok, err
			}
		}
	}
	return 0, false, nil
}

// sequenceAt returns the number of the segment that holds a log entry, or 0 if none does.
func (s *Store) sequenceAt(entry uint64) uint64 {
	if l, ok := s.machine.index.LeafAt(entry); ok {
		return l.Sequence()
	}
	return 0
}

package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// eachRemote visits the evicted batches of a range that end after the queue's start, in the blocks that want accepts,
// until visit returns false. queue is the queue's name in errors.
func (s *Store) eachRemote(
	ctx context.Context, queue string, v *view, r *tiered.Range, want func(i int, k *tiered.Block) bool,
	visit func(*tiered.Batch) bool,
) error {
	cache, err := s.remoteCache()
	if err != nil {
		return s.fromRemote(ctx, queue, r, err)
	}
	blocks, err := cache.Table(ctx, r, nil)
	for i := blockAt(blocks, v.start); i < len(blocks) && err == nil; i++ {
		if i > 0 && blocks[i-1].End >= v.evicted.Until {
			break
		}
		if !want(i, &blocks[i]) {
			continue
		}
		var batches []tiered.Batch
		batches, err = cache.Block(ctx, r, &blocks[i], nil)
		for j := batchAt(batches, v.start); j < len(batches); j++ {
			if batches[j].Base >= v.evicted.Until || !visit(&batches[j]) {
				return nil
			}
		}
	}
	return s.fromRemote(ctx, queue, r, err)
}

// offsetInRemote finds the first evicted record with a timestamp at or after timeMs.
func (s *Store) offsetInRemote(
	ctx context.Context, v *view, timeMs int64,
) (offset message.Offset, time int64, ok bool, err error) {
	l, tries := loader{store: s, view: v}, 0
	for _, r := range v.evictedRanges(v.start) {
		if r.MaxTime < timeMs {
			continue
		}
		var failed error
		err := s.eachRemote(ctx, s.queueName(v.key), v, r,
			func(_ int, k *tiered.Block) bool { return k.MaxTime >= timeMs },
			func(b *tiered.Batch) bool {
				if b.MaxTime() < timeMs {
					return true
				}
				tries++
				if tries > maxDecodedBatches {
					offset = max(b.Base, v.start)
					time = b.MaxTime()
					ok = true
					return false
				}
				f := l.remote(r, b)
				offset, time, ok, failed = recordSince(v, &f, b.MaxTime(), timeMs)
				return !ok && failed == nil
			})
		if err = cmp.Or(err, failed); err != nil || ok {
			return offset, time, ok, err
		}
	}
	return 0, 0, false, nil
}

// maxTimeInRemote returns the maximum of best (valid if any is set) and the timestamps of the evicted records. Only a
// range that the queue's start divides is read.
func (s *Store) maxTimeInRemote(ctx context.Context, v *view, best int64, any bool) (int64, bool, error) {
	raise := func(time int64) {
		if !any || time > best {
			best, any = time, true
		}
	}
	l := loader{store: s, view: v}
	for _, r := range slices.Backward(v.evictedRanges(v.start)) {
		if r.From >= v.start {
			raise(r.MaxTime)
			continue
		}
		if any && r.MaxTime <= best {
			break
		}
		err := s.eachRemote(ctx, s.queueName(v.key), v, r,
			func(_ int, k *tiered.Block) bool { return !any || k.MaxTime > best },
			func(b *tiered.Batch) bool {
				if b.Base >= v.start {
					raise(b.MaxTime())
				} else {
					f := l.remote(r, b)
					raise(maxTimeIn(v, &f))
				}
				return true
			})
		return best, any, err
	}
	return best, any, nil
}

// storedInRemote finds the first evicted record stored at or after a log time.
func (s *Store) storedInRemote(ctx context.Context, v *view, timeMs int64) (offset message.Offset, ok bool, err error) {
	r := v.remoteSince(timeMs)
	if r == nil {
		return 0, false, nil
	}
	if r.FirstTime >= timeMs {
		return max(r.From, v.start), true, nil
	}
	if r.To > v.evicted.Until { // the range also has local records, which may show that the bucket is not needed
		if time, found, err := s.storedAt(ctx, v, v.evicted.Until); err != nil || found && time < timeMs {
			return 0, false, err
		}
	}
	err = s.eachRemote(ctx, s.queueName(v.key), v, r,
		func(_ int, k *tiered.Block) bool { return k.LastTime >= timeMs },
		func(b *tiered.Batch) bool {
			offset, ok = max(b.Base, v.start), b.Time >= timeMs
			return !ok
		})
	return offset, ok, err
}

// offsetAtRemoteTerm is offsetAtTerm for a queue with evicted records. A range lies in one term, so it reads no object.
func (s *Store) offsetAtRemoteTerm(
	ctx context.Context, v *view, term raftlog.Term,
) (raftlog.Term, message.Offset, bool, error) {
	ranges := v.evictedRanges(v.start)
	later := firstRange(ranges, func(r *tiered.Range) bool { return r.Term > uint64(term) })
	if later == ranges[0] {
		return 0, 0, false, nil
	}
	if later != nil {
		return raftlog.Term(v.rangeAt(later.From - 1).Term), later.From, true, nil
	}
	at, offset, ok, err := s.offsetAtTerm(ctx, v.local(), term)
	if err == nil && !ok { // all local records have later terms
		return raftlog.Term(ranges[len(ranges)-1].Term), v.evicted.Until, true, nil
	}
	return at, offset, ok, err
}

// RemoteTerm returns the term in which an evicted record was stored, without reading it, or 0 if it was mirrored.
// remote is false if the record is not evicted.
func (x *Search) RemoteTerm(q message.Queue, offset message.Offset) (term raftlog.Term, remote bool) {
	s := x.store
	v, _ := s.machine.view(q)
	r := v.rangeAt(offset)
	if r == nil || offset < v.mirrored {
		return 0, r != nil
	}
	return raftlog.Term(r.Term), true
}

// lookupRemote is Lookup for evicted records. With origins, it also finds delayed and transactional messages by the
// position at which they were first stored.
func (s *Store) lookupRemote(ctx context.Context, p message.Position, origins bool) (Found, int, error) {
	var failed error
	for _, remote := range s.machine.remotes() {
		f, ordinal, err := s.lookupInQueue(ctx, remote, p, origins)
		if err == nil {
			return f, ordinal, nil
		}
		if !errors.Is(err, ErrNotFound) {
			failed = err
			if !tiered.IsDamage(err) {
				break // other objects would fail too
			}
		}
	}
	return Found{}, 0, fmt.Errorf("position %s: %w", p, cmp.Or(failed, ErrNotFound))
}

func (s *Store) lookupInQueue(
	ctx context.Context, remote *state.Remote, p message.Position, origins bool,
) (f Found, ordinal int, err error) {
	first := firstRange(remote.Ranges, func(r *tiered.Range) bool { return r.Beyond > p })
	if first == nil {
		return f, 0, ErrNotFound
	}
	v, _ := s.machine.view(remote.Key) // a deleted queue has no evicted ranges
	for i, r := range v.evictedRanges(first.From) {
		if i > 0 && !origins {
			break
		}
		if r.Lowest > p {
			continue
		}
		if !r.Adopted {
			cache, err := s.remoteCache()
			var m tiered.Match
			if err == nil {
				m, err = cache.MatchPosition(ctx, r, p)
			}
			if err != nil {
				return f, 0, s.fromRemote(ctx, queueID(v.key), r, err)
			}
			if !m.In(int(r.Slot)) {
				continue
			}
		}
		if f, ordinal, err = s.lookupInRange(ctx, &v, r, p, origins); !errors.Is(err, ErrNotFound) {
			return f, ordinal, err
		}
	}
	return f, 0, ErrNotFound
}

func (s *Store) lookupInRange(
	ctx context.Context, v *view, r *tiered.Range, p message.Position, origins bool,
) (f Found, ordinal int, err error) {
	l := loader{store: s, view: v}
	err = s.eachRemote(ctx, queueID(v.key), v, r, func(_ int, k *tiered.Block) bool {
		if r.Adopted {
			return r.Lowest+message.Position(k.Ordinal) <= p && p < r.Lowest+message.Position(k.Ordinal+k.Span)
		}
		return k.Lowest <= p && p < k.Beyond
	}, func(b *tiered.Batch) bool {
		at := remotePosition(r, b)
		if origins && !r.Adopted && b.Origin != 0 && p < at {
			at = b.Origin
		}
		if at <= p && p < at+message.Position(b.Count) {
			f, ordinal = l.remote(r, b), int(p-at)
		}
		return !f.remote
	})
	if err != nil {
		return Found{}, 0, err
	}
	if !f.remote || f.aborted || f.IsControl() || f.BaseOffset+message.Offset(ordinal) < v.start {
		return Found{}, 0, ErrNotFound
	}
	if f.Batch.Count() < f.Count { // thinned
		records, err := s.Decoder().Records(&f)
		if err == nil &&
			!slices.ContainsFunc(records, func(r message.Record) bool { return int(r.OffsetDelta) == ordinal }) {
			return Found{}, 0, ErrNotFound
		}
	}
	return f, ordinal, nil
}

const (
	// findRanges limits the remote ranges that one search by key examines, and findTogether those at a time.
	findRanges   = 4096
	findTogether = 32
)

// keyedRange is a remote range that a search by key examines.
type keyedRange struct {
	view *view
	*tiered.Range
	match tiered.Match
}

// findInRemote searches the evicted records of the topic, newest range first. It fails if it cannot read a range,
// because the result would be incomplete.
func (f *finder) findInRemote() error {
	ranges, err := f.remoteRanges()
	if err != nil || len(ranges) == 0 || len(f.found) == f.options.Max || f.unique && len(f.found) > 0 {
		return err
	}
	cache, err := f.store.remoteCache()
	more := true
	for part := range slices.Chunk(ranges[:min(len(ranges), findRanges)], findTogether) {
		if err != nil || !more {
			break
		}
		var g errgroup.Group
		for i := range part {
			g.Go(func() (err error) {
				part[i].match, err = cache.MatchKey(f.ctx, part[i].Range, f.key)
				return f.store.fromRemote(f.ctx, f.store.queueName(part[i].view.key), part[i].Range, err)
			})
		}
		err = g.Wait()
		for i := 0; i < len(part) && more && f.ctx.Err() == nil; i++ {
			var failed error
			more, failed = f.remoteRange(&part[i])
			err = cmp.Or(err, failed)
		}
	}
	if err == nil && more && len(ranges) > findRanges {
		err = fmt.Errorf("only the newest %d of %d ranges were searched; give a shorter time range", findRanges,
			len(ranges))
	}
	if err != nil && !errors.Is(err, ErrRemote) {
		err = fmt.Errorf("%w: %w", ErrRemote, err)
	}
	if f.unique && len(f.found) > 0 { // the message was found
		err = nil
	}
	return cmp.Or(f.ctx.Err(), err)
}

// remoteRanges lists the topic's evicted ranges that have keys and overlap the search's time range, newest first.
func (f *finder) remoteRanges() (ranges []keyedRange, err error) {
	for _, remote := range f.store.machine.remotes() {
		if remote.Key.Topic != f.topic {
			continue
		}
		delete(f.views, remote.Key.Number) // records may have been evicted since the log was searched
		v, err := f.view(remote.Key.Number)
		if err != nil {
			return nil, err
		}
		if v == nil {
			continue
		}
		for _, r := range slices.Backward(v.evictedRanges(v.start)) {
			if r.KeyBytes > 0 && r.LastTime >= f.options.Begin && (f.options.End == 0 || r.FirstTime <= f.options.End) {
				ranges = append(ranges, keyedRange{view: v, Range: r})
			}
		}
	}
	slices.SortStableFunc(ranges, func(a, b keyedRange) int { return cmp.Compare(b.LastTime, a.LastTime) })
	return ranges, nil
}

// remoteRange searches the blocks of one range that may have the key. It returns false when a limit is reached.
func (f *finder) remoteRange(r *keyedRange) (more bool, err error) {
	if !r.match.InAny(r.MaxBlocks()) {
		return true, nil
	}
	blocks, err := f.store.cfg.Tier.cache.Table(f.ctx, r.Range, nil)
	queue := f.store.queueName(r.view.key)
	err = f.store.fromRemote(f.ctx, queue, r.Range, err)
	l := loader{store: f.store, view: r.view}
	for i := len(blocks) - 1; i >= 0 && err == nil && blocks[i].LastTime >= f.options.Begin; i-- {
		if !r.match.In(i) {
			continue
		}
		var with []*tiered.Batch
		err = f.store.eachRemote(f.ctx, queue, r.view, r.Range, func(j int, _ *tiered.Block) bool { return j == i },
			func(b *tiered.Batch) bool {
				if b.Time >= f.options.Begin && hasKey(b.Batch, f.key) && !f.has(remotePosition(r.Range, b)) {
					with = append(with, b)
				}
				return true
			})
		for _, b := range slices.Backward(with) {
			found := l.remote(r.Range, b)
			if more, err := f.batch(r.view, &found); err != nil || !more {
				return false, err
			}
		}
	}
	return true, err
}

// has reports whether the search has already found records of the batch at a position.
func (f *finder) has(p message.Position) bool {
	return slices.ContainsFunc(f.found, func(m Match) bool { return m.Batch.Position == p })
}

// hasKey reports whether a record of a batch has an indexable key. An undecodable batch has none.
func hasKey(b message.Batch, key string) (has bool) {
	_ = b.EachKey(message.Limits{}, func(k []byte, _ int) { has = has || string(k) == key })
	return has
}

package read

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

func (t *remoteTier) lookup(ctx context.Context, q positionQuery) (f Found, ordinal int, stale bool, err error) {
	failed := ErrNotFound
	for _, remote := range t.rd.shard.Remotes() {
		f, ordinal, err := t.lookupInQueue(ctx, remote, q.position, q.origins)
		if err == nil {
			return f, ordinal, false, nil
		}
		if !errors.Is(err, ErrNotFound) {
			failed = err
			if !tiered.IsDamage(err) {
				break // other objects would fail too
			}
		}
	}
	return Found{}, 0, false, failed
}

func (t *remoteTier) lookupInQueue(
	ctx context.Context, remote *state.Remote, p message.Position, origins bool,
) (f Found, ordinal int, err error) {
	first := firstRange(remote.Ranges, func(r *tiered.Range) bool { return r.Beyond > p })
	if first == nil {
		return f, 0, ErrNotFound
	}
	v, _ := t.rd.shard.View(remote.Key) // a deleted queue has no evicted ranges
	for i, r := range v.evictedRanges(first.From) {
		if i > 0 && !origins {
			break
		}
		if r.Lowest > p {
			continue
		}
		if !r.Adopted {
			cache, err := t.cache()
			var m tiered.Match
			if err == nil {
				m, err = cache.MatchPosition(ctx, r, p)
			}
			if err != nil {
				return f, 0, t.wrap(ctx, queueID(v.Key), r, err)
			}
			if !m.In(int(r.Slot)) {
				continue
			}
		}
		if f, ordinal, err = t.lookupInRange(ctx, &v, r, p, origins); !errors.Is(err, ErrNotFound) {
			return f, ordinal, err
		}
	}
	return f, 0, ErrNotFound
}

func (t *remoteTier) lookupInRange(
	ctx context.Context, v *View, r *tiered.Range, p message.Position, origins bool,
) (f Found, ordinal int, err error) {
	l := loader{rd: t.rd, view: v}
	err = t.each(ctx, queueID(v.Key), v, r, func(_ int, k *tiered.Block) bool {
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
	if !f.remote || f.aborted || f.IsControl() || f.BaseOffset+message.Offset(ordinal) < v.Start {
		return Found{}, 0, ErrNotFound
	}
	if thinned := f.Batch.Count() < f.Count; thinned && t.rd.decoder.superseded(&f, ordinal) {
		return Found{}, 0, ErrNotFound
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
	view *View
	*tiered.Range
	match tiered.Match
}

// find searches the evicted records of the topic, newest range first. It fails if it cannot read a range,
// because the result would be incomplete.
func (t *remoteTier) find(f *finder) error {
	ranges, err := t.keyedRanges(f)
	if err != nil || len(ranges) == 0 || f.full() || f.foundUnique() {
		return err
	}
	cache, err := t.cache()
	more := true
	for part := range slices.Chunk(ranges[:min(len(ranges), findRanges)], findTogether) {
		if err != nil || !more {
			break
		}
		var g errgroup.Group
		for i := range part {
			g.Go(func() (err error) {
				part[i].match, err = cache.MatchKey(f.ctx, part[i].Range, f.key)
				return t.wrap(f.ctx, t.queueName(part[i].view.Key), part[i].Range, err)
			})
		}
		err = g.Wait()
		for i := 0; i < len(part) && more && f.ctx.Err() == nil; i++ {
			var failed error
			more, failed = t.findInRange(f, cache, &part[i])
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
	if f.foundUnique() {
		err = nil
	}
	return cmp.Or(f.ctx.Err(), err)
}

// keyedRanges lists the topic's evicted ranges that have keys and overlap the search's time range, newest first.
func (t *remoteTier) keyedRanges(f *finder) (ranges []keyedRange, err error) {
	for _, remote := range t.rd.shard.Remotes() {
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
		for _, r := range slices.Backward(v.evictedRanges(v.Start)) {
			if r.KeyBytes > 0 && r.LastTime >= f.options.Begin && (f.options.End == 0 || r.FirstTime <= f.options.End) {
				ranges = append(ranges, keyedRange{view: v, Range: r})
			}
		}
	}
	slices.SortStableFunc(ranges, func(a, b keyedRange) int { return cmp.Compare(b.LastTime, a.LastTime) })
	return ranges, nil
}

// findInRange searches the blocks of one range that may have the key. It returns false when a limit is reached.
func (t *remoteTier) findInRange(f *finder, cache *tiered.Cache, r *keyedRange) (more bool, err error) {
	if !r.match.InAny(r.MaxBlocks()) {
		return true, nil
	}
	blocks, err := cache.Table(f.ctx, r.Range, nil)
	queue := t.queueName(r.view.Key)
	err = t.wrap(f.ctx, queue, r.Range, err)
	l := loader{rd: t.rd, view: r.view}
	for i := len(blocks) - 1; i >= 0 && err == nil && blocks[i].LastTime >= f.options.Begin; i-- {
		if !r.match.In(i) {
			continue
		}
		var with []*tiered.Batch
		err = t.each(f.ctx, queue, r.view, r.Range, func(j int, _ *tiered.Block) bool { return j == i },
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

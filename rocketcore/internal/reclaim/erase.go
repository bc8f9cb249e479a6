package reclaim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// Erasure packs every segment and pack that holds a dead batch, however little space that frees. It looks for them in
// the files themselves, because a rebuilt index omits the batches of deleted queues.

// eraseSegments limits the segments that one step of Erase packs.
const eraseSegments = 8

// inspection is the result of searching a segment, or its part of a pack, for dead batches. It is valid while the
// number of live batches, which never grows, is the same.
type inspection struct {
	live   int
	packed bool
	dirty  bool
}

// Erase removes the dead batches from the closed segments and packs that end before a log time. It pauses between
// steps, and works at most half of the time.
func (r *Reclaimer) Erase(ctx context.Context, before int64) error {
	var dirty []raftlog.SegmentInfo
	for _, g := range r.cfg.Log.Segments() {
		if !g.Packed && (!g.Closed || g.LastTime > before) {
			break
		}
		err := r.step(ctx, func() error {
			found, err := r.inspect(g.Sequence)
			if found {
				dirty = append(dirty, g)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if len(dirty) == 0 {
		return nil
	}
	last := dirty[len(dirty)-1]
	if err := r.cfg.Log.RaiseCompactionLimit(last.Last); err != nil {
		return err
	}
	for _, g := range dirty {
		for done := false; !done; {
			err := r.step(ctx, func() (err error) {
				done, err = r.eraseSome(g.Sequence, last.Sequence)
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// step runs work as a round, and then pauses for as long as that took.
func (r *Reclaimer) step(ctx context.Context, work func() error) error {
	end, began := r.begin(), time.Now()
	err := work()
	end()
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-time.After(time.Since(began)):
	}
	return context.Cause(ctx)
}

// eraseSome makes progress towards erasing one segment, and may pack others up to limit. The log drops only leading
// segments, so those before it are packed first.
func (r *Reclaimer) eraseSome(sequence, limit uint64) (done bool, err error) {
	if dirty, err := r.inspect(sequence); err != nil || !dirty {
		return true, err
	}
	if r.cfg.Log.Pinned() {
		return false, raftlog.ErrPinned
	}
	has := func(g raftlog.SegmentInfo) bool { return g.Sequence == sequence }
	packs, err := r.packUnits()
	if err != nil {
		return false, err
	}
	for _, u := range packs {
		if slices.ContainsFunc(u.segments, has) {
			return true, r.pack(u.segments)
		}
	}
	leading := slices.DeleteFunc(r.packable(), func(g raftlog.SegmentInfo) bool { return g.Sequence > limit })
	if len(leading) == 0 {
		return false, fmt.Errorf("segment %d cannot be packed yet", sequence)
	}
	leading = leading[:min(len(leading), eraseSegments)]
	if err := r.pack(leading); err != nil {
		return false, err
	}
	if r.logSegments()[0].Sequence <= leading[len(leading)-1].Sequence {
		return false, raftlog.ErrPinned
	}
	return slices.ContainsFunc(leading, has), nil
}

// inspect reports whether a closed segment, or its part of a pack, holds a dead batch.
func (r *Reclaimer) inspect(sequence uint64) (dirty bool, err error) {
	segments := r.cfg.Log.Segments()
	i := slices.IndexFunc(segments, func(g raftlog.SegmentInfo) bool { return g.Sequence == sequence })
	if i < 0 || r.withoutCommands(&segments[i]) {
		return false, nil
	}
	g := &segments[i]
	if !g.Closed || !r.cfg.Index.Durable(sequence) {
		return false, fmt.Errorf("segment %d is not indexed yet", sequence)
	}
	live, err := r.liveRecords(index.Segment{Sequence: sequence, First: uint64(g.First), Last: uint64(g.Last)})
	if err != nil {
		return false, fmt.Errorf("find live data of segment %d: %w", sequence, err)
	}
	known, ok := r.inspections[sequence]
	if !ok || known.live != len(live.at) || known.packed != g.Packed {
		known = inspection{live: len(live.at), packed: g.Packed}
		if known.dirty, err = r.hasDead(g, live); err != nil {
			return false, fmt.Errorf("search segment %d for deleted records: %w", sequence, err)
		}
		r.inspections[sequence] = known
	}
	return known.dirty, nil
}

// hasDead reads a segment, and reports whether a pack would omit one of its batches. A duplicate that was rejected for
// an existing queue does not count: it is no reason to copy the log.
func (r *Reclaimer) hasDead(g *raftlog.SegmentInfo, live *liveRecords) (dead bool, err error) {
	r.cfg.Guard.Lock()
	rejected := r.cfg.State().Rejected.Within(uint64(g.First), uint64(g.Last))
	r.cfg.Guard.Unlock()
	exists := func(b *state.Batch) bool {
		r.cfg.Guard.Lock()
		defer r.cfg.Guard.Unlock()
		return r.cfg.State().Queues.Get(b.Queue) != nil
	}
	var kept []bool
	err = r.cfg.Log.ScanTo(g.First, g.Last, func(e *raftlog.Entry) error {
		kept = append(kept[:0], make([]bool, len(e.Commands))...)
		live.choose(e, func(command int, _ uint32, _ uint64) { kept[command] = true })
		for b := range state.Batches(e) {
			if b.Append != nil && !kept[b.Command] && (!rejected[b.At] || !exists(b)) {
				dead = true
				return errHasCommands
			}
		}
		return nil
	})
	if dead {
		return true, nil
	}
	return false, err
}

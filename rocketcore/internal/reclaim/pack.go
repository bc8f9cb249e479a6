package reclaim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
)

// The log lets go of whole segments at its beginning, so one delayed message, or a topic that is kept for long, would keep a segment and all
// that follow. Where a quarter of the first segments is not needed any more, each replica puts the rest into a pack and drops them. Positions,
// and places in the segments, stay valid: the index hardly notices.
//
// A pack has what is left of many segments, sorted by queue. It is put together with those before it while they are not much larger, so a
// record is copied a few times at most, and there are few packs. What goes soon by itself is not copied.

const (
	// packShare is the part of segments, or of a pack, that must not be needed for the rest to be copied: a quarter.
	packShare = 4
	// packBytes bounds what is packed at once. diskspace.State.PieceBytes bounds one pack.
	packBytes = 1 << 30
	// packGrowth is how much larger a pack may be than what is put behind it, to be copied with that.
	packGrowth = 2
	// leastPack is how large it may be in any case.
	leastPack = 1 << 20
	// smallPacks lie side by side before they are put together for no other reason.
	smallPacks = 8
	// ageShare is the part of its whole life that most of what is copied must have before it.
	ageShare = 8
	// surveyShare says when a segment is looked at again: when so much has been freed anywhere, in parts of the segment.
	surveyShare = 8
)

// survey is what was needed of a segment when so much had been freed, and the log time at which a quarter of that goes by its age.
type survey struct{ live, batches, freed, until int64 }

// unit is what can be packed: a segment of the log, or what a pack has.
type unit struct {
	segments []raftlog.SegmentInfo
	bytes    int64
	live     int64
	lasts    bool // most of what is live stays for long
	packs    int
}

func (u *unit) add(o *unit) {
	u.segments = append(u.segments, o.segments...)
	u.bytes, u.live, u.packs = u.bytes+o.bytes, u.live+o.live, u.packs+o.packs
}

func (u *unit) first() uint64 { return u.segments[0].Sequence }

// worn says that it pays to copy what is needed.
func (u *unit) worn() bool {
	return u.live*packShare <= u.bytes*(packShare-1) && (u.lasts || u.live == 0)
}

// Pack puts what is needed of the log's first segments into packs, where it pays, makes packs smaller, and puts small ones together.
func (r *Reclaimer) Pack(ctx context.Context) error {
	defer r.begin()()
	var noSpace error
	for _, choose := range []func(next uint64) (*unit, error){r.ripe, r.worn, r.small} {
		for next := uint64(0); ; { // what lies before segment next was packed in this round
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			chosen, err := choose(next)
			if err != nil {
				return err
			}
			if chosen == nil {
				break
			}
			if err := r.pack(chosen.segments); errors.Is(err, vfs.ErrNoSpace) {
				noSpace = err // others may fit
			} else if err != nil {
				return ignorePinned(err)
			}
			next = chosen.segments[len(chosen.segments)-1].Sequence + 1
		}
	}
	return noSpace
}

// PackAll packs all segments that can be, and all packs anew, however much is needed of them: tests want nothing to depend on it.
func (r *Reclaimer) PackAll(context.Context) error {
	defer r.begin()()
	clear(r.surveys)
	all := append(r.packed(), r.packable()...)
	if len(all) == 0 {
		return nil
	}
	return ignorePinned(r.pack(all))
}

// ignorePinned leaves for the next round what another replica is copying.
func ignorePinned(err error) error {
	if errors.Is(err, raftlog.ErrPinned) {
		return nil
	}
	return err
}

// packed are the segments of which packs are left.
func (r *Reclaimer) packed() []raftlog.SegmentInfo {
	return slices.DeleteFunc(r.cfg.Log.Segments(), func(g raftlog.SegmentInfo) bool { return !g.Packed })
}

// packable are the log's first segments, as far as they are closed for good and have their index.
func (r *Reclaimer) packable() []raftlog.SegmentInfo {
	settled, segments := r.cfg.Log.Settled(), r.logSegments()
	for i, g := range segments {
		if !g.Closed || g.Last > settled || !r.cfg.Index.Durable(g.Sequence) {
			return segments[:i]
		}
	}
	return segments
}

// worn finds a pack of which too little is needed. Like the others, it looks at the runs of queues alone: what is needed besides is seen by pack.
func (r *Reclaimer) worn(next uint64) (*unit, error) {
	packs, err := r.packUnits()
	for i := range packs {
		if packs[i].first() >= next && packs[i].worn() {
			return &packs[i], err
		}
	}
	return nil, err
}

// small finds packs that lie side by side and are so many that they are better one.
func (r *Reclaimer) small(next uint64) (*unit, error) {
	packs, err := r.packUnits()
	for i := range packs {
		if group := r.withPacks(packs[:i+1], nil); group != nil && group.first() >= next && group.packs >= smallPacks {
			return group, err
		}
	}
	return nil, err
}

// withPacks puts packs in front of what lies behind them, if anything does, from the last one back, as long as they are not much larger.
func (r *Reclaimer) withPacks(packs []unit, group *unit) *unit {
	if r.cfg.Merge != nil && !r.cfg.Merge() {
		return group
	}
	for i := len(packs) - 1; i >= 0; i-- {
		front := packs[i]
		if group != nil {
			if front.live > packGrowth*max(group.live, leastPack) || front.live+group.live > r.cfg.Space.State().PieceBytes() {
				break
			}
			front.segments = slices.Clone(front.segments)
			front.add(group)
		}
		group = &front
	}
	return group
}

// ripe finds the log's first segments of which, taken together, so little is needed that a pack is worth it, and the packs that go with them.
func (r *Reclaimer) ripe(next uint64) (*unit, error) {
	var all unit
	var best *unit
	lasting := int64(0)
	for _, g := range r.packable() {
		u, err := r.unit(g)
		if err != nil {
			return nil, err
		}
		if all.add(&u); u.lasts {
			lasting += u.live
		}
		if all.live > packBytes && len(all.segments) > 1 {
			break
		}
		all.lasts = 2*lasting >= all.live
		if g.Sequence >= next && u.worn() && all.worn() { // a last segment that is needed would be copied for nothing
			found := all
			found.segments = slices.Clone(all.segments)
			best = &found
		}
	}
	if best == nil {
		return nil, nil
	}
	packs, err := r.packUnits()
	return r.withPacks(packs, best), err
}

// packUnits are the packs, oldest first.
func (r *Reclaimer) packUnits() (units []unit, err error) {
	file := uint64(0)
	for _, g := range r.packed() {
		u, err := r.unit(g)
		if err != nil {
			return nil, err
		}
		if n := len(units); n > 0 && g.Merged > 0 && g.Merged == file {
			u.packs = 0
			units[n-1].add(&u)
			units[n-1].lasts = units[n-1].lasts && (u.lasts || u.live == 0)
		} else {
			units = append(units, u)
		}
		file = g.Merged
	}
	return units, nil
}

func (r *Reclaimer) unit(g raftlog.SegmentInfo) (unit, error) {
	v, err := r.estimate(&g)
	now, bytes, packs := r.cfg.Log.LogTime(), g.Bytes, 0
	if g.Packed {
		bytes, packs = g.Kept, 1
	}
	return unit{
		segments: []raftlog.SegmentInfo{g}, bytes: bytes, live: v.live, lasts: v.until-now >= (v.until-g.LastTime)/ageShare, packs: packs,
	}, err
}

func (r *Reclaimer) freed() int64 {
	r.cfg.Guard.Lock()
	defer r.cfg.Guard.Unlock()
	return r.cfg.Feed.freed
}

// estimate is what queues keep of a segment, or was found to be needed when it was looked at last, unless that is too long ago.
func (r *Reclaimer) estimate(g *raftlog.SegmentInfo) (survey, error) {
	freed := r.freed()
	if v, ok := r.surveys[g.Sequence]; ok && freed-v.freed < g.Bytes/r.surveyShare {
		return v, nil
	}
	v := survey{freed: freed, until: math.MaxInt64}
	kept := map[int64]int64{} // bytes by the time until which they are kept: few differ
	err := r.eachRun(g.Sequence, func(run index.Run) bool {
		if start := r.startOf(run); run.End > start {
			bytes := run.Bytes * (run.End - max(run.Base, start)) / (run.End - run.Base)
			kept[r.keptUntil(g, &run)] += bytes
			v.live += bytes
			v.batches += int64(run.Count) * (run.End - max(run.Base, start)) / (run.End - run.Base)
		}
		return true
	})
	if err != nil {
		return v, fmt.Errorf("look for what segment %d keeps: %w", g.Sequence, err)
	}
	sum := int64(0)
	for _, until := range slices.Sorted(maps.Keys(kept)) {
		if sum += kept[until]; sum*packShare > v.live {
			v.until = until
			break
		}
	}
	r.surveys[g.Sequence] = v
	return v, nil
}

// keptUntil is the log time at which a run of a queue goes, as far as can be told.
func (r *Reclaimer) keptUntil(g *raftlog.SegmentInfo, run *index.Run) int64 {
	until := int64(math.MaxInt64)
	if r.cfg.Keeps == nil {
		return until
	}
	k, _ := r.queueOf(run.Queue)
	age, most := r.cfg.Keeps(k)
	if age > 0 {
		until = g.LastTime + age.Milliseconds()
	}
	if most > 0 { // as fast as the queue has grown since
		r.cfg.Guard.Lock()
		defer r.cfg.Guard.Unlock()
		if q, now := r.cfg.State().Queues.Get(k), r.cfg.Log.LogTime(); q != nil {
			grown, left := q.Bytes-run.Before-run.Bytes, run.Before+run.Bytes+most-q.Bytes
			until = min(until, now+int64(float64(now-g.LastTime)*float64(max(left, 0))/float64(max(grown, 1))))
		}
	}
	return until
}

// pack puts what is needed of segments that lie side by side into packs. It frees the segments of each pack before it
// writes the next one, so it needs space for one only.
func (r *Reclaimer) pack(segments []raftlog.SegmentInfo) error {
	needed, first, bytes := map[uint64]*liveRecords{}, 0, int64(0)
	for i := range segments {
		n, err := r.survey(&segments[i])
		if err != nil {
			return err
		}
		// A merged pack is removed only when all of its segments are replaced.
		sameFile := i > 0 && segments[i].Merged > 0 && segments[i].Merged == segments[i-1].Merged
		if bytes > 0 && !sameFile && bytes+n.bytes > r.cfg.Space.Refresh().PieceBytes() {
			if err := r.packPiece(segments[first:i], needed, bytes); err != nil {
				return err
			}
			needed, first, bytes = map[uint64]*liveRecords{}, i, 0
		}
		needed[segments[i].Sequence] = n
		bytes += n.bytes
	}
	return r.packPiece(segments[first:], needed, bytes)
}

// survey finds exactly what is needed of a segment, and corrects the estimate.
func (r *Reclaimer) survey(g *raftlog.SegmentInfo) (*liveRecords, error) {
	freed := r.freed()
	n, err := r.liveRecords(index.Segment{Sequence: g.Sequence, First: uint64(g.First), Last: uint64(g.Last)})
	if err != nil {
		return nil, fmt.Errorf("look for what is needed of segment %d: %w", g.Sequence, err)
	}
	r.surveys[g.Sequence] = survey{live: n.bytes, batches: int64(len(n.at)), freed: freed, until: r.surveys[g.Sequence].until}
	return n, nil
}

// packPiece writes one pack, or one for each segment while programs run in the cluster that don't know merged ones. A
// segment of which nothing is needed gets none.
func (r *Reclaimer) packPiece(segments []raftlog.SegmentInfo, needed map[uint64]*liveRecords, bytes int64) error {
	if !r.cfg.Space.Refresh().FitsWork(bytes) {
		return fmt.Errorf("pack %d bytes from segment %d on: %w", bytes, segments[0].Sequence, vfs.ErrNoSpace)
	}
	if err := r.write(segments, needed); err != nil {
		return fmt.Errorf("pack segments %d to %d: %w", segments[0].Sequence, segments[len(segments)-1].Sequence, err)
	}
	r.packs.Inc()
	r.packedBytes.Add(float64(bytes))
	if last := segments[len(segments)-1]; !last.Packed {
		r.dead, r.segment = last.Sequence+1, 0
	}
	return errors.Join(r.compact(), r.renew(segments, needed))
}

func (r *Reclaimer) write(segments []raftlog.SegmentInfo, needed map[uint64]*liveRecords) error {
	if r.cfg.Merge == nil || r.cfg.Merge() {
		return r.cfg.Log.MergePacks(segments, func(g raftlog.SegmentInfo) raftlog.Chooser { return needed[g.Sequence].choose }, func() error {
			for _, n := range needed {
				if err := n.done(); err != nil {
					return err
				}
			}
			return nil
		})
	}
	for _, g := range segments {
		n, err := needed[g.Sequence], error(nil)
		switch {
		case len(n.at) > 0:
			err = r.cfg.Log.Pack(g.Sequence, n.choose, n.done)
		case g.Packed:
			err = r.cfg.Log.DropPacks(g.Sequence)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// renew has what follows from segments made anew that have less than before.
func (r *Reclaimer) renew(segments []raftlog.SegmentInfo, needed map[uint64]*liveRecords) error {
	var failed error
	for _, g := range segments {
		if n := needed[g.Sequence]; len(n.at) > 0 && (!g.Packed || n.bytes < g.Bytes/2) {
			r.cfg.Keys.Renew(g.Sequence)
			failed = errors.Join(failed, r.cfg.Index.Renew(g.Sequence))
		}
	}
	return failed
}

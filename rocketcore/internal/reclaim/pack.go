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

// The log deletes only whole segments from its start, so one delayed message, or a topic with long retention, would pin
// a segment and all later ones. When a quarter of the leading segments is no longer needed, each replica copies the
// rest into a pack and drops the segments. Positions and segment offsets stay valid, so the index is barely affected.
//
// A pack holds the live data of many segments, sorted by queue. It is merged with the preceding packs as long as they
// are not much larger, so a record is copied only a few times and there are few packs. Data that expires soon is not
// copied.

const (
	// packShare sets the dead fraction (1/packShare) of segments or of a pack at which the live data is copied.
	packShare = 4
	// packBytes limits the live data packed in one step. diskspace.State.PieceBytes limits one pack.
	packBytes = 1 << 30
	// packGrowth is the maximum size ratio between a pack and the newer data that it is merged with.
	packGrowth = 2
	// minPackBytes is the lower bound for the newer data's size in that ratio.
	minPackBytes = 1 << 20
	// smallPacks is the number of adjacent small packs that triggers a merge.
	smallPacks = 8
	// ageShare sets the fraction (1/ageShare) of its retention time that most of the data must have left to be copied.
	ageShare = 8
	// rescanShare sets when a segment's estimate is refreshed: after 1/rescanShare of its size has been freed in the
	// shard.
	rescanShare = 8
)

// liveEstimate is a segment's live data at a given count of freed bytes, and the log time at which a quarter of it
// expires.
type liveEstimate struct {
	live, batches, freed, until int64
	// written is the weight when the segment's pack was written, or 0 if that was before the last start.
	written int64
}

// weight measures live data. Batches count too, because those that only refer to stored bytes have no size.
func (v liveEstimate) weight() int64 { return v.live + v.batches }

// liveBytes is how much of a segment or its pack is live. A pack holds whole commands, which are larger than their
// batches. Only what has expired since it was written counts as reclaimable; otherwise a pack of small batches would
// be rewritten in every round.
func (v liveEstimate) liveBytes(g *raftlog.SegmentInfo) int64 {
	if !g.Packed || v.written == 0 {
		return v.live
	}
	return int64(float64(g.Kept) * min(float64(v.weight())/float64(v.written), 1))
}

// unit is a candidate for packing: one or more segments, or the content of a pack.
type unit struct {
	segments  []raftlog.SegmentInfo
	bytes     int64
	live      int64
	longLived bool // most of the live data is long-lived
	packs     int
}

func (u *unit) add(o *unit) {
	u.segments = append(u.segments, o.segments...)
	u.bytes += o.bytes
	u.live += o.live
	u.packs += o.packs
}

func (u *unit) first() uint64 { return u.segments[0].Sequence }

// worthPacking reports whether copying the live data frees enough space.
func (u *unit) worthPacking() bool {
	return u.live*packShare <= u.bytes*(packShare-1) && (u.longLived || u.live == 0)
}

// Pack copies the live data of the log's leading segments into packs where that is worthwhile, shrinks packs, and
// merges small ones.
func (r *Reclaimer) Pack(ctx context.Context) error {
	defer r.begin()()
	var noSpace error
	for _, choose := range []func(next uint64) (*unit, error){r.sparseSegments, r.sparsePack, r.smallGroup} {
		for next := uint64(0); ; { // segments before next were packed in this round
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

// PackAll packs all eligible segments and repacks all packs, regardless of their live share. Tests use it to check that
// packing changes no result.
func (r *Reclaimer) PackAll(context.Context) error {
	defer r.begin()()
	clear(r.estimates)
	all := append(r.packed(), r.packable()...)
	if len(all) == 0 {
		return nil
	}
	return ignorePinned(r.pack(all))
}

// ignorePinned defers files that another replica is copying to the next round.
func ignorePinned(err error) error {
	if errors.Is(err, raftlog.ErrPinned) {
		return nil
	}
	return err
}

// packed returns the segments that exist only in packs.
func (r *Reclaimer) packed() []raftlog.SegmentInfo {
	return slices.DeleteFunc(r.cfg.Log.Segments(), func(g raftlog.SegmentInfo) bool { return !g.Packed })
}

// packable returns the log's leading segments that are permanently closed and have a sidecar.
func (r *Reclaimer) packable() []raftlog.SegmentInfo {
	settled := r.cfg.Log.CompactionLimit()
	segments := r.logSegments()
	for i, g := range segments {
		if !g.Closed || g.Last > settled || !r.cfg.Index.Durable(g.Sequence) {
			return segments[:i]
		}
	}
	return segments
}

// sparsePack finds a pack with too little live data. It confirms the estimate by an exact count, because the estimate
// omits delayed and transactional messages.
func (r *Reclaimer) sparsePack(next uint64) (*unit, error) {
	packs, err := r.packUnits()
	for i := range packs {
		if packs[i].first() < next || !packs[i].worthPacking() {
			continue
		}
		if err := r.recount(&packs[i]); err != nil {
			return nil, err
		}
		if packs[i].worthPacking() {
			return &packs[i], err
		}
	}
	return nil, err
}

// smallGroup finds a group of adjacent small packs that should be merged.
func (r *Reclaimer) smallGroup(next uint64) (*unit, error) {
	packs, err := r.packUnits()
	for i := range packs {
		if group := r.withPacks(packs[:i+1], nil); group != nil && group.first() >= next && group.packs >= smallPacks {
			return group, err
		}
	}
	return nil, err
}

// withPacks extends group, which may be nil, with the preceding packs, from the last one back, as long as they are not
// much larger.
func (r *Reclaimer) withPacks(packs []unit, group *unit) *unit {
	if r.cfg.Merge != nil && !r.cfg.Merge() {
		return group
	}
	for i := len(packs) - 1; i >= 0; i-- {
		front := packs[i]
		if group != nil {
			if front.live > packGrowth*max(group.live, minPackBytes) ||
				front.live+group.live > r.cfg.Space.State().PieceBytes() {
				break
			}
			front.segments = slices.Clone(front.segments)
			front.add(group)
		}
		group = &front
	}
	return group
}

// sparseSegments finds leading segments of the log that together have so little live data that packing is worthwhile,
// with the packs to merge with them.
func (r *Reclaimer) sparseSegments(next uint64) (*unit, error) {
	var all unit
	var best *unit
	lasting := int64(0)
	for _, g := range r.packable() {
		u, err := r.unit(g)
		if err != nil {
			return nil, err
		}
		all.add(&u)
		if u.longLived {
			lasting += u.live
		}
		if all.live > packBytes && len(all.segments) > 1 {
			break
		}
		all.longLived = 2*lasting >= all.live
		if g.Sequence >= next && u.worthPacking() && all.worthPacking() {
			// copying a mostly live last segment would gain nothing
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

// packUnits returns the packs, oldest first.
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
			units[n-1].longLived = units[n-1].longLived && (u.longLived || u.live == 0)
		} else {
			units = append(units, u)
		}
		file = g.Merged
	}
	return units, nil
}

func (r *Reclaimer) unit(g raftlog.SegmentInfo) (unit, error) {
	v, err := r.estimate(&g)
	now := r.cfg.Log.LogTime()
	bytes := g.Bytes
	packs := 0
	if g.Packed {
		bytes, packs = g.Kept, 1
	}
	return unit{
		segments: []raftlog.SegmentInfo{g}, bytes: bytes, live: v.liveBytes(&g),
		longLived: v.until-now >= (v.until-g.LastTime)/ageShare, packs: packs,
	}, err
}

func (r *Reclaimer) freed() int64 {
	r.cfg.Guard.Lock()
	defer r.cfg.Guard.Unlock()
	return r.cfg.Feed.freed
}

// estimate returns the size of a segment's data that queues retain. It reuses the last result unless that is stale.
func (r *Reclaimer) estimate(g *raftlog.SegmentInfo) (liveEstimate, error) {
	freed := r.freed()
	if v, ok := r.estimates[g.Sequence]; ok && freed-v.freed < g.Bytes/r.rescanShare {
		return v, nil
	}
	v := liveEstimate{freed: freed, until: math.MaxInt64, written: r.estimates[g.Sequence].written}
	if r.withoutCommands(g) {
		return v, nil
	}
	kept := map[int64]int64{} // bytes by expiry time; there are few distinct times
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
		return v, fmt.Errorf("estimate live data of segment %d: %w", g.Sequence, err)
	}
	sum := int64(0)
	for _, until := range slices.Sorted(maps.Keys(kept)) {
		sum += kept[until]
		if sum*packShare > v.live {
			v.until = until
			break
		}
	}
	r.estimates[g.Sequence] = v
	return v, nil
}

// keptUntil estimates the log time at which a run of a queue expires.
func (r *Reclaimer) keptUntil(g *raftlog.SegmentInfo, run *index.Run) int64 {
	until := int64(math.MaxInt64)
	if r.cfg.Keeps == nil {
		return until
	}
	k, _ := r.queueOf(run.Queue)
	age, maxBytes := r.cfg.Keeps(k)
	if age > 0 {
		until = g.LastTime + age.Milliseconds()
	}
	if maxBytes > 0 { // extrapolate the queue's growth rate
		r.cfg.Guard.Lock()
		defer r.cfg.Guard.Unlock()
		if q, now := r.cfg.State().Queues.Get(k), r.cfg.Log.LogTime(); q != nil {
			grown, left := q.Bytes-run.Before-run.Bytes, run.Before+run.Bytes+maxBytes-q.Bytes
			until = min(until, now+int64(float64(now-g.LastTime)*float64(max(left, 0))/float64(max(grown, 1))))
		}
	}
	return until
}

// pack copies the live data of adjacent segments into packs. It frees the segments of each pack before it writes the
// next one, so it needs space for only one.
func (r *Reclaimer) pack(segments []raftlog.SegmentInfo) error {
	needed := map[uint64]*liveRecords{}
	first := 0
	bytes := int64(0)
	for i := range segments {
		n, err := r.measure(&segments[i])
		if err != nil {
			return err
		}
		// A merged pack is removed only when all of its segments are replaced.
		sameFile := i > 0 && segments[i].Merged > 0 && segments[i].Merged == segments[i-1].Merged
		if bytes > 0 && !sameFile && bytes+n.bytes > r.cfg.Space.Refresh().PieceBytes() {
			if err := r.packPiece(segments[first:i], needed, bytes); err != nil {
				return err
			}
			needed = map[uint64]*liveRecords{}
			first = i
			bytes = 0
		}
		needed[segments[i].Sequence] = n
		bytes += n.bytes
	}
	return r.packPiece(segments[first:], needed, bytes)
}

// measure finds the exact live data of a segment and updates the estimate.
func (r *Reclaimer) measure(g *raftlog.SegmentInfo) (*liveRecords, error) {
	if r.withoutCommands(g) {
		return &liveRecords{}, nil
	}
	freed := r.freed()
	n, err := r.liveRecords(index.Segment{Sequence: g.Sequence, First: uint64(g.First), Last: uint64(g.Last)})
	if err != nil {
		return nil, fmt.Errorf("find live data of segment %d: %w", g.Sequence, err)
	}
	v := r.estimates[g.Sequence]
	v.live = n.bytes
	v.batches = int64(len(n.at))
	v.freed = freed
	r.estimates[g.Sequence] = v
	return n, nil
}

// packPiece writes one pack, or one per segment while the cluster has nodes that do not support merged packs. A segment
// without live data gets none.
func (r *Reclaimer) packPiece(segments []raftlog.SegmentInfo, needed map[uint64]*liveRecords, bytes int64) error {
	if !r.cfg.Space.Refresh().FitsWork(bytes) {
		return fmt.Errorf("pack %d bytes from segment %d on: %w", bytes, segments[0].Sequence, vfs.ErrNoSpace)
	}
	if err := r.write(segments, needed); err != nil {
		return fmt.Errorf("pack segments %d to %d: %w", segments[0].Sequence, segments[len(segments)-1].Sequence, err)
	}
	for _, g := range segments {
		r.inspections[g.Sequence] = inspection{live: len(needed[g.Sequence].at), packed: true}
		if v, ok := r.estimates[g.Sequence]; ok {
			v.written = v.weight()
			r.estimates[g.Sequence] = v
		}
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
		return r.cfg.Log.MergePacks(segments, func(g raftlog.SegmentInfo) raftlog.Chooser {
			return needed[g.Sequence].choose
		}, func() error {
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

// renew rebuilds the indexes of segments that packing has shrunk.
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

package reclaim

import (
	"context"
	"errors"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
)

const (
	// fullShare and criticalShare replace packShare on a full disk, where a small gain justifies much more copying.
	fullShare     = 64
	criticalShare = 512
	// minGain is the minimum space that Squeeze must free: one block.
	minGain = 4 << 10
	// squeezePieces bounds one call of Squeeze, so that retention and the other shards get their turn.
	squeezePieces = 8
)

// Squeeze is Pack for a full disk. It also copies segments that are mostly live or expire soon, and fully live segments
// if that frees later ones. more reports that it has freed space and can free more.
func (r *Reclaimer) Squeeze(ctx context.Context) (more bool, err error) {
	defer r.begin()()
	share, state := int64(fullShare), r.cfg.Space.Refresh()
	if state.Level >= diskspace.Critical {
		share = criticalShare
	}
	r.rescanShare = share
	budget := squeezePieces * state.PieceBytes()
	pays := func(u *unit, gain int64) bool { return gain >= max(u.live/share, minGain) }

	// Packs come first: each can be rewritten by itself, so their gain is immediate.
	packs, err := r.packUnits()
	var noSpace error
	for i := 0; i < len(packs) && err == nil; i++ {
		u := &packs[i]
		if !pays(u, u.bytes-u.live) {
			continue
		}
		if budget <= 0 || ctx.Err() != nil {
			return true, context.Cause(ctx)
		}
		// The estimate excludes delayed and transactional messages.
		if err = r.recount(u); err != nil || !pays(u, u.bytes-u.live) {
			continue
		}
		if err = r.pack(u.segments); errors.Is(err, vfs.ErrNoSpace) {
			noSpace, err = err, nil // a smaller one may fit
		} else {
			budget -= u.live
		}
	}
	if err != nil {
		return false, ignorePinned(err)
	}

	var all unit
	var overhead int64
	worth, affordable := 0, 0 // numbers of leading segments
	for i, g := range r.packable() {
		u, err := r.unit(g)
		if err != nil {
			return false, err
		}
		all.add(&u)
		if i == 0 || all.live <= budget {
			affordable = i + 1
		}
		cost := r.estimates[g.Sequence].batches * raftlog.PackOverhead
		overhead += cost
		if u.bytes-u.live-cost > u.live/share && pays(&all, all.bytes-all.live-overhead) {
			worth = i + 1
		}
	}
	if worth == 0 {
		return false, noSpace
	}
	err = r.pack(all.segments[:min(worth, affordable)])
	return err == nil && affordable < worth && !r.cfg.Log.Pinned(), ignorePinned(err)
}

// recount replaces the estimate of a unit's live bytes by the exact number.
func (r *Reclaimer) recount(u *unit) error {
	u.live = 0
	for i := range u.segments {
		g := &u.segments[i]
		if _, err := r.measure(g); err != nil {
			return err
		}
		u.live += r.estimates[g.Sequence].liveBytes(g)
	}
	return nil
}

package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/rocketcore/message"
)

// Uploads are planned for few, large objects and few ranges. Queues with much pending data fill objects as soon as
// they can. The others wait until their oldest record is due, and then share objects.

const (
	// A queue with 1/largeShare of an object pending need not wait, and one below 1/smallShare waits longer.
	largeShare, smallShare = 16, 64
	// A small queue waits for 1/spanShare of the time that its ranges span. Their number therefore grows only
	// logarithmically with time.
	spanShare = 8
)

// pendingRange is the part of a queue that can be uploaded.
type pendingRange struct {
	key      message.Queue
	id       uint64
	from, to message.Offset
	bytes    int64
	due      int64 // log time at which it is uploaded even if its object is not full
	early    bool  // it may be uploaded before it is due
}

// uploadPlan is the work of one round.
type uploadPlan struct {
	// classes holds the ranges to upload by uploadClass. In each class, the ranges that are due come first.
	classes [][]pendingRange
	now     int64
	due     int64 // the earliest due time that has passed, or 0
}

// uploadClass is equal for ranges that expire at about the same time, so that expiry rarely causes a rewrite. Small
// ranges are apart, because their records may have waited much longer.
type uploadClass struct {
	maxAge       time.Duration
	sized, small bool
}

// planUploads finds the pending ranges of all queues. An error of one queue does not affect the others.
func (s *Store) planUploads(ctx context.Context) (plan uploadPlan, failed error) {
	plan.now = s.Now()
	classes := map[uploadClass][]pendingRange{}
	var order []uploadClass
	for _, k := range s.machine.queueKeys() {
		policy := s.cfg.Retention(k)
		if policy.Tier.Mode != TierOn || policy.Compact != nil {
			continue
		}
		var p pendingRange
		err := s.withView(k, func(v *view) (err error) {
			p, err = s.pendingOf(ctx, v, &policy.Tier, plan.now)
			return err
		})
		switch {
		case err != nil && !errors.Is(err, ErrUnknownQueue):
			failed = cmp.Or(failed, fmt.Errorf("check queue %s for upload: %w", k, err))
		case err == nil && p.from < p.to && (p.early || p.due <= plan.now):
			small := p.bytes < s.cfg.Tier.options.ObjectBytes/smallShare
			class := uploadClass{maxAge: policy.MaxAge, sized: policy.MaxBytes > 0, small: small}
			if classes[class] == nil {
				order = append(order, class)
			}
			classes[class] = append(classes[class], p)
		}
	}
	for _, class := range order {
		ranges := classes[class]
		slices.SortFunc(ranges, func(a, b pendingRange) int {
			return cmp.Or(cmp.Compare(a.due, b.due), a.key.Compare(b.key))
		})
		if due := ranges[0].due; due <= plan.now {
			plan.due = min(cmp.Or(plan.due, due), due)
		}
		plan.classes = append(plan.classes, ranges)
	}
	slices.SortStableFunc(plan.classes, func(a, b []pendingRange) int { return cmp.Compare(a[0].due, b[0].due) })
	return plan, failed
}

// pendingOf returns the part of a queue that can be uploaded, which may be empty.
func (s *Store) pendingOf(ctx context.Context, whole *view, policy *TierPolicy, now int64) (pendingRange, error) {
	v, o := whole.local(), &s.cfg.Tier.options
	p, span := pendingRange{key: v.key, id: v.id, from: v.start, to: v.stable}, int64(0)
	if remote := s.machine.remote(v); remote != nil {
		p.from = remote.Last().To
		span = remote.Last().LastTime - remote.Ranges[0].FirstTime
	}
	if p.from >= p.to {
		return p, nil
	}
	if policy.CopyLag > 0 {
		to, err := s.olderThan(ctx, v, now, policy.CopyLag, policy.CopyLagBytes)
		p.to = min(p.to, to)
		if err != nil || p.from >= p.to {
			return p, err
		}
	}
	oldest, ok, err := s.loggedAt(ctx, v, p.from)
	if err != nil || !ok {
		return pendingRange{}, err
	}
	before, err := s.bytesBefore(ctx, v, p.from)
	if err != nil {
		return p, err
	}
	until, err := s.bytesBefore(ctx, v, p.to)
	p.bytes = until - before

	wait := min(o.MaxWait.Milliseconds()+policy.CopyLag.Milliseconds(), cmp.Or(policy.LocalAge.Milliseconds(), 1<<62))
	small, exceeds := p.bytes < o.ObjectBytes/smallShare, policy.LocalBytes > 0 && p.bytes > policy.LocalBytes
	if exceeds || !small && max(s.options.Log.Space.State().Level, s.log.QuorumSpace()) > diskspace.Normal {
		wait = min(wait, max(now-oldest, 0))
	}
	if small {
		wait = max(wait, span/spanShare)
	}
	p.due, p.early = oldest+wait, p.bytes >= o.ObjectBytes/largeShare || now-oldest >= wait-wait/4
	return p, err
}

// olderThan returns the first offset of a local view that is younger than age and followed by less than bytes. Limits
// that are not positive do not apply.
func (s *Store) olderThan(
	ctx context.Context, v *view, now int64, age time.Duration, bytes int64,
) (to message.Offset, err error) {
	to = v.start
	if age > 0 {
		if to, _, err = s.offsetAtStoreTime(ctx, v, now-age.Milliseconds()); err != nil {
			return v.start, err
		}
	}
	if bytes > 0 && v.kept > bytes {
		bySize, err := s.keptBySize(v, bytes)
		return max(to, bySize), err
	}
	return to, nil
}

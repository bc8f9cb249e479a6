package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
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
func (m *Manager) planUploads(ctx context.Context) (plan uploadPlan, failed error) {
	plan.now = m.cfg.Log.Now()
	classes := map[uploadClass][]pendingRange{}
	var order []uploadClass
	for _, k := range m.cfg.Shard.QueueKeys() {
		policy := m.cfg.Policy(k)
		if policy.Tier.Mode != On || policy.Compacted {
			continue
		}
		var p pendingRange
		err := m.cfg.Reader.WithView(k, func(v *read.View) (err error) {
			p, err = m.pendingOf(ctx, v, &policy.Tier, plan.now)
			return err
		})
		switch {
		case err != nil && !errors.Is(err, state.ErrUnknownQueue):
			failed = cmp.Or(failed, fmt.Errorf("check queue %s for upload: %w", k, err))
		case err == nil && p.from < p.to && (p.early || p.due <= plan.now):
			small := p.bytes < m.cfg.Pool.options.ObjectBytes/smallShare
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
func (m *Manager) pendingOf(ctx context.Context, whole *read.View, policy *Policy, now int64) (pendingRange, error) {
	v, o := whole.Local(), &m.cfg.Pool.options
	p, span := pendingRange{key: v.Key, id: v.ID, from: v.Start, to: v.Stable}, int64(0)
	if remote := m.cfg.Shard.Remote(v.ID); remote != nil {
		p.from = remote.Last().To
		span = remote.Last().LastTime - remote.Ranges[0].FirstTime
	}
	if p.from >= p.to {
		return p, nil
	}
	if policy.CopyLag > 0 {
		to, err := m.olderThan(ctx, v, now, policy.CopyLag, policy.CopyLagBytes)
		p.to = min(p.to, to)
		if err != nil || p.from >= p.to {
			return p, err
		}
	}
	oldest, ok, err := m.cfg.Reader.LoggedAt(ctx, v, p.from)
	if err != nil || !ok {
		return pendingRange{}, err
	}
	before, err := m.cfg.Reader.BytesBefore(ctx, v, p.from)
	if err != nil {
		return p, err
	}
	until, err := m.cfg.Reader.BytesBefore(ctx, v, p.to)
	p.bytes = until - before

	wait := min(o.MaxWait.Milliseconds()+policy.CopyLag.Milliseconds(), cmp.Or(policy.LocalAge.Milliseconds(), 1<<62))
	small := p.bytes < o.ObjectBytes/smallShare
	exceeds := policy.LocalBytes > 0 && p.bytes > policy.LocalBytes
	if exceeds || !small && m.cfg.Log.DiskLevel() > diskspace.Normal {
		wait = min(wait, max(now-oldest, 0))
	}
	if small {
		wait = max(wait, span/spanShare)
	}
	p.due = oldest + wait
	p.early = p.bytes >= o.ObjectBytes/largeShare || now-oldest >= wait-wait/4
	return p, err
}

// olderThan returns the first offset of a local view that is younger than age and followed by less than bytes. Limits
// that are not positive do not apply.
func (m *Manager) olderThan(
	ctx context.Context, v *read.View, now int64, age time.Duration, bytes int64,
) (to message.Offset, err error) {
	to = v.Start
	if age > 0 {
		if to, _, err = m.cfg.Reader.OffsetAtStoreTime(ctx, v, now-age.Milliseconds()); err != nil {
			return v.Start, err
		}
	}
	if bytes > 0 && v.Kept > bytes {
		bySize, err := m.cfg.Reader.KeptBySize(v, bytes)
		return max(to, bySize), err
	}
	return to, nil
}

package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Records leave the log only after their object has been read back. Local retention may take many rounds to pass
// through one object, so a recent verification is reused as long as the object still exists.

const (
	// verifiedPerRound limits the downloads of a round, so that a long backlog does not delay uploads.
	verifiedPerRound = 2 * objectsPerRound
	// verifiedIntervals is the number of TierOptions.Interval for which a verification is reused.
	verifiedIntervals = 20
	verifyTogether    = 4
)

// eviction is the part of a queue that local retention no longer keeps.
type eviction struct {
	queue  message.Queue
	to     message.Offset
	ranges []*tiered.Range // that hold it
}

// evict applies local retention. more reports that another call would evict more. The caller holds tiering.round.
func (s *Store) evict(ctx context.Context) (more bool, failed error) {
	plan, failed := s.planEvictions(ctx)
	intact, postponed := s.confirmObjects(ctx, plan)
	var starts []state.NewStart
	for _, e := range plan {
		if i := slices.IndexFunc(e.ranges, func(r *tiered.Range) bool { return !intact[r.Object] }); i >= 0 {
			e.to = e.ranges[i].From
		}
		start := state.NewStart{Queue: e.queue}
		err := s.withView(e.queue, func(whole *view) (err error) {
			if v := whole.local(); e.to > v.start {
				start.Start = e.to
				start.Bytes, err = s.bytesBefore(ctx, v, e.to)
			}
			return err
		})
		if err == nil && start.Start > 0 {
			starts = append(starts, start)
		} else if err != nil && !errors.Is(err, ErrUnknownQueue) {
			failed = cmp.Or(failed, fmt.Errorf("local retention of queue %s: %w", e.queue, err))
		}
	}
	for part := range slices.Chunk(starts, s.rangesPerCommand(0)) {
		if _, err := s.commitLog.run(ctx, &state.Evict{Starts: part}); err != nil {
			return false, fmt.Errorf("local retention of %d queues: %w", len(starts), err)
		}
	}
	return postponed && len(starts) > 0, failed
}

// planEvictions finds the uploaded records that are beyond local retention.
func (s *Store) planEvictions(ctx context.Context) (plan []eviction, failed error) {
	now := s.Now()
	for _, remote := range s.machine.remotes() {
		policy := s.cfg.Retention(remote.Key).Tier
		if policy.Mode != TierOn {
			continue
		}
		var from, to message.Offset
		err := s.withView(remote.Key, func(whole *view) (err error) {
			v := whole.local()
			from = v.start
			to, err = s.olderThan(ctx, v, now, policy.LocalAge, policy.LocalBytes)
			return err
		})
		if err != nil && !errors.Is(err, ErrUnknownQueue) {
			failed = cmp.Or(failed, fmt.Errorf("local retention of queue %s: %w", remote.Key, err))
		}
		to = min(to, remote.Last().To)
		if err == nil && from < to {
			ranges := remote.From(from)
			plan = append(plan, eviction{remote.Key, to, ranges[:len(ranges)-len(remote.From(to-1))+1]})
		}
	}
	return plan, failed
}

// confirmObjects returns the objects of a plan that are known to be intact. postponed reports that others were not
// examined.
func (s *Store) confirmObjects(ctx context.Context, plan []eviction) (intact map[string]bool, postponed bool) {
	verified := s.tiering.verified
	maps.DeleteFunc(verified, func(_ string, at time.Time) bool {
		return time.Since(at) > verifiedIntervals*s.cfg.Tier.options.Interval
	})
	var examined []*tiered.Range // one of each object
	var unverified []string
	intact = map[string]bool{}
	for _, e := range plan {
		for _, r := range e.ranges {
			if _, seen := intact[r.Object]; seen {
				continue
			}
			if s.checks.damageOf(r.Object) != nil {
				break
			}
			if _, recent := verified[r.Object]; !recent {
				if len(unverified) == verifiedPerRound {
					postponed = true
					break
				}
				unverified = append(unverified, r.Object)
			}
			intact[r.Object] = false
			examined = append(examined, r)
		}
	}
	ranges, results := s.rangesIn(unverified), make([]bool, len(examined))
	var g errgroup.Group
	g.SetLimit(verifyTogether)
	for i, r := range examined {
		g.Go(func() (err error) {
			if whole, download := ranges[r.Object]; download {
				results[i], err = s.verifyObject(ctx, r.Object, whole)
				return err
			}
			_, err = s.cfg.Tier.options.Store.Get(ctx, r.Object, r.PositionsAt+int64(r.PositionBytes)-1, 1)
			results[i] = err == nil
			if tiered.IsDamage(err) {
				s.checks.suspect(r.Object)
				return nil
			}
			return err
		})
	}
	s.checks.report("evict", g.Wait()) // uploads continue
	for i, r := range examined {
		intact[r.Object] = results[i]
		if _, download := ranges[r.Object]; download && results[i] {
			verified[r.Object] = time.Now()
		}
	}
	return intact, postponed
}

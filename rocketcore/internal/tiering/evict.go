package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Records leave the log only after their object has been read back. Local retention may take many rounds to pass
// through one object, so a recent verification is reused as long as the object still exists.

const (
	// verifiedPerRound limits the downloads of a round, so that a long backlog does not delay uploads.
	verifiedPerRound = 2 * objectsPerRound
	// verifiedIntervals is the number of PoolOptions.Interval for which a verification is reused.
	verifiedIntervals = 20
	verifyTogether    = 4
)

// eviction is the part of a queue that local retention no longer keeps.
type eviction struct {
	queue  message.Queue
	to     message.Offset
	ranges []*tiered.Range // that hold it
}

// evict applies local retention. more reports that another call would evict more. The caller holds uploads.round.
func (m *Manager) evict(ctx context.Context) (more bool, failed error) {
	plan, failed := m.planEvictions(ctx)
	intact, postponed := m.confirmObjects(ctx, plan)
	var starts []state.NewStart
	for _, e := range plan {
		if i := slices.IndexFunc(e.ranges, func(r *tiered.Range) bool { return !intact[r.Object] }); i >= 0 {
			e.to = e.ranges[i].From
		}
		start := state.NewStart{Queue: e.queue}
		err := m.cfg.Reader.WithView(e.queue, func(whole *read.View) (err error) {
			if v := whole.Local(); e.to > v.Start {
				start.Start = e.to
				start.Bytes, err = m.cfg.Reader.BytesBefore(ctx, v, e.to)
			}
			return err
		})
		if err == nil && start.Start > 0 {
			starts = append(starts, start)
		} else if err != nil && !errors.Is(err, state.ErrUnknownQueue) {
			failed = cmp.Or(failed, fmt.Errorf("local retention of queue %s: %w", e.queue, err))
		}
	}
	for part := range slices.Chunk(starts, m.rangesPerCommand(0)) {
		if err := m.cfg.Log.Run(ctx, &state.Evict{Starts: part}); err != nil {
			return false, fmt.Errorf("local retention of %d queues: %w", len(starts), err)
		}
	}
	return postponed && len(starts) > 0, failed
}

// planEvictions finds the uploaded records that are beyond local retention.
func (m *Manager) planEvictions(ctx context.Context) (plan []eviction, failed error) {
	now := m.cfg.Log.Now()
	for _, remote := range m.cfg.Shard.Remotes() {
		policy := m.cfg.Policy(remote.Key).Tier
		if policy.Mode != On {
			continue
		}
		var from, to message.Offset
		err := m.cfg.Reader.WithView(remote.Key, func(whole *read.View) (err error) {
			v := whole.Local()
			from = v.Start
			to, err = m.olderThan(ctx, v, now, policy.LocalAge, policy.LocalBytes)
			return err
		})
		if err != nil && !errors.Is(err, state.ErrUnknownQueue) {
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
func (m *Manager) confirmObjects(ctx context.Context, plan []eviction) (intact map[string]bool, postponed bool) {
	verified := m.uploads.verified
	maps.DeleteFunc(verified, func(_ string, at time.Time) bool {
		return time.Since(at) > verifiedIntervals*m.cfg.Pool.options.Interval
	})
	var examined []*tiered.Range // one of each object
	var unverified []string
	intact = map[string]bool{}
	for _, e := range plan {
		for _, r := range e.ranges {
			if _, seen := intact[r.Object]; seen {
				continue
			}
			if m.checks.damageOf(r.Object) != nil {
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
	ranges, results := m.rangesIn(unverified), make([]bool, len(examined))
	var g errgroup.Group
	g.SetLimit(verifyTogether)
	for i, r := range examined {
		g.Go(func() (err error) {
			if whole, download := ranges[r.Object]; download {
				results[i], err = m.verifyObject(ctx, r.Object, whole)
				return err
			}
			_, err = m.cfg.Pool.options.Store.Get(ctx, r.Object, r.PositionsAt+int64(r.PositionBytes)-1, 1)
			results[i] = err == nil
			if tiered.IsDamage(err) {
				m.checks.suspect(r.Object)
				return nil
			}
			return err
		})
	}
	m.checks.report("evict", g.Wait()) // uploads continue
	for i, r := range examined {
		intact[r.Object] = results[i]
		if _, download := ranges[r.Object]; download && results[i] {
			verified[r.Object] = time.Now()
		}
	}
	return intact, postponed
}

// DiscardRemote, on the leader, removes the remote parts of the queues that have Off once the policies are
// confirmed. It requires Config.Policy.
func (m *Manager) DiscardRemote(ctx context.Context) error {
	var queues []message.Queue
	for _, remote := range m.cfg.Shard.Remotes() {
		if m.cfg.Policy(remote.Key).Tier.Mode == Off {
			queues = append(queues, remote.Key)
		}
	}
	if len(queues) > 0 && m.cfg.Confirm != nil {
		if err := m.cfg.Confirm(ctx); err != nil {
			return fmt.Errorf("confirm that tiered storage is disabled: %w", err)
		}
	}
	queues = slices.DeleteFunc(queues, func(q message.Queue) bool { return m.cfg.Policy(q).Tier.Mode != Off })
	for part := range slices.Chunk(queues, m.rangesPerCommand(0)) {
		if err := m.cfg.Log.Run(ctx, &state.DiscardRemote{Queues: part}); err != nil {
			return fmt.Errorf("discard the remote data of %d queues: %w", len(queues), err)
		}
	}
	return nil
}

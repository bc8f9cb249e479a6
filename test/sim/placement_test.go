package sim

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// TestSimConvergesAfterMoves runs cancelled drains, overlapping reassignments and removals, with crashes in between.
func TestSimConvergesAfterMoves(t *testing.T) {
	for seed := uint64(1); seed <= 4; seed++ {
		p := NewProfile(seed)
		p.only("kill", "cancel drain", "reassign", "retire", "vote")
		p.idle()
		if r := simulate(t, seed, p); len(r.Violations) > 0 {
			t.Errorf("seed %d: %s", seed, formatTrace(r))
		}
	}
}

// script runs steps on a balanced cluster of four nodes without faults, and expects it to converge afterwards.
func script(t *testing.T, steps func(w *World, c *clients)) {
	t.Helper()
	p := NewProfile(1)
	p.idle()
	p.delay, p.diskTime = time.Millisecond, time.Millisecond
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(1, p, nil)
		if c := newClients(w); c.prepare() {
			w.operator.ensureSpare()
			if w.converges() {
				steps(w, c)
				w.converges()
			}
		}
		w.end()
		if len(w.violations) > 0 {
			t.Error(formatTrace(&Report{Violations: w.violations, Events: w.events}))
		}
	})
}

// TestCancelledDrainRestoresReplicas cancels a drain between every two steps of the membership change.
func TestCancelledDrainRestoresReplicas(t *testing.T) {
	script(t, func(w *World, _ *clients) {
		for pause := time.Duration(0); pause < 3*time.Second && w.converges(); pause += 230 * time.Millisecond {
			w.operator.until("drain", func(ctx context.Context, c admin.Cluster) error {
				_, err := c.Drain(ctx, 3)
				return err
			})
			w.sleep(pause) // converges cancels the drain
		}
		if !slices.ContainsFunc(w.events, func(e string) bool {
			return strings.Contains(e, "recreating it with a new id")
		}) {
			w.violate("no cancellation came after a replica had left")
		}
	})
}

func TestDrainWaitsForRocketMQRoutes(t *testing.T) {
	script(t, func(w *World, c *clients) {
		r := newRocket(c, "producer", 1)
		defer r.close()
		err := r.with(addressOf(2, rocketPort).String(), func(ctx context.Context, b *client.Client) error {
			// all brokers
			_, err := b.Call(ctx, remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "TBW102"))
			return err
		})
		routed := time.Now()
		w.operator.until("drain", func(ctx context.Context, c admin.Cluster) error { return drain(ctx, c, 1) })
		if waited := time.Since(routed); err != nil || waited < 30*time.Second || waited > 35*time.Second {
			w.violate("the node can be stopped %v after a client got a route to it: %v", waited, err)
		}
	})
}

// TestBalancerMovesOneShardAtATime also checks that it waits while a node is down.
func TestBalancerMovesOneShardAtATime(t *testing.T) {
	script(t, func(w *World, _ *clients) {
		// observe returns the maximum number of concurrent shard moves, until the plan is empty or the time is up.
		observe := func(limit time.Duration) (most int) {
			for end, done := time.Now().Add(limit), false; !done && time.Now().Before(end) &&
				w.sleep(50*time.Millisecond); {
				w.operator.try("report", func(ctx context.Context, c admin.Cluster) error {
					report, err := c.Placement(ctx, false)
					if err == nil {
						moving := slices.DeleteFunc(report.Shards, func(s placement.ShardReport) bool {
							return !s.Moving
						})
						most, done = max(most, len(moving)), len(report.Moves) == 0
					}
					return err
				})
			}
			return most
		}
		w.operator.until("drain", func(ctx context.Context, c admin.Cluster) error { return drain(ctx, c, 4) })
		down := w.nodes()[0]
		down.stop()
		w.operator.until("cancel", func(ctx context.Context, c admin.Cluster) error { return undrain(ctx, c, -1) })
		if most := observe(10 * time.Second); most != 0 {
			w.violate("%d shards move while a node is down", most)
		}
		down.start()
		if most := observe(time.Minute); most != 1 {
			w.violate("%d shards move at once", most)
		}
	})
}

package rocketcore

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// Each replica numbers its own segments, and a snapshot brings the numbers of its sender. Segment numbers that the
// reclaimer found unused before the snapshot then denote segments with live records.
func TestSnapshotInvalidatesReclaimedSegmentNumbers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const learner raftlog.ReplicaID = 9
		ctx, n, q := t.Context(), newNetwork(t), testQueue(1, 0)
		n.change = func(cfg *Config) {
			if cfg.Replica != learner {
				cfg.Options.Log.SegmentBytes *= 4
			}
		}
		n.openAll(t)
		leader, late := n.leader(t), n.open(t, learner, nil)
		must.OK(t, leader.Log().AddLearner(ctx, learner))
		must.OK(t, leader.Queues().Open(ctx, []message.Queue{q}))
		time.Sleep(10 * time.Second)
		end := message.Offset(0)
		fill := func(segments int64) {
			for range segments * testConfig(nil).Options.Log.SegmentBytes / 8000 {
				_, err := leader.Append(Append{Queue: q, Batch: batchOf(0, fmt.Sprintf("%8000d", end))}).Wait(ctx)
				must.OK(t, err)
				end++
			}
			time.Sleep(10 * time.Second)
		}
		reclaim := func(s *Store) {
			for range 2 { // segments are dropped up to the older of two checkpoints
				_, err := leader.Append(Append{Queue: q, Batch: batchOf(0, "x")}).Wait(ctx)
				must.OK(t, err)
				end++
				time.Sleep(time.Second)
				must.OK(t, s.Log().Checkpoint())
			}
			must.OK(t, errors.Join(s.machine.index.Settle(ctx), s.Space().Retain(ctx)))
		}
		trim := func(s *Store) {
			_, err := leader.Queues().Trim(ctx, q, end)
			must.OK(t, err)
			time.Sleep(time.Second)
			reclaim(s)
		}
		fill(16)
		trim(late)
		before := late.Log().Segments()[0].Sequence

		n.mu.Lock()
		delete(n.stores, learner)
		n.mu.Unlock()
		fill(12)
		for leader.Log().Pinned() { // by the snapshot from which the learner started
			time.Sleep(time.Second)
		}
		trim(leader)
		n.mu.Lock()
		n.stores[learner] = late
		n.mu.Unlock()
		fill(1)
		must.OK(t, late.Log().AwaitApplied(ctx, leader.Log().Applied()))
		if after := late.Log().Segments()[0].Sequence; after >= before {
			t.Fatalf("the first segment is %d after the snapshot and was %d: want a lower number", after, before)
		}
		fill(64)
		reclaim(late)
		late.sameAs(t, leader)
	})
}

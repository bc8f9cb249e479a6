package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/service/move"
)

// movesPartitions reports whether the simulation confirms moves of the topics that RocketMQ clients use.
func (p *Profile) movesPartitions() bool { return p.enables("move partitions", "crash partition move") }

// movePartitions moves a partition of each topic to a random shard, and sometimes cancels the moves.
func (w *World) movePartitions(*rand.Rand) {
	o := w.partitionMover
	o.begin(func() {
		rng := o.kafka.rng
		var started []placement.Request
		o.try("move partitions", func(ctx context.Context, c admin.Cluster) (err error) {
			started, err = startMoves(ctx, c, rng)
			return err
		})
		if rng.IntN(4) > 0 || !w.sleep(time.Duration(rng.Int64N(int64(200*time.Millisecond)))) {
			return
		}
		for _, r := range started {
			r.Operation = placement.CancelMoves
			o.try("cancel the move in "+r.Topic, func(ctx context.Context, c admin.Cluster) error {
				_, err := c.ChangePlacement(ctx, r)
				return err
			})
		}
	})
}

func startMoves(ctx context.Context, c admin.Cluster, rng *rand.Rand) (started []placement.Request, err error) {
	report, err := c.Placement(ctx, false)
	if err != nil {
		return nil, err
	}
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, t := range metadata.Topics {
		if !slices.Contains([]string{topic, tableTopic, ledgerTopic, taskTopic, rules.DefaultTopic}, *t.Topic) {
			continue
		}
		r := placement.Request{
			Operation: placement.MovePartitions, Topic: *t.Topic, Confirmed: true,
			Partitions: []int32{rng.Int32N(int32(len(t.Partitions)))}, Shard: faults.Pick(rng, report.Shards...).Name,
		}
		_, failed := c.ChangePlacement(ctx, r)
		started, err = append(started, r), errors.Join(err, failed)
	}
	return started, err
}

// crashPartitionMove moves partitions, and crashes nodes between two steps.
func (w *World) crashPartitionMove(rng *rand.Rand) {
	w.stepCrash.arm(w.seed, move.Steps, rng)
	w.movePartitions(rng)
}

// checkMoves succeeds when no partition is moving. It cancels the moves that wait for RocketMQ clients, except in one
// simulation in eight, because the wait is long.
func (w *World) checkMoves(ctx context.Context, c admin.Cluster, report *placement.Report) error {
	for _, m := range report.Moving {
		if m.State == placement.Waiting && m.Reason == image.MoveByOperator && w.seed%8 != 0 {
			if _, err := c.ChangePlacement(ctx, placement.Request{
				Operation: placement.CancelMoves, Topic: m.Topic, Partitions: []int32{m.Partition},
			}); err != nil {
				return err
			}
		}
	}
	if len(report.Moving) > 0 {
		return fmt.Errorf("%w: partitions are moving: %+v", errNotYet, report.Moving)
	}
	return nil
}

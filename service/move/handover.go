package move

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/rocketcore"
)

func (c *copier) advance(
	ctx context.Context, step controller.MoveStep, attempt uint64, term int64,
) (*controller.AdvanceMoveResult, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return controller.Propose(ctx, c.env.Node, &controller.AdvanceMove{
		Topic: image.UUID(c.queue.Topic), Partition: c.queue.Number, Move: c.move, Step: step, Attempt: attempt,
		Term: term,
	})
}

// handOver seals the source, installs the rest and switches the partition, unless the move has to wait. The leader then
// activates the queue, as it does after a crash.
func (c *copier) handOver(ctx context.Context) (waiting string, err error) {
	begun, err := c.advance(ctx, controller.BeginHandover, 0, 0)
	if err != nil {
		return "", err
	}
	if begun.Waiting != "" {
		return begun.Waiting, nil
	}
	c.report(placement.Switching, "")
	c.after(stepAttempted)
	installing := rocketcore.QueueMove{Phase: rocketcore.Installing, Move: c.move, Attempt: begun.Attempt}
	if err := c.store.Moves().Change(ctx, c.queue, c.incoming(), installing); err != nil {
		return "", err
	}
	c.after(stepInstalling)
	c.attempt = begun.Attempt
	defer func() { c.attempt = 0 }()
	term, err := c.install(ctx)
	if err == nil {
		c.after(stepInstalled)
		var switched *controller.AdvanceMoveResult
		if switched, err = c.advance(ctx, controller.SwitchShard, c.attempt, term); err == nil {
			waiting = switched.Waiting
		}
	}
	if err == nil && waiting == "" {
		c.after(stepSwitched)
		return "", nil
	}
	// Writes resume now, and not only after the pause before the next round. That round repeats this if it fails.
	if failed := c.prepare(ctx); err == nil {
		err = failed
	}
	return waiting, err
}

// install makes the queue equal to its source, which the first call seals. It returns the source's term.
func (c *copier) install(ctx context.Context) (term int64, err error) {
	var got *recordsResponse
	for got == nil || got.Next < got.End {
		if got, err = c.copyRecords(ctx); err != nil {
			return 0, err
		}
	}
	if err := c.copyTimers(ctx, got); err != nil {
		return 0, err
	}
	if err := c.copyHidden(ctx, hiddenRequest{Prepared: true}); err != nil {
		return 0, err
	}
	c.after(stepDrained)
	for part, more := 0, true; more; part++ {
		state, err := callSource(ctx, c, c.state, &stateRequest{c.call(), part})
		if err == nil && len(state.Part) > 0 {
			err = c.store.Moves().InstallState(ctx, state.Part)
		}
		more = state.More
		if err != nil {
			return 0, err
		}
	}
	own, err := c.store.Queues().Summary(c.queue)
	switch {
	case err != nil:
		return 0, err
	case own.Start != got.Start || own.End != got.End || own.Stable != got.Stable:
		return 0, fmt.Errorf("%w: it has offsets %d to %d, stable below %d, instead of %d, %d and %d", errDiverged,
			own.Start, own.End, own.Stable, got.Start, got.End, got.Stable)
	case own.Delayed != got.Delayed && !c.timers.fromScratch:
		c.timers = timers{}
		return 0, fmt.Errorf("the copy has %d delayed batches instead of %d", own.Delayed, got.Delayed)
	}
	return got.Term, nil
}

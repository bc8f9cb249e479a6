package move

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// copier carries out one move into its leader's shard. The end of the incoming queue is its only durable progress.
type copier struct {
	*shardLeader
	queue    message.Queue
	topic    string
	move     uint64
	reason   image.MoveReason
	from     image.ShardID
	stop     context.CancelFunc
	progress placement.Progress // guarded by Service.mu

	attempt   uint64 // not 0 while the source is sealed
	writer    *rocketcore.MirrorWriter
	timers    timers
	compacted compactedBy
	warnings  loglimit.Limit
}

// compactedBy identifies the state of a replica's compaction.
type compactedBy struct {
	node  image.NodeID
	until message.Offset
}

const (
	// readBytes is the size of one read, unless the throttle asks for less.
	readBytes = 2 << 20
	// shortRound is the duration of a round of copying below which the rest is small enough for a handover.
	shortRound = 200 * time.Millisecond
	// maxRounds is the number of rounds that reach the source's end, after which a slow link gets its handover anyway.
	maxRounds = 8
	// waitInterval is the pause between two rounds while a move has to wait.
	waitInterval = time.Second
)

// errDiverged makes the copy start again.
var errDiverged = errors.New("the copy differs from the source")

func newCopier(l *shardLeader, img *image.Image, t *image.Topic, m *image.Move) *copier {
	at, _ := route.PartitionOf(img, t, m.Partition)
	return &copier{
		shardLeader: l, queue: message.Queue{Topic: message.TopicID(t.ID), Number: m.Partition}, topic: t.Name,
		move: m.ID, reason: m.Reason, from: at.Shard.ID, progress: placement.Progress{State: placement.Copying},
	}
}

// ended reports whether the move has switched or was cancelled.
func (c *copier) ended(img *image.Image) bool {
	m := moveOf(img, c.queue)
	return m == nil || m.ID != c.move
}

// waiting reports whether the copier only keeps up with its source. The caller holds mu.
func (c *copier) waiting() bool { return c.progress.State == placement.Waiting }

func (c *copier) report(state placement.MoveState, detail string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if state == placement.Waiting && !c.waiting() {
		c.wake.Notify() // its slot is free
	}
	c.progress.State, c.progress.Detail = state, detail
}

// run returns when the move has switched or was cancelled, or when ctx is done.
func (c *copier) run(ctx context.Context) {
	log := c.env.Log.With("topic", c.topic, "partition", c.queue.Number, "from", c.from, "to", c.shard)
	log.Info("partition move started", "reason", c.reason)
	for began := time.Now(); ctx.Err() == nil; sleep(ctx, retryDelay) {
		err := c.resume(ctx)
		img := c.env.Image()
		switch ended := c.ended(img); {
		case ended && c.holds(img, c.queue):
			c.completed.With(string(c.reason)).Inc()
			log.Info("partition moved", "took", time.Since(began))
			return
		case ended:
			if _, rejected := errors.AsType[*controller.Rejection](err); rejected {
				log = log.With("reason", err)
			}
			log.Info("partition move cancelled")
			return
		case ctx.Err() == nil:
			c.abandoned.Inc()
			c.report(placement.Copying, fmt.Sprint(err))
			if _, ok := c.warnings.Allow(time.Now()); ok {
				log.Info("partition move interrupted; resuming", "err", err)
			}
		}
	}
}

// resume copies from the queue's end, and hands over once it has caught up.
func (c *copier) resume(ctx context.Context) (err error) {
	if err := c.prepare(ctx); err != nil {
		return err
	}
	defer func() {
		if errors.Is(err, errDiverged) { // the next round creates the queue again
			err = errors.Join(err, c.discard(ctx))
		}
	}()
	for rounds := 0; ; {
		began := time.Now()
		got, err := c.copyRecords(ctx)
		if err != nil {
			return err
		}
		if got.Next < got.End {
			continue
		}
		if err := c.copyTimers(ctx, got); err != nil {
			return err
		}
		c.after(stepCopied)
		rounds++
		if time.Since(began) > shortRound && rounds < maxRounds {
			continue
		}
		waiting, err := c.handOver(ctx)
		if err != nil || waiting == "" {
			return err
		}
		c.report(placement.Waiting, waiting)
		if !sleep(ctx, waitInterval) {
			return ctx.Err()
		}
	}
}

func (c *copier) incoming() rocketcore.QueueMove {
	return rocketcore.QueueMove{Phase: rocketcore.Incoming, Move: c.move}
}

// prepare brings the queue into the state Incoming, and ends any handover of an earlier round or leader.
func (c *copier) prepare(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := c.store.Moves().Settle(ctx); err != nil {
		return err
	}
	switch state := c.store.Moves().Of(c.queue); {
	case state == c.incoming():
	case state.Phase == rocketcore.Installing && state.Move == c.move:
		err = c.uninstall(ctx, state)
	case state.Phase == rocketcore.NotMoving || state.Phase == rocketcore.Departed:
		c.timers = timers{}
		err = c.store.Moves().Change(ctx, c.queue, state, c.incoming())
	default:
		return errors.New("the target shard is still completing an earlier move of the partition")
	}
	if err == nil {
		c.after(stepOpened)
		c.writer, err = c.store.Mirrors().Writer(c.queue, c.move)
	}
	return err
}

// uninstall drops the state of a handover, after making sure that its switch cannot arrive late.
func (c *copier) uninstall(ctx context.Context, state rocketcore.QueueMove) error {
	if _, err := c.advance(ctx, controller.AbandonHandover, state.Attempt, 0); err != nil &&
		!errors.Is(err, controller.ErrStalePlan) {
		return err
	}
	if c.ended(c.env.Image()) {
		return errors.New("the move has ended")
	}
	return c.store.Moves().Change(ctx, c.queue, state, c.incoming())
}

// discard deletes the copy.
func (c *copier) discard(ctx context.Context) error {
	if err := c.prepare(ctx); err != nil {
		return err
	}
	return c.store.Moves().Change(ctx, c.queue, c.incoming(),
		rocketcore.QueueMove{Phase: rocketcore.Departed, Move: c.move})
}

func (c *copier) call() call {
	return call{Queue: c.queue, Metadata: c.env.Image().Version(), Move: c.move, Attempt: c.attempt}
}

// callSource calls the leader of the source shard.
func callSource[Request, Response any](
	ctx context.Context, c *copier, m *rpc.Method[Request, Response], r *Request,
) (Response, error) {
	timeout := callTimeout
	if c.attempt != 0 {
		timeout = sealTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return m.Call(ctx, c.from, r)
}

// copyRecords copies the next records, and follows the source's start offset.
func (c *copier) copyRecords(ctx context.Context) (*recordsResponse, error) {
	size, w := readBytes, c.writer
	if c.attempt == 0 {
		size = int(min(max(c.env.Options().MoveBytesPerSecond/8, 1), readBytes))
	}
	if err := c.awaitThrottle(ctx); err != nil {
		return nil, err
	}
	own, err := c.store.Queues().Summary(c.queue)
	if err != nil {
		return nil, err
	}
	got, err := callSource(ctx, c, c.records, &recordsRequest{
		call: c.call(), From: w.End(), Bytes: size, Recalls: c.timers.applied, Adopt: own.Local == 0 && c.attempt == 0,
	})
	if err != nil {
		return nil, err
	}
	// Compaction may have removed the tombstone or the transaction marker of a record that is already copied.
	by := compactedBy{got.Node, got.Compacted}
	truncated := w.End() > got.End
	overtaken := own.Written > 0 && w.End() < got.Compacted && by != c.compacted
	if truncated || overtaken {
		return nil, fmt.Errorf("%w, which was compacted or truncated", errDiverged)
	}
	c.compacted = by
	if len(got.Ranges) > 0 {
		return &got, c.adopt(ctx, &got)
	}
	if w.End() < got.Start { // retention has overtaken the copy, or it has just begun
		first := got.Start
		if len(got.batches) > 0 {
			first = min(first, got.batches[0].Base)
		}
		w.Restart(first)
		c.timers = timers{}
	}
	for i := range got.batches {
		w.Append(got.batches[i])
	}
	w.SkipTo(got.Next)
	if err := w.Wait(ctx); err != nil {
		return nil, err
	}
	if own.Start < got.Start {
		if _, err := c.store.Queues().Trim(ctx, c.queue, got.Start); err != nil {
			return nil, err
		}
	}
	c.account(got.bytes())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.progress.Bytes, c.progress.Lag = got.Bytes, int64(max(got.End-got.Next, 0))
	c.progress.Copied = min(own.Bytes+int64(got.bytes()), got.Bytes)
	if c.progress.Lag == 0 {
		c.progress.Copied = got.Bytes
	}
	if c.progress.State == placement.Copying {
		c.progress.Detail = ""
	}
	return &got, nil
}

// account charges copied bytes to the throttle, which all moves into the shard share.
func (c *copier) account(bytes int) {
	c.copied.Add(float64(bytes))
	cost := time.Duration(float64(bytes) / float64(c.env.Options().MoveBytesPerSecond) * float64(time.Second))
	c.mu.Lock()
	defer c.mu.Unlock()
	if earliest := time.Now().Add(-shortRound); c.nextRead.Before(earliest) { // copying takes time too
		c.nextRead = earliest
	}
	c.nextRead, c.chargedAt = c.nextRead.Add(cost), c.env.Options().MoveBytesPerSecond
}

// awaitThrottle waits for the throttle, except in a handover. A higher rate takes effect within a second.
func (c *copier) awaitThrottle(ctx context.Context) error {
	for c.attempt == 0 {
		c.mu.Lock()
		if c.chargedAt < c.env.Options().MoveBytesPerSecond {
			c.nextRead = time.Time{}
		}
		left := time.Until(c.nextRead)
		c.mu.Unlock()
		if left <= 0 || !sleep(ctx, min(left, time.Second)) {
			break
		}
	}
	return ctx.Err()
}

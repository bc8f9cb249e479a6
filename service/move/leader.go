package move

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/leader"
	"github.com/duolog/duolog/service/route"
)

const (
	// maxCopiers is the number of moves that a shard receives at a time.
	maxCopiers = 4
	// sealTimeout is how long a sealed source waits for the target's next call before it abandons the handover.
	sealTimeout = 2 * time.Second
)

// shardLeader is the leadership of a shard in one term.
type shardLeader struct {
	*Service
	shard image.ShardID
	store *rocketcore.Store
	wake  notify.Signal

	copiers   map[message.Queue]*copier // guarded by Service.mu
	seals     map[message.Queue]*seal   // guarded by Service.mu
	nextRead  time.Time                 // guarded by Service.mu; when the throttle allows the next copy
	chargedAt int64                     // guarded by Service.mu; the rate by which nextRead was computed

	copying sync.WaitGroup
	checked *image.Image // against which the tombstones were last checked
}

// Lead is the [leader.Task] that carries out the moves into and out of a shard.
func (s *Service) Lead(ctx context.Context, term leader.Term) {
	shard, store := term.Shard, term.Store
	l := &shardLeader{
		Service: s, shard: shard, store: store, wake: notify.NewSignal(),
		copiers: map[message.Queue]*copier{}, seals: map[message.Queue]*seal{},
	}
	s.mu.Lock()
	s.leaders[shard] = l
	s.mu.Unlock()
	defer func() {
		l.copying.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.leaders[shard] == l {
			delete(s.leaders, shard)
		}
	}()
	for ctx.Err() == nil {
		moved := store.Moves().Changed()
		img := s.env.Image()
		changed := s.env.Changed(img.Version())
		again, err := l.reconcile(ctx, img)
		if err != nil && ctx.Err() == nil {
			s.env.Log.Debug("failed to advance partition moves; retrying", "shard", shard, "err", err)
			again = retryDelay
		}
		var timeout <-chan time.Time
		if again > 0 {
			timeout = time.After(again)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-moved:
		case <-l.wake:
		case <-timeout:
		}
	}
}

// reconcile takes the next steps. It returns when to call it again even without a change, or 0.
func (l *shardLeader) reconcile(ctx context.Context, img *image.Image) (again time.Duration, err error) {
	l.startCopiers(ctx, img)
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	moving, _ := l.store.Moves().Active()
	errs := make([]error, len(moving))
	var resolving sync.WaitGroup
	for i, q := range slices.SortedFunc(maps.Keys(moving), message.Queue.Compare) {
		if moving[q].Phase == rocketcore.Sealed {
			again = sealTimeout / 4
		}
		resolving.Go(func() { errs[i] = l.resolve(ctx, img, q, moving[q]) })
	}
	resolving.Wait()
	l.forgetSeals()
	expiry, err := l.expireDepartures(ctx, img)
	return cmp.Or(again, expiry), errors.Join(errors.Join(errs...), err, l.checkTombstones(ctx, img))
}

// moveOf returns the move of a queue, or nil.
func moveOf(img *image.Image, q message.Queue) *image.Move {
	if t, ok := img.TopicByID(image.UUID(q.Topic)); ok {
		m, _ := t.MoveOf(q.Number)
		return m
	}
	return nil
}

func (l *shardLeader) holds(img *image.Image, q message.Queue) bool {
	at, ok := route.Locate(img, q)
	return ok && at.Shard.ID == l.shard
}

// resolve ends a queue's part in a move that has switched, or can no longer do so. The metadata must be at least as new
// as the queue's state: once a move or an attempt is over, it stays over.
func (l *shardLeader) resolve(
	ctx context.Context, img *image.Image, q message.Queue, state rocketcore.QueueMove,
) error {
	if t, ok := img.TopicByID(image.UUID(q.Topic)); !ok || t.MoveEpoch < max(state.Move, state.Attempt) {
		if err := l.env.Barrier(ctx); err != nil {
			return err
		}
		img = l.env.Image()
	}
	m, sealed := moveOf(img, q), state.Phase == rocketcore.Sealed
	switch {
	case sealed && m != nil && m.Attempt == state.Attempt:
		return l.watchSeal(ctx, q, state)
	case !sealed && m != nil && m.ID == state.Move:
		return nil // its copier is at work
	case l.holds(img, q):
		defer l.after(stepResumed)
		return l.store.Moves().Change(ctx, q, state, rocketcore.QueueMove{})
	case !sealed:
		return l.store.Moves().Change(ctx, q, state, rocketcore.QueueMove{Phase: rocketcore.Departed, Move: state.Move})
	}
	attached, err := l.attached(ctx, q)
	if err != nil {
		return err
	}
	defer l.after(stepDeparted)
	if l.Departed != nil {
		defer l.Departed()
	}
	return l.store.Moves().Depart(ctx, q, state, attached.Leaving)
}

// attached returns the coordinator records that move with a sealed queue.
func (l *shardLeader) attached(ctx context.Context, q message.Queue) (*records.Move, error) {
	if err := l.Writers.drain(ctx, l.store); err != nil {
		return nil, err
	}
	return records.Attached(l.store.Records().Each, q)
}

// watchSeal abandons a handover whose target has gone silent, so that writes resume.
func (l *shardLeader) watchSeal(ctx context.Context, q message.Queue, state rocketcore.QueueMove) error {
	l.mu.Lock()
	idle := time.Since(l.sealOf(q, state.Attempt).lastCall)
	l.mu.Unlock()
	if idle < sealTimeout {
		return nil
	}
	l.env.Log.Warn("abandoning partition handover: the target does not respond", "queue", q, "shard", l.shard)
	_, err := l.env.Propose(ctx, &controller.AdvanceMove{
		Topic: image.UUID(q.Topic), Partition: q.Number, Move: state.Move, Attempt: state.Attempt,
		Step: controller.AbandonHandover,
	})
	return err
}

// startCopiers starts the moves into the shard that have a free slot, and stops those that have ended.
func (l *shardLeader) startCopiers(ctx context.Context, img *image.Image) {
	l.mu.Lock()
	defer l.mu.Unlock()
	busy := 0
	for q, c := range l.copiers {
		if c.ended(img) && !l.holds(img, q) { // otherwise it is completing
			c.stop()
		}
		if !c.waiting() {
			busy++
		}
	}
	for t := range img.TopicsWithMoves() {
		for _, m := range slices.Backward(t.Moves) { // below feature level 14, a broker's last queue goes first
			q := message.Queue{Topic: message.TopicID(t.ID), Number: m.Partition}
			if m.To != l.shard || l.copiers[q] != nil || busy >= maxCopiers {
				continue
			}
			c := newCopier(l, img, t, &m)
			running, stop := context.WithCancel(ctx)
			l.copiers[q] = c
			c.stop = stop
			busy++
			l.copying.Go(func() {
				defer l.wake.Notify()
				defer stop()
				c.run(running)
				l.mu.Lock()
				defer l.mu.Unlock()
				delete(l.copiers, q)
			})
		}
	}
}

// expireDepartures removes the expired records of moves into the shard, and returns the time until the next is due.
func (l *shardLeader) expireDepartures(ctx context.Context, img *image.Image) (next time.Duration, err error) {
	for t := range img.TopicsWithMoves() {
		for _, d := range t.Departures {
			if d.To != l.shard && !(l.shard == 0 && img.Retired(d.To)) {
				continue
			}
			// The clocks of the shard and the metadata differ, so the command may come early and is then repeated.
			left := time.Duration(d.Time+image.RouteLifetime-l.store.Now()) * time.Millisecond
			if left <= 0 {
				_, err = l.env.Propose(ctx, &controller.ExpireDepartures{})
				return time.Second, err
			}
			next = min(cmp.Or(next, left), left)
		}
	}
	return next, nil
}

// checkTombstones removes those of deleted topics. A mirror may create a topic again with the same id, so the same
// holds for a queue that belongs to the shard.
func (l *shardLeader) checkTombstones(ctx context.Context, img *image.Image) error {
	needed := l.checked == nil
	if !needed {
		for before, after := range img.TopicChanges(l.checked) {
			deleted := after == nil
			recreated := !deleted && before != nil && before.Created != after.Created
			needed = needed || deleted || recreated
		}
	}
	obsolete := func(img *image.Image, q message.Queue) bool {
		_, exists := route.Locate(img, q)
		return !exists || l.holds(img, q)
	}
	if needed {
		tombstones := l.store.Moves().Tombstones()
		maps.DeleteFunc(tombstones, func(q message.Queue, _ rocketcore.QueueMove) bool { return !obsolete(img, q) })
		if len(tombstones) > 0 {
			if err := l.env.Barrier(ctx); err != nil {
				return err
			}
		}
		for _, q := range slices.SortedFunc(maps.Keys(tombstones), message.Queue.Compare) {
			if !obsolete(l.env.Image(), q) {
				continue
			}
			if err := l.store.Moves().Change(ctx, q, tombstones[q], rocketcore.QueueMove{}); err != nil {
				return err
			}
		}
	}
	l.checked = img
	return nil
}

package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// HalfMessages holds the transactional messages of RocketMQ producers until they are decided.
type HalfMessages struct {
	machine   *machine
	log       *commitLog
	admission *admission
	reads     *read.Reader
	stats     *Stats
	limits    *atomic.Pointer[Limits]
}

// HalfMessages returns the shard's transactional messages.
func (s *Store) HalfMessages() *HalfMessages { return s.halfMessages }

// Preparation is a request to store a transactional (half) message: an append that stays invisible until Decide
// resolves it.
type Preparation struct {
	Append
	// Group is the producer group that decides the message and receives status checks.
	Group string
	// Immunity is the delay before the first status check.
	Immunity time.Duration
}

// PreparedMessage is a transactional message that waits for its producer's decision.
type PreparedMessage struct {
	Position message.Position // of its first record
	state.PreparedMessage
}

// Prepare proposes a transactional message to the log. It behaves like Store.Append, and can also fail with
// ErrTooManyPrepared. The message is stored once and is invisible to readers of its queue. The result of Wait has no
// BaseOffset, but has the message's number and the position to pass to Decide. A batch of an idempotent producer, or
// one with a due time, cannot be a transactional message.
func (hs *HalfMessages) Prepare(p Preparation) *Pending {
	fail := func(err error) *Pending { return &Pending{queue: p.Queue, err: err} }
	if p.Parts != nil || p.Due != 0 {
		return fail(fmt.Errorf("a transactional message cannot have a due time: %w", ErrInvalidBatch))
	}
	if len(p.Group) > state.MaxGroup {
		return fail(fmt.Errorf("producer group name of %d bytes: %w", len(p.Group), ErrTooLarge))
	}
	part := [1]Part{{Batch: p.Batch, Attributes: p.Attributes, TagHash: p.TagHash, HasTagHash: p.HasTagHash}}
	if _, err := hs.admission.checkAppend(&Append{}, part[:], state.PrepareBytes(p.Group)); err != nil {
		return fail(err)
	}
	if p.Batch.ProducerID() >= 0 {
		return fail(fmt.Errorf("idempotent producer %d cannot send a transactional message: %w", p.Batch.ProducerID(),
			ErrInvalidBatch))
	}
	c := state.Propose(&state.Prepare{
		Group: p.Group, Immunity: max(p.Immunity, 0).Milliseconds(), Limit: uint32(hs.limit(p.Group)),
		Append: p.command(&part[0]),
	})
	return hs.stats.pending(hs.log.propose(c), p.Queue)
}

// limit returns the number of undecided messages in the shard at which a producer group is rejected. The last
// tenth is reserved for groups with at most 1% of the limit, so a producer that stops deciding does not block others.
func (hs *HalfMessages) limit(group string) int {
	limit := hs.limits.Load().MaxPrepared
	hs.machine.mu.RLock()
	defer hs.machine.mu.RUnlock()
	if hs.machine.state.Prepared.LenOf(group) > limit/100 {
		return limit - limit/10
	}
	return limit
}

// Get returns an undecided transactional message. Errors: a *DecidedError if a decision is recorded, otherwise
// ErrNotPrepared.
func (hs *HalfMessages) Get(at message.Position) (PreparedMessage, error) {
	hs.machine.mu.RLock()
	defer hs.machine.mu.RUnlock()
	if h, ok := hs.machine.state.Prepared.Get(at); ok {
		return PreparedMessage{at, h}, nil
	}
	if o := hs.machine.state.Prepared.Outcome(at); o != state.Undecided {
		return PreparedMessage{}, &DecidedError{Position: at, Outcome: o}
	}
	return PreparedMessage{}, fmt.Errorf("position %s: %w", at, ErrNotPrepared)
}

// List lists up to limit undecided transactional messages after a position, in order. Position 0 lists from
// the beginning.
func (hs *HalfMessages) List(after message.Position, limit int) []PreparedMessage {
	hs.machine.mu.RLock()
	defer hs.machine.mu.RUnlock()
	var out []PreparedMessage
	for at, h := range hs.machine.state.Prepared.All() {
		if at > after {
			if len(out) == limit {
				break
			}
			out = append(out, PreparedMessage{at, h})
		}
	}
	return out
}

// Count returns the number of undecided transactional messages.
func (hs *HalfMessages) Count() int {
	hs.machine.mu.RLock()
	defer hs.machine.mu.RUnlock()
	return hs.machine.state.Prepared.Len()
}

// Read reads the batch of an undecided transactional message. Its BaseOffset is -1.
func (hs *HalfMessages) Read(ctx context.Context, h PreparedMessage) (Found, error) {
	return hs.reads.ReadPrepared(ctx, h.Position, h.PreparedMessage)
}

// checksPerCommand limits the number of transactional messages in one command.
const checksPerCommand = 1024

// DueChecks lists up to limit transactional messages whose status check is due; interval is the time between checks.
// age is the age of the oldest undecided message, or 0 if there is none. It scans all undecided messages.
func (hs *HalfMessages) DueChecks(interval time.Duration, limit int) (due []PreparedMessage, age time.Duration) {
	now := hs.log.now()
	hs.machine.mu.RLock()
	defer hs.machine.mu.RUnlock()
	positions, oldest := hs.machine.state.Prepared.Due(now, interval.Milliseconds(), limit)
	for _, at := range positions {
		if h, _ := hs.machine.state.Prepared.Get(at); hs.machine.state.Moves.Of(h.Key).Phase == NotMoving {
			due = append(due, PreparedMessage{at, h})
		}
	}
	if oldest > 0 {
		age = time.Duration(max(now-oldest, 0)) * time.Millisecond
	}
	return due, age
}

// Check increments the check count of transactional messages in the log, so that the count survives restarts
// and leader changes. It returns the messages for which the caller should send a status check; the others were decided
// in the meantime.
func (hs *HalfMessages) Check(ctx context.Context, messages []PreparedMessage) ([]PreparedMessage, error) {
	var toCheck []PreparedMessage
	for part := range slices.Chunk(messages, checksPerCommand) {
		at := make([]message.Position, len(part))
		for i := range part {
			at[i] = part[i].Position
		}
		counts, err := runFor[[]int](ctx, hs.log, &state.CheckPrepared{Positions: at})
		if err != nil {
			return toCheck, fmt.Errorf("check %d transactional messages: %w", len(part), err)
		}
		for i, n := range counts {
			if n > 0 {
				h := part[i]
				h.Checks = n
				toCheck = append(toCheck, h)
			}
		}
	}
	return toCheck, nil
}

// Decide resolves a transactional message permanently. A commit appends it to its queue, and a discard appends it to
// the queue to; the resulting offset is not returned. Repeating the same decision returns nil.
//
// Errors: a *DecidedError if the message has a different decision; ErrNotPrepared if the position has neither an
// undecided message nor a recorded decision; ErrUnknownQueue for a discard to a queue that this shard does not hold;
// the log's errors.
func (hs *HalfMessages) Decide(ctx context.Context, at message.Position, o Outcome, to message.Queue) error {
	h, err := hs.Get(at)
	if errors.Is(err, ErrNotPrepared) { // a new leader may not have applied it yet
		if err := hs.log.barrier(ctx); err != nil {
			return err
		}
		h, err = hs.Get(at)
	}
	if err != nil {
		return sameDecision(err, o)
	}
	d := state.Decide{Outcome: o, Queues: []state.QueueID{{Key: h.Key, ID: h.Queue}}}
	if o == OutcomeDiscard {
		v, err := hs.machine.View(to)
		if err != nil {
			return err
		}
		d.Queues[0] = state.QueueID{Key: to, ID: v.ID}
	}
	d.Batches = []state.HiddenBatch{{
		Due: state.PreparedDue, At: uint64(at), Count: h.Count, Size: h.Size, Tag: h.Tag, HasTag: h.HasTag,
	}}
	verdicts, err := runFor[state.Decisions](ctx, hs.log, &d)
	if err != nil {
		return fmt.Errorf("%s the transactional message at %s: %w", o, at, err)
	}
	return sameDecision(verdicts[0], o)
}

// sameDecision returns nil if err reports that the wanted outcome was already decided, and err otherwise.
func sameDecision(err error, wanted Outcome) error {
	var before *DecidedError
	if errors.As(err, &before) && before.Outcome == wanted {
		return nil
	}
	return err
}

// Outcome is the decision about a transactional message.
type Outcome = state.Outcome

// Outcomes.
const (
	OutcomeCommit   = state.OutcomeCommit   // delivered to its queue
	OutcomeRollback = state.OutcomeRollback // dropped
	OutcomeDiscard  = state.OutcomeDiscard  // delivered to a queue for undecided messages
)

// InQueue lists a queue's undecided transactional messages in the order in which they were stored.
func (hs *HalfMessages) InQueue(q message.Queue) (list []PreparedMessage) {
	hs.machine.mu.RLock()
	defer hs.machine.mu.RUnlock()
	for at, h := range hs.machine.state.Prepared.All() {
		if h.Key == q {
			list = append(list, PreparedMessage{at, h})
		}
	}
	return list
}

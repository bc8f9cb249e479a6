package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Preparation is a transactional message to be stored: an append that nobody sees until Decide says what becomes of it.
type Preparation struct {
	Append
	// Group is that of the producers that may decide and can be asked.
	Group string
	// Immunity is how long nobody is asked.
	Immunity time.Duration
}

// PreparedMessage is a transactional message that waits for its producer's decision.
type PreparedMessage struct {
	Position message.Position // of its first record
	state.PreparedMessage
}

// Prepare hands a transactional message to the log, like Append, with Append's errors and ErrTooManyPrepared. It is stored once, and no
// reader of its queue sees it; what Wait returns has no BaseOffset, but the position by which it is decided about, and its
// number. A batch of an idempotent producer, or one with a due time, can't be a transactional message.
func (s *Store) Prepare(p Preparation) *Pending {
	fail := func(err error) *Pending { return &Pending{queue: p.Queue, err: err} }
	if p.Parts != nil || p.Due != 0 {
		return fail(fmt.Errorf("a transactional message with a due time: %w", ErrInvalidBatch))
	}
	if len(p.Group) > state.MaxGroup {
		return fail(fmt.Errorf("a producer group with a name of %d bytes: %w", len(p.Group), ErrTooLarge))
	}
	part := [1]Part{{Batch: p.Batch, Attributes: p.Attributes, TagHash: p.TagHash, HasTagHash: p.HasTagHash}}
	if _, err := s.checkAppend(&Append{}, part[:], state.PrepareBytes(p.Group)); err != nil {
		return fail(err)
	}
	if p.Batch.ProducerID() >= 0 {
		return fail(fmt.Errorf("a transactional message of the idempotent producer %d: %w", p.Batch.ProducerID(), ErrInvalidBatch))
	}
	c := state.Propose(&state.Prepare{
		Group: p.Group, Immunity: max(p.Immunity, 0).Milliseconds(), Limit: uint32(s.limits.Load().MaxPrepared), Append: p.command(&part[0]),
	})
	return s.pending(s.propose(c), p.Queue)
}

// Prepared finds a transactional message that waits. Errors: a *DecidedError if it is remembered what became of it, else
// ErrNotPrepared.
func (s *Store) Prepared(at message.Position) (PreparedMessage, error) {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	if h, ok := s.machine.state.Prepared.Get(at); ok {
		return PreparedMessage{at, h}, nil
	}
	if o := s.machine.state.Prepared.Outcome(at); o != state.Undecided {
		return PreparedMessage{}, &DecidedError{Position: at, Outcome: o}
	}
	return PreparedMessage{}, fmt.Errorf("position %s: %w", at, ErrNotPrepared)
}

// PreparedMessages lists up to limit transactional messages that were stored behind a position, in order; 0 lists from the beginning.
func (s *Store) PreparedMessages(after message.Position, limit int) []PreparedMessage {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	var out []PreparedMessage
	for at, h := range s.machine.state.Prepared.All() {
		if at > after {
			if len(out) == limit {
				break
			}
			out = append(out, PreparedMessage{at, h})
		}
	}
	return out
}

// PreparedCount is how many transactional messages wait.
func (s *Store) PreparedCount() int {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return s.machine.state.Prepared.Len()
}

// ReadPrepared reads the batch of a transactional message that waits. Its BaseOffset is -1.
func (s *Store) ReadPrepared(h PreparedMessage) (Found, error) {
	v, err := s.machine.view(h.Key)
	if err == nil && v.id != h.Queue {
		err = fmt.Errorf("queue %s: %w", h.Key, ErrUnknownQueue)
	}
	if err != nil {
		return Found{}, err
	}
	leaf, ok := s.machine.index.LeafAt(h.Position.Index())
	if !ok {
		return Found{}, fmt.Errorf("the segment of the transactional message at %s: %w", h.Position, ErrCorrupt)
	}
	p := place{leaf: leaf, Entry: index.Entry{
		Base: -1, Count: int(h.Count), Size: int(h.Size), Index: h.Position.Index(), Ordinal: h.Position.Ordinal(), MaxTime: h.Prepared,
		Tag: h.Tag, HasTag: h.HasTag,
	}}
	if err := s.resolveHidden(&p, state.HiddenKey{Due: state.PreparedDue, At: uint64(h.Position)}); err != nil {
		return Found{}, fmt.Errorf("the transactional message at %s: %w", h.Position, err)
	}
	l := loader{store: s, view: &v}
	out, err := l.loadTogether([]place{p}, nil)
	if err != nil {
		return Found{}, err
	}
	return out[0], nil
}

// checksPerCommand keeps commands about many transactional messages small.
const checksPerCommand = 1024

// DueChecks lists up to limit transactional messages about which somebody is to be asked now; interval is the time between two
// questions. Age is how long the first of all that wait has been waiting, 0 if none does. It looks at all of them.
func (s *Store) DueChecks(interval time.Duration, limit int) (due []PreparedMessage, age time.Duration) {
	now := s.Now()
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	positions, oldest := s.machine.state.Prepared.Due(now, interval.Milliseconds(), limit)
	for _, at := range positions {
		h, _ := s.machine.state.Prepared.Get(at)
		due = append(due, PreparedMessage{at, h})
	}
	if oldest > 0 {
		age = time.Duration(max(now-oldest, 0)) * time.Millisecond
	}
	return due, age
}

// CheckPrepared counts a check of each of some transactional messages, so that their number holds over restarts and changes of leader.
// When it returns, somebody may be asked about those that it returns: the others were decided in between.
func (s *Store) CheckPrepared(ctx context.Context, messages []PreparedMessage) ([]PreparedMessage, error) {
	var asked []PreparedMessage
	for part := range slices.Chunk(messages, checksPerCommand) {
		at := make([]message.Position, len(part))
		for i := range part {
			at[i] = part[i].Position
		}
		result, err := s.run(ctx, &state.CheckPrepared{Positions: at})
		if err != nil {
			return asked, fmt.Errorf("check %d transactional messages: %w", len(part), err)
		}
		counts, ok := result.([]int)
		if !ok || len(counts) != len(part) {
			return asked, fmt.Errorf("result %T: %w", result, ErrFailed)
		}
		for i, n := range counts {
			if n > 0 {
				h := part[i]
				h.Checks = n
				asked = append(asked, h)
			}
		}
	}
	return asked, nil
}

// Decide says what becomes of a transactional message, once and for all. A commit makes it visible at the end of its queue, a discard
// at the end of another one, whose bounds of this moment are all that is known of its offset here. It returns nil if the same
// was decided before.
//
// Errors: a *DecidedError if something else was decided before; ErrNotPrepared if no transactional message waits at the position
// and none is remembered there; ErrUnknownQueue for a discard to a queue that this shard does not hold; those of the log.
func (s *Store) Decide(ctx context.Context, at message.Position, o Outcome, to message.Queue) error {
	h, err := s.Prepared(at)
	if errors.Is(err, ErrNotPrepared) { // a new leader may not have applied it yet
		if err := s.Barrier(ctx); err != nil {
			return err
		}
		h, err = s.Prepared(at)
	}
	if err != nil {
		return sameDecision(err, o)
	}
	d := state.Decide{Outcome: o, Queues: []state.QueueID{{Key: h.Key, ID: h.Queue}}}
	if o == OutcomeDiscard {
		v, err := s.machine.view(to)
		if err != nil {
			return err
		}
		d.Queues[0] = state.QueueID{Key: to, ID: v.id}
	}
	d.Batches = []state.HiddenBatch{{
		Due: state.PreparedDue, At: uint64(at), Count: h.Count, Size: h.Size, Tag: h.Tag, HasTag: h.HasTag,
	}}
	result, err := s.run(ctx, &d)
	if err != nil {
		return fmt.Errorf("%s the transactional message at %s: %w", o, at, err)
	}
	verdicts, ok := result.(state.Decisions)
	if !ok || len(verdicts) != 1 {
		return fmt.Errorf("result %T: %w", result, ErrFailed)
	}
	return sameDecision(verdicts[0], o)
}

// sameDecision is nil for the news that what is wanted was decided before.
func sameDecision(err error, wanted Outcome) error {
	var before *DecidedError
	if errors.As(err, &before) && before.Outcome == wanted {
		return nil
	}
	return err
}

// Outcome is what becomes of a transactional message.
type Outcome = state.Outcome

// Outcomes.
const (
	OutcomeCommit   = state.OutcomeCommit   // delivered to its queue
	OutcomeRollback = state.OutcomeRollback // forgotten
	OutcomeDiscard  = state.OutcomeDiscard  // delivered to a queue for what nobody decided about
)

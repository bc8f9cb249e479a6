package state

import (
	"math"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// Decide resolves transactional messages. A delivered message goes to the queue that its batch names: its own, or the
// queue for discarded messages. The result is a Decisions.
type Decide struct {
	Outcome Outcome
	Queues  []QueueID
	Batches []HiddenBatch // with PreparedDue
}

// Outcome is the decision about a transactional message.
type Outcome uint8

// Outcomes. Their values are stored in commands and checkpoints.
const (
	Undecided       Outcome = iota
	OutcomeCommit           // delivered to its queue
	OutcomeRollback         // dropped
	OutcomeDiscard          // delivered to a queue for undecided messages

	outcomes
)

// known reports whether o is a valid decision.
func (o Outcome) known() bool { return o > Undecided && o < outcomes }

// Delivers reports whether the outcome makes the message visible in a queue.
func (o Outcome) Delivers() bool { return o == OutcomeCommit || o == OutcomeDiscard }

// String names an outcome as users see it.
func (o Outcome) String() string {
	if o.known() {
		return [...]string{OutcomeCommit: "commit", OutcomeRollback: "rollback", OutcomeDiscard: "discard"}[o]
	}
	return "undecided"
}

// Decisions has for each transactional message nil, a *DecidedError, or another error.
type Decisions []error

// Kind returns the command's kind.
func (*Decide) Kind() uint8 { return KindDecide }

func (c *Decide) records() int { return countHidden(c.Batches) }

// fields accepts unknown outcomes; apply rejects them.
func (c *Decide) fields(f *fields.Codec) {
	var padding [3]byte // the outcome takes four bytes
	fields.Int8(f, &c.Outcome)
	f.Raw(padding[:])
	f.Require(padding == [3]byte{})
	hiddenFields(f, &c.Queues, &c.Batches)
	for i := range c.Batches {
		f.Require(c.Batches[i].Due == PreparedDue && c.Batches[i].At <= math.MaxInt64)
	}
}

func (c *Decide) stores(r *entryReader) error {
	if !c.Outcome.Delivers() {
		return nil
	}
	return r.deliver(c.Queues, c.Batches)
}

func (c *Decide) apply(s *applyContext) any {
	if !c.Outcome.known() {
		return ErrUndecodable
	}
	if err := c.stores(&s.entryReader); err != nil {
		return err
	}
	out := make(Decisions, len(c.Batches))
	for i := range c.Batches {
		out[i] = c.decide(s, i)
	}
	return out
}

func (c *Decide) decide(s *applyContext, i int) error {
	t := &c.Batches[i]
	to, at := c.Queues[t.Queue], message.Position(t.At)
	deliver := func(allowed bool) {
		if c.Outcome.Delivers() {
			s.deliver(&s.batches[i], allowed)
		}
	}
	q := s.Queues.Get(to.Key)
	if q == nil || q.ID != to.ID {
		deliver(false)
		if _, waits := s.Prepared.Get(at); waits {
			return ErrUnknownQueue
		}
		return s.Prepared.verdict(at)
	}
	err := s.writable(to.Key)
	if h, waits := s.Prepared.Get(at); waits && err == nil {
		err = s.settled(h.Key) // a discard names another queue
	}
	if err != nil {
		deliver(false)
		return err
	}
	fresh := s.Prepared.decide(at, c.Outcome)
	deliver(fresh)
	if !fresh {
		return s.Prepared.verdict(at)
	}
	s.mix(t.At, uint64(c.Outcome), q.ID)
	s.effects.Decided[c.Outcome]++
	if !c.Outcome.Delivers() {
		s.effects.Freed += int64(t.Size)
		s.effects.MayReclaim = true // its segment may have become free
	}
	return nil
}

func (c *Decide) describe(d *Description, _ []byte, _ bool) {
	d.add("outcome", c.Outcome.String())
	d.hidden(c.Queues, c.Batches)
}

package txn

import (
	"math"
	"time"
)

// Ending is what an EndTxn request asks for.
type Ending struct {
	ID       string
	Producer Producer
	Commit   bool
	// Bumps says that the client takes a new epoch with each transaction (version 2 of transactions, KIP-890).
	Bumps bool
	Fresh int64 // as in Init
}

// End decides about a producer's transaction. It returns the producer for the next one.
func (m *Machine) End(now time.Time, r *Ending) (Producer, Effects, error) {
	t := m.all[r.ID]
	if t != nil && m.opts.InjectedFaults.EndAnyEpoch {
		r.Producer = t.producer
	}
	if !r.Bumps {
		e, err := m.endOld(now, r)
		return NoProducer, e, err
	}
	switch {
	case r.ID == "":
		return NoProducer, Effects{}, ErrNoID
	case t == nil:
		return NoProducer, Effects{}, ErrUnknownProducer
	}
	// A client that has not heard the answer comes once more with the epoch before. If the last transaction has left the epoch as it was, it
	// was another client's, who has fenced this one.
	overflown := t.bumped && t.previous == r.Producer.ID && r.Producer.Epoch == math.MaxInt16-1 && t.producer.Epoch == 0
	again := overflown || t.bumped && t.producer.Epoch == r.Producer.Epoch+1
	current := t.producer.Epoch == r.Producer.Epoch
	err := error(nil)
	switch {
	case t.producer.ID != r.Producer.ID && !overflown:
		err = ErrUnknownProducer
	case t.state.ending() && current:
		err = ErrConcurrent // it is about the next transaction
	case (t.state == Ongoing || t.state == Empty) && !current, !again && !current:
		err = ErrFenced
	case again && r.Commit && (t.state == PrepareAbort || t.state == CompleteAbort):
		// The coordinator has aborted it, after its time-out or for another client. Kafka Streams goes on after this error, and dies of
		// ErrInvalidState (KAFKA-20785).
		err = ErrFenced
	case t.state.ending() && r.Commit == (t.state == PrepareCommit):
		err = ErrConcurrent
	case t.state == Ongoing, t.state != Ongoing && !t.state.ending() && current && !r.Commit:
		return m.endNow(now, t, r) // also one that has not begun: a client can't know whether its first write has arrived
	case again && t.state == CompleteCommit && r.Commit, again && t.state == CompleteAbort && !r.Commit:
		return t.producer, m.take(t), nil
	default:
		err = ErrInvalidState
	}
	return NoProducer, m.take(t), err
}

func (m *Machine) endNow(now time.Time, t *transaction, r *Ending) (Producer, Effects, error) {
	next := Producer{t.producer.ID, t.producer.Epoch + 1}
	if exhausted(t.producer.Epoch) {
		if r.Fresh < 0 {
			return NoProducer, Effects{}, errNeedsProducerID
		}
		t.next, next = r.Fresh, Producer{r.Fresh, 0}
	}
	if t.state != Ongoing {
		t.started = now.UnixMilli()
	}
	if t.last = t.producer.Epoch; t.last < math.MaxInt16 { // nobody was ever given the highest
		t.producer.Epoch++
	}
	t.decide(m, now, prepared(r.Commit), true)
	return next, m.take(t), nil
}

func prepared(commit bool) State {
	if commit {
		return PrepareCommit
	}
	return PrepareAbort
}

// endOld is End for clients whose epoch stays (version 1).
func (m *Machine) endOld(now time.Time, r *Ending) (Effects, error) {
	t, err := m.find(r.ID, r.Producer)
	if err != nil {
		return m.take(t), err
	}
	switch t.state {
	case Ongoing:
		t.decide(m, now, prepared(r.Commit), false)
		return m.take(t), nil
	case PrepareCommit, PrepareAbort:
		if r.Commit == (t.state == PrepareCommit) {
			return m.take(t), ErrConcurrent
		}
	case CompleteCommit, CompleteAbort:
		if r.Commit == (t.state == CompleteCommit) {
			return m.take(t), nil
		}
	}
	return m.take(t), ErrInvalidState
}

// decide writes a decision down, which holds from then on. One that nobody has to hear of is complete at once.
func (t *transaction) decide(m *Machine, now time.Time, s State, bumped bool) {
	t.state, t.bumped, t.updated = s, bumped, now.UnixMilli()
	if len(t.members) == 0 {
		t.complete()
		m.store(t)
		return
	}
	m.store(t)
	m.out.Ends = append(m.out.Ends, t.end())
}

// Ended says that all members of a transaction have heard of its decision.
func (m *Machine) Ended(now time.Time, e *End) Effects {
	t := m.all[e.ID]
	if t == nil || !t.state.ending() || t.written != e.Number {
		return Effects{}
	}
	t.updated = now.UnixMilli()
	t.complete()
	m.store(t)
	return m.take(t)
}

func (t *transaction) complete() {
	if t.state == PrepareCommit {
		t.state = CompleteCommit
	} else {
		t.state = CompleteAbort
	}
	if t.previous = t.producer.ID; t.next >= 0 {
		t.producer, t.next = Producer{t.next, 0}, -1
	}
	t.members = nil
}

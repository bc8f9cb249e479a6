package txn

import (
	"math"
	"time"
)

// EndRequest is an EndTxn request.
type EndRequest struct {
	ID       string
	Producer Producer
	Commit   bool
	// Bumps means that the client gets a new epoch with each transaction (transaction version 2, KIP-890).
	Bumps bool
	Fresh int64 // as in Init
}

// End commits or aborts a producer's transaction. It returns the producer id and epoch for the next one.
func (m *Machine) End(now time.Time, r *EndRequest) (Producer, Effects, error) {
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
	// A client that missed the response retries with the previous epoch. If the last transaction did not bump the
	// epoch, it belonged to another client, which has fenced this one.
	overflown := t.bumped && t.previous == r.Producer.ID && r.Producer.Epoch == math.MaxInt16-1 && t.producer.Epoch == 0
	retry := overflown || t.bumped && t.producer.Epoch == r.Producer.Epoch+1
	current := t.producer.Epoch == r.Producer.Epoch
	err := error(nil)
	switch {
	case t.producer.ID != r.Producer.ID && !overflown:
		err = ErrUnknownProducer
	case t.state.ending() && current:
		err = ErrConcurrent // the request concerns the next transaction
	case (t.state == Ongoing || t.state == Empty) && !current, !retry && !current:
		err = ErrFenced
	case retry && r.Commit && (t.state == PrepareAbort || t.state == CompleteAbort):
		// The coordinator aborted the transaction, after a timeout or for another client. Kafka Streams recovers from
		// this error, but treats ErrInvalidState as fatal (KAFKA-20785).
		err = ErrFenced
	case t.state.ending() && r.Commit == (t.state == PrepareCommit):
		err = ErrConcurrent
	case t.state == Ongoing, t.state != Ongoing && !t.state.ending() && current && !r.Commit:
		return m.endNow(now, t, r) // also if it has not started: a client cannot know whether its first write arrived
	case retry && t.state == CompleteCommit && r.Commit, retry && t.state == CompleteAbort && !r.Commit:
		return t.producer, m.take(t), nil
	default:
		err = ErrInvalidState
	}
	return NoProducer, m.take(t), err
}

func (m *Machine) endNow(now time.Time, t *transaction, r *EndRequest) (Producer, Effects, error) {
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
	t.last = t.producer.Epoch
	if t.last < math.MaxInt16 { // the maximum epoch is never given to a producer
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

// endOld is End for clients without epoch bumps (transaction version 1).
func (m *Machine) endOld(now time.Time, r *EndRequest) (Effects, error) {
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

// decide records the final outcome of a transaction. A transaction without members completes immediately.
func (t *transaction) decide(m *Machine, now time.Time, s State, bumped bool) {
	t.state = s
	t.bumped = bumped
	t.updated = now.UnixMilli()
	if len(t.members) == 0 {
		t.complete()
		m.store(t)
		return
	}
	m.store(t)
	m.out.Ends = append(m.out.Ends, t.end())
}

// Ended completes a transaction after all its members have received the marker.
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
	t.previous = t.producer.ID
	if t.next >= 0 {
		t.producer, t.next = Producer{t.next, 0}, -1
	}
	t.members = nil
}

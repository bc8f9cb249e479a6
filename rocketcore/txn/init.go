package txn

import (
	"math"
	"time"
)

// Init is an InitProducerId request.
type Init struct {
	ID      string
	Timeout time.Duration
	// Had is the client's current producer when it recovers from an error (KIP-360). NoProducer starts a new producer
	// and fences all others.
	Had Producer
	// Fresh is an unused producer id, or -1. The caller allocates one if the call returns errNeedsProducerID.
	Fresh int64
}

// maxIDBytes limits a transactional id to the maximum string length of the Kafka protocol.
const maxIDBytes = math.MaxInt16

// Init assigns a transactional id to a producer. An ongoing transaction is aborted first: Init returns ErrConcurrent,
// and a retry succeeds once the abort has completed.
func (m *Machine) Init(now time.Time, r *Init) (Producer, Effects, error) {
	switch {
	case r.ID == "" || len(r.ID) > maxIDBytes:
		return NoProducer, Effects{}, ErrNoID
	case r.Timeout <= 0 || r.Timeout > m.opts.MaxTimeout:
		return NoProducer, Effects{}, ErrInvalidTimeout
	}
	t := m.all[r.ID]
	if t == nil {
		switch {
		case r.Fresh < 0:
			return NoProducer, Effects{}, errNeedsProducerID
		case !m.ensureCapacity(r.ID):
			return NoProducer, m.take(nil), ErrTooMany
		}
		t = &transaction{id: r.ID, producer: Producer{r.Fresh, -1}, last: -1, previous: -1, next: -1}
	}
	err := t.init(m, now, r)
	if err != nil {
		return NoProducer, m.take(t), err
	}
	m.insert(t)
	t.state = Empty
	t.timeout = r.Timeout
	t.members = nil
	t.started = -1
	t.updated = now.UnixMilli()
	m.store(t)
	return t.producer, m.take(t), nil
}

// init determines the id's next producer id and epoch.
func (t *transaction) init(m *Machine, now time.Time, r *Init) error {
	begins := r.Had == NoProducer
	known := t.producer.Epoch == -1 || r.Had.ID == t.producer.ID || r.Had.ID == t.previous && exhausted(r.Had.Epoch)
	switch {
	case !begins && !known:
		return ErrFenced
	case t.state.ending():
		return ErrConcurrent
	case t.state == Ongoing:
		t.fence(m, now)
		return ErrConcurrent
	case exhausted(t.producer.Epoch) && (begins || r.Had.Epoch == t.producer.Epoch):
		if r.Fresh < 0 {
			return errNeedsProducerID
		}
		t.last = -1
		if !begins {
			t.last = t.producer.Epoch
		}
		t.previous, t.producer = t.producer.ID, Producer{r.Fresh, 0}
	case begins:
		t.producer.Epoch, t.last = t.producer.Epoch+1, -1
	case t.producer.Epoch == -1 || r.Had.Epoch == t.producer.Epoch:
		t.producer.Epoch, t.last = t.producer.Epoch+1, t.producer.Epoch
	case r.Had.Epoch != t.last:
		return ErrFenced
	}
	return nil
}

// fence aborts a transaction and bumps the epoch. The same producer may still claim the new epoch, unless another
// producer initializes first.
func (t *transaction) fence(m *Machine, now time.Time) {
	t.last = t.producer.Epoch
	if exhausted(t.last) {
		t.last = -1 // the next epoch is reserved for fencing
	}
	if t.producer.Epoch < math.MaxInt16 {
		t.producer.Epoch++
	}
	t.decide(m, now, PrepareAbort, true)
}

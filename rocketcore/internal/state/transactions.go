package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/rocketcore/message"
)

// A Kafka transaction is open in a queue from its first batch there until the control batch that ends it.
// Read-committed readers stop at the lowest first offset of all open transactions: the last stable offset.

// transactions is a producer's transaction state in a queue.
type transactions struct {
	// Begun is the first offset of the open transaction, or -1 if there is none.
	Begun message.Offset
	// CoordinatorEpoch is the epoch of the coordinator that ended the last transaction, or -1.
	CoordinatorEpoch int32
	ended            uint64 // index of the entry that ended it, or 0
}

var noTransactions = transactions{Begun: -1, CoordinatorEpoch: -1}

// transactionsForm is the encoded size in a checkpoint. It is omitted for producers that never had a transaction.
const transactionsForm = 8 + 4 + 8

func (x transactions) encode(b []byte) []byte {
	if x == noTransactions {
		return b
	}
	le := binary.LittleEndian
	b = le.AppendUint64(b, uint64(x.Begun))
	b = le.AppendUint32(b, uint32(x.CoordinatorEpoch))
	return le.AppendUint64(b, x.ended)
}

func decodeTransactions(b []byte) (transactions, error) {
	if len(b) == 0 {
		return noTransactions, nil
	}
	if len(b) != transactionsForm {
		return noTransactions, ErrRecord
	}
	le := binary.LittleEndian
	x := transactions{message.Offset(le.Uint64(b)), int32(le.Uint32(b[8:])), le.Uint64(b[12:])}
	if x == noTransactions || x.Begun < -1 {
		return x, ErrRecord
	}
	return x, nil
}

// Verification records that the coordinator has confirmed that a batch belongs to an open transaction. A batch needs it
// to begin a transaction in a queue.
type Verification struct {
	// CheckedAt is the applied index at the time the coordinator was queried. A transaction end after that index
	// invalidates the verification, except with Strict: there an end fences its own epoch, so a later end may belong to
	// another transaction.
	CheckedAt uint64
	// Strict indicates that each transaction has its own epoch, so an unknown producer must begin with sequence 0.
	Strict bool
	// Term, if nonzero, is the coordinator epoch in which the queue was added to the transaction, by a command in
	// this log that may not have been durable yet. In another epoch that command may be missing, so the batch is
	// rejected. Term requires Strict, and CheckedAt is then ignored.
	Term uint64
}

// holds reports whether the verification is valid in a term.
func (v *Verification) holds(term uint64) bool { return v.Term == 0 || v.Term == term }

// membership describes a batch's relation to transactions.
type membership struct {
	transactional bool
	Verification
}

// check validates a batch against its producer's transaction state. A late batch must not begin a transaction that no
// coordinator would end.
func (m *membership) check(p *Producer, epoch int16) error {
	open := p.Begun >= 0
	switch {
	case !m.transactional && !open:
		return nil
	case !m.transactional:
		return ErrOpenTransaction
	case open && epoch == p.Epoch:
		return nil
	case m.Term > 0:
		return nil
	case m.CheckedAt == 0 || m.CheckedAt < p.ended && !m.Strict:
		return ErrNoTransaction
	}
	return nil
}

// linkOpen appends a producer whose transaction has just begun to its queue's open list.
func (t *Producers) linkOpen(r *producerRow) {
	c := t.open[r.key.Queue]
	t.link(&c, r)
	t.open[r.key.Queue] = c
	t.opened++
}

func (t *Producers) unlinkOpen(r *producerRow) {
	t.opened--
	c := t.open[r.key.Queue]
	t.unlink(&c, r)
	if c.first == 0 {
		delete(t.open, r.key.Queue)
		return
	}
	t.open[r.key.Queue] = c
}

// Stable is the queue's last stable offset: below it no transaction is open.
func (t *Producers) Stable(q *Queue) message.Offset {
	if len(t.open) > 0 {
		if c, open := t.open[q.ID]; open {
			return max(t.first(&c).value.Begun, q.Start)
		}
	}
	return q.End
}

// Open returns the number of open transactions, each counted once per queue in which it has records.
func (t *Producers) Open() int { return t.opened }

// Transaction returns the first offset of a producer's open transaction in a queue, or -1, and the producer's epoch
// there.
func (t *Producers) Transaction(k ProducerKey) (begun message.Offset, epoch int16) {
	if p := t.get(k); p != nil {
		return p.Begun, p.Epoch
	}
	return -1, -1
}

// end applies the end of a transaction. fresh reports that it is not a repeat, and therefore needs a control batch.
func (t *Producers) end(
	k ProducerKey, c *EndTransaction, begun message.Offset, time int64, at message.Position,
) (fresh bool, err error) {
	r := t.row(k)
	if r == nil {
		if begun >= 0 {
			return false, ErrStaleEnd
		}
		if !t.ensureCapacity() {
			return false, ErrTooManyTransactions
		}
		p := Producer{
			Last: time, at: uint64(at), Epoch: c.ProducerEpoch,
			transactions: transactions{-1, c.CoordinatorEpoch, at.Index()},
		}
		t.link(&t.idle, t.add(k, p))
		return true, nil
	}
	p := &r.value
	open := p.Begun >= 0
	switch {
	case c.ProducerEpoch < p.Epoch, c.Bumped && open && c.ProducerEpoch == p.Epoch:
		return false, ErrInvalidProducerEpoch
	case c.CoordinatorEpoch < p.CoordinatorEpoch:
		return false, ErrFencedCoordinator
	case begun != p.Begun:
		return false, ErrStaleEnd
	}
	t.touch(r)
	fresh = open || p.ended == 0 || c.ProducerEpoch > p.Epoch
	if c.ProducerEpoch > p.Epoch {
		p.Epoch, p.count = c.ProducerEpoch, 0
	}
	if open {
		t.unlinkOpen(r)
	} else {
		t.unlink(&t.idle, r)
	}
	p.transactions = transactions{-1, c.CoordinatorEpoch, at.Index()}
	p.Last, p.at = time, uint64(at)
	t.link(&t.idle, r)
	return fresh, nil
}

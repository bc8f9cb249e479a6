package group

import (
	"iter"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// Transaction identifies the transaction in which a producer commits offsets (Kafka's TxnOffsetCommit).
type Transaction struct {
	ProducerID    int64
	ProducerEpoch int16
	// CoordinatorEpoch is the epoch of the transaction coordinator that confirmed that the group is part of the
	// transaction.
	CoordinatorEpoch int32
	// Check must be started before the transaction coordinator is queried.
	Check *TransactionCheck
}

// TransactionCheck spans the verification of a producer with its transaction coordinator. If the transaction ends
// meanwhile, the offsets must not be stored, because they would stay pending forever.
type TransactionCheck struct {
	leading    *leadership
	producerID int64
	ended      bool // guarded by Host.mu
}

// TransactionEnd ends a producer's transaction in groups of this coordinator.
type TransactionEnd struct {
	ProducerID       int64
	ProducerEpoch    int16
	Bumped           bool // ProducerEpoch is the producer's next epoch, not the transaction's
	CoordinatorEpoch int32
	Commit           bool
	Groups           []string
}

// pendingOffsets are a producer's offsets for one group in an open transaction, stored as one record. Guarded by
// Host.mu.
type pendingOffsets struct {
	producerID       int64
	producerEpoch    int16
	coordinatorEpoch int32
	offsets          []pendingOffset // ordered by queue
	ended            bool            // the transaction's outcome is being stored
}

type pendingOffset struct {
	Progress
	// void means that a later non-transactional commit or deletion has superseded the offset. The queue still counts as
	// unstable.
	void bool
}

// CheckTransaction starts the verification of a producer's transaction. The caller must call EndCheck.
func (h *Host) CheckTransaction(producerID int64) (*TransactionCheck, error) {
	c := &TransactionCheck{producerID: producerID}
	err := h.with(func(l *leadership) {
		c.leading = l
		l.checks[producerID] = append(l.checks[producerID], c)
	})
	return c, err
}

// EndCheck ends a check, whether or not Commit was called.
func (h *Host) EndCheck(c *TransactionCheck) {
	h.mu.Lock()
	defer h.mu.Unlock()
	checks := c.leading.checks
	checks[c.producerID] = slices.DeleteFunc(checks[c.producerID], func(o *TransactionCheck) bool { return o == c })
	if len(checks[c.producerID]) == 0 {
		delete(checks, c.producerID)
	}
}

// commitPending stores pending transactional offsets and calls done with the outcome. The caller holds mu.
func (h *Host) commitPending(l *leadership, c *Commit, offsets []Progress, done func(error)) {
	t := c.Transaction
	if t.Check.leading != l || t.Check.ended {
		done(ErrLoading) // the retry verifies the transaction again
		return
	}
	was := l.pending[c.Group][t.ProducerID]
	p := &pendingOffsets{producerID: t.ProducerID, producerEpoch: t.ProducerEpoch, coordinatorEpoch: t.CoordinatorEpoch}
	if was != nil && was.producerEpoch == t.ProducerEpoch && !was.ended {
		p.offsets = slices.Clone(was.offsets)
	}
	for _, o := range offsets {
		o.CommitTime = h.cfg.Now().UnixMilli()
		i, found := p.find(o.Queue)
		if !found {
			p.offsets = slices.Insert(p.offsets, i, pendingOffset{})
		}
		p.offsets[i] = pendingOffset{Progress: o}
	}
	record := p.encode()
	if len(record) > h.opts.MaxGroupBytes {
		done(ErrTooLarge)
		return
	}
	l.setPending(c.Group, p)
	h.enqueue(l,
		item{group: c.Group, decided: true, done: done, steps: []Step{PutPending{c.Group, t.ProducerID, record}}})
}

func (p *pendingOffsets) find(q message.Queue) (int, bool) {
	return slices.BinarySearchFunc(p.offsets, q, func(o pendingOffset, q message.Queue) int {
		return o.Queue.Compare(q)
	})
}

func (l *leadership) setPending(group string, p *pendingOffsets) {
	if l.pending[group] == nil {
		l.pending[group] = map[int64]*pendingOffsets{}
	}
	l.pending[group][p.producerID] = p
}

// EndTransaction commits or discards a transaction's pending offsets. The result is delivered when that is durable,
// also for a repeated call.
func (h *Host) EndTransaction(e *TransactionEnd) Future[error] {
	a := newFuture[error]()
	absent := h.with(func(l *leadership) {
		for _, c := range l.checks[e.ProducerID] {
			c.ended = true
		}
		i := item{decided: true}
		var ended []*pendingOffsets
		for _, group := range e.Groups {
			p := l.pending[group][e.ProducerID]
			switch {
			case p == nil || p.ended || p.producerEpoch > e.ProducerEpoch ||
				e.Bumped && p.producerEpoch == e.ProducerEpoch:
				continue
			case p.coordinatorEpoch > e.CoordinatorEpoch:
				a.c <- ErrFencedCoordinator
				return
			}
			i.steps = append(i.steps, DeletePending{group, e.ProducerID})
			ended = append(ended, p)
			for _, o := range p.offsets {
				if e.Commit && !o.void {
					i.steps = append(i.steps, PutProgress{group, o.Progress})
					h.counters.commits.Inc()
				}
			}
		}
		for _, p := range ended {
			p.ended = true
		}
		i.done = func(err error) {
			if err == nil {
				h.dropEnded(l, e, ended)
			}
			a.c <- err
		}
		h.enqueue(l, i)
	})
	if absent != nil {
		a.c <- absent
	}
	return a
}

// dropEnded drops pending offsets whose outcome is stored. Until then their queues are unstable, because the committed
// offsets cannot be read yet.
func (h *Host) dropEnded(l *leadership, e *TransactionEnd, ended []*pendingOffsets) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, group := range e.Groups {
		if p := l.pending[group][e.ProducerID]; p != nil && slices.Contains(ended, p) {
			l.dropPending(group, e.ProducerID)
		}
	}
}

func (l *leadership) dropPending(group string, producerID int64) {
	delete(l.pending[group], producerID)
	if len(l.pending[group]) == 0 {
		delete(l.pending, group)
	}
}

// void invalidates the pending offsets of queues that have since been committed or deleted outside the transaction.
func (l *leadership) void(group string, queues iter.Seq[message.Queue]) (steps []Step) {
	for _, p := range l.pending[group] {
		changed := false
		for q := range queues {
			if i, found := p.find(q); found && !p.ended && !p.offsets[i].void {
				p.offsets[i].void, changed = true, true
			}
		}
		if changed {
			steps = append(steps, PutPending{group, p.producerID, p.encode()})
		}
	}
	return steps
}

// forgetPending discards a group's pending transactional offsets.
func (l *leadership) forgetPending(group string) (steps []Step) {
	for id := range l.pending[group] {
		steps = append(steps, DeletePending{group, id})
	}
	delete(l.pending, group)
	return steps
}

// Unstable returns the queues in which a group has pending transactional offsets. Call it before reading the offsets.
func (h *Host) Unstable(group string) (queues map[message.Queue]bool, err error) {
	err = h.with(func(l *leadership) {
		for _, p := range l.pending[group] {
			for _, o := range p.offsets {
				if queues == nil {
					queues = map[message.Queue]bool{}
				}
				queues[o.Queue] = true
			}
		}
	})
	return queues, err
}

// void adds the steps of leadership.void for the item's group to the item.
func (i *item) void(l *leadership, queues iter.Seq[message.Queue]) {
	if steps := l.void(i.group, queues); len(steps) > 0 {
		i.steps, i.decided = append(i.steps, steps...), true
	}
}

func queuesOf(offsets []Progress) iter.Seq[message.Queue] {
	return func(yield func(message.Queue) bool) {
		for i := range offsets {
			if !yield(offsets[i].Queue) {
				return
			}
		}
	}
}

package state

import (
	"iter"
	"maps"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// QueueMove is the state of a queue that is moving into or out of the shard. The zero value means that it is not.
type QueueMove struct {
	Phase MovePhase
	// Move and Attempt are the metadata's numbers of the move and of its handover. Attempt is 0 while Incoming.
	Move, Attempt uint64
}

// MovePhase is a queue's part in a move.
type MovePhase uint8

// Phases. Their values are stored in commands and checkpoints.
const (
	NotMoving MovePhase = iota
	// Incoming queues are mirrors of the source. Their delayed batches are dropped when they are due, because the
	// source delivers them.
	Incoming
	// Installing queues receive the last records and the state of a sealed source.
	Installing
	// Sealed queues do not change, because the target may take over at any time.
	Sealed
	// Departed is the tombstone of a queue that belongs to another shard. It keeps a leader with stale metadata from
	// opening the queue again.
	Departed
)

// String names the phase, for inspectors.
func (p MovePhase) String() string {
	return [...]string{"none", "incoming", "installing", "sealed", "departed"}[p]
}

// Arriving reports whether the queue is a copy that clients do not use yet.
func (m QueueMove) Arriving() bool { return m.Phase == Incoming || m.Phase == Installing }

// InHandover reports whether the queue's writes pause until the move switches or is abandoned.
func (m QueueMove) InHandover() bool { return m.Phase == Installing || m.Phase == Sealed }

func (m *QueueMove) fields(f *fields.Codec) {
	fields.Int8(f, &m.Phase)
	fields.Int64(f, &m.Move, &m.Attempt)
	f.Require(m.Phase <= Departed)
}

func (m *QueueMove) describe(prefix string) []Field {
	return []Field{{prefix + "phase", m.Phase.String()}, {prefix + "move", m.Move}, {prefix + "attempt", m.Attempt}}
}

// Moves is the table of moving and departed queues.
type Moves struct {
	table[message.Queue, QueueMove]
	active map[message.Queue]QueueMove // the rows that are not tombstones
	// Completed counts the queues that have arrived or departed on this replica since it was restored.
	Completed uint64
}

func newMoves() Moves {
	return Moves{active: map[message.Queue]QueueMove{}, table: newTable(rowCodec[message.Queue, QueueMove]{
		kind: 'V', key: queueKey, value: encodeRow(17, (*QueueMove).fields),
		parse: parseRow(parseQueueKey, (*QueueMove).fields),
		describe: func(k message.Queue, m *QueueMove) Description {
			return Description{Name: "move", Fields: append(queueFields(k), m.describe("")...)}
		},
	})}
}

func (t *Moves) restored() {
	for k, m := range t.all() {
		if m.Phase != Departed {
			t.active[k] = *m
		}
	}
}

// Of returns the state of a queue that exists. It is fast while no queue is moving.
func (t *Moves) Of(k message.Queue) QueueMove {
	if len(t.active) == 0 {
		return QueueMove{}
	}
	return t.active[k]
}

// Get returns the state of a queue, or its tombstone.
func (t *Moves) Get(k message.Queue) QueueMove {
	if m := t.get(k); m != nil {
		return *m
	}
	return QueueMove{}
}

// Active returns the queues that are moving.
func (t *Moves) Active() map[message.Queue]QueueMove {
	if len(t.active) == 0 {
		return nil
	}
	return maps.Clone(t.active)
}

// All yields the moving queues and the tombstones, in no order.
func (t *Moves) All() iter.Seq2[message.Queue, *QueueMove] { return t.all() }

func (t *Moves) set(k message.Queue, to QueueMove) {
	switch m := t.change(k); {
	case to.Phase == NotMoving:
		t.remove(k)
	case m == nil:
		t.add(k, to)
	default:
		*m = to
	}
	delete(t.active, k)
	if to.Phase != NotMoving && to.Phase != Departed {
		t.active[k] = to
	}
}

// settled returns ErrMoving unless clients may change a queue's leases, timers and transactional messages.
func (s *State) settled(k message.Queue) error {
	if s.Moves.Of(k).Phase != NotMoving {
		return ErrMoving
	}
	return nil
}

// handingOver reports whether any of the queues is in a handover.
func (s *State) handingOver(queues []QueueID) bool {
	for i := range queues {
		if s.Moves.Of(queues[i].Key).InHandover() {
			return true
		}
	}
	return false
}

// RecentRecalls lists the latest recalls, so that a move can update the delayed batches that it has already copied. It
// is local to the replica.
type RecentRecalls struct {
	// Since is the index of the entry after which the list is complete.
	Since uint64
	List  []RecentRecall
}

// RecentRecall is a delayed batch that was recalled or delivered early.
type RecentRecall struct {
	Entry, Queue uint64
	Due          int64
}

// maxRecentRecalls bounds the list to 6 MiB.
const maxRecentRecalls = 1 << 18

func (r *RecentRecalls) add(recall RecentRecall) {
	if len(r.List) == maxRecentRecalls {
		r.Since = r.List[maxRecentRecalls/2-1].Entry
		r.List = append(r.List[:0], r.List[maxRecentRecalls/2:]...)
	}
	r.List = append(r.List, recall)
}

package state

import (
	"errors"
	"math"
	"slices"
	"sync"
	"testing"

	"github.com/duolog/duolog/rocketcore/message"
)

// begun is a batch that begins a transaction.
func begun(first int32) sentBatch {
	return sentBatch{
		first: first, count: 1, in: membership{transactional: true, Verification: Verification{CheckedAt: 1}},
	}
}

func stableOf(t *Producers, queue uint64) message.Offset {
	return t.Stable(&Queue{ID: queue, End: 1000})
}

// TestOpenTransactionsAreKept checks that a producer with an open transaction is neither expired nor evicted, and that
// the last stable offset stays at the first open transaction, also across a checkpoint.
func TestOpenTransactionsAreKept(t *testing.T) {
	s := New(Faults{})
	s.Producers.limit = 3
	for i, id := range []int64{5, 3, 4} {
		if _, err := s.Producers.offer(ProducerKey{1, id}, begun(0), int64(10*i), 1, uint64(i+1)<<20); err != nil {
			t.Fatal(err)
		}
	}
	if n := s.Producers.expire(math.MaxInt64); n != 0 || s.Producers.Open() != 3 || stableOf(&s.Producers, 1) != 0 ||
		stableOf(&s.Producers, 2) != 1000 {
		t.Errorf("%d expired, %d are open, stable up to %d", n, s.Producers.Open(), stableOf(&s.Producers, 1))
	}
	for _, b := range []sentBatch{begun(0), sent(0, 0, 1)} {
		if _, err := s.Producers.offer(ProducerKey{1, 9}, b, 50, 2, 9<<20); !errors.Is(err, ErrTooManyTransactions) {
			t.Errorf("a producer more than there may be: %v", err)
		}
	}

	again := New(Faults{})
	s.Freeze()
	if err := s.Write(new(sync.Mutex), func(key, value []byte) error {
		if value == nil {
			return nil
		}
		_, err := again.Restore(slices.Clone(key), slices.Clone(value))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	s.Release(true)
	again.Restored()
	for _, p := range []*Producers{&s.Producers, &again.Producers} {
		for _, step := range []struct {
			id        int64
			begun     message.Offset
			stable    message.Offset
			stillOpen int
		}{{3, 10, 0, 2}, {5, 0, 20, 1}, {4, 20, 1000, 0}} { // after each end, the first remaining transaction counts
			fresh, err := p.end(ProducerKey{1, step.id}, &EndTransaction{ProducerID: step.id}, step.begun, 5,
				message.NewPosition(uint64(20+step.id), 0))
			if err != nil || !fresh || stableOf(p, 1) != step.stable || p.Open() != step.stillOpen {
				t.Errorf("producer %d ended: %t, %v, stable up to %d, %d are open, want %+v", step.id, fresh, err,
					stableOf(p, 1), p.Open(), step)
			}
		}
		if n := p.expire(math.MaxInt64); n != 3 || p.Len() != 0 {
			t.Errorf("%d expired when all had ended", n)
		}
	}
}

// TestDeletedQueuesHaveNoTransactions deletes one of two queues with open transactions.
func TestDeletedQueuesHaveNoTransactions(t *testing.T) {
	p := newProducers(DefaultProducers)
	for i := range int64(6) {
		if _, err := p.offer(ProducerKey{uint64(1 + i%2), i}, begun(0), 10+i, 1, uint64(i+1)<<20); err != nil {
			t.Fatal(err)
		}
	}
	p.deleteQueues(map[uint64]bool{1: true})
	if p.Len() != 3 || p.Open() != 3 || stableOf(&p, 1) != 1000 || stableOf(&p, 2) != 11 {
		t.Errorf("%d are known, %d open, stable up to %d and %d", p.Len(), p.Open(), stableOf(&p, 1), stableOf(&p, 2))
	}
}

// TestEnds checks the result of ending a transaction for combinations of producer and coordinator epochs.
func TestEnds(t *testing.T) {
	for _, c := range []struct {
		reason string
		end    EndTransaction
		begun  message.Offset
		fresh  bool
		err    error
	}{
		{"of the transaction", EndTransaction{ProducerEpoch: 0, CoordinatorEpoch: 7}, 10, true, nil},
		{"by a newer epoch", EndTransaction{ProducerEpoch: 1, CoordinatorEpoch: 9, Bumped: true}, 10, true, nil},
		{
			"late, after the next has begun", EndTransaction{ProducerEpoch: 0, Bumped: true, CoordinatorEpoch: 7}, 10,
			false, ErrInvalidProducerEpoch,
		},
		{
			"by an older coordinator", EndTransaction{ProducerEpoch: 0, CoordinatorEpoch: 6}, 10, false,
			ErrFencedCoordinator,
		},
		{"begun elsewhere", EndTransaction{ProducerEpoch: 0, CoordinatorEpoch: 7}, -1, false, ErrStaleEnd},
	} {
		p, k := newProducers(DefaultProducers), ProducerKey{1, 5}
		first, second := begun(0), begun(1)
		second.in.CheckedAt = 3
		if _, err := p.offer(k, first, 0, 1, 2<<20); err != nil {
			t.Fatal(err)
		}
		if fresh, err := p.end(k, &EndTransaction{CoordinatorEpoch: 7}, 0, 1, message.NewPosition(3, 0)); err != nil ||
			!fresh {
			t.Fatal(fresh, err)
		}
		if fresh, err := p.end(k, &EndTransaction{CoordinatorEpoch: 7}, -1, 1, message.NewPosition(3, 1)); err != nil ||
			fresh {
			t.Errorf("the same end again: %t, %v", fresh, err)
		}
		if _, err := p.offer(k, second, 10, 1, 4<<20); err != nil {
			t.Fatal(err)
		}
		if fresh, err := p.end(k, &c.end, c.begun, 1, message.NewPosition(5, 0)); fresh != c.fresh ||
			!errors.Is(err, c.err) {
			t.Errorf("%s: %t, %v", c.reason, fresh, err)
		}
	}
}

package state

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// outcome is the result of offering a batch.
type outcome int

const (
	taken outcome = iota
	duplicate
	outOfOrder
	fenced
)

func sent(epoch int16, first int32, count int) sentBatch {
	return sentBatch{epoch: epoch, first: first, count: count}
}

// offered offers a batch and returns its outcome, and the original offset of a duplicate.
func (t *Producers) offered(k ProducerKey, b sentBatch, base, time int64, at uint64) (outcome, int64) {
	before, err := t.offer(k, b, base, time, at)
	switch {
	case errors.Is(err, ErrOutOfOrderSequence):
		return outOfOrder, 0
	case errors.Is(err, ErrInvalidProducerEpoch):
		return fenced, 0
	case before != nil:
		return duplicate, before.base
	}
	return taken, 0
}

// step is one batch offered, or one expiry if count is 0.
type step struct {
	epoch int16
	first int32
	count int
	want  outcome
	base  int64 // expected of a duplicate
}

const top = math.MaxInt32

func TestOffer(t *testing.T) {
	for _, c := range []struct {
		name  string
		steps []step // the n-th accepted batch is stored at n*100, from 0
	}{
		{"in sequence", []step{{0, 0, 3, taken, 0}, {0, 3, 2, taken, 0}, {0, 5, 1, taken, 0}}},
		{"unknown producer begins anywhere", []step{{0, 17, 3, taken, 0}, {0, 20, 1, taken, 0}}},
		{"gap", []step{{0, 0, 3, taken, 0}, {0, 4, 1, outOfOrder, 0}, {0, 3, 1, taken, 0}}},
		{
			"older than the last, and no duplicate",
			[]step{{0, 0, 3, taken, 0}, {0, 1, 2, outOfOrder, 0}, {0, 0, 2, outOfOrder, 0}},
		},
		{"duplicate of the last", []step{{0, 0, 3, taken, 0}, {0, 3, 2, taken, 0}, {0, 3, 2, duplicate, 100}}},
		{"duplicates of all five", []step{
			{0, 0, 1, taken, 0}, {0, 1, 1, taken, 0}, {0, 2, 1, taken, 0}, {0, 3, 1, taken, 0}, {0, 4, 1, taken, 0},
			{0, 0, 1, duplicate, 0}, {0, 1, 1, duplicate, 100}, {0, 2, 1, duplicate, 200}, {0, 3, 1, duplicate, 300},
			{0, 4, 1, duplicate, 400}, {0, 5, 1, taken, 0}, {0, 1, 1, duplicate, 100}, {0, 0, 1, outOfOrder, 0},
		}},
		{"same first, other length", []step{{0, 0, 3, taken, 0}, {0, 0, 4, outOfOrder, 0}}},
		{"wrap between batches", []step{{0, top - 1, 2, taken, 0}, {0, 0, 2, taken, 0}, {0, 2, 1, taken, 0}}},
		{"wrap inside a batch", []step{
			{0, top - 1, 4, taken, 0}, {0, 2, 2, taken, 0}, {0, top - 1, 4, duplicate, 0}, {0, top, 1, outOfOrder, 0},
		}},
		{"wrap does not skip", []step{{0, top, 1, taken, 0}, {0, 1, 1, outOfOrder, 0}, {0, 0, 1, taken, 0}}},
		{"older epoch", []step{{3, 0, 1, taken, 0}, {2, 1, 1, fenced, 0}, {2, 0, 1, fenced, 0}, {3, 1, 1, taken, 0}}},
		{"newer epoch begins at 0", []step{
			{0, 0, 1, taken, 0}, {1, 1, 1, outOfOrder, 0}, {0, 1, 1, taken, 0}, {1, 0, 1, taken, 0},
			{0, 2, 1, fenced, 0},
		}},
		{"newer epoch forgets the old batches", []step{
			{0, 0, 1, taken, 0}, {1, 0, 1, taken, 0}, {1, 0, 1, duplicate, 100}, {1, 1, 1, taken, 0},
			{1, 0, 1, duplicate, 100},
		}},
		{
			"expired", []step{
				{0, 0, 3, taken, 0}, {}, {0, 0, 3, taken, 0}, {}, {0, 9, 1, taken, 0}, {0, 8, 1, outOfOrder, 0},
			},
		},
		{"expired, lower epoch", []step{{5, 0, 3, taken, 0}, {}, {4, 7, 3, taken, 0}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			table, key, accepted := newProducers(DefaultProducers), ProducerKey{7, 42}, int64(0)
			for i, s := range c.steps {
				if s.count == 0 {
					if n := table.expire(math.MaxInt64); n != 1 {
						t.Fatalf("step %d expired %d producers", i, n)
					}
					continue
				}
				got, base := table.offered(key, sent(s.epoch, s.first, s.count), accepted*100, int64(i), uint64(i))
				if got != s.want || got == duplicate && base != s.base {
					t.Fatalf("step %d %+v: got %d at %d", i, s, got, base)
				}
				if got == taken {
					accepted++
				}
			}
		})
	}
}

func TestProducersAreIndependent(t *testing.T) {
	table := newProducers(DefaultProducers)
	for i, k := range []ProducerKey{{1, 1}, {1, 2}, {2, 1}} {
		if got, _ := table.offered(k, sent(0, 0, 2), int64(i), 5, uint64(i)); got != taken {
			t.Fatalf("%v: %d", k, got)
		}
	}
	if before, err := table.offer(ProducerKey{1, 2}, sent(0, 0, 2), 9, 5, 9); err != nil || before.base != 1 ||
		before.time != 5 {
		t.Fatalf("%+v, %v", before, err)
	}
	table.deleteQueues(map[uint64]bool{1: true})
	if got, _ := table.offered(ProducerKey{2, 1}, sent(0, 0, 2), 9, 5, 9); got != duplicate || table.Len() != 1 {
		t.Fatalf("%d, %d producers", got, table.Len())
	}
}

func TestLimitEvictsLongestIdleProducer(t *testing.T) {
	table := newProducers(3)
	for i := range int64(3) {
		_, _ = table.offer(ProducerKey{1, i}, sent(0, 0, 1), i, i, uint64(i))
	}
	_, _ = table.offer(ProducerKey{1, 0}, sent(0, 1, 1), 3, 3, 3)
	_, _ = table.offer(ProducerKey{1, 9}, sent(0, 0, 1), 4, 4, 4)
	if got, _ := table.offered(ProducerKey{1, 0}, sent(0, 0, 1), 5, 5, 5); got != duplicate {
		t.Errorf("the one that wrote last was forgotten: %d", got)
	}
	if got, _ := table.offered(ProducerKey{1, 1}, sent(0, 0, 1), 5, 5, 5); got != taken || table.Len() != 3 {
		t.Errorf("the most silent one is still known: %d", got)
	}
}

// TestRestoredProducersAreTheSame runs a random history twice, once with restores, and expects the same outcomes.
func TestRestoredProducersAreTheSame(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	one, two := New(Faults{}), New(Faults{})
	one.Producers.limit, two.Producers.limit = 20, 20
	for i := range 20000 {
		k := ProducerKey{uint64(r.IntN(3)), int64(r.IntN(10))}
		b := sent(int16(r.IntN(2)), int32(r.IntN(8)), 1+r.IntN(2))
		if p := one.Producers.get(k); p != nil && r.IntN(2) == 0 {
			// the next in sequence, so that something is accepted
			b.epoch, b.first = p.Epoch, int32((int64(p.LastSequence())+1)&math.MaxInt32)
		}
		got, at := one.Producers.offered(k, b, int64(i), int64(i/3), uint64(i))
		if same, there := two.Producers.offered(k, b, int64(i), int64(i/3), uint64(i)); got != same || at != there {
			t.Fatalf("step %d: %d at %d, and %d at %d", i, got, at, same, there)
		}
		if r.IntN(50) == 0 {
			before := int64(i/3 - 20)
			if n, m := one.Producers.expire(before), two.Producers.expire(before); n != m {
				t.Fatalf("step %d: %d and %d expired", i, n, m)
			}
		}
		if r.IntN(100) == 0 {
			two = restored(t, two)
		}
	}
	if a, b := order(&one.Producers), order(&two.Producers); !slices.Equal(a, b) {
		t.Fatalf("order %v and %v", a, b)
	}
}

func order(t *Producers) (keys []string) {
	for r := t.first(&t.idle); r != nil; r = t.next(r) {
		keys = append(keys, fmt.Sprint(r.key))
	}
	return keys
}

func BenchmarkOffer(b *testing.B) {
	table := newProducers(DefaultProducers)
	for i := range b.N {
		_, _ = table.offer(ProducerKey{uint64(i % 1000), 1}, sent(0, int32(i/1000), 1), int64(i), int64(i), uint64(i))
	}
}

package rocketcore

import (
	"errors"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// transactional builds a batch of a producer's transaction.
func transactional(id int64, epoch int16, sequence int32, values ...string) message.Batch {
	var records []message.Record
	for _, v := range values {
		records = append(records, message.Record{Timestamp: 1, Value: []byte(v)})
	}
	return message.Build(records, message.BuildOptions{
		Producer: &message.Producer{ID: id, Epoch: epoch, Sequence: sequence}, Transactional: true,
	})
}

// appendVerified appends a transactional batch as a front does after the coordinator has verified it.
func appendVerified(t *testing.T, s *Store, q message.Queue, b message.Batch) (Appended, error) {
	t.Helper()
	a := Append{Queue: q, Batch: b, Keyless: true}
	open, checkedAt, err := s.Transactions().IsOpen(t.Context(), q, b.ProducerID(), b.ProducerEpoch())
	if err != nil {
		return Appended{}, err
	}
	if !open {
		a.Verified.CheckedAt = checkedAt
	}
	return s.Append(a).Wait(testContext(t))
}

func TestEndTransaction(t *testing.T) {
	s := openStore(t, testConfig(vfs.NewMemory()))
	a, b, missing := testQueue(1, 0), testQueue(1, 1), testQueue(9, 0)
	openQueues(t, s, a, b)
	if _, err := appendVerified(t, s, a, transactional(7, 0, 0, "x", "y")); err != nil {
		t.Fatal(err)
	}
	end := TransactionEnd{ProducerID: 7, CoordinatorEpoch: 3, Commit: true}
	for range 2 { // a coordinator retries if it gets no response
		got, err := s.Transactions().End(testContext(t), end, []message.Queue{a, missing, b})
		if err != nil || got[0] != nil || !errors.Is(got[1], ErrUnknownQueue) || got[2] != nil {
			t.Fatalf("%v, %v", got, err)
		}
	}
	for q, want := range map[message.Queue]message.Offset{a: 3, b: 1} {
		if bounds, _ := s.Bounds(q); bounds.End != want {
			t.Errorf("queue %s ends at %d, want %d", q, bounds.End, want)
		}
	}
	got, err := s.Read(t.Context(), a, 2, ReadOptions{MaxBytes: 1 << 10})
	if err != nil || len(got.Batches) != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	marker := got.Batches[0].Batch
	records, err := marker.Records(message.Limits{})
	if err != nil || !marker.IsControl() || !marker.IsTransactional() || marker.ProducerID() != 7 ||
		marker.BaseSequence() != -1 ||
		string(records[0].Key) != "\x00\x00\x00\x01" || string(records[0].Value) != "\x00\x00\x00\x00\x00\x03" {
		t.Errorf("%x: %+v, %v", []byte(marker), records, err)
	}
	older := end
	older.CoordinatorEpoch--
	if got, err := s.Transactions().End(testContext(t), older, []message.Queue{a}); err != nil ||
		!errors.Is(got[0], ErrFencedCoordinator) {
		t.Errorf("an older coordinator: %v, %v", got, err)
	}
	if _, err := s.Append(Append{Queue: a, Batch: transactional(7, 0, 2, "late")}).
		Wait(testContext(t)); !errors.Is(err, ErrNoTransaction) {
		t.Errorf("a late batch: %v", err)
	}
}

// TestTransactionInCoordinatorShard checks that for a queue in the coordinator's own shard, each decision shares a log
// entry with the dependent command, which has no effect in another term.
func TestTransactionInCoordinatorShard(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := openStore(t, testConfig(vfs.NewMemory()))
		q := testQueue(1, 0)
		openQueues(t, s, q)
		term, _ := s.Leadership()
		decide := func(term uint64, description string) *Coordination {
			t.Helper()
			c := NewChange(term)
			c.Put("tx", []byte(description))
			decided, err := s.Records().WriteLater(c)
			must.OK(t, err)
			return decided
		}
		appended := func(term uint64, epoch int16) (Appended, error) {
			return s.Append(Append{Queue: q, Batch: transactional(7, epoch, 0, "x"), Keyless: true,
				Verified: Verification{CheckedAt: 1, Strict: true, Term: term}}).
				Wait(t.Context())
		}
		end := TransactionEnd{
			ProducerID: 7, ProducerEpoch: 1, CoordinatorEpoch: int32(term), Commit: true, Bumped: true,
		}
		entries := func() uint64 { return s.machine.Progress().Applied }

		before := entries()
		decide(term, "has the queue")
		if at, err := appended(term, 0); err != nil || at.BaseOffset != 0 || entries() != before+1 {
			t.Errorf("the first batch: %+v, %v, in %d entries", at, err, entries()-before)
		}
		before = entries()
		decided := decide(term, "committed")
		ending := s.Transactions().EndLater(term, end, []message.Queue{testQueue(9, 0), q})
		if got := ending.Ended(t.Context()); !slices.Equal(got, []message.Queue{q}) || decided.Err() != nil ||
			entries() != before+1 {
			t.Errorf("ended in %v, %v, in %d entries", got, decided.Err(), entries()-before)
		}

		other := term + 1
		if err := decide(other, "too late").Err(); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a decision under another term: %v", err)
		}
		if _, err := appended(other, 1); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a batch behind it: %v", err)
		}
		if got := s.Transactions().EndLater(other, end, []message.Queue{q}).Ended(t.Context()); len(got) > 0 {
			t.Errorf("its end: %v", got)
		}
		if s.Transactions().EndLater(term, end, []message.Queue{testQueue(9, 0)}) != nil {
			t.Error("the shard does not have this queue")
		}
		if record, _ := s.Records().Get("tx"); string(record) != "committed" {
			t.Errorf("the coordinator's record is %q", record)
		}
		if bounds, err := s.Bounds(q); err != nil || bounds.End != 2 {
			t.Errorf("the queue ends at %d, %v, want the record and the marker", bounds.End, err)
		}
	})
}

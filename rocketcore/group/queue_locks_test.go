package group

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore/message"
)

func locked(clients ...string) (locks []QueueLock) {
	for n, client := range clients {
		if client != "" {
			locks = append(locks, QueueLock{message.Queue{Topic: orders, Number: int32(n)}, client})
		}
	}
	return locks
}

func lockChange(shard int32, term, number uint64, clients ...string) *LockRequest {
	return &LockRequest{ShardLocks: ShardLocks{Shard: shard, Term: term, Number: number, Locks: locked(clients...)}}
}

func lockQuery(shard int32, term, number uint64) *LockRequest {
	r := lockChange(shard, term, number)
	r.Read = true
	return r
}

// Out-of-order updates, and updates from a deposed leader of the queues' shard, are rejected.
func TestQueueLocksInOrder(t *testing.T) {
	tables, o := NewLockTables(), Options{MaxLocks: 4, MaxGroupBytes: 500}
	for _, step := range []struct {
		name  string
		group string
		ask   *LockRequest
		want  string
		err   error
	}{
		{"no locks are held", "g", lockQuery(1, 5, 1), "[]", nil},
		{"a gets two", "g", lockChange(1, 5, 2, "a", "a"), "[a a]", nil},
		{"the same request comes twice", "g", lockChange(1, 5, 2, "a", "a"), "[a a]", nil},
		{"an earlier one comes late", "g", lockChange(1, 5, 1), "[]", ErrLateLocks},
		{"another group", "h", lockChange(1, 5, 3, "b"), "[b]", nil},
		{"queues of another shard", "g", lockChange(2, 1, 1, "c"), "[c]", nil},
		{"the next leader queries", "g", lockQuery(1, 6, 1), "[a a]", nil},
		{"the one before does not know it", "g", lockChange(1, 5, 9, "b", "b"), "[]", ErrLateLocks},
		{"the previous leader cannot query", "g", lockQuery(1, 5, 10), "[]", ErrLateLocks},
		{"too many", "g", lockChange(1, 6, 2, "a", "a", "a"), "[]", ErrTooManyLocks},
		{"another member", "g", lockChange(1, 6, 2, "a", "b"), "[a b]", nil},
		{"long names", "h", lockChange(1, 6, 2, string(make([]byte, 500))), "[]", ErrTooLarge},
		{"no group", "", lockQuery(1, 6, 2), "[]", ErrInvalidGroup},
		{"all are given back", "g", lockChange(1, 6, 3), "[]", nil},
	} {
		kept, stored, err := tables.Apply(step.group, step.ask, &o)
		clients := []string{}
		for _, l := range kept {
			clients = append(clients, l.Client)
		}
		if got := fmt.Sprint(clients); got != step.want || !errors.Is(err, step.err) ||
			(stored != nil) != (err == nil) {
			t.Errorf("%s: %s, %v, stored as %+v; want %s, %v", step.name, got, err, stored, step.want, step.err)
		}
	}
	if tables.count != 2 || len(tables.groups) != 2 {
		t.Errorf("%d locks of %d groups are left", tables.count, len(tables.groups))
	}
}

// A coordinator returns and describes the stored locks and deletes them with the group. The next coordinator loads
// them.
func TestCoordinatorKeepsQueueLocks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newFakeStorage()
		h := openHost(t, k, Options{})
		request := func(r *LockRequest) LocksResult {
			kept, _ := h.SyncLocks("g", r).Wait(t.Context(), nil)
			return kept
		}
		if kept := request(lockChange(1, 5, 1, "a", "b")); kept.Err != nil || len(k.locks["g"]) != 1 {
			t.Errorf("%+v; stored are %v", kept, k.locks)
		}
		k.replace(2) // another node is the coordinator, and this one has not noticed
		if kept := request(lockQuery(1, 6, 1)); !errors.Is(kept.Err, ErrNotCoordinator) {
			t.Errorf("a deposed coordinator returned %+v", kept)
		}
		k.lead(3)
		time.Sleep(time.Second)
		if kept := request(lockQuery(1, 6, 1)); kept.Err != nil ||
			fmt.Sprint(kept.Locks) != fmt.Sprint(locked("a", "b")) {
			t.Errorf("the next coordinator returned %+v", kept)
		}
		if held := h.leading.locks.of("g"); len(held) != 2 || held["b"][0].Number != 1 {
			t.Errorf("held are %v", held)
		}
		gone, _ := h.Delete([]string{"g"}).Wait(t.Context(), nil)
		must.OK(t, gone[0])
		if len(k.locks["g"]) != 0 || h.leading.locks.count != 0 {
			t.Errorf("a deleted group has the locks %v", k.locks)
		}
		h.Close()
	})
}

// FuzzLockRecord checks that a decoded record encodes to the same bytes.
func FuzzLockRecord(f *testing.F) {
	f.Add((&ShardLocks{Shard: -1, Term: 7, Number: 9, Locks: locked("10.0.0.1@7#9", "", "b")}).Encode())
	f.Add([]byte{locksVersion})
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := DecodeShardLocks(b)
		if err == nil && !bytes.Equal(s.Encode(), b) {
			t.Fatalf("%x is read as %+v and written as %x", b, s, s.Encode())
		}
	})
}

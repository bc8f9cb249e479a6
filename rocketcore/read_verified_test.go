package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
)

// TestReadVerified checks that a partitioned replica, leader or follower, does not report an offset as out of range if
// the others have it. When connected, it does so for an offset that no replica has.
func TestReadVerified(t *testing.T) {
	for _, leads := range []bool{true, false} {
		t.Run(fmt.Sprintf("leads=%v", leads), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx := context.Background()
				n := newNetwork(t)
				n.openAll(t)
				leader, q := n.leader(t), testQueue(1, 0)
				openQueues(t, leader, q)
				fill := func(s *Store) {
					t.Helper()
					for i := range 10 {
						if _, err := s.Append(Append{Queue: q, Batch: batchOf(int64(i), "x")}).Wait(ctx); err != nil {
							t.Fatal(err)
						}
					}
				}
				fill(leader)
				away := leader
				if !leads {
					away = n.stores[leader.cfg.Replica%3+1]
				}
				away.sameAs(t, leader)
				n.cut(away)
				if got, err := away.ReadVerified(ctx, q, 15, ReadOptions{}); !errors.Is(err, ErrNotLeader) ||
					errors.Is(err, ErrOffsetOutOfRange) {
					t.Errorf("offset 15 at a replica that is cut off: %+v, %v", got, err)
				}
				if got, err := away.ReadVerified(ctx, q, 5, ReadOptions{MinOne: true}); err != nil ||
					len(got.Batches) != 1 {
					t.Errorf("offset 5, which it has: %+v, %v", got, err)
				}
				fill(n.leader(t))
				n.mu.Lock()
				n.stores[away.cfg.Replica] = away
				n.mu.Unlock()
				away.sameAs(t, n.leader(t))
				if got, err := away.ReadVerified(ctx, q, 15, ReadOptions{MinOne: true}); err != nil ||
					len(got.Batches) != 1 {
					t.Errorf("offset 15 with the others: %+v, %v", got, err)
				}
				if got, err := away.ReadVerified(ctx, q, 21, ReadOptions{}); !errors.Is(err, ErrOffsetOutOfRange) ||
					got.End != 20 {
					t.Errorf("nonexistent offset 21: %+v, %v", got, err)
				}
			})
		})
	}
}

// cut drops all messages sent to a store, which therefore sends no responses either.
func (n *network) cut(s *Store) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.stores, s.cfg.Replica)
}

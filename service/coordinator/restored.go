package coordinator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
	"github.com/duolog/duolog/service/route"
)

// A backup copies shards at different times. A restored queue or group may therefore have an open transaction that the
// transactional id's shard has not yet recorded or has already completed. No coordinator would end it, and
// read_committed consumers would block forever.

// restoredTransaction is a transaction that is open in a restored queue or group.
type restoredTransaction struct {
	member           txn.Member
	producer         txn.Producer
	coordinatorEpoch int32
}

// SettleTransactions ends all open transactions of a restored cluster, and returns the number of affected queues and
// groups. A transaction is committed if its coordinator recorded the commit; all others, including ongoing ones, are
// aborted. This node must lead every shard and must not accept clients yet.
func (c *Service) SettleTransactions(ctx context.Context) (ended int, err error) {
	committed := map[txn.Producer]bool{}
	ongoing := map[string]txn.RecordSummary{}
	var open []restoredTransaction
	for shard := range c.env.Image().Shards() {
		store, here := c.env.Store(shard.ID)
		if !here {
			continue
		}
		err := transactionStorage{currentSlots(store)}.Records(func(id string, record []byte) error {
			s, err := txn.ReadRecord(id, record)
			if s.Ongoing {
				ongoing[id] = s
			}
			committed[s.Committed] = true
			return err
		})
		if err == nil {
			open, err = c.openIn(open, shard.ID, store)
		}
		if err != nil {
			return 0, err
		}
	}
	for id, s := range ongoing {
		if err := c.abortRestored(ctx, id, s.Timeout); err != nil {
			return 0, fmt.Errorf("aborting the transaction of %.100q: %w", id, err)
		}
	}
	for _, t := range open {
		end := &txn.End{Producer: t.producer, Commit: committed[t.producer], Members: []txn.Member{t.member}}
		err := retryTransient(ctx, func() error {
			left, err := c.sendMarkers(ctx, t.coordinatorEpoch, end)
			if len(left) > 0 {
				err = errors.Join(txn.ErrUnavailable, err)
			}
			return err
		})
		if err != nil {
			return 0, fmt.Errorf("ending the transaction of producer %d: %w", t.producer.ID, err)
		}
	}
	return len(open), nil
}

// openIn appends the transactions that are open in a shard's queues and groups.
func (c *Service) openIn(
	open []restoredTransaction, shard image.ShardID, store *rocketcore.Store,
) ([]restoredTransaction, error) {
	var queues []message.Queue
	for t := range c.env.Image().Topics() {
		queues = append(queues, route.QueuesOn(t, shard)...)
	}
	for q, producers := range store.Queues().Producers(queues) {
		for _, p := range producers {
			if p.Transaction >= 0 {
				open = append(open, restoredTransaction{
					txn.Member{Queue: q}, txn.Producer{ID: p.ID, Epoch: p.Epoch}, max(p.CoordinatorEpoch, 0),
				})
			}
		}
	}
	storage := groupStorage{c.env.Node, shard, currentSlots(store)}
	err := storage.Pending(func(name string, producerID int64, record []byte) error {
		epoch, coordinatorEpoch, err := group.PendingEpochs(record)
		open = append(open,
			restoredTransaction{txn.Member{Group: name}, txn.Producer{ID: producerID, Epoch: epoch}, coordinatorEpoch})
		return err
	})
	return open, err
}

// abortRestored aborts a transactional id's ongoing transaction and fences its producer, as InitProducerId would.
func (c *Service) abortRestored(ctx context.Context, id string, timeout time.Duration) error {
	return retryTransient(ctx, func() error {
		host, err := c.TransactionHost(id)
		if err == nil {
			limit := c.env.Options().KafkaTransactions.MaxTimeout
			_, err = host.Init(ctx, &txn.Init{ID: id, Timeout: min(timeout, limit), Had: txn.NoProducer})
		}
		return err
	})
}

// loadRetryInterval is the retry interval while coordinators load.
const loadRetryInterval = 20 * time.Millisecond

// retryTransient retries call until it succeeds or fails with a non-retriable error.
func retryTransient(ctx context.Context, call func() error) error {
	err := call()
	for range ticks.Every(ctx, loadRetryInterval) {
		if !isTransient(err) {
			return err
		}
		err = call()
	}
	return errors.Join(err, ctx.Err())
}

func isTransient(err error) bool {
	for _, passing := range []error{txn.ErrLoading, txn.ErrNotCoordinator, txn.ErrConcurrent, txn.ErrUnavailable,
		group.ErrLoading, group.ErrNotCoordinator} {
		if errors.Is(err, passing) {
			return true
		}
	}
	return false
}

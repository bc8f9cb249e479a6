package coordinator

import (
	"context"
	"fmt"
	"strings"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/rocketcore/txn"
)

// transactionStorage adapts a shard to the storage interface of the transaction coordinator.
type transactionStorage struct{ slotStorage }

var _ txn.Storage = transactionStorage{}

// Records yields the records of all transactional ids.
func (k transactionStorage) Records(yield func(id string, record []byte) error) error {
	return k.store.Records().Each(records.KafkaTransaction, func(key string, value []byte) error {
		return yield(strings.TrimPrefix(key, records.KafkaTransaction), value)
	})
}

// WaitCapacity waits until the shard's log accepts more proposals.
func (k transactionStorage) WaitCapacity(ctx context.Context) { k.store.Records().WaitCapacity(ctx) }

// Store proposes the writes as one command.
func (k transactionStorage) Store(term uint64, writes []txn.Write) (txn.PendingWrite, error) {
	c := rocketcore.NewChange(term)
	for _, w := range writes {
		if w.Record == nil {
			c.Delete(records.KafkaTransaction + w.ID)
		} else {
			c.Put(records.KafkaTransaction+w.ID, w.Record)
		}
	}
	stored, err := k.store.Records().WriteLater(c)
	return transactionWrite{stored}, txnCoordinatorError(err)
}

// transactionWrite is a pending write that reports errors in the transaction coordinator's terms.
type transactionWrite struct{ *rocketcore.Coordination }

func (s transactionWrite) Err() error { return txnCoordinatorError(s.Coordination.Err()) }

func txnCoordinatorError(err error) error {
	if lostCoordination(err) {
		return fmt.Errorf("%w: %w", txn.ErrNotCoordinator, err)
	}
	return err
}

// EndLocally ends a transaction in the shard's own queues.
func (k transactionStorage) EndLocally(term uint64, e *txn.End) func(context.Context) []txn.Member {
	var queues []message.Queue
	for _, m := range e.Members {
		if m.Group == "" {
			queues = append(queues, m.Queue)
		}
	}
	ending := k.store.Transactions().EndLater(term, rocketcore.TransactionEnd{
		ProducerID: e.Producer.ID, ProducerEpoch: e.Producer.Epoch, CoordinatorEpoch: int32(term), Commit: e.Commit,
		Bumped: e.Bumped,
	}, queues)
	if ending == nil {
		return nil
	}
	return func(ctx context.Context) []txn.Member { return Members(ending.Ended(ctx)) }
}

package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
)

// The first batch of a transaction in a partition is stored only after the coordinator confirms that the partition
// belongs to the transaction (KIP-890); otherwise a late batch would start a hanging transaction. All partitions of a
// request are verified in one call, and the connection is not read meanwhile, which keeps the producer's batches in
// order. If the transaction ends between the verification and the append, the shard rejects the batch.

// verifier checks with a transaction's coordinator that queues belong to the transaction, and returns one error per
// queue. With add, it adds the queues to the transaction. store is the shard of all the queues, or nil if they span
// several. A non-zero term means that the result is valid only for appends to that shard in that term.
type verifier func(
	ctx context.Context, transactionalID string, producer txn.Producer, queues []message.Queue, add bool,
	store *rocketcore.Store,
) (term uint64, errs []error)

// The first Produce version that supports TRANSACTION_ABORTABLE, and the first in which the broker adds partitions to a
// transaction implicitly and each transaction has its own epoch.
const (
	abortableSince    = 11
	addPartitionSince = 12
)

// heldAppend is a transactional append that waits for verification.
type heldAppend struct {
	rocketcore.Append
	at int // index among the request's partitions
}

// checkTransactionsEnabled returns an error if the cluster cannot accept transactional records.
func (f *Front) checkTransactionsEnabled(img *image.Image, id string) error {
	switch {
	case f.verify == nil:
		return faultf(invalidTxnState, "transactions are not supported: transactional id %.100q", id)
	case !controller.Transactions(img):
		return faultf(transactionalIDAuthorizationFailed,
			"transactions require all nodes to be upgraded: transactional id %.100q", id)
	}
	return nil
}

// appendHeld verifies the held appends with the coordinator where necessary, and proposes them in order.
func (f *Front) appendHeld(r *kafka.Request, req *kmsg.ProduceRequest, appends []partitionAppend, held []heldAppend) {
	ctx, cancel := context.WithTimeout(r.Conn.Context(), f.timeout(req.TimeoutMillis))
	defer cancel()
	producer, epoch := held[0].Batch.ProducerID(), held[0].Batch.ProducerEpoch()
	var toVerify []int // indexes into held
	var queues []message.Queue
	var store *rocketcore.Store // the shard of all queues to verify; nil if there are several
	for i := range held {
		h := &held[i]
		a := &appends[h.at]
		if req.TransactionID == nil {
			a.err = faultf(transactionalIDAuthorizationFailed,
				"transactional batch in a request without a transactional id")
			continue
		}
		if h.Batch.ProducerID() != producer {
			a.err = faultf(invalidProducerIDMapping, "transactional batches have different producer ids: %d and %d",
				producer, h.Batch.ProducerID())
			continue
		}
		open, applied, err := a.partition.store.InTransaction(ctx, h.Queue, producer, h.Batch.ProducerEpoch())
		if a.err = err; err == nil && !open {
			h.Verified = rocketcore.Verification{CheckedAt: applied, Strict: req.Version >= addPartitionSince}
			if len(toVerify) == 0 {
				store = a.partition.store
			} else if store != a.partition.store {
				store = nil
			}
			toVerify, queues = append(toVerify, i), append(queues, h.Queue)
		}
	}
	if len(toVerify) > 0 {
		term, errs := f.verify(ctx, *req.TransactionID, txn.Producer{ID: producer, Epoch: epoch}, queues,
			req.Version >= addPartitionSince, store)
		for i, err := range errs {
			held[toVerify[i]].Verified.Term = term
			appends[held[toVerify[i]].at].err = verificationError(err, req.Version)
		}
	}
	for i := range held {
		if a := &appends[held[i].at]; a.err == nil {
			a.pending = a.partition.store.Append(held[i].Append)
		}
	}
}

// verificationError maps a coordinator error to a code that the Produce version supports. Transient errors must make
// the producer retry the batch (ReplicaManager.handleProduceAppend, AddPartitionsToTxnManager).
func verificationError(err error, version int16) error {
	switch code := codeOf(err); code {
	case none:
		return nil
	case producerFenced:
		return faultf(invalidProducerEpoch, "%v", err)
	case transactionAbortable:
		if version < abortableSince {
			return faultf(invalidTxnState, "%v", err)
		}
	case concurrentTransactions:
		if version < addPartitionSince {
			return faultf(notEnoughReplicas, "%v", err)
		}
	case coordinatorLoading, coordinatorNotAvailable, notCoordinator, notLeaderOrFollower, requestTimedOut,
		storageError, notEnoughReplicasAfter:
		return faultf(notEnoughReplicas, "cannot verify that the partition was added to the transaction: %v", err)
	}
	return err
}

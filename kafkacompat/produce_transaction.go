package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/produce"
)

// noTransactionsYet is the error message for a transactional id below the feature level of transactions.
const noTransactionsYet = "a transaction " + controller.NeedsHigherLevel

// The first Produce version that supports TRANSACTION_ABORTABLE, and the first in which the broker adds partitions to a
// transaction implicitly and each transaction has its own epoch.
const (
	abortableSince    = 11
	addPartitionSince = 12
)

// appendHeld proposes a request's transactional batches after their verification (KIP-890). The connection is not read
// meanwhile, which keeps the producer's batches in order.
func (f *Front) appendHeld(r *kafka.Request, req *kmsg.ProduceRequest, held []*produce.BatchAppend) {
	if req.TransactionID == nil {
		for _, a := range held {
			a.Err = faultf(transactionalIDAuthorizationFailed,
				"transactional batch in a request without a transactional id")
		}
		return
	}
	ctx, cancel := context.WithTimeout(r.Conn.RequestContext(), f.timeout(req.TimeoutMillis))
	defer cancel()
	f.svc.Produce.AppendHeld(ctx, *req.TransactionID, req.Version >= addPartitionSince, held)
	for _, a := range held {
		if a.Unverified {
			a.Err = verificationError(a.Err, req.Version)
		}
	}
}

// verificationError maps a coordinator error to a code that the Produce version supports. Transient errors must make
// the producer retry the batch (ReplicaManager.handleProduceAppend, AddPartitionsToTxnManager).
func verificationError(err error, version int16) error {
	switch code := codeOf(err); code {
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

package produce

import (
	"context"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
)

// The first batch of a transaction in a queue is stored only after the coordinator confirms that the queue belongs to
// the transaction (KIP-890); otherwise a late batch would start a hanging transaction. If the transaction ends between
// the verification and the append, the shard rejects the batch.

// Verifier checks with a transaction's coordinator that queues belong to the transaction. Package coordinator
// implements it.
type Verifier interface {
	VerifyQueues(
		ctx context.Context, id string, p txn.Producer, queues []message.Queue, add bool, store *rocketcore.Store,
	) (term uint64, errs []error)
}

// heldAppend is a transactional append that waits for verification.
type heldAppend struct {
	rocketcore.Append
	store *rocketcore.Store
}

// AppendHeld verifies held appends with the coordinator of a transactional id, in one call and only where necessary,
// and proposes them in order. With add, the queues are added to the transaction, and each transaction must have its own
// producer epoch (transaction version 2). To keep a producer's batches in order, the caller must not append its next
// batches before AppendHeld returns.
func (p *Service) AppendHeld(ctx context.Context, id string, add bool, appends []*BatchAppend) {
	first := appends[0].held.Batch
	producer := txn.Producer{ID: first.ProducerID(), Epoch: first.ProducerEpoch()}
	var toVerify []*BatchAppend
	var queues []message.Queue
	var store *rocketcore.Store // the shard of all queues to verify; nil if there are several
	for _, a := range appends {
		h := a.held
		if h.Batch.ProducerID() != producer.ID {
			a.Err = invalidBatch(txn.ErrUnknownProducer, "transactional batches have different producer ids: %d and %d",
				producer.ID, h.Batch.ProducerID())
			continue
		}
		open, applied, err := h.store.Transactions().IsOpen(ctx, h.Queue, producer.ID, h.Batch.ProducerEpoch())
		if a.Err = err; err == nil && !open {
			h.Verified = rocketcore.Verification{CheckedAt: applied, Strict: add}
			if len(toVerify) == 0 {
				store = h.store
			} else if store != h.store {
				store = nil
			}
			toVerify, queues = append(toVerify, a), append(queues, h.Queue)
		}
	}
	if len(toVerify) > 0 {
		term, errs := p.Verifier.VerifyQueues(ctx, id, producer, queues, add, store)
		for i, a := range toVerify {
			a.held.Verified.Term = term
			a.Err = errs[i]
			a.Unverified = errs[i] != nil
		}
	}
	for _, a := range appends {
		if a.Err == nil {
			a.Pending = a.held.store.Append(a.held.Append)
		}
		a.held = nil
	}
}

package kafkacompat

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
)

// Like a group, a transactional id is coordinated by the leader of the shard that its name maps to. Package txn
// implements the semantics; the per-API files only translate.

// servesTransactions reports whether all nodes support transactions.
func (f *Front) servesTransactions(img *image.Image) bool { return controller.Transactions(img) }

// noTransactionsYet is the error message for a transactional id while the cluster has older nodes.
const noTransactionsYet = "transactions require all nodes to be upgraded"

// transactions returns a transactional id's host. The host exists if this node has a replica of the id's shard; the
// host itself checks leadership.
func (f *Front) transactions(id string) (*txn.Host, error) {
	found, err := f.groups.find(f.node.Image().Slot(id))
	if err != nil {
		return nil, fmt.Errorf("transactional id %.100q: %w", id, txn.ErrNotCoordinator)
	}
	return found.transactions, nil
}

// members converts queues to transaction members.
func members(queues []message.Queue) []txn.Member {
	out := make([]txn.Member, len(queues))
	for i, q := range queues {
		out[i].Queue = q
	}
	return out
}

// verifyTransaction checks with the coordinator, local or remote, that each queue belongs to a producer's transaction.
// With add, it first adds the queues, as transaction version 2 requires. If they are in the coordinator's own shard,
// the addition need not be durable first, because the batches follow it in the same log.
func (f *Front) verifyTransaction(
	ctx context.Context, id string, p txn.Producer, queues []message.Queue, add bool, store *rocketcore.Store,
) (term uint64, errs []error) {
	found, err := f.groups.find(f.node.Image().Slot(id))
	if !add || err != nil || found.store != store {
		_, errs := f.checkTransaction(ctx, id, p, members(queues), add)
		return 0, errs
	}
	errs = make([]error, len(queues))
	if term, err = found.transactions.AddBehind(ctx, id, p, members(queues)); err != nil {
		err = faultf(coordinatorCode(err), "transactional id %.100q: %v", id, err)
		for i := range errs {
			errs[i] = err
		}
	}
	return term, errs
}

// checkTransaction is verifyTransaction for any members. It also returns the coordinator epoch.
func (f *Front) checkTransaction(
	ctx context.Context, id string, p txn.Producer, requested []txn.Member, add bool,
) (int32, []error) {
	shard := f.node.Image().Slot(id)
	errs := make([]error, len(requested))
	resp, err := f.callShard(ctx, shard,
		&transactionRequest{ID: id, Producer: p, Add: add, Members: encodeMembers(requested)})
	if err == nil && len(resp.Codes) != len(errs) {
		err = faultf(coordinatorNotAvailable,
			"coordinator of transactional id %.100q returned %d results for %d partitions", id, len(resp.Codes),
			len(errs))
	}
	for i := range errs {
		switch {
		case err != nil:
			errs[i] = err
		case resp.Codes[i] != none:
			errs[i] = faultf(resp.Codes[i], "transactional id %.100q: %s", id, resp.Text)
		}
	}
	return resp.Epoch, errs
}

// checkLocally is checkTransaction for an id that this node coordinates.
func (f *Front) checkLocally(ctx context.Context, m *transactionRequest) (resp transactionResponse) {
	requested, err := m.members()
	resp.Codes = make([]Code, len(requested))
	var host *txn.Host
	if err == nil {
		host, err = f.transactions(m.ID)
	}
	if err == nil && m.Add {
		resp.Epoch, err = host.Add(ctx, m.ID, m.Producer, requested)
	} else if err == nil {
		var has []bool
		has, resp.Epoch, err = host.Verify(ctx, m.ID, m.Producer, requested)
		for i := range has {
			if !has[i] {
				resp.Codes[i], resp.Text = transactionAbortable, txn.ErrNotInTransaction.Error()
			}
		}
	}
	if err != nil {
		for i := range resp.Codes {
			resp.Codes[i] = coordinatorCode(err)
		}
		resp.Text = err.Error()
	}
	return resp
}

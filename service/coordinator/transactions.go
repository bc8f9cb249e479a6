package coordinator

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
)

// Like a group, a transactional id is coordinated by the leader of the shard that its name maps to. Package txn
// implements the semantics.

// TransactionHost returns a transactional id's host. The host exists if this node has a replica of the id's shard;
// the host itself checks leadership.
func (c *Service) TransactionHost(id string) (*txn.Host, error) {
	found, err := c.holder(c.env.Image().Slot(id), id)
	if err != nil {
		return nil, fmt.Errorf("transactional id %.100q: %w", id, txn.ErrNotCoordinator)
	}
	return found.transactions, nil
}

// Members converts queues to transaction members.
func Members(queues []message.Queue) []txn.Member {
	out := make([]txn.Member, len(queues))
	for i, q := range queues {
		out[i].Queue = q
	}
	return out
}

// VerifyQueues checks with the coordinator, local or remote, that each queue belongs to a producer's transaction.
// With add, it first adds the queues, as transaction version 2 requires. If they are in the coordinator's own shard,
// the addition need not be durable first, because the batches follow it in the same log.
//
// store is the shard of all the queues, or nil if they span several. There is one error per queue. A non-zero term
// means that the result is valid only for appends to that shard in that coordinator epoch.
func (c *Service) VerifyQueues(
	ctx context.Context, id string, p txn.Producer, queues []message.Queue, add bool, store *rocketcore.Store,
) (term uint64, errs []error) {
	found, err := c.holder(c.env.Image().Slot(id), id)
	if !add || err != nil || found.store != store {
		_, errs := c.Verify(ctx, id, p, Members(queues), add)
		return 0, errs
	}
	errs = make([]error, len(queues))
	if term, err = found.transactions.AddBehind(ctx, id, p, Members(queues)); err != nil {
		err = verificationCode(err).errorf("transactional id %.100q: %v", id, err)
		for i := range errs {
			errs[i] = err
		}
	}
	return term, errs
}

// Verify is VerifyQueues for any members. It also returns the coordinator epoch.
func (c *Service) Verify(
	ctx context.Context, id string, p txn.Producer, requested []txn.Member, add bool,
) (int32, []error) {
	shard := c.env.Image().Slot(id)
	errs := make([]error, len(requested))
	resp, err := c.callShard(ctx, shard,
		&transactionRequest{ID: id, Producer: p, Add: add, Members: encodeMembers(requested)})
	if err == nil && len(resp.Codes) != len(errs) {
		err = unavailable.errorf("coordinator of transactional id %.100q returned %d results for %d partitions",
			id, len(resp.Codes), len(errs))
	}
	for i := range errs {
		switch {
		case err != nil:
			errs[i] = err
		case resp.Codes[i] != 0:
			errs[i] = resp.Codes[i].errorf("transactional id %.100q: %s", id, resp.Text)
		}
	}
	return resp.Epoch, errs
}

// verifyLocally is Verify for an id that this node coordinates.
func (c *Service) verifyLocally(ctx context.Context, m *transactionRequest) (resp transactionResponse) {
	requested, err := m.members()
	resp.Codes = make([]code, len(requested))
	var host *txn.Host
	if err == nil {
		host, err = c.TransactionHost(m.ID)
	}
	if err == nil && m.Add {
		resp.Epoch, err = host.Add(ctx, m.ID, m.Producer, requested)
	} else if err == nil {
		var has []bool
		has, resp.Epoch, err = host.Verify(ctx, m.ID, m.Producer, requested)
		for i := range has {
			if !has[i] {
				resp.Codes[i] = codeOf(txn.ErrNotInTransaction)
				resp.Text = txn.ErrNotInTransaction.Error()
			}
		}
	}
	if err != nil {
		for i := range resp.Codes {
			resp.Codes[i] = verificationCode(err)
		}
		resp.Text = err.Error()
	}
	return resp
}

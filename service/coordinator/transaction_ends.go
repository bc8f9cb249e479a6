package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
	"github.com/duolog/duolog/service/route"
)

// sendMarkers ends a transaction in its queues and groups, on all shards concurrently. It returns the members that
// still need the marker.
func (c *Service) sendMarkers(ctx context.Context, coordinatorEpoch int32, e *txn.End) (left []txn.Member, err error) {
	shards, gone := c.shardsOf(e.Members)
	if gone {
		// A newly started coordinator may not know the newest topics yet.
		if err := c.env.Barrier(ctx); err != nil {
			return e.Members, err
		}
		shards, _ = c.shardsOf(e.Members)
	}
	var mu sync.Mutex // guards left and err
	var wg sync.WaitGroup
	for id, members := range shards {
		wg.Go(func() {
			resp, failed := c.callShard(ctx, id, &transactionRequest{
				Producer: e.Producer, Members: encodeMembers(members), Ends: true, Bumped: e.Bumped, Commit: e.Commit,
				Epoch: coordinatorEpoch,
			})
			mu.Lock()
			defer mu.Unlock()
			for i, m := range members {
				if failed != nil || i >= len(resp.Codes) || resp.Codes[i] != 0 {
					left = append(left, m)
				}
			}
			if err = errors.Join(err, failed); failed == nil && resp.Text != "" {
				err = errors.Join(err, errors.New(resp.Text))
			}
		})
	}
	wg.Wait()
	return left, err
}

// shardsOf groups members by shard, queues before groups. gone reports that some queues belong to unknown topics; those
// cannot be read and need no marker.
func (c *Service) shardsOf(members []txn.Member) (shards map[image.ShardID][]txn.Member, gone bool) {
	img := c.env.Image()
	shards = map[image.ShardID][]txn.Member{}
	for _, m := range members {
		id := image.NoShard
		if m.Group != "" {
			id = img.Slot(m.Group)
		} else if at, ok := route.Locate(img, m.Queue); ok {
			id = at.Shard.ID
		} else {
			gone = true
			continue
		}
		shards[id] = append(shards[id], m)
	}
	return shards, gone
}

// endLocally ends a transaction in the queues and groups of a shard that this node leads.
func (c *Service) endLocally(
	ctx context.Context, shard image.ShardID, m *transactionRequest,
) (resp transactionResponse) {
	members, err := m.members()
	resp.Codes = make([]code, len(members))
	found, unknown := c.find(shard)
	err = errors.Join(err, unknown)
	fail := func(from, to int, err error) {
		for i := from; i < to; i++ {
			resp.Codes[i] = codeOf(err)
			resp.Text = err.Error()
		}
	}
	if err != nil {
		fail(0, len(members), err)
		return resp
	}
	var queues []message.Queue
	var groups []string
	for _, member := range members {
		if member.Group == "" {
			queues = append(queues, member.Queue)
		} else {
			groups = append(groups, member.Group)
		}
	}
	if slices.ContainsFunc(groups, func(name string) bool { return !found.slots.Holds(name) }) {
		fail(len(queues), len(members), group.ErrNotCoordinator) // the retry finds the groups' current shards
		groups = nil
	}
	var ended group.Future[error]
	if len(groups) > 0 {
		ended = found.groups.EndTransaction(&group.TransactionEnd{
			ProducerID: m.Producer.ID, ProducerEpoch: m.Producer.Epoch, Bumped: m.Bumped, CoordinatorEpoch: m.Epoch,
			Commit: m.Commit, Groups: groups,
		})
	}
	if len(queues) > 0 {
		errs, err := found.store.Transactions().End(ctx, rocketcore.TransactionEnd{
			ProducerID: m.Producer.ID, ProducerEpoch: m.Producer.Epoch, Bumped: m.Bumped, CoordinatorEpoch: m.Epoch,
			Commit: m.Commit,
		}, queues)
		if err != nil {
			fail(0, len(queues), err)
		}
		for i, err := range errs {
			if err != nil && !errors.Is(err, rocketcore.ErrInvalidProducerEpoch) {
				// a newer epoch means that the transaction has already ended there
				fail(i, i+1, err)
			}
		}
	}
	if len(groups) > 0 {
		err, ok := ended.Wait(ctx, nil)
		if !ok {
			err = ctx.Err()
		}
		if err != nil {
			fail(len(queues), len(members), err)
		}
	}
	return resp
}

package rocketcompat

import (
	"context"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// lockWait is the timeout for persisting a lock. Clients time out after one to three seconds.
const lockWait = 3 * time.Second

// lockQueues serves LOCK_BATCH_MQ (class AdminBrokerProcessor): it grants a client the queues that no other member of
// its group holds. A lock expires after LockExpiry unless it is renewed. Queues that do not exist or are led by another
// node are omitted.
func lockQueues(ctx context.Context, r *request) *remoting.Command {
	locked := []remoting.MessageQueue{}
	err := r.eachLocked(ctx, func(ctx context.Context, p *shardLockRequest) error {
		granted, err := r.front.locks.lock(ctx, p.locks, p.group, p.ids, p.holder)
		if err != nil {
			return err
		}
		given := map[message.Queue]bool{}
		for _, q := range granted {
			given[q] = true
		}
		for i, q := range p.ids {
			if given[q] {
				locked = append(locked, p.names[i])
			}
		}
		return nil
	})
	return r.body(remoting.EncodeBody(remoting.LockedQueues{Queues: locked}), err)
}

// unlockQueues serves UNLOCK_BATCH_MQ: it releases a client's locks before they expire.
func unlockQueues(ctx context.Context, r *request) *remoting.Command {
	return r.done(r.eachLocked(ctx, func(ctx context.Context, p *shardLockRequest) error {
		return r.front.locks.unlock(ctx, p.locks, p.group, p.ids, p.holder)
	}))
}

// shardLockRequest is the part of a lock request that concerns one shard.
type shardLockRequest struct {
	store  *rocketcore.Store
	locks  *shardLocks
	group  string
	holder holder
	names  []remoting.MessageQueue // as named by the client
	ids    []message.Queue
}

// eachLocked calls do for each shard that has some of the queues that a request names.
func (r *request) eachLocked(ctx context.Context, do func(context.Context, *shardLockRequest) error) error {
	req, err := remoting.DecodeQueueLocks(r.Body)
	if err != nil {
		return err
	}
	if err := checkGroup(req.Group); err != nil {
		return err
	}
	if n := len(req.ClientID); n == 0 || n > maxClientID {
		return reject(remoting.InvalidParameter, "lock request has a client id of %d bytes; it must have 1 to %d", n,
			maxClientID)
	}
	ctx, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	by := holder{req.ClientID, r.holder()}
	f, img, endpoint := r.front, r.front.cluster.Image(), r.endpoint()
	shards, order := map[image.ShardID]*shardLockRequest{}, []image.ShardID(nil)
	for _, q := range req.Queues {
		at, err := f.find(img, endpoint, q.Topic, q.Broker, q.QueueID)
		if err != nil {
			continue
		}
		p := shards[at.shard.ID]
		if p == nil {
			p = &shardLockRequest{store: at.store, group: req.Group, holder: by}
			shards[at.shard.ID] = p
			order = append(order, at.shard.ID)
		}
		p.names, p.ids = append(p.names, q), append(p.ids, at.queue)
	}
	for _, id := range order {
		p := shards[id]
		if p.locks, err = f.locks.of(ctx, id, p.store); err == nil {
			err = do(ctx, p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// holder returns the session that owns a lock. It is nil for a forwarded request: that client will connect here after
// its next route refresh, so only its id identifies it.
func (r *request) holder() Session {
	if r.forwarded != nil {
		return nil
	}
	return r.session()
}

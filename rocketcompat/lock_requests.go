package rocketcompat

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/locks"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// lockWait is the timeout for persisting a lock. Clients time out after one to three seconds.
const lockWait = 3 * time.Second

// clientLockLifetime is how long a consumer trusts a lock that it cannot renew. A queue whose address has changed is
// not locked for this long: its former owner may still be consuming buffered messages.
const clientLockLifetime = 30 * time.Second

// lockQueues serves LOCK_BATCH_MQ (class AdminBrokerProcessor): it grants a client the queues that no other member of
// its group holds. A lock expires after LockExpiry unless it is renewed. Queues that do not exist or are led by another
// node are omitted.
func lockQueues(ctx context.Context, r *handler.Request) *remoting.Command {
	locked := []remoting.MessageQueue{}
	err := eachLocked(ctx, r, func(ctx context.Context, p *shardLocks) error {
		granted, err := r.Node.Locks.Lock(ctx, &p.Request)
		given := map[message.Queue]bool{}
		for _, q := range granted {
			given[q] = true
		}
		for i, q := range p.Queues {
			if given[q.Queue] {
				locked = append(locked, p.names[i])
			}
		}
		return err
	})
	return r.WithBody(remoting.EncodeBody(remoting.LockedQueues{Queues: locked}), err)
}

// unlockQueues serves UNLOCK_BATCH_MQ: it releases a client's locks before they expire.
func unlockQueues(ctx context.Context, r *handler.Request) *remoting.Command {
	return r.Done(eachLocked(ctx, r, func(ctx context.Context, p *shardLocks) error {
		return r.Node.Locks.Unlock(ctx, &p.Request)
	}))
}

// eachLocked calls do for each shard that has some of the queues that a request names.
func eachLocked(ctx context.Context, r *handler.Request, do func(context.Context, *shardLocks) error) error {
	req, err := remoting.DecodeQueueLocks(r.Body)
	if err != nil {
		return err
	}
	if err := route.CheckGroup(req.Group); err != nil {
		return err
	}
	if n := len(req.ClientID); n == 0 || n > clients.MaxClientID {
		return fault.New(fault.Invalid, "lock request has a client id of %d bytes; it must have 1 to %d", n,
			clients.MaxClientID)
	}
	if err := r.Node.Clients.CheckClientID(nil, req.ClientID, r.Caller.Principal); err != nil {
		return err
	}
	if len(req.Queues) > 0 {
		// A client keeps its locks after an error, but stops consuming the queues that a response omits.
		if _, _, err := r.Led(req.Queues[0].Broker); fault.KindOf(err) == fault.NotLeader {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	// A forwarded client will connect here after its next route refresh, so only its id identifies it.
	var session clients.Session
	if r.Forwarded == nil {
		session = r.Session()
	}
	img, shards := r.Node.Image(), map[image.ShardID]*shardLocks{}
	for _, q := range req.Queues {
		at, ok := lockedQueue(r, img, q)
		if !ok {
			continue
		}
		p := shards[at.Shard.ID]
		if p == nil {
			p = &shardLocks{Request: locks.Request{Group: req.Group, ClientID: req.ClientID, Session: session}}
			shards[at.Shard.ID] = p
		}
		p.names, p.Queues = append(p.names, q), append(p.Queues, at)
	}
	for _, id := range slices.Sorted(maps.Keys(shards)) {
		if err := do(ctx, shards[id]); err != nil {
			return err
		}
	}
	return nil
}

// lockedQueue returns a queue with the shard that grants its locks, or false if this node cannot lock it. That shard is
// the queue's home, so a move does not interrupt a lock.
func lockedQueue(r *handler.Request, img *image.Image, q remoting.MessageQueue) (route.Queue, bool) {
	at, err := r.Node.Router.Lookup(img, new(r.Ref(q.Topic, q.Broker, q.QueueID)))
	if err != nil {
		return at, false
	}
	store, err := r.Node.Router.StoreOf(img, at.Home())
	if err != nil || at.ReaddressedSince(img, store.Now()-clientLockLifetime.Milliseconds()) {
		return at, false
	}
	return route.Queue{Topic: at.Topic, Shard: at.Home(), Store: store, Queue: at.Queue}, true
}

// shardLocks is the part of a lock request that concerns one shard.
type shardLocks struct {
	locks.Request
	names []remoting.MessageQueue // of Queues, as the client names them
}

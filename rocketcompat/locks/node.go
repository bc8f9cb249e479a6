// Package locks grants the queue locks with which the members of an orderly RocketMQ group consume one queue each.
package locks

import (
	"context"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/route"
)

// lockNode implements lockHost for this node.
type lockNode struct {
	service *service.Service
	Coordinator
}

// New returns the lock manager of a node and starts its background work.
func New(s *service.Service, registry *clients.Registry, c Coordinator) *Manager {
	l := newManager(lockNode{s, c}, s.Options, s.Now, registry.IsConnected, registry.Rebalance)
	s.Every(s.Options().SweepInterval(), func(ctx context.Context) {
		ctx, cancel := s.WithMetadataWait(ctx)
		defer cancel()
		l.sweep(ctx)
	})
	return l
}

// Request concerns a client's locks on queues of one shard that this node leads.
type Request struct {
	Group, ClientID string
	Session         clients.Session // nil if only the id identifies the client
	Queues          []route.Queue
}

// Lock grants the queues that no other member of the group holds, and renews those that the client holds.
func (l *Manager) Lock(ctx context.Context, r *Request) ([]message.Queue, error) {
	s, queues, err := l.open(ctx, r)
	if err != nil {
		return nil, err
	}
	return l.lock(ctx, s, r.Group, queues, holder{r.ClientID, r.Session})
}

// Unlock releases a client's locks before they expire.
func (l *Manager) Unlock(ctx context.Context, r *Request) error {
	s, queues, err := l.open(ctx, r)
	if err != nil {
		return err
	}
	return l.unlock(ctx, s, r.Group, queues, holder{r.ClientID, r.Session})
}

func (l *Manager) open(ctx context.Context, r *Request) (s *shardLocks, queues []message.Queue, err error) {
	for _, q := range r.Queues {
		queues = append(queues, q.Queue)
	}
	first := r.Queues[0]
	s, err = l.of(ctx, first.Shard.ID, localStore{first.Store})
	return s, queues, err
}

// Busy reports whether a group holds any lock on a shard.
func (l *Manager) Busy(ctx context.Context, s *image.Shard, store *rocketcore.Store, group string) (bool, error) {
	return l.busy(ctx, s.ID, localStore{store}, group)
}

// localStore is the lockStore of a replica on this node.
type localStore struct{ *rocketcore.Store }

func (r localStore) Slots() *rocketcore.SlotView { return r.Store.Slots().View() }
func (r localStore) Records() lockRecords        { return r.Store.Records() }

func (n lockNode) replicas(yield func(image.ShardID, lockStore) bool) {
	for shard := range n.service.Image().Shards() {
		if store, ok := n.service.Store(shard.ID); ok && !yield(shard.ID, localStore{store}) {
			return
		}
	}
}

func (n lockNode) coordinates(group string) image.ShardID { return n.service.Image().Slot(group) }

package rocketcompat

import (
	"context"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/group"
)

// lockNode implements lockHost for this node.
type lockNode struct {
	*Front
	LockCoordinator
}

func (n lockNode) replicas(yield func(image.ShardID, lockStore) bool) {
	for shard := range n.cluster.Image().Shards() {
		if store, ok := n.cluster.Store(shard.ID); ok && !yield(shard.ID, store) {
			return
		}
	}
}

func (n lockNode) coordinates(group string) image.ShardID { return n.cluster.Image().Slot(group) }

// noLocks is for a front without coordinators.
type noLocks struct{}

func (noLocks) RequestLocks(context.Context, string, *group.LockRequest) ([]group.QueueLock, error) {
	return nil, reject(remoting.SystemError, "queue locks are unavailable: this node has no group coordinators")
}

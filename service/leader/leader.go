// Package leader runs tasks while this node leads a shard. It is the only caller of rocketcore.Store.Lead above the
// engine: the broker, the services, the fronts and the mirrors pass their tasks to [Runtime.Run].
//
//	s.Go(func(ctx context.Context) { s.Leaders.Run(ctx, s.lead) })
//
// The runtime has no goroutines of its own. A task stops with the context of its owner, and the owner waits for it by
// waiting for Run, so each component keeps its place in the order of shutdown.
package leader

import (
	"context"
	"sync"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// Node provides the shard replicas of a node. Its methods are safe for concurrent use.
type Node interface {
	// Image returns the cluster metadata. A shard is in it before its replica opens.
	Image() *image.Image
	// Store returns the open replica of a shard, or false if there is none.
	Store(image.ShardID) (*rocketcore.Store, bool)
}

// Replica is an open replica of a shard on this node.
type Replica struct {
	Shard image.ShardID
	Store *rocketcore.Store
}

// Term is this node's leadership of a shard in one raft term.
type Term struct {
	Replica
	Number uint64
}

// Task is the work of a shard's leader. It starts when the replica has applied the entries of all earlier terms, and
// must return when ctx is done. If it returns earlier, it is not called again before the next term.
type Task func(ctx context.Context, term Term)

// Runtime runs tasks on the shard replicas of a node. It is safe for concurrent use.
type Runtime struct {
	node    Node
	changed notify.Broadcast
}

// New returns the runtime of a node.
func New(node Node) *Runtime { return &Runtime{node: node} }

// ReplicasChanged must be called after the result of Node.Store has changed. It never blocks.
func (r *Runtime) ReplicasChanged() { r.changed.Notify() }

// Run calls task once for each shard and term in which this node leads, including the current ones. The task's context
// is canceled when that leadership ends. Calls for the same replica never overlap, and tasks do not wait for each
// other. Run returns when ctx is done and all calls have returned.
func (r *Runtime) Run(ctx context.Context, task Task) {
	r.Follow(ctx, func(ctx context.Context, replica Replica) {
		replica.Store.Lead(ctx, func(ctx context.Context, term uint64) { task(ctx, Term{replica, term}) })
	})
}

// Follow calls f once for each replica on this node, leader or not, on a goroutine of its own. The context of f is
// canceled when the replica is removed. The call for its replacement does not wait, because the old one may be blocked
// on a failed disk. Follow returns when ctx is done and all calls have returned.
func (r *Runtime) Follow(ctx context.Context, f func(ctx context.Context, replica Replica)) {
	var running sync.WaitGroup
	defer running.Wait()
	followed := map[Replica]context.CancelFunc{}
	for ctx.Err() == nil {
		changed := r.changed.Next()
		for replica, cancel := range followed {
			if !r.isOpen(replica) {
				cancel()
				delete(followed, replica)
			}
		}
		for shard := range r.node.Image().Shards() {
			store, ok := r.node.Store(shard.ID)
			replica := Replica{shard.ID, store}
			if !ok || followed[replica] != nil {
				continue
			}
			replicaCtx, cancel := context.WithCancel(ctx)
			followed[replica] = cancel
			running.Go(func() { f(replicaCtx, replica) })
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (r *Runtime) isOpen(replica Replica) bool {
	store, ok := r.node.Store(replica.Shard)
	return ok && store == replica.Store
}

package broker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/rocketcore"
)

// catchUpTimeout is how long startup waits for shards that have no leader.
const catchUpTimeout = 10 * time.Second

// catchUp waits until every local replica has applied the entries committed before the call. Leaderless shards delay
// startup by at most catchUpTimeout, so that the other shards can be served.
func (s *shards) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	var waiting sync.WaitGroup
	var mu sync.Mutex
	var failed error
	for id, store := range *s.open.Load() {
		waiting.Go(func() {
			err := awaitLeader(ctx, store)
			open, _ := s.store(id)
			if reason := store.Log().Failed(); s.canRecreate(reason) || s.canRepair(reason) || open != store {
				return // handled by follow
			}
			if err != nil && ctx.Err() != nil {
				// A large copy takes longer. If the shard has no leader, watchOutage reports that.
				s.b.log.Info("starting before a replica has caught up", "shard", id)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("shard %d: %w", id, err))
			}
		})
	}
	waiting.Wait()
	return failed
}

// awaitLeader waits until a replica has applied the entries committed before the call, even across periods without a
// leader.
func awaitLeader(ctx context.Context, store *rocketcore.Store) error {
	for {
		err := store.Barrier(ctx)
		if !errors.Is(err, rocketcore.ErrNotLeader) {
			return err
		}
		if err := store.Log().AwaitLeader(ctx); err != nil {
			return err
		}
	}
}

package broker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/rocketcore"
)

// catchUpTimeout is how long a start waits for shards that have no leader.
const catchUpTimeout = 10 * time.Second

// catchUp waits until every replica here has what was committed before the call. Shards without a leader hold up a start for
// a while only: the others are served.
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
			if why := store.Log().Failed(); s.canRenew(why) || s.canRepair(why) || open != store {
				return // follow sees to it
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

// awaitLeader returns when a replica has applied what was committed before the call, however long its shard has no leader.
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

package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// removalLeaderTimeout is how long the removal of a node waits for its shards to elect other leaders.
const removalLeaderTimeout = 5 * time.Second

// checkRemovable rejects the removal of a node while a shard with a replica on it has no leader. Only that replica
// could restore the majority, it may hold records that no other replica has, and a removed node cannot bring it back.
func (s *shards) checkRemovable(ctx context.Context, id image.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, removalLeaderTimeout)
	defer cancel()
	img := s.b.meta.Image()
	away := s.b.unreachableNodes(img)
	for shard := range img.Shards() {
		if _, kept := shard.KeptOn(id); !kept {
			continue
		}
		leads := false
		if store, here := s.store(shard.ID); here {
			leads = awaitLeader(ctx, store) == nil
		} else {
			leads = s.acceptsWrites(shard, away)
		}
		if !leads {
			return fmt.Errorf("%w: shard %q has no leader without node %d and would lose data that only this node "+
				"has; restart node %d, and remove it once duolog doctor reports no problems",
				controller.ErrNodeInUse, shard.Name, id, id)
		}
	}
	return nil
}

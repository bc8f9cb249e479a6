package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// electInterval is the interval between checks of whether the chosen replica can lead.
const electInterval = 20 * time.Millisecond

// QuorumLeader is the node that leads the metadata quorum.
func (n node) QuorumLeader() image.NodeID { return n.b.meta.QuorumLeader() }

// Elect transfers a shard's leadership to the replica that an operator chose. The replica first becomes the preferred
// leader; otherwise it would transfer leadership back.
func (n node) Elect(ctx context.Context, shard *image.Shard, to image.Replica) (int64, error) {
	store, ok := n.Store(shard.ID)
	if !ok {
		return 0, rocketcore.ErrNotLeader
	}
	for range ticks.Every(ctx, electInterval) { // a leader periodically resets which followers are active
		if n.b.shards.couldLead(ctx, to, store) {
			break
		}
	}
	if ctx.Err() != nil {
		return 0, errors.New("the replica is down or lagging, its disk is full, or its node has no Kafka listener")
	}
	others := slices.DeleteFunc(shard.Nodes(), func(id image.NodeID) bool { return id == to.Node })
	if _, err := n.Propose(ctx,
		&controller.PlaceReplicas{Shard: shard.ID, Nodes: slices.Insert(others, 0, to.Node)}); err != nil {
		return 0, err
	}
	err := store.Log().Transfer(ctx, raftlog.ReplicaID(to.ID))
	leader, term := store.Log().Leader()
	if leader != raftlog.ReplicaID(to.ID) {
		return 0, fmt.Errorf("the replica became the preferred leader but has not taken over yet: %w",
			cmp.Or(err, errors.New("another replica was elected")))
	}
	return int64(term), nil
}

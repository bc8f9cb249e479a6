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

// electInterval is the time between two looks at a replica that is to lead.
const electInterval = 20 * time.Millisecond

// QuorumLeader is the node that leads the metadata quorum.
func (n node) QuorumLeader() image.NodeID { return n.b.meta.QuorumLeader() }

// Elect gives a shard to the replica that an operator has chosen. That one becomes the preferred leader first, or it would hand the shard back.
func (n node) Elect(ctx context.Context, shard *image.Shard, to image.Replica) (int64, error) {
	store, ok := n.Store(shard.ID)
	if !ok {
		return 0, rocketcore.ErrNotLeader
	}
	for range ticks.Every(ctx, electInterval) { // a leader forgets for a moment, now and then, who is active
		if n.b.shards.couldLead(ctx, to, store) {
			break
		}
	}
	if ctx.Err() != nil {
		return 0, errors.New("it is down or behind, its disk is full, or it has no listener for Kafka's clients")
	}
	others := slices.DeleteFunc(shard.Nodes(), func(id image.NodeID) bool { return id == to.Node })
	if _, err := n.Propose(ctx, &controller.PlaceReplicas{Shard: shard.ID, Nodes: slices.Insert(others, 0, to.Node)}); err != nil {
		return 0, err
	}
	err := store.Log().Transfer(ctx, raftlog.ReplicaID(to.ID))
	leader, term := store.Log().Leader()
	if leader != raftlog.ReplicaID(to.ID) {
		return 0, fmt.Errorf("it is the preferred leader now, but has not taken over yet: %w", cmp.Or(err, errors.New("another replica was elected")))
	}
	return int64(term), nil
}

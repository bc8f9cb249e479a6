package kraft

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// Change executes an operator's placement request. It can be called on any node.
func (n *Node) Change(ctx context.Context, r placement.Request) error {
	if err := n.Barrier(ctx); err != nil {
		return err
	}
	switch r.Operation {
	case placement.Drain, placement.CancelDrain:
		return n.drain(ctx, r.Node, r.Operation == placement.CancelDrain)
	case placement.Rebalance:
		return n.Rebalance(ctx)
	case placement.MovePartitions, placement.CancelMoves, placement.MoveUnpinned, placement.UnpinPartitions:
		return n.changePartitions(ctx, &r)
	case placement.MoveCoordinators:
		return n.moveCoordinators(ctx, r.Groups, r.Shard)
	case placement.Unpin:
		_, err := n.Propose(ctx, &controller.UnpinShards{})
		return err
	}
	return fmt.Errorf("%w: unknown placement operation %.100q", controller.ErrInvalidRequest, r.Operation)
}

func (n *Node) drain(ctx context.Context, id image.NodeID, cancel bool) error {
	if !controller.Balances(n.Image()) {
		return n.legacyDrain(ctx, id, cancel)
	}
	cmd := &controller.DrainNode{Node: id, Cancel: cancel, ReplicationFactor: n.cfg.Policy().ReplicationFactor}
	if _, err := n.Propose(ctx, cmd); err != nil || cancel {
		return err
	}
	// The quorum's leader would start the moves in its next round. Starting them here lets the caller see them at once.
	img := n.Image()
	for m := range placement.Plan(n.usage(ctx, img).sized(n.cluster(img))) {
		if m.Reason != placement.Evacuate {
			continue
		}
		if err := n.move(ctx, img, m); err != nil && !errors.Is(err, controller.ErrStalePlan) {
			return err
		}
	}
	return nil
}

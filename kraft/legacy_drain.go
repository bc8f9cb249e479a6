package kraft

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// legacyDrain drains a node while the cluster includes builds before 0.1.0 (6f7fe4a or older), which do not know
// controller.DrainNode. It reassigns the node's shards one by one. After a partial failure, the operator must repeat
// the command.
func (n *Node) legacyDrain(ctx context.Context, id image.NodeID, cancel bool) error {
	if _, ok := n.Image().Node(id); !ok {
		return fmt.Errorf("node %d: %w", id, controller.ErrUnknownNode)
	}
	for s := range n.Image().Shards() {
		nodes := controller.Recalled(n.Image(), s, id)
		if _, here := s.ReplicaOn(id); here && !cancel {
			nodes = placement.Replace(n.Image(), s.ID, []image.NodeID{id})
			if nodes == nil {
				return fmt.Errorf("%w: no other node can take its replica of shard %q", controller.ErrNodeInUse, s.Name)
			}
		} else if nodes == nil || !cancel {
			continue
		}
		if _, err := n.Propose(ctx, &controller.PlaceReplicas{Shard: s.ID, Nodes: nodes}); err != nil {
			return err
		}
	}
	successor, ok := controller.VoteSuccessor(n.Image(), id)
	if cancel || !ok {
		return nil
	}
	if successor != image.NoNode {
		if _, err := n.Propose(ctx, &controller.SetVoter{Node: successor, Voter: true}); err != nil {
			return err
		}
	}
	_, err := n.Propose(ctx, &controller.SetVoter{Node: id})
	return err
}

package kraft

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// The quorum leader only starts the moves of coordinator slots. Shard leaders run them (service/coordinator).

// planSlots returns no moves until all nodes support them.
func planSlots(img *image.Image) []placement.SlotMove {
	if !controller.MovesSlots(img) {
		return nil
	}
	return placement.PlanSlots(img, func(s *image.Shard) bool { return img.Closing(s.ID) })
}

// evacuateSlots starts the moves that empty retiring shards.
func (n *Node) evacuateSlots(ctx context.Context) error {
	img := n.Image()
	return n.moveSlots(ctx, slices.DeleteFunc(planSlots(img), func(m placement.SlotMove) bool {
		// A target without a leader would cancel the move in every round.
		target, _ := img.Shard(m.To)
		leader, ok := img.Node(target.Leader)
		return !m.Required || !ok || leader.Fenced
	}))
}

// balanceSlots starts all planned slot moves at once, because they copy little.
func (n *Node) balanceSlots(ctx context.Context, img *image.Image, requested bool) error {
	moves := planSlots(img)
	if len(moves) == 0 {
		return nil
	}
	if usage := n.usage(ctx, img); usage.observingClients() || !requested && !usage.balancer() {
		return nil
	}
	return n.moveSlots(ctx, moves)
}

func (n *Node) moveSlots(ctx context.Context, moves []placement.SlotMove) error {
	if len(moves) == 0 {
		return nil
	}
	cmd := &controller.MoveSlots{}
	for _, m := range moves {
		cmd.Moves = append(cmd.Moves, controller.SlotMove{Slot: m.Slot.Number, Epoch: m.Slot.Epoch, To: m.To})
	}
	if _, err := n.Propose(ctx, cmd); !errors.Is(err, controller.ErrStalePlan) {
		return err
	}
	return nil // the next round has a new plan
}

// moveCoordinators starts to move the slots of groups to a shard, except those that are there or on their way.
func (n *Node) moveCoordinators(ctx context.Context, groups []string, shard string) error {
	img := n.Image()
	target, exists := img.ShardByName(shard)
	if !exists {
		return fmt.Errorf("%w: shard %.100q does not exist; duolog node rebalance --dry-run -o json lists them",
			controller.ErrInvalidRequest, shard)
	}
	selected, cmd := map[int]bool{}, &controller.MoveSlots{}
	for _, name := range groups {
		selected[img.SlotNumber(name)] = true
	}
	for s := range img.Slots() {
		switch {
		case !selected[int(s.Number)], s.Destination() == target.ID:
		case s.Phase != image.SlotStable:
			return fmt.Errorf("%w: coordinator slot %d is moving; try again later", controller.ErrInvalidRequest,
				s.Number)
		default:
			cmd.Moves = append(cmd.Moves, controller.SlotMove{Slot: s.Number, Epoch: s.Epoch, To: target.ID})
		}
	}
	_, err := n.Propose(ctx, cmd)
	return err
}

// reportSlots adds the coordinator slots and their planned moves to a report.
func reportSlots(img *image.Image, r *placement.Report) {
	name := func(id image.ShardID) string {
		if s, ok := img.Shard(id); ok {
			return s.Name
		}
		return ""
	}
	r.Slots, r.SlotMoves = []placement.SlotReport{}, []placement.SlotMoveReport{}
	byShard := map[string]int{}
	for s := range img.Slots() {
		r.Slots = append(r.Slots, placement.SlotReport{Shard: name(s.Shard), Moving: s.Phase != image.SlotStable})
		byShard[name(s.Shard)]++
	}
	byNode := map[image.NodeID]int{}
	for i := range r.Shards {
		s := &r.Shards[i]
		s.Slots = byShard[s.Name]
		if len(s.Replicas) > 0 {
			byNode[s.Replicas[0]] += s.Slots
		}
	}
	for i := range r.Nodes {
		r.Nodes[i].Slots = byNode[r.Nodes[i].ID]
	}
	for _, m := range planSlots(img) {
		from := name(m.Slot.Shard)
		to := name(m.To)
		i := slices.IndexFunc(r.SlotMoves, func(o placement.SlotMoveReport) bool {
			return o.From == from && o.To == to
		})
		if i < 0 {
			i, r.SlotMoves = len(r.SlotMoves), append(r.SlotMoves, placement.SlotMoveReport{From: from, To: to})
		}
		r.SlotMoves[i].Slots++
	}
}

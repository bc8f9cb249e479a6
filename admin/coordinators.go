package admin

import (
	"context"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// Coordinator is the placement of a group's coordinator.
type Coordinator struct {
	Group  string `json:"group"`
	Slot   int    `json:"slot"`
	Shard  string `json:"shard"`
	Moving bool   `json:"moving"`
}

// CoordinatorOf returns the slot of a group and the shard that has it.
func (c Cluster) CoordinatorOf(ctx context.Context, group string) (Coordinator, error) {
	report, err := c.Placement(ctx, false)
	return coordinatorIn(report, group, err)
}

// MoveCoordinator starts to move the slot of a group to a shard. CoordinatorOf reports the outcome.
func (c Cluster) MoveCoordinator(ctx context.Context, group, shard string) (Coordinator, error) {
	report, err := c.ChangePlacement(ctx,
		placement.Request{Operation: placement.MoveCoordinators, Groups: []string{group}, Shard: shard})
	return coordinatorIn(report, group, err)
}

func coordinatorIn(report *placement.Report, group string, err error) (Coordinator, error) {
	if err != nil {
		return Coordinator{}, err
	}
	if len(report.Slots) == 0 {
		return Coordinator{}, ErrNoPlacement
	}
	slot := image.SlotOf(group, len(report.Slots))
	return Coordinator{group, slot, report.Slots[slot].Shard, report.Slots[slot].Moving}, nil
}

package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// PartitionPlacement is the shard of a partition, and its move if it has one.
type PartitionPlacement struct {
	Topic string `json:"topic"`
	placement.PartitionReport
	Move *placement.PartitionMoveReport `json:"move,omitempty"`
}

// MoveTarget is where partitions are to move: a shard, or a shard whose preferred leader is a node.
type MoveTarget struct {
	Shard string
	Node  *int32
	// Unpinned lets the balancer move the partitions again.
	Unpinned bool
	// ConfirmRocketMQ is read only by nodes of version 0.2.
	ConfirmRocketMQ bool
}

// PartitionPlacements returns the placement of the given partitions of a topic, or of all if there are none.
func (c Cluster) PartitionPlacements(
	ctx context.Context, topic string, partitions ...int32,
) ([]PartitionPlacement, error) {
	report, err := c.readPlacement(ctx, placement.Request{Topic: topic})
	return placementsIn(report, topic, partitions, err)
}

// MovePartitions starts to move partitions of a topic. If one of them cannot move, none does.
func (c Cluster) MovePartitions(
	ctx context.Context, topic string, partitions []int32, to MoveTarget,
) ([]PartitionPlacement, error) {
	if (to.Shard == "") == (to.Node == nil) {
		return nil, fmt.Errorf("%w: the target must be either a shard or a node", ErrUsage)
	}
	if len(partitions) == 0 {
		return nil, fmt.Errorf("%w: no partition is given", ErrUsage)
	}
	if _, err := c.PartitionPlacements(ctx, topic, partitions...); err != nil {
		return nil, err
	}
	r := placement.Request{
		Operation: placement.MovePartitions, Topic: topic, Partitions: partitions, Shard: to.Shard,
		Confirmed: to.ConfirmRocketMQ,
	}
	if to.Unpinned {
		r.Operation = placement.MoveUnpinned
	}
	if to.Node != nil {
		r.Node = image.NodeID(*to.Node)
	}
	return c.changeMoves(ctx, r)
}

// CancelMoves cancels the moves of the given partitions of a topic, or all of its moves if there are none, and returns
// the placement of those partitions.
func (c Cluster) CancelMoves(ctx context.Context, topic string, partitions ...int32) ([]PartitionPlacement, error) {
	current, err := c.PartitionPlacements(ctx, topic, partitions...)
	if err != nil {
		return nil, err
	}
	if len(partitions) == 0 {
		for _, p := range current {
			if p.Move != nil {
				partitions = append(partitions, p.Partition)
			}
		}
	}
	if len(partitions) == 0 {
		return nil, conflict("no partition of topic %q is moving", topic)
	}
	return c.changeMoves(ctx, placement.Request{Operation: placement.CancelMoves, Topic: topic, Partitions: partitions})
}

// UnpinPartitions lets the balancer move the given partitions of a topic again, or all if there are none, and returns
// their placement.
func (c Cluster) UnpinPartitions(ctx context.Context, topic string, partitions ...int32) ([]PartitionPlacement, error) {
	current, err := c.PartitionPlacements(ctx, topic, partitions...)
	if err != nil {
		return nil, err
	}
	r := placement.Request{Operation: placement.UnpinPartitions, Topic: topic}
	for _, p := range current {
		r.Partitions = append(r.Partitions, p.Partition)
	}
	return c.changeMoves(ctx, r)
}

func (c Cluster) changeMoves(ctx context.Context, r placement.Request) ([]PartitionPlacement, error) {
	r.Partitions = slices.Compact(slices.Sorted(slices.Values(r.Partitions)))
	report, err := c.changePlacement(ctx, r)
	if errors.Is(err, kerr.PolicyViolation) || errors.Is(err, kerr.NoReassignmentInProgress) {
		return nil, conflict("%v", err)
	}
	return placementsIn(report, r.Topic, r.Partitions, err)
}

func placementsIn(
	report placement.Response, topic string, partitions []int32, err error,
) ([]PartitionPlacement, error) {
	switch {
	case err != nil:
		return nil, err
	case report.Moving == nil:
		return nil, ErrNoPlacement
	case report.Topic == nil:
		return nil, notFound("topic %.255q does not exist", topic)
	}
	all := make([]PartitionPlacement, len(report.Topic.Partitions))
	for i, p := range report.Topic.Partitions {
		all[i] = PartitionPlacement{Topic: report.Topic.Name, PartitionReport: p}
	}
	for i, m := range report.Moving {
		if m.Topic == report.Topic.Name && int(m.Partition) < len(all) {
			all[m.Partition].Move = &report.Moving[i]
		}
	}
	if len(partitions) == 0 {
		return all, nil
	}
	var selected []PartitionPlacement
	for _, number := range slices.Compact(slices.Sorted(slices.Values(partitions))) {
		if number < 0 || int(number) >= len(all) {
			return nil, notFound("topic %q has %d partitions, partition %d does not exist", topic, len(all), number)
		}
		selected = append(selected, all[number])
	}
	return selected, nil
}

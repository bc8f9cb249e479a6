package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/protocol/kafka"
)

var (
	// ErrNoTargetNode means that no other node can take a replica.
	ErrNoTargetNode = errors.New("no other node can take the replicas")
	// ErrNoPlacement means that the broker does not support duolog's placement requests.
	ErrNoPlacement = errors.New("the broker does not support placement requests: use an upgraded node, " +
		"or the command line of the node's own version")
)

// Placement reports where the replicas of all shards are, and which moves would improve that. With unpinned, the moves
// are planned as if no shard were pinned.
func (c Cluster) Placement(ctx context.Context, unpinned bool) (*placement.Report, error) {
	r := kmsg.NewPtrListPartitionReassignmentsRequest()
	r.TimeoutMillis, r.Topics = int32(electionTimeout.Milliseconds()), []kmsg.ListPartitionReassignmentsRequestTopic{}
	if err := kafka.SetExtension(&r.UnknownTags, placement.Request{Unpinned: unpinned}); err != nil {
		return nil, err
	}
	resp, err := r.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	return readReport(resp.ErrorCode, resp.ErrorMessage, &resp.UnknownTags)
}

// ChangePlacement executes a placement operation and returns the resulting placement.
func (c Cluster) ChangePlacement(ctx context.Context, change placement.Request) (*placement.Report, error) {
	r := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	r.TimeoutMillis = int32(changeTimeout.Milliseconds())
	if err := kafka.SetExtension(&r.UnknownTags, change); err != nil {
		return nil, err
	}
	resp, err := r.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	return readReport(resp.ErrorCode, resp.ErrorMessage, &resp.UnknownTags)
}

func readReport(code int16, message *string, tags *kmsg.Tags) (*placement.Report, error) {
	err := responseCodeError(code, message)
	if errors.Is(err, kerr.InvalidReplicaAssignment) {
		return nil, &messageError{ErrNoTargetNode, err.Error()}
	}
	if err != nil {
		return nil, err
	}
	report := new(placement.Report)
	if found, err := kafka.Extension(tags, report); err != nil {
		return nil, err
	} else if !found {
		return nil, ErrNoPlacement
	}
	return report, nil
}

// Drain begins to move a node's replicas and its vote to other nodes, and returns how many partitions are leaving it.
// Placement reports when the node can be stopped.
func (c Cluster) Drain(ctx context.Context, id int32) (partitions int, err error) {
	report, err := c.ChangePlacement(ctx, placement.Request{Operation: placement.Drain, Node: image.NodeID(id)})
	if err != nil {
		return 0, err
	}
	return partitionsOn(report, id), nil
}

// CancelDrain makes a drained node take replicas again, and returns how many partitions stay on it.
func (c Cluster) CancelDrain(ctx context.Context, id int32) (partitions int, err error) {
	before, err := c.Placement(ctx, false)
	if err != nil && !errors.Is(err, kerr.ClusterAuthorizationFailed) { // the cancellation reports its own denial
		return 0, err
	}
	after, err := c.ChangePlacement(ctx, placement.Request{Operation: placement.CancelDrain, Node: image.NodeID(id)})
	if err != nil || before == nil {
		return 0, err
	}
	for i, s := range before.Shards {
		if slices.Contains(s.Leaving, image.NodeID(id)) && slices.Contains(after.Shards[i].Replicas, image.NodeID(id)) {
			partitions += s.Partitions
		}
	}
	return partitions, nil
}

// partitionsOn counts the partitions with a replica on a node, including replicas that are being moved away.
func partitionsOn(r *placement.Report, id int32) (partitions int) {
	for _, s := range r.Shards {
		if slices.Contains(s.Replicas, image.NodeID(id)) || slices.Contains(s.Leaving, image.NodeID(id)) {
			partitions += s.Partitions
		}
	}
	return partitions
}

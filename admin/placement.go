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
	resp, err := c.readPlacement(ctx, placement.Request{Unpinned: unpinned})
	return resp.Report, err
}

func (c Cluster) readPlacement(ctx context.Context, request placement.Request) (out placement.Response, _ error) {
	r := kmsg.NewPtrListPartitionReassignmentsRequest()
	r.TimeoutMillis, r.Topics = int32(electionTimeout.Milliseconds()), []kmsg.ListPartitionReassignmentsRequestTopic{}
	if err := kafka.SetExtension(&r.UnknownTags, request); err != nil {
		return out, err
	}
	resp, err := r.RequestWith(ctx, c)
	if err != nil {
		return out, err
	}
	return readReport(resp.ErrorCode, resp.ErrorMessage, &resp.UnknownTags)
}

// ChangePlacement executes a placement operation and returns the resulting placement.
func (c Cluster) ChangePlacement(ctx context.Context, change placement.Request) (*placement.Report, error) {
	resp, err := c.changePlacement(ctx, change)
	return resp.Report, err
}

func (c Cluster) changePlacement(ctx context.Context, change placement.Request) (out placement.Response, _ error) {
	r := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	r.TimeoutMillis = int32(changeTimeout.Milliseconds())
	if err := kafka.SetExtension(&r.UnknownTags, change); err != nil {
		return out, err
	}
	resp, err := r.RequestWith(ctx, c)
	if err != nil {
		return out, err
	}
	return readReport(resp.ErrorCode, resp.ErrorMessage, &resp.UnknownTags)
}

func readReport(code int16, message *string, tags *kmsg.Tags) (out placement.Response, _ error) {
	err := responseCodeError(code, message)
	if errors.Is(err, kerr.InvalidReplicaAssignment) {
		return out, &messageError{ErrNoTargetNode, err.Error()}
	}
	if err != nil {
		return out, err
	}
	if found, err := kafka.Extension(tags, &out); err != nil {
		return out, err
	} else if !found || out.Report == nil {
		return out, ErrNoPlacement
	}
	return out, nil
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
	stays := map[string]bool{}
	for _, s := range after.Shards {
		stays[s.Name] = slices.Contains(s.Replicas, image.NodeID(id))
	}
	for _, s := range before.Shards {
		if slices.Contains(s.Leaving, image.NodeID(id)) && stays[s.Name] {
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

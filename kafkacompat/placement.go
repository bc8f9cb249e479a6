package kafkacompat

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/protocol/kafka"
)

// Kafka's protocol cannot drain a node or describe a shard without partitions. duolog's tools therefore add a
// placement.Request to the two reassignment requests, and get the authorization and the audit log of those:
// ListPartitionReassignments only reports, AlterPartitionReassignments carries the operation out first.

// Placement changes and reports where the replicas of shards are.
type Placement interface {
	Change(ctx context.Context, r placement.Request) error
	Placement(ctx context.Context, unpinned bool) (*placement.Report, error)
}

// servePlacement serves the placement.Request in a request's tagged fields, if there is one, and puts the report into
// those of the response.
func (f *Front) servePlacement(
	ctx context.Context, from *kafka.Request, request, response *kmsg.Tags, change bool,
) (served bool, err error) {
	var r placement.Request
	found, err := kafka.Extension(request, &r)
	p, hidden := f.options().Placement, func(string) bool { return false }
	if a := f.accessCheckerFor(from); a != nil {
		hidden = new(f.svc.Guard.ClusterView(&a.caller)).HidesTopic
	}
	name := r.Topic
	if t, ok := f.svc.Image().Resolve(name); ok {
		name = t.Name
	}
	switch {
	case !found || p == nil:
		return false, nil
	case err != nil:
		return true, faultf(invalidRequest, "malformed placement request: %v", err)
	case name != "" && hidden(name):
		return true, faultf(topicAuthorizationFailed, "authorization denied for topic %.255q", r.Topic)
	case change:
		err = p.Change(ctx, r)
	}
	if errors.Is(err, controller.ErrNodeInUse) {
		return true, faultf(invalidReplicaAssignment, "%v", err)
	}
	if err != nil {
		return true, err
	}
	report, err := p.Placement(ctx, r.Unpinned)
	if err != nil {
		return true, err
	}
	out := placement.Response{Report: report, Topic: placement.ReportTopic(f.svc.Image(), r.Topic)}
	out.OmitTopics(hidden)
	return true, kafka.SetExtension(response, out)
}

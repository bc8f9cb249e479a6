package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
)

// reportedProgress returns a group's progress as its coordinator computes it. reported is false if the coordinator is
// an Apache Kafka broker, or a node of release 0.2.0 or earlier.
func (c *Client) reportedProgress(ctx context.Context, group string) (all []Progress, reported bool, err error) {
	coordinator := c.admin.FindGroupCoordinators(ctx, group)[group]
	if coordinator.Err != nil {
		return nil, false, responseError(coordinator.Err, coordinator.ErrMessage)
	}
	r := kmsg.NewPtrOffsetFetchRequest()
	requested := kmsg.NewOffsetFetchRequestGroup()
	requested.Group = group
	r.Group, r.Groups = group, []kmsg.OffsetFetchRequestGroup{requested}
	query := kafka.LagQuery{Lag: true}
	if err := kafka.SetExtension(&r.UnknownTags, query); err != nil {
		return nil, false, err
	}
	// The client's own routing would rebuild the request without the extension.
	response, err := r.RequestWith(ctx, c.kafka.Broker(int(coordinator.NodeID)))
	if err != nil {
		return nil, false, err
	}
	if len(response.Groups) != 1 {
		return nil, false, nil
	}
	if err := kerr.ErrorForCode(response.Groups[0].ErrorCode); leaderless(err) {
		return nil, false, err
	}
	if reported, err = kafka.Extension(&response.UnknownTags, &query); !reported || err != nil {
		return nil, false, err
	}
	all = []Progress{}
	for i := range response.Groups[0].Topics {
		var topic kafka.TopicLag
		if _, err := kafka.Extension(&response.Groups[0].Topics[i].UnknownTags, &topic); err != nil {
			return nil, false, fmt.Errorf("%w: %w", ErrProtocol, err)
		}
		for _, p := range topic.Partitions {
			all = append(all, Progress{
				Topic: topic.Topic, Partition: p.Partition, Committed: p.Committed, End: p.End, Lag: p.Lag,
				LagMs: p.LagMs, Skipped: p.Skipped, Metadata: p.Metadata,
			})
		}
	}
	slices.SortStableFunc(all, func(a, b Progress) int { return cmp.Compare(a.Topic, b.Topic) })
	if query.Incomplete {
		err = kerr.LeaderNotAvailable
	}
	return all, true, err
}

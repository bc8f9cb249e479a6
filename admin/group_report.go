package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
)

// listGroups lists the groups of the nodes that respond, sorted by name. The error is a *kadm.ShardErrors.
func (c *Client) listGroups(ctx context.Context, protocols, states []string) ([]Group, error) {
	request := kmsg.NewPtrListGroupsRequest()
	request.TypesFilter, request.StatesFilter = protocols, states
	if err := kafka.SetExtension(&request.UnknownTags, kafka.GroupListQuery{AllKinds: true}); err != nil {
		return nil, err
	}
	var groups []Group
	failures := &kadm.ShardErrors{Name: kmsg.ListGroups.Name()}
	shards := c.kafka.RequestSharded(ctx, request)
	for _, shard := range shards {
		err := shard.Err
		response, _ := shard.Resp.(*kmsg.ListGroupsResponse)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err != nil {
			failures.Errs = append(failures.Errs, kadm.ShardError{Req: shard.Req, Err: err, Broker: shard.Meta})
			continue
		}
		for i := range response.Groups {
			groups = append(groups, listedGroup(&response.Groups[i]))
		}
	}
	slices.SortFunc(groups, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	// Two nodes can list a group while its coordinator changes.
	groups = slices.CompactFunc(groups, func(a, b Group) bool { return a.Name == b.Name })
	if len(failures.Errs) == 0 {
		return groups, nil
	}
	failures.AllFailed = len(failures.Errs) == len(shards)
	return groups, failures
}

func listedGroup(g *kmsg.ListGroupsResponseGroup) Group {
	var reported kafka.GroupLabel
	if found, err := kafka.Extension(&g.UnknownTags, &reported); !found || err != nil {
		reported.Label = legacyLabel(g.ProtocolType, g.GroupState)
	}
	return Group{Name: g.Group, Kind: g.ProtocolType, State: g.GroupState, label: reported.Label}
}

// groupResponse is a coordinator's response to a kafka.LagQuery. A field is nil if the coordinator did not report it:
// Apache Kafka and nodes of release 0.2.0 or earlier report neither.
type groupResponse struct {
	group    *kafka.GroupReport
	progress []Progress
}

// queryGroup asks a group's coordinator. If some partitions have no leader, it returns a response and an error.
func (c *Client) queryGroup(ctx context.Context, group string, query kafka.LagQuery) (groupResponse, error) {
	coordinator := c.admin.FindGroupCoordinators(ctx, group)[group]
	if coordinator.Err != nil {
		return groupResponse{}, responseError(coordinator.Err, coordinator.ErrMessage)
	}
	r := kmsg.NewPtrOffsetFetchRequest()
	requested := kmsg.NewOffsetFetchRequestGroup()
	requested.Group = group
	r.Group, r.Groups = group, []kmsg.OffsetFetchRequestGroup{requested}
	if err := kafka.SetExtension(&r.UnknownTags, query); err != nil {
		return groupResponse{}, err
	}
	// The client's own routing would rebuild the request without the extension.
	response, err := r.RequestWith(ctx, c.kafka.Broker(int(coordinator.NodeID)))
	if err != nil || len(response.Groups) != 1 {
		return groupResponse{}, err
	}
	if err := kerr.ErrorForCode(response.Groups[0].ErrorCode); leaderless(err) {
		return groupResponse{}, err
	}
	return decodeGroupResponse(response)
}

func decodeGroupResponse(response *kmsg.OffsetFetchResponse) (groupResponse, error) {
	var out groupResponse
	g := &response.Groups[0]
	if _, err := kafka.Extension(&g.UnknownTags, &out.group); err != nil {
		return groupResponse{}, fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	var query kafka.LagQuery
	if reported, err := kafka.Extension(&response.UnknownTags, &query); !reported || err != nil {
		return out, err
	}
	all := []Progress{}
	for i := range g.Topics {
		var topic kafka.TopicLag
		if _, err := kafka.Extension(&g.Topics[i].UnknownTags, &topic); err != nil {
			return out, fmt.Errorf("%w: %w", ErrProtocol, err)
		}
		for _, p := range topic.Partitions {
			all = append(all, Progress{
				Topic: topic.Topic, Partition: p.Partition, Committed: p.Committed, End: p.End, Lag: p.Lag,
				LagMs: p.LagMs, Skipped: p.Skipped, Metadata: p.Metadata,
			})
		}
	}
	slices.SortStableFunc(all, func(a, b Progress) int { return cmp.Compare(a.Topic, b.Topic) })
	out.progress = all
	if query.Incomplete {
		return out, kerr.LeaderNotAvailable
	}
	return out, nil
}

// groupOf converts a report to a description without offsets. Without a report, it returns the results of deriveGroup.
// If the group does not exist, the error wraps kerr.GroupIDNotFound, and the description has only its traits.
func (c *Client) groupOf(
	ctx context.Context, name string, r *kafka.GroupReport,
) (d GroupDescription, reads map[string]bool, err error) {
	if r == nil {
		return c.deriveGroup(ctx, name)
	}
	d = GroupDescription{Group: Group{Name: name}, Members: []Member{}, Offsets: []Progress{}, traits: r.GroupTraits}
	if r.State == "Dead" {
		return d, nil, responseError(kerr.GroupIDNotFound, "Group "+name+" not found.") // Kafka's wording
	}
	d.Group = Group{Name: name, Kind: r.ProtocolType, State: r.State, Protocol: r.Protocol, label: r.Label}
	d.Epoch, d.Assignor = r.Epoch, r.Assignor
	d.Incomplete = r.Incomplete
	for i := range r.Members {
		m := &r.Members[i]
		d.Members = append(d.Members, Member{
			ID: m.ID, Instance: m.Instance, Client: m.Client, Host: m.Host, Assigned: m.Assigned, Epoch: m.Epoch,
			Target: m.Target, Pattern: m.Pattern, topics: m.Topics, blocksReset: m.BlocksReset,
			needsRedirect: m.NeedsRedirect,
		})
	}
	return d, d.reads(), nil
}

package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
)

// GroupStatus is a group description plus state that the Kafka protocol does not expose.
type GroupStatus struct {
	GroupDescription
	Paused   bool                   `json:"paused,omitempty"`
	InFlight []remoting.LeasedQueue `json:"lent,omitempty"`
}

// GroupStatus describes a group. InFlight is omitted if the user is not authorized to describe the cluster.
func (c *Client) GroupStatus(ctx context.Context, rocket RocketDialer, name string) (s GroupStatus, err error) {
	if s.GroupDescription, err = c.DescribeGroup(ctx, name); err != nil {
		return s, err
	}
	// A broker without group configs cannot pause groups.
	configs, err := c.GroupConfigs(ctx, name, controller.ConsumeEnable)
	s.Paused = err == nil && len(configs) == 1 && configs[0].Value != nil && *configs[0].Value == "false"
	if s.InFlight, err = inFlightQueues(ctx, rocket, &s.GroupDescription); Kind(err) == ErrForbidden {
		err = nil
	}
	return s, err
}

// inFlightQueues lists the partitions in which a group has unacknowledged messages. Only groups that consume through
// leases have any.
func inFlightQueues(ctx context.Context, rocket RocketDialer, g *GroupDescription) ([]remoting.LeasedQueue, error) {
	if !slices.ContainsFunc(g.Offsets, func(p Progress) bool { return p.Metadata == rocketcore.LeaseMetadata }) {
		return nil, nil
	}
	c, err := rocket(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }() // all responses have been read
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var all []remoting.LeasedQueue
	for _, b := range brokers {
		response, err := c.CallBroker(ctx, b, remoting.NewRequest(remoting.ListLeases).Field("group", g.Name))
		if err != nil {
			return nil, err
		}
		var list remoting.LeaseList
		if err := json.Unmarshal(response.Body, &list); err != nil {
			return nil, fmt.Errorf("decoding in-flight message list: %w", err)
		}
		all = append(all, list.Queues...)
	}
	slices.SortFunc(all, func(a, b remoting.LeasedQueue) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all, nil
}

// PauseGroup stops delivery to a group until it is resumed. It rejects a group whose clients would keep consuming, also
// while it has no members.
func (c *Client) PauseGroup(ctx context.Context, name string) error {
	g, err := c.DescribeGroup(ctx, name)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("group %q: %w", name, err)
	}
	if !g.Pausable() {
		return conflict("cannot pause group %q: %s", name, g.traits.Unpausable)
	}
	return c.AlterGroup(ctx, name, ConfigChange{Name: controller.ConsumeEnable, Value: new("false")})
}

// ResumeGroup resumes a paused group.
func (c *Client) ResumeGroup(ctx context.Context, name string) error {
	return c.AlterGroup(ctx, name, ConfigChange{Name: controller.ConsumeEnable})
}

package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/mqtt"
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

// inFlightQueues lists the partitions in which a group has unacknowledged messages. Only share groups and POP groups
// have any.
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

// PauseGroup stops delivery to a RocketMQ consumer group until it is resumed. It rejects the groups of other clients,
// also while they have no members, because those clients would keep consuming.
func (c *Client) PauseGroup(ctx context.Context, name string) error {
	if strings.HasPrefix(name, mqtt.SharePrefix) {
		return conflict("cannot pause group %q: it is an MQTT shared subscription; disconnect its clients instead", name)
	}
	g, err := c.DescribeGroup(ctx, name)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("group %q: %w", name, err)
	}
	if g.Kind != "" {
		return conflict("cannot pause group %q: it is a group of Kafka clients, and only RocketMQ consumers can be "+
			"paused; stop its consumers instead", name)
	}
	return c.AlterGroup(ctx, name, ConfigChange{Name: controller.ConsumeEnable, Value: new("false")})
}

// ResumeGroup resumes a paused group.
func (c *Client) ResumeGroup(ctx context.Context, name string) error {
	return c.AlterGroup(ctx, name, ConfigChange{Name: controller.ConsumeEnable})
}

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

// GroupStatus is a group with what Kafka's protocol does not tell of it.
type GroupStatus struct {
	GroupDescription
	Paused bool                 `json:"paused,omitempty"`
	Lent   []remoting.LentQueue `json:"lent,omitempty"`
}

// GroupStatus describes a group. Lent is left out for users who may not describe the cluster.
func (c *Client) GroupStatus(ctx context.Context, rocket RocketDialer, name string) (s GroupStatus, err error) {
	if s.GroupDescription, err = c.DescribeGroup(ctx, name); err != nil {
		return s, err
	}
	// Brokers that know no configs of groups pause none.
	configs, err := c.GroupConfigs(ctx, name, controller.ConsumeEnable)
	s.Paused = err == nil && len(configs) == 1 && configs[0].Value != nil && *configs[0].Value == "false"
	if s.Lent, err = lentTo(ctx, rocket, &s.GroupDescription); Kind(err) == ErrForbidden {
		err = nil
	}
	return s, err
}

// lentTo lists the partitions of which members of a group have messages that they have not acknowledged. Only share groups have any, and groups that pop.
func lentTo(ctx context.Context, rocket RocketDialer, g *GroupDescription) ([]remoting.LentQueue, error) {
	if !slices.ContainsFunc(g.Offsets, func(p Progress) bool { return p.Metadata == rocketcore.LentMetadata }) {
		return nil, nil
	}
	c, err := rocket(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }() // every answer has arrived
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var all []remoting.LentQueue
	for _, b := range brokers {
		answer, err := c.AskBroker(ctx, b, remoting.NewRequest(remoting.ListLent).Field("group", g.Name))
		if err != nil {
			return nil, err
		}
		var list remoting.LentList
		if err := json.Unmarshal(answer.Body, &list); err != nil {
			return nil, fmt.Errorf("the list of popped messages: %w", err)
		}
		all = append(all, list.Queues...)
	}
	slices.SortFunc(all, func(a, b remoting.LentQueue) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all, nil
}

// PauseGroup gives a group of RocketMQ consumers no messages until it is resumed.
func (c *Client) PauseGroup(ctx context.Context, name string) error {
	g, err := c.DescribeGroup(ctx, name)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("group %q: %w", name, err)
	}
	if g.Kind != "" && len(g.Members) > 0 {
		return conflict("group %q has Kafka consumers, which fetch without saying for which group; stop them instead", name)
	}
	return c.AlterGroup(ctx, name, ConfigChange{Name: controller.ConsumeEnable, Value: new("false")})
}

// ResumeGroup ends a pause.
func (c *Client) ResumeGroup(ctx context.Context, name string) error {
	return c.AlterGroup(ctx, name, ConfigChange{Name: controller.ConsumeEnable})
}

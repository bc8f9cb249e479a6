package rocketsource

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/route"
)

// Groups implements source.Source. A group has the settings of the first broker that knows it.
func (s *Source) Groups(ctx context.Context) (all []source.Group, _ error) {
	brokers, err := s.brokers(ctx)
	if err != nil {
		return nil, err
	}
	groups := map[string]*source.Group{}
	named := func(name string) *source.Group {
		if groups[name] == nil {
			groups[name] = &source.Group{Name: name}
		}
		return groups[name]
	}
	for _, b := range brokers {
		var offsets remoting.OffsetTable
		var table struct {
			Groups map[string]json.RawMessage `json:"subscriptionGroupTable"`
		}
		if err := b.get(ctx, remoting.GetAllConsumerOffset, &offsets); err != nil {
			return nil, err
		}
		if err := b.get(ctx, remoting.GetAllSubscriptionGroupConfig, &table); err != nil {
			return nil, err
		}
		for name, body := range table.Groups {
			if config, err := remoting.DecodeSubscriptionGroup(body); err == nil && named(name).Configs == nil {
				setConfigs(named(name), &config)
			}
		}
		for key, queues := range offsets.Offsets {
			topic, name, _ := strings.Cut(key, "@")
			g := named(name)
			for id, offset := range queues {
				if offset >= 0 {
					g.Offsets = append(g.Offsets,
						source.Offset{Topic: topic, Queue: source.Queue{Broker: b.Name, Number: id}, Offset: offset})
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if name != "" && !route.ToolGroups[name] && !strings.HasPrefix(name, "CID_RMQ_SYS_") {
			all = append(all, *groups[name])
		}
	}
	return all, nil
}

func setConfigs(g *source.Group, c *remoting.SubscriptionGroup) {
	g.Configs = map[string]string{
		controller.ConsumeEnable:   strconv.FormatBool(c.ConsumeEnable),
		controller.BroadcastEnable: strconv.FormatBool(c.BroadcastEnable),
		controller.MembersNotify:   strconv.FormatBool(c.NotifyChange),
		controller.OrderlyEnable:   strconv.FormatBool(c.Orderly),
		controller.RetryMax:        strconv.Itoa(int(c.RetryMax)),
		controller.RetryQueues:     strconv.Itoa(int(c.RetryQueues)),
		controller.RetryPolicy:     c.RetryPolicy.Text(controller.LevelPolicy),
	}
	if len(c.Attributes) > 0 {
		g.Warning = "its attributes are not supported"
	}
}

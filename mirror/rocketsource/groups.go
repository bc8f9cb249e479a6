package rocketsource

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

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
		if err := b.get(ctx, remoting.GetAllConsumerOffset, &offsets); err != nil {
			return nil, err
		}
		table, err := groupTable.read(ctx, b.call)
		if err != nil {
			return nil, err
		}
		for name, body := range table.Groups {
			if config, err := remoting.DecodeSubscriptionGroup(body); err == nil && named(name).Configs == nil {
				setConfigs(named(name), &config)
				named(name).Lookup = cmp.Or(named(name).Lookup, b.Name)
			}
		}
		for key, queues := range offsets.Offsets {
			topic, name, _ := strings.Cut(key, "@")
			g := named(name)
			g.Lookup = b.Name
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

// Members implements source.Source. Consumers send heartbeats to all brokers of their topics and of their retry topic,
// so it asks one of them, which is the group's Lookup.
func (s *Source) Members(ctx context.Context, groups []source.Group) error {
	brokers, err := s.brokers(ctx)
	if err != nil {
		return err
	}
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(parallelRequests)
	for i := range groups {
		g := &groups[i]
		if at := slices.IndexFunc(brokers, func(b broker) bool { return b.Name == g.Lookup }); at >= 0 {
			calls.Go(func() error { return brokers[at].addReads(ctx, g) })
		}
	}
	return calls.Wait()
}

func (b *broker) addReads(ctx context.Context, g *source.Group) error {
	response, err := b.call(ctx, remoting.NewRequest(remoting.GetConsumerConnectionList).Field("consumerGroup", g.Name),
		remoting.ConsumerNotOnline, remoting.NoPermission)
	if err != nil {
		return err
	}
	g.Denied = remoting.ResponseCode(response.Code) == remoting.NoPermission
	if len(response.Body) == 0 {
		return nil
	}
	var online struct {
		Connections []struct{}          `json:"connectionSet"`
		Topics      map[string]struct{} `json:"subscriptionTable"`
	}
	if err := remoting.DecodeResponse(response.Body, &online); err != nil || len(online.Connections) == 0 {
		return err
	}
	g.Reads = slices.Collect(maps.Keys(online.Topics))
	if len(g.Reads) == 0 { // a pull consumer need not subscribe
		for _, o := range g.Offsets {
			g.Reads = append(g.Reads, o.Topic)
		}
	}
	return nil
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

package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/lag"
)

// groupProgress holds a group's positions, for the statistics of RocketMQ's tools.
type groupProgress struct {
	node      *handler.Node
	positions map[message.Queue]lag.Position
	topics    map[image.UUID]*image.Topic // the topics that the group consumes
}

func progressOf(ctx context.Context, node *handler.Node, group string) (*groupProgress, error) {
	positions, err := node.Lag.Positions(ctx, group)
	if err != nil {
		return nil, err
	}
	g := &groupProgress{node: node, positions: map[message.Queue]lag.Position{}, topics: map[image.UUID]*image.Topic{}}
	for _, p := range positions {
		g.positions[p.Queue] = p
		g.topics[p.Topic.ID] = p.Topic
	}
	return g, nil
}

// sortedTopics returns the topics that the group consumes, sorted by name.
func (g *groupProgress) sortedTopics() []*image.Topic {
	return slices.SortedFunc(maps.Values(g.topics), func(a, b *image.Topic) int { return cmp.Compare(a.Name, b.Name) })
}

// each visits the group's lag in a topic's queues on a broker. It omits queues that are not open yet. Any other failure
// is an error, because tools would take a missing queue for one without lag.
func (g *groupProgress) each(
	ctx context.Context, t *image.Topic, s *image.Shard, name string,
	visit func(remoting.MessageQueue, message.Queue, *lag.Lag),
) error {
	var positions []lag.Position
	queuesOn(t, s, name, func(_ remoting.MessageQueue, q message.Queue) {
		p, ok := g.positions[q]
		if !ok {
			p, ok = lag.Unstarted(g.node.Image(), q)
		}
		if ok {
			positions = append(positions, p)
		}
	})
	lags, err := g.node.Lag.Measure(ctx, positions)
	if err != nil {
		return err
	}
	queuesOn(t, s, name, func(mq remoting.MessageQueue, q message.Queue) {
		if l := lags[q]; l != nil {
			visit(mq, q, l)
		}
	})
	return nil
}

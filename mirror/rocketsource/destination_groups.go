package rocketsource

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting"
)

// Positions implements source.Destination.
func (d *Destination) Positions(ctx context.Context, groups []*source.GroupAt) error {
	brokers, err := d.brokers(ctx)
	if err != nil {
		return err
	}
	byName := map[string]*source.GroupAt{}
	for _, g := range groups {
		g.Committed = map[source.Address]int64{}
		byName[g.Name] = g
	}
	for _, b := range brokers {
		var table remoting.OffsetTable
		if err := b.get(ctx, remoting.GetAllConsumerOffset, &table); err != nil {
			return err
		}
		for key, queues := range table.Offsets {
			topic, name, _ := strings.Cut(key, "@")
			for id, offset := range queues {
				if g := byName[name]; g != nil && offset >= 0 {
					g.Committed[source.Address{Topic: topic, Queue: source.Queue{Broker: b.Name, Number: id}}] = offset
				}
			}
		}
	}
	return nil
}

// Commit implements source.Destination. A broker accepts any commit, so the group's subscriptions are checked first.
func (d *Destination) Commit(ctx context.Context, g *source.GroupAt, offsets []source.Offset) error {
	byBroker := map[string][]source.Offset{}
	for _, o := range offsets {
		byBroker[o.Queue.Broker] = append(byBroker[o.Queue.Broker], o)
	}
	var active error
	for name, offsets := range byBroker {
		err := d.commitOn(ctx, name, g, offsets)
		if errors.Is(err, source.ErrGroupActive) {
			active = err
		} else if err != nil {
			return needs(err, fmt.Sprintf("Get and Sub on group %q, and Sub on its topics", g.Name))
		}
	}
	return active
}

func (d *Destination) commitOn(
	ctx context.Context, name string, g *source.GroupAt, offsets []source.Offset,
) (err error) {
	defer d.forgetOn(&err, name)
	b, err := d.master(ctx, name)
	if err != nil {
		return err
	}
	response, err := b.call(ctx, remoting.NewRequest(remoting.GetConsumerConnectionList).Field("consumerGroup", g.Name),
		remoting.ConsumerNotOnline)
	if err != nil {
		return err
	}
	var members remoting.ConsumerConnection
	if len(response.Body) > 0 {
		if err := remoting.DecodeResponse(response.Body, &members); err != nil {
			return err
		}
	}
	var active error
	for _, o := range offsets {
		// Pull consumers need not subscribe, and members may read retry topics without listing them.
		_, subscribed := members.Subscriptions[o.Topic]
		subscribed = subscribed || len(members.Subscriptions) == 0 || image.GroupTopic(o.Topic)
		if subscribed && len(members.Connections) > 0 {
			active = source.ErrGroupActive
		} else if err := b.commit(ctx, g, &o); err != nil {
			return err
		}
	}
	return active
}

func (b *broker) commit(ctx context.Context, g *source.GroupAt, o *source.Offset) error {
	update := func() error {
		_, err := b.call(ctx, remoting.NewRequest(remoting.UpdateConsumerOffset).Field("consumerGroup", g.Name).
			Field("topic", o.Topic).IntField("queueId", int64(o.Queue.Number)).IntField("commitOffset", o.Offset))
		return err
	}
	if err := update(); !hasCode(err, remoting.SubscriptionGroupNotExist) {
		return err
	}
	config := remoting.NewSubscriptionGroup(g.Name)
	config.Orderly, config.BroadcastEnable = g.Settings.Ordered, g.Settings.Broadcast
	config.RetryMax = g.Settings.RetryMax
	if err := b.createGroup(ctx, &config); err != nil {
		return err
	}
	return update()
}

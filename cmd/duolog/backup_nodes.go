package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/internal/hostport"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// A node serves its own replica of a log if it has one. To reach another replica, a backup therefore connects to
// another node. This also works with builds before 0.1.0, and when the first node is down.

func (b *backup) connectNode(ctx context.Context, address string) (*rocketclient.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.Timeout)
	defer cancel()
	d := b.Dialer
	d.Bootstrap = address
	return d.ConnectRocketMQ(ctx)
}

// findNodes lists the nodes to try, the bootstrap node first. If the cluster returns no list, only the --bootstrap
// addresses are used.
func (b *backup) findNodes(ctx context.Context) (nodes []backups.Node, err error) {
	given := hostport.List(b.Bootstrap)
	b.Bootstrap = dial.Reachable(ctx, b.Bootstrap)
	first, err := b.connectNode(ctx, b.Bootstrap)
	if err != nil {
		return nil, err
	}
	defer func() { _ = first.Close() }() // read-only
	ctx, cancel := context.WithTimeout(ctx, dial.ProbeTimeout)
	defer cancel()
	ids := map[string]int32{}
	var found []string
	d := b.Dialer
	if c, err := d.Connect(ctx); err == nil {
		members, _ := c.Members(ctx)
		c.Close()
		for _, m := range members.Brokers {
			ids[m.Address] = m.ID
			if m.Address == d.Bootstrap {
				ids[b.Bootstrap] = m.ID
			} else {
				found = append(found, m.Address)
			}
		}
		if len(members.Brokers) == 1 && len(given) == 1 { // its advertised address is the same node
			found = nil
			ids[b.Bootstrap] = members.Brokers[0].ID
		}
	}
	if len(ids) == 0 {
		brokers, _ := first.Brokers(ctx)
		for _, leader := range brokers {
			found = append(found, leader.Address())
		}
	}
	seen := map[string]bool{"": true}
	for _, address := range slices.Concat([]string{b.Bootstrap}, found, given) {
		if seen[address] {
			continue
		}
		seen[address] = true
		name := "node at " + address
		if id, ok := ids[address]; ok {
			name = fmt.Sprintf("node %d", id)
		}
		nodes = append(nodes, backups.Node{
			Name: name,
			Offer: func(ctx context.Context) (*backups.Offer, backups.Connection, error) {
				client, err := b.connectNode(ctx, address)
				if err != nil {
					return nil, nil, err
				}
				return backups.RequestOffer(ctx, client, max(b.hold, b.options.Keep))
			},
		})
	}
	return nodes, nil
}

package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"syscall"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service/route"
)

// Old RocketMQ clients do not name a broker in their requests; they identify a broker by its address. So each shard has
// its own remoting port on every node that may lead it. Shard 0 uses the listener's port, the other shards use the
// following ports, and routes advertise them. If a port is in use, any free port replaces it.

// openShardListeners binds and registers the ports of local shards that have none yet.
func (b *Broker) openShardListeners(ctx context.Context) error {
	var added []*boundListener
	for i, base := range b.listeners {
		if base.Protocol != config.RocketMQ {
			continue
		}
		for _, id := range b.shardsWithListeners() {
			if id == 0 || b.hasListener(base, id) {
				continue
			}
			d, err := b.bindShardListener(base, id)
			if err != nil {
				return err
			}
			d.base = i
			added = append(added, d)
		}
	}
	b.mu.Lock()
	b.shardListeners = append(b.shardListeners, added...)
	b.openVIPPorts()
	b.portsUnregistered = b.portsUnregistered || len(added) > 0
	if !b.portsUnregistered {
		b.mu.Unlock()
		return nil
	}
	b.publishPorts()
	if b.accepting { // otherwise openListeners starts them
		for _, d := range added {
			b.serve(d)
		}
	}
	b.portsUnregistered = false
	b.mu.Unlock()
	err := b.meta.Register(ctx, b.registered(b.now()))
	if err != nil {
		b.mu.Lock()
		b.portsUnregistered = true
		b.mu.Unlock()
	}
	return err
}

// closeShardSockets releases the ports of shards that arrived after the listeners were drained.
func (b *Broker) closeShardSockets() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, d := range b.shardListeners {
		_ = d.socket.Close() // most are already closed
	}
}

// shardsWithListeners returns the shards that need a local port: those that this node may lead, and those whose own
// nodes have no RocketMQ listener.
func (b *Broker) shardsWithListeners() []image.ShardID {
	open, img := *b.shards.open.Load(), b.meta.Image()
	all := slices.Sorted(maps.Keys(open))
	for s := range img.Shards() {
		if _, isOpen := open[s.ID]; !isOpen && route.NeedsProxy(img, s) {
			all = append(all, s.ID)
		}
	}
	return all
}

func (b *Broker) hasListener(base *boundListener, id image.ShardID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.shardListeners, func(d *boundListener) bool {
		return d.Name == image.ShardListener(base.Name, id)
	})
}

func (b *Broker) bindShardListener(base *boundListener, id image.ShardID) (*boundListener, error) {
	l := base.Listener
	l.Name = image.ShardListener(base.Name, id)
	if l.Port != 0 {
		l.Port += int(id)
	}
	socket, err := b.listen(l.Host, l.Port)
	displaced := errors.Is(err, syscall.EADDRINUSE)
	if displaced {
		b.log.Warn("shard port is in use; binding a free port instead", "listener", l.Name, "port", l.Port)
		socket, err = b.opts.Network.Listen(net.JoinHostPort(l.Host, "0"))
	}
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	d := newBoundListener(l, socket)
	d.shard = id
	d.displaced = displaced
	d.tls = base.tls
	d.wire, err = wire.NewListener(d.socket, b.wireOptions(d, b.ports()))
	return d, err
}

// shardOf returns the shard for RocketMQ requests that arrive on a listener without a broker name.
func (b *Broker) shardOf(listener string) image.ShardID {
	if ports := b.shardPorts.Load(); ports != nil {
		if id, ok := (*ports)[listener]; ok {
			return id
		}
	}
	return image.NoShard
}

// publishPorts updates the port map that shardOf reads. The caller holds mu.
func (b *Broker) publishPorts() {
	ports := map[string]image.ShardID{}
	for _, d := range slices.Concat(b.listeners, b.shardListeners) {
		if d.Protocol == config.RocketMQ {
			ports[d.Name] = d.shard
		}
	}
	b.shardPorts.Store(&ports)
}

package listeners

import (
	"context"
	"errors"
	"fmt"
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

// OpenShardPorts binds and registers the ports of local shards that have none yet.
func (s *Set) OpenShardPorts(ctx context.Context) error {
	var added []*Listener
	for i, base := range s.listeners {
		if base.Protocol != config.RocketMQ {
			continue
		}
		for _, id := range s.shardsWithListeners() {
			if id == 0 || s.hasListener(base, id) {
				continue
			}
			d, err := s.bindShardListener(base, id)
			if err != nil {
				return err
			}
			d.base = i
			added = append(added, d)
		}
	}
	s.mu.Lock()
	s.shardListeners = append(s.shardListeners, added...)
	s.openVIPPorts()
	s.portsUnregistered = s.portsUnregistered || len(added) > 0
	if !s.portsUnregistered {
		s.mu.Unlock()
		return nil
	}
	s.publishPorts()
	if s.accepting { // otherwise Accept starts them
		for _, d := range added {
			s.serve(d)
		}
	}
	s.portsUnregistered = false
	s.mu.Unlock()
	err := s.metadata().Register(ctx, s.Registered(s.now()))
	if err != nil {
		s.mu.Lock()
		s.portsUnregistered = true
		s.mu.Unlock()
	}
	return err
}

// CloseShardPorts releases the ports of shards that arrived after the listeners were drained.
func (s *Set) CloseShardPorts() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.shardListeners {
		_ = d.socket.Close() // most are already closed
	}
}

// shardsWithListeners returns the shards that need a local port: those that this node may lead, and those whose own
// nodes have no RocketMQ listener.
func (s *Set) shardsWithListeners() []image.ShardID {
	open := s.localShards()
	img := s.metadata().Image()
	all := slices.Clone(open)
	for shard := range img.Shards() {
		if !slices.Contains(open, shard.ID) && route.NeedsProxy(img, shard) {
			all = append(all, shard.ID)
		}
	}
	return all
}

func (s *Set) hasListener(base *Listener, id image.ShardID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.shardListeners, func(d *Listener) bool {
		return d.Name == image.ShardListener(base.Name, id)
	})
}

func (s *Set) bindShardListener(base *Listener, id image.ShardID) (*Listener, error) {
	l := base.Listener
	l.Name = image.ShardListener(base.Name, id)
	if l.Port != 0 {
		l.Port += int(id)
	}
	socket, err := s.listen(l.Host, l.Port)
	displaced := errors.Is(err, syscall.EADDRINUSE)
	if displaced {
		s.log.Warn("shard port is in use; binding a free port instead", "listener", l.Name, "port", l.Port)
		socket, err = s.opts.Network.Listen(net.JoinHostPort(l.Host, "0"))
	}
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	d := newListener(l, socket)
	d.shard = id
	d.displaced = displaced
	d.tls = base.tls
	d.Wire, err = wire.NewListener(d.socket, s.wireOptions(d, s.Ports()))
	return d, err
}

// ShardOf returns the shard for RocketMQ requests that arrive on a listener without a broker name.
func (s *Set) ShardOf(listener string) image.ShardID {
	if ports := s.shardPorts.Load(); ports != nil {
		if id, ok := (*ports)[listener]; ok {
			return id
		}
	}
	return image.NoShard
}

// publishPorts updates the port map that ShardOf reads. The caller holds mu.
func (s *Set) publishPorts() {
	ports := map[string]image.ShardID{}
	for _, d := range slices.Concat(s.listeners, s.shardListeners) {
		if d.Protocol == config.RocketMQ {
			ports[d.Name] = d.shard
		}
	}
	s.shardPorts.Store(&ports)
}

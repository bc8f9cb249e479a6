package listeners

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/protocol/wire"
)

// Accept starts accepting connections on the client listeners, including the shard ports that are bound later.
// handlerFor returns the handler of a listener's connections.
func (s *Set) Accept(handlerFor func(*config.Listener) wire.Handler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handlerFor = handlerFor
	s.accepting = true
	s.publishPorts()
	for _, d := range slices.Concat(s.listeners, s.shardListeners) {
		if d.ForClients() {
			s.serve(d)
		}
	}
}

// serve accepts a listener's connections in the background. The caller holds mu.
func (s *Set) serve(d *Listener) {
	handle := s.handlerFor(&d.Listener)
	s.run(func(context.Context) {
		if err := d.Wire.Serve(handle); err != nil {
			s.fail(fmt.Errorf("listener %s stopped: %w", d.Name, err))
		}
	})
}

// TakeController returns the controller listener, or nil if there is none. The caller serves and closes it.
func (s *Set) TakeController() *Listener {
	d := s.First(config.Controller)
	if d != nil {
		d.taken = true
	}
	return d
}

// TakeHTTP returns the socket of an HTTP listener, which applies the connection limit and TLS. The caller serves and
// closes it, and must report the states of its connections to Limits.TrackHTTP.
func (s *Set) TakeHTTP(d *Listener) net.Listener {
	d.taken = true
	bounded := &pooledListener{
		Listener: d.socket, admit: s.limits.admitEvicting(s.limits.http, d.Name), closed: make(chan struct{}),
	}
	if d.tls != nil {
		return tls.NewListener(bounded, &tls.Config{GetConfigForClient: d.tls.config})
	}
	return wire.RejectMQTT(bounded, d.Name, s.Ports(), s.log)
}

// HasRemotingClients reports whether a client is connected to a RocketMQ broker port.
func (s *Set) HasRemotingClients() bool {
	return slices.ContainsFunc(s.All(), func(d *Listener) bool {
		return d.Protocol == config.RocketMQ && d.Wire.Connections() > 0
	})
}

// Close lets in-flight requests complete until ctx is done, then closes the connections. It skips the listeners that
// were taken.
func (s *Set) Close(ctx context.Context) {
	s.mu.Lock()
	s.accepting = false
	all := slices.Concat(s.listeners, s.shardListeners)
	s.mu.Unlock()
	var closing sync.WaitGroup
	for _, d := range all {
		switch {
		case d.taken:
		case d.Wire != nil:
			closing.Go(func() {
				if err := d.Wire.Close(ctx); err != nil {
					s.log.Warn("drain timed out; connections closed", "listener", d.Name, "err", err)
				}
			})
		default:
			_ = d.socket.Close() // bound but never served
		}
	}
	closing.Wait()
}

// Package settings holds a running node's configuration: the startup options, overridden by cluster-wide and then
// per-node dynamic settings. The metadata quorum stores the dynamic settings. The package applies, changes and
// describes them; package config defines them.
package settings

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// Config is the settings' access to their node.
type Config struct {
	Options   config.Options     // as at startup
	Metadata  func() *kraft.Node // first called by Apply
	Listeners Listeners
	Dirs      []string // the absolute paths of the log directories, beginning with the data directory
	// Check rejects an operation that is valid by itself, but not in the cluster's current state.
	Check func(*controller.ConfigOp) error
	// Apply passes the options to the components that keep a copy. Calls do not overlap.
	Apply func(*config.Options) error
	// Registered reports whether the node has registered its addresses, so that it must register changes.
	Registered func() bool
}

// Listeners provides the addresses that result from options and the bound ports.
type Listeners interface {
	// Advertised returns the addresses of the configured listeners, in their order.
	Advertised(*config.Options) []image.Listener
	// Registered returns those and the addresses of the shards' ports.
	Registered(*config.Options) []image.Listener
	// BoundPorts returns the ports of the configured listeners, in their order.
	BoundPorts() []int
}

// Live holds a running node's configuration. It is safe for concurrent use.
type Live struct {
	id         image.NodeID
	metadata   func() *kraft.Node
	listeners  Listeners
	dirs       []string
	check      func(*controller.ConfigOp) error
	propagate  func(*config.Options) error
	registered func() bool
	log        *slog.Logger

	now atomic.Pointer[snapshot]

	mu      sync.Mutex     // serializes changes
	started config.Options // guarded by mu
	ignored error          // the last logged error about an invalid dynamic setting; guarded by mu
}

// snapshot is the effective configuration at one moment. It is immutable.
type snapshot struct {
	config.Options
	onAll, onNode map[string]string // dynamic settings, by name
	configs       map[string]kafkacompat.NodeConfig
}

// New starts with the node's startup options.
func New(c Config) *Live {
	s := &Live{
		id: image.NodeID(c.Options.NodeID), metadata: c.Metadata, listeners: c.Listeners, dirs: c.Dirs, check: c.Check,
		propagate: c.Apply, registered: c.Registered, log: c.Options.Logger, started: c.Options,
	}
	s.now.Store(&snapshot{Options: c.Options})
	return s
}

// Current returns the effective options, which the caller must not change.
func (s *Live) Current() *config.Options { return &s.now.Load().Options }

// Apply applies the image's dynamic settings to all components.
func (s *Live) Apply(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	img, was := s.metadata().Image(), s.now.Load()
	next := &snapshot{onAll: img.NodeSettings(image.NoNode), onNode: img.NodeSettings(s.id)}
	var invalid error
	next.Options, invalid = s.started.WithOverrides(next.onAll, next.onNode)
	if invalid != nil && (s.ignored == nil || invalid.Error() != s.ignored.Error()) {
		s.log.Warn("invalid dynamic config ignored", "err", invalid)
	}
	s.ignored = invalid
	next.configs = s.describeSettings(next)
	s.now.Store(next)
	if next.HTTP.APIAccess == config.AccessOpen && was.HTTP.APIAccess != config.AccessOpen {
		s.log.Warn("HTTP API is open: any client that can reach the HTTP port has the permissions of User:ANONYMOUS",
			"http.api.access", config.AccessOpen)
	}
	return errors.Join(s.propagate(&next.Options), s.announce(ctx, was))
}

// announce registers the node again if its advertised addresses have changed.
func (s *Live) announce(ctx context.Context, was *snapshot) error {
	before := s.listeners.Registered(&was.Options)
	after := s.listeners.Registered(s.Current())
	if slices.Equal(before, after) || !s.registered() {
		return nil
	}
	s.log.Info("advertised listeners changed", "advertised.listeners", s.Current().Get("advertised.listeners"))
	return s.metadata().Register(ctx, after)
}

// Follow applies dynamic settings whenever they change in the metadata.
func (s *Live) Follow(ctx context.Context) {
	for ctx.Err() == nil {
		img := s.metadata().Image()
		now := s.now.Load()
		if !maps.Equal(now.onAll, img.NodeSettings(image.NoNode)) ||
			!maps.Equal(now.onNode, img.NodeSettings(s.id)) {
			if err := s.Apply(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("failed to apply some dynamic settings", "err", err)
			}
		}
		select {
		case <-ctx.Done():
		case <-s.metadata().Changed(img.Version()):
		}
	}
}

// NodeConfigs returns the effective settings for the Kafka front.
func (s *Live) NodeConfigs() map[string]kafkacompat.NodeConfig { return s.now.Load().configs }

// BrokerSettings returns the effective settings for the RocketMQ front.
func (s *Live) BrokerSettings() map[string]string { return s.Current().RocketMQSettings() }

// Reload applies settings that MergeSettings has read again. Dynamic settings are in effect when it returns; later
// lists the changed settings that require a restart.
func (s *Live) Reload(ctx context.Context, o config.Options) (later []string, err error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if later, err = s.updateStartup(&o); err != nil {
		return nil, err
	}
	return later, s.Apply(ctx)
}

// updateStartup replaces the dynamic part of the node's startup options.
func (s *Live) updateStartup(o *config.Options) (later []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, later, err := s.started.Reloaded(o)
	if err != nil {
		return nil, err
	}
	config.LogNotes(s.log, next.Notes, s.started.Notes)
	s.started = next
	return later, nil
}

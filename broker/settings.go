package broker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft/image"
)

// settings holds a running node's configuration: the startup options, overridden by cluster-wide and then per-node
// dynamic settings. The metadata quorum stores the dynamic settings.
type settings struct {
	b   *Broker
	now current[configSnapshot]

	mu      sync.Mutex     // serializes changes
	started config.Options // guarded by mu
	ignored error          // the last logged error about an invalid dynamic setting; guarded by mu
}

// configSnapshot is the effective configuration at one moment. It is immutable.
type configSnapshot struct {
	config.Options
	onAll, onNode map[string]string // dynamic settings, by name
	configs       map[string]kafkacompat.NodeConfig
}

// now returns the effective options. Static options can also be read from b.opts.
func (b *Broker) now() *config.Options { return &b.settings.now.Load().Options }

// newSettings starts with the node's startup options.
func newSettings(b *Broker) *settings {
	s := &settings{b: b, started: b.opts}
	s.now.Store(&configSnapshot{Options: b.opts})
	return s
}

// apply applies the image's dynamic settings to all components.
func (s *settings) apply(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	img, was := s.b.meta.Image(), s.now.Load()
	next := &configSnapshot{onAll: img.NodeSettings(image.NoNode), onNode: img.NodeSettings(s.b.id())}
	var invalid error
	next.Options, invalid = s.started.WithOverrides(next.onAll, next.onNode)
	if invalid != nil && (s.ignored == nil || invalid.Error() != s.ignored.Error()) {
		s.b.log.Warn("invalid dynamic config ignored", "err", invalid)
	}
	s.ignored = invalid
	next.configs = s.b.describeSettings(next)
	s.now.Store(next)
	if next.HTTP.APIAccess == config.AccessOpen && was.HTTP.APIAccess != config.AccessOpen {
		s.b.log.Warn("HTTP API is open: any client that can reach the HTTP port has the permissions of User:ANONYMOUS",
			"http.api.access", config.AccessOpen)
	}
	return errors.Join(s.propagate(next), s.announce(ctx, was))
}

// propagate passes the options to the components that keep a copy.
func (s *settings) propagate(o *configSnapshot) error {
	var errs []error
	if o.Monitoring.Relog != nil {
		o.Monitoring.Relog(o.Monitoring.LogLevel, o.Monitoring.LogFormat)
	}
	s.b.listeners.Configure(&o.Options)
	s.b.scrubber.reconfigured.Notify()
	if s.b.shards != nil {
		s.b.shards.cleaner.Configure(o.CleanerOptions())
		for _, store := range *s.b.shards.open.Load() {
			errs = append(errs, store.SetLimits(o.ShardLimits()))
		}
	}
	if s.b.fronts != nil {
		errs = append(errs, s.b.fronts.configure(s.b))
	}
	return errors.Join(errs...)
}

// announce registers the node again if its advertised addresses have changed.
func (s *settings) announce(ctx context.Context, was *configSnapshot) error {
	before := s.b.listeners.Registered(&was.Options)
	after := s.b.listeners.Registered(s.b.now())
	if slices.Equal(before, after) || s.b.shards == nil { // not registered yet
		return nil
	}
	s.b.log.Info("advertised listeners changed", "advertised.listeners", s.b.now().Get("advertised.listeners"))
	return s.b.meta.Register(ctx, after)
}

// follow applies dynamic settings whenever they change in the metadata.
func (s *settings) follow(ctx context.Context) {
	for ctx.Err() == nil {
		img := s.b.meta.Image()
		now := s.now.Load()
		if !maps.Equal(now.onAll, img.NodeSettings(image.NoNode)) ||
			!maps.Equal(now.onNode, img.NodeSettings(s.b.id())) {
			if err := s.apply(ctx); err != nil && ctx.Err() == nil {
				s.b.log.Warn("failed to apply some dynamic settings", "err", err)
			}
		}
		select {
		case <-ctx.Done():
		case <-s.b.meta.Changed(img.Version()):
		}
	}
}

// NodeConfigs returns the effective settings for the Kafka front.
func (s *settings) NodeConfigs() map[string]kafkacompat.NodeConfig { return s.now.Load().configs }

// BrokerSettings returns the effective settings for the RocketMQ front.
func (s *settings) BrokerSettings() map[string]string { return s.b.now().RocketMQSettings() }

// Reload applies settings that MergeSettings has read again. Dynamic settings are in effect when it returns; later
// lists the changed settings that require a restart.
func (b *Broker) Reload(ctx context.Context, o config.Options) (later []string, err error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if later, err = b.settings.updateStartup(&o); err != nil {
		return nil, err
	}
	return later, b.settings.apply(ctx)
}

// updateStartup replaces the dynamic part of the node's startup options.
func (s *settings) updateStartup(o *config.Options) (later []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, later, err := s.started.Reloaded(o)
	if err != nil {
		return nil, err
	}
	config.LogNotes(s.b.log, next.Notes, s.started.Notes)
	s.started = next
	return later, nil
}

package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// settings holds a running node's configuration: the startup options, overridden by cluster-wide and then per-node
// dynamic settings. The metadata quorum stores the dynamic settings.
type settings struct {
	b   *Broker
	now current[configSnapshot]

	mu      sync.Mutex // serializes changes
	started Options    // guarded by mu
	ignored string     // the last logged error about an invalid dynamic setting; guarded by mu
}

// configSnapshot is the effective configuration at one moment. It is immutable.
type configSnapshot struct {
	Options
	onAll, onNode map[string]string // dynamic settings, by name
	configs       map[string]kafkacompat.NodeConfig
}

// now returns the effective options. Static options can also be read from b.opts.
func (b *Broker) now() *Options { return &b.settings.now.Load().Options }

// newSettings starts with the node's startup options.
func newSettings(b *Broker) *settings {
	s := &settings{b: b, started: b.opts}
	s.now.Store(&configSnapshot{Options: b.opts})
	return s
}

// withOverrides applies dynamic settings to the startup options. It skips invalid settings and returns the first error.
func (o Options) withOverrides(onAll, onNode map[string]string) (Options, error) {
	var invalid error
	for s := range allSettings {
		value, set := onNode[s.Name]
		if !set {
			value, set = onAll[s.Name]
		}
		if !set {
			continue
		}
		next := o
		text, err := s.Check(value, nil)
		if err == nil && s.Static {
			err = errStatic(s)
		}
		if err == nil {
			err = s.field.set(&next, text)
		}
		if err == nil {
			err = next.validate()
		}
		if err == nil {
			o = next
		} else if invalid == nil {
			invalid = rejection(controller.ErrInvalidConfig, "%s=%s: %v", s.Name, value, err)
		}
	}
	return o, invalid
}

func errStatic(s *Setting) error {
	return rejection(controller.ErrInvalidRequest, "%s is a static setting and cannot be changed at runtime; set it "+
		"in the configuration file, the environment or a flag, and restart the node", s.Name)
}

func rejection(cause error, format string, args ...any) error {
	return &controller.Rejection{Message: fmt.Sprintf(format, args...), Cause: cause}
}

// apply applies the image's dynamic settings to all components.
func (s *settings) apply(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	img, was := s.b.meta.Image(), s.now.Load()
	next := &configSnapshot{onAll: img.NodeSettings(image.NoNode), onNode: img.NodeSettings(s.b.id())}
	var invalid error
	next.Options, invalid = s.started.withOverrides(next.onAll, next.onNode)
	if msg := errorText(invalid); msg != s.ignored {
		if s.ignored = msg; invalid != nil {
			s.b.log.Warn("invalid dynamic config ignored", "err", invalid)
		}
	}
	next.configs = s.b.describeSettings(next)
	s.now.Store(next)
	if next.APIAccess == accessOpen && was.APIAccess != accessOpen {
		s.b.log.Warn("HTTP API is open: any client that can reach the HTTP port has the permissions of User:ANONYMOUS",
			"http.api.access", accessOpen)
	}
	return errors.Join(s.propagate(next), s.announce(ctx, was))
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// propagate passes the options to the components that keep a copy.
func (s *settings) propagate(o *configSnapshot) error {
	var errs []error
	if o.Relog != nil {
		o.Relog(o.LogLevel, o.LogFormat)
	}
	s.b.mu.Lock()
	listeners := slices.Concat(s.b.listeners, s.b.shardListeners)
	s.b.mu.Unlock()
	for _, d := range listeners {
		d.limit(&o.Options)
	}
	s.b.scrubber.reconfigured.Notify()
	if s.b.shards != nil {
		s.b.shards.cleaner.Configure(s.b.cleanerOptions(&o.Options))
		for _, store := range *s.b.shards.open.Load() {
			errs = append(errs, store.SetLimits(o.limits()))
		}
	}
	if s.b.fronts != nil {
		errs = append(errs, s.b.fronts.configure(s.b))
	}
	return errors.Join(errs...)
}

// limits returns the options that can change on an open shard.
func (o *Options) limits() rocketcore.Limits {
	l := rocketcore.Limits{
		MaxDelay: o.MaxDelay, MaxPrepared: o.Transactions.Pending, MetadataBytes: o.MaxOffsetMetadata,
		RetentionInterval: o.RetentionInterval,
		Log: raftlog.Live{
			Flush: raftlog.FlushSync, SegmentBytes: o.SegmentBytes, SnapshotBytesPerSecond: o.MoveBytesPerSecond,
			NoReadAhead: o.NoReadAhead, NoDirect: o.NoDirectWrites,
		},
	}
	if o.AsyncFlush {
		l.Log.Flush = raftlog.FlushAsync
	}
	return l
}

// announce registers the node again if its advertised addresses have changed.
func (s *settings) announce(ctx context.Context, was *configSnapshot) error {
	before, after := s.b.registered(&was.Options), s.b.registered(s.b.now())
	if slices.Equal(before, after) || s.b.shards == nil { // not registered yet
		return nil
	}
	s.b.log.Info("advertised listeners changed", "advertised.listeners", advertisedField{}.get(s.b.now()))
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

// BrokerSettings returns the effective settings for RocketMQ's tools, under their own names and their RocketMQ aliases.
// RocketMQ aliases are those without dots.
func (s *settings) BrokerSettings() map[string]string {
	o, table := s.b.now(), map[string]string{}
	for setting := range allSettings {
		value := setting.redact(setting.Of(o))
		table[setting.Name] = value
		for i := range setting.Aliases {
			if a := &setting.Aliases[i]; !strings.Contains(a.Name, ".") {
				if word, ok := a.format(value); ok {
					table[a.Name] = word
				}
			}
		}
	}
	return table
}

// Reload applies settings that MergeSettings has read again. Dynamic settings are in effect when it returns; later
// lists the changed settings that require a restart.
func (b *Broker) Reload(ctx context.Context, o Options) (later []string, err error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	if later, err = b.settings.updateStartup(&o); err != nil {
		return nil, err
	}
	return later, b.settings.apply(ctx)
}

// updateStartup replaces the dynamic part of the node's startup options.
func (s *settings) updateStartup(o *Options) (later []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.started
	next.Given = maps.Clone(next.Given)
	for setting := range allSettings {
		value, differs := setting.Of(o), setting.Of(o) != setting.Of(&next)
		if setting.Static {
			if differs {
				later = append(later, setting.Name)
			}
			continue
		}
		if differs {
			if err := setting.field.set(&next, value); err != nil {
				return nil, fmt.Errorf("%s: %w", setting.Name, err)
			}
		}
		if delete(next.Given, setting.Name); o.Given[setting.Name] != "" {
			next.Given[setting.Name] = o.Given[setting.Name]
		}
	}
	if err := next.validate(); err != nil {
		return nil, err
	}
	logNotes(s.b.log, o.Notes, next.Notes)
	next.Notes = o.Notes
	s.started = next
	return later, nil
}

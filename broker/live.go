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

// settings are what a node goes by while it runs: what it was started with, and over that what was set since, for all nodes
// and for this one. What was set since is kept by the metadata quorum.
type settings struct {
	b   *Broker
	now current[holding]

	mu      sync.Mutex // one change at a time
	started Options    // guarded by mu
	ignored string     // the last complaint about something that is set and can't hold; guarded by mu
}

// holding is what holds at one moment. It never changes.
type holding struct {
	Options
	onAll, onNode map[string]string // what was set since, by name
	configs       map[string]kafkacompat.NodeConfig
}

// now are the options that hold at this moment. Options that are read at a start alone may as well be taken from b.opts.
func (b *Broker) now() *Options { return &b.settings.now.Load().Options }

// newSettings begins with what the node was started with.
func newSettings(b *Broker) *settings {
	s := &settings{b: b, started: b.opts}
	s.now.Store(&holding{Options: b.opts})
	return s
}

// over puts what was set since over what the node was started with. It returns the first reason why something can't hold; the
// rest holds.
func (o Options) over(onAll, onNode map[string]string) (Options, error) {
	var wrong error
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
		} else if wrong == nil {
			wrong = refusal(controller.ErrInvalidConfig, "%s=%s: %v", s.Name, value, err)
		}
	}
	return o, wrong
}

func errStatic(s *Setting) error {
	return refusal(controller.ErrInvalidRequest, "%s is read when a node starts and can't be changed while it runs; "+
		"set it in its settings file, its environment or by a flag, and start it again", s.Name)
}

func refusal(cause error, format string, args ...any) error {
	return &controller.Refusal{Sentence: fmt.Sprintf(format, args...), Cause: cause}
}

// settle makes everything go by what the image says was set since.
func (s *settings) settle(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	img, was := s.b.meta.Image(), s.now.Load()
	next := &holding{onAll: img.NodeSettings(image.NoNode), onNode: img.NodeSettings(s.b.id())}
	var wrong error
	next.Options, wrong = s.started.over(next.onAll, next.onNode)
	if complaint := errorText(wrong); complaint != s.ignored {
		if s.ignored = complaint; wrong != nil {
			s.b.log.Warn("something that is set on this node can't hold", "err", wrong)
		}
	}
	next.configs = s.b.describeSettings(next)
	s.now.Store(next)
	if next.APIAccess == accessOpen && was.APIAccess != accessOpen {
		s.b.log.Warn("whoever reaches the HTTP port may now do all that User:ANONYMOUS may", "http.api.access", accessOpen)
	}
	return errors.Join(s.spread(next), s.announce(ctx, was))
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// spread hands the options to whoever keeps a copy.
func (s *settings) spread(o *holding) error {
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

// limits are those of shards.
func (o *Options) limits() rocketcore.Limits {
	l := rocketcore.Limits{
		MaxDelay: o.MaxDelay, MaxPrepared: o.Transactions.Pending, MetadataBytes: o.MaxOffsetMetadata, RetentionInterval: o.RetentionInterval,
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

// announce tells the cluster where this node is reached, if that has changed.
func (s *settings) announce(ctx context.Context, was *holding) error {
	before, after := s.b.registered(&was.Options), s.b.registered(s.b.now())
	if slices.Equal(before, after) || s.b.shards == nil { // not registered yet
		return nil
	}
	s.b.log.Info("clients are told other addresses from now on", "advertised.listeners", advertisedField{}.get(s.b.now()))
	return s.b.meta.Register(ctx, after)
}

// follow settles whenever somebody has set something, by whatever node.
func (s *settings) follow(ctx context.Context) {
	for ctx.Err() == nil {
		img := s.b.meta.Image()
		now := s.now.Load()
		if !maps.Equal(now.onAll, img.NodeSettings(image.NoNode)) || !maps.Equal(now.onNode, img.NodeSettings(s.b.id())) {
			if err := s.settle(ctx); err != nil && ctx.Err() == nil {
				s.b.log.Warn("not everything goes by the new settings", "err", err)
			}
		}
		select {
		case <-ctx.Done():
		case <-s.b.meta.Changed(img.Version()):
		}
	}
}

// NodeConfigs are the settings as they hold now, for the Kafka front.
func (s *settings) NodeConfigs() map[string]kafkacompat.NodeConfig { return s.now.Load().configs }

// BrokerSettings are the settings as they hold now, for RocketMQ's tools: by their own names, and by those that RocketMQ has for them.
// These are without dots, where Kafka's have some.
func (s *settings) BrokerSettings() map[string]string {
	o, table := s.b.now(), map[string]string{}
	for setting := range allSettings {
		value := setting.shown(setting.Of(o))
		table[setting.Name] = value
		for i := range setting.Aliases {
			if a := &setting.Aliases[i]; !strings.Contains(a.Name, ".") {
				if word, ok := a.of(value); ok {
					table[a.Name] = word
				}
			}
		}
	}
	return table
}

// Reload takes settings that were read anew, by MergeSettings. Those that hold at once do when it returns; later are those that differ
// and wait for the next start.
func (b *Broker) Reload(ctx context.Context, o Options) (later []string, err error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	if later, err = b.settings.restart(&o); err != nil {
		return nil, err
	}
	return later, b.settings.settle(ctx)
}

// restart changes what the node is taken to have been started with.
func (s *settings) restart(o *Options) (later []string, err error) {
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
	sayNotes(s.b.log, o.Notes, next.Notes)
	next.Notes = o.Notes
	s.started = next
	return later, nil
}

package broker

import (
	"context"
	"errors"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/settings"
	"github.com/duolog/duolog/kraft/controller"
)

// now returns the effective options. Static options can also be read from b.opts.
func (b *Broker) now() *config.Options { return b.settings.Current() }

func newSettings(b *Broker) *settings.Live {
	c := settings.Config{
		Options: b.opts, Metadata: b.metadata.Load, Listeners: b.listeners, Apply: b.configure,
		Check:      func(op *controller.ConfigOp) error { return b.remote.CheckSetting(op) },
		Registered: func() bool { return b.shards != nil },
	}
	for _, d := range b.dirs.All() {
		c.Dirs = append(c.Dirs, d.Absolute)
	}
	return settings.New(c)
}

// configure passes changed options to the components that keep a copy.
func (b *Broker) configure(o *config.Options) error {
	var errs []error
	if o.Monitoring.Relog != nil {
		o.Monitoring.Relog(o.Monitoring.LogLevel, o.Monitoring.LogFormat)
	}
	b.listeners.Configure(o)
	b.scrubber.Reconfigured()
	if b.shards != nil {
		errs = append(errs, b.shards.Configure(o))
	}
	if b.fronts != nil {
		errs = append(errs, b.fronts.configure(b))
	}
	return errors.Join(errs...)
}

// Reload applies settings that MergeSettings has read again. Dynamic settings are in effect when it returns; later
// lists the changed settings that require a restart.
func (b *Broker) Reload(ctx context.Context, o config.Options) (later []string, err error) {
	return b.settings.Reload(ctx, o)
}

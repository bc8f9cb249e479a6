package settings

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/ticks"
)

// reloadInterval is the polling interval for the configuration file. The file is polled, not watched, because change
// notifications do not reach containers on every host and miss replaced symlinks.
const reloadInterval = time.Second

// File is a node's configuration file, with the function that merges it with the other sources.
type File struct {
	Name    string // empty if there is no file
	Regular bool   // a regular file, which can be read again
	Text    []byte // content last applied or rejected
	seen    []byte // content last read; applied once unchanged for an interval, to skip partial writes
	Load    func(name string, text []byte) (config.Options, error)
}

// Open reads the file, unless name is empty.
func Open(
	name string, load func(name string, text []byte) (config.Options, error),
) (f *File, err error) {
	f = &File{Name: name, Load: load}
	if name != "" {
		f.Text, f.Regular, err = readSettingsFile(name)
	}
	return f, err
}

// Follow reloads the file on changes until ctx is done.
func (f *File) Follow(ctx context.Context, log *slog.Logger, node *broker.Broker) {
	for range ticks.Every(ctx, reloadInterval) {
		text, _, err := readSettingsFile(f.Name)
		if err != nil || bytes.Equal(text, f.Text) || !bytes.Equal(text, f.seen) {
			f.seen = text // nil if the file is missing, e.g. while it is replaced
			continue
		}
		f.Text = text
		later, err := f.apply(ctx, node)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			log.Error("configuration reload failed; keeping the previous settings", "file", f.Name, "err", err)
		case len(later) > 0:
			log.Warn("configuration reloaded; some settings require a restart", "file", f.Name, "restart_required",
				strings.Join(later, ", "))
		default:
			log.Info("configuration reloaded", "file", f.Name)
		}
	}
}

func (f *File) apply(ctx context.Context, node *broker.Broker) (later []string, err error) {
	o, err := f.Load(f.Name, f.Text)
	if err != nil {
		return nil, err
	}
	if later, err = node.Reload(ctx, o); err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name, err)
	}
	return later, nil
}

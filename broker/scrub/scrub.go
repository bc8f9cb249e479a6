// Package scrub verifies a node's stored files in the background, so that corruption is found while intact copies
// exist.
package scrub

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// firstScrubDelay keeps the first pass from competing with the start of the node.
const firstScrubDelay = time.Minute

// Logs are the logs that a Scrubber verifies.
type Logs struct {
	Metadata *kraft.Node
	Shards   func() map[image.ShardID]*rocketcore.Store // the open replicas
}

// Scrubber reads all files of the node in passes. It bypasses the page cache, which verifies the device and evicts
// nothing. Between passes it costs a single timer.
type Scrubber struct {
	now          func() *config.Options
	log          *slog.Logger
	reconfigured notify.Signal
	next         time.Time // when the bytes read so far are paid off at the configured rate

	bytes, passes metrics.Counter
	completed     metrics.Gauge
}

// New returns a Scrubber and registers its metrics. now returns the current options.
func New(now func() *config.Options, log *slog.Logger, m *metrics.Registry) *Scrubber {
	return &Scrubber{
		now: now, log: log, reconfigured: notify.NewSignal(),
		bytes:  m.Counter("duolog_scrub_bytes_total", "Bytes that the scrubber has read."),
		passes: m.Counter("duolog_scrub_passes_total", "Passes of the scrubber that verified all files."),
		completed: m.Gauge("duolog_scrub_last_pass_timestamp_seconds",
			"End time of the scrubber's last complete pass; 0 if there was none since startup."),
	}
}

// Reconfigured makes Run read the options again.
func (s *Scrubber) Reconfigured() { s.reconfigured.Notify() }

// Run verifies the logs at the configured interval until ctx is done.
func (s *Scrubber) Run(ctx context.Context, logs Logs) {
	for last, limit := time.Now(), firstScrubDelay; ctx.Err() == nil; {
		var due <-chan time.Time
		if o := s.now().Storage.Scrub; !o.Disabled {
			due = time.After(time.Until(last.Add(min(o.Interval, cmp.Or(limit, o.Interval)))))
		}
		select {
		case <-ctx.Done():
		case <-s.reconfigured:
		case <-due:
			last, limit = time.Now(), 0
			s.pass(ctx, logs)
		}
	}
}

var errScrubDisabled = errors.New("the scrubber was disabled")

// pass verifies the metadata log and all shards. The order is random, for nodes that restart before a pass ends.
func (s *Scrubber) pass(ctx context.Context, logs Logs) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	fs := throttledFS{vfs.Uncached(s.now().FS), func(bytes int) error {
		if s.now().Storage.Scrub.Disabled {
			cancel(errScrubDisabled)
		}
		return s.throttle(ctx, bytes)
	}}
	failed := logs.Metadata.Scrub(ctx, fs)
	ids := slices.Sorted(maps.Keys(logs.Shards()))
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	for _, id := range ids {
		if store, open := logs.Shards()[id]; open && ctx.Err() == nil {
			if err := store.Scrub(ctx, fs); !errors.Is(err, rocketcore.ErrClosed) {
				failed = errors.Join(failed, err)
			}
		}
	}
	switch {
	case ctx.Err() != nil:
	case failed != nil:
		s.log.Warn("the scrubber could not verify all files", "err", failed)
	default:
		s.passes.Inc()
		s.completed.Set(float64(time.Now().Unix()))
	}
}

// minScrubPause keeps small reads from costing a timer each.
const minScrubPause = 20 * time.Millisecond

// throttle waits until the rate limit allows reading the given bytes.
func (s *Scrubber) throttle(ctx context.Context, bytes int) error {
	s.bytes.Add(float64(bytes))
	now := time.Now()
	if s.next.Before(now) {
		s.next = now
	}
	s.next = s.next.Add(time.Duration(int64(bytes) * int64(time.Second) / s.now().Storage.Scrub.BytesPerSecond))
	if pause := s.next.Sub(now); pause >= minScrubPause {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// throttledFS calls wait before every read.
type throttledFS struct {
	vfs.FS
	wait func(bytes int) error
}

func (t throttledFS) Open(name string) (vfs.File, error) {
	f, err := t.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return throttledFile{f, t.wait}, nil
}

type throttledFile struct {
	vfs.File
	wait func(bytes int) error
}

func (t throttledFile) ReadAt(p []byte, off int64) (int, error) {
	if err := t.wait(len(p)); err != nil {
		return 0, err
	}
	return t.File.ReadAt(p, off)
}

package logdirs

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore"
)

const (
	// diskInterval is the time between two periodic measurements. They detect what other programs write; the node's
	// own allocations are measured as they happen.
	diskInterval = time.Second
	// starvedInterval is how often a leader reclaims space on behalf of a follower whose disk is full.
	starvedInterval = 15 * time.Second
)

// Disk monitors a log directory's disk: it rejects writes when the disk is full, and has the shards reclaim
// space when it is nearly full. Nothing is deleted that retention would keep.
type Disk struct {
	Monitor *diskspace.Monitor
	dir     string
	log     *slog.Logger

	pressure    notify.Signal // the disk is nearly full or worse
	reclaimable atomic.Int64  // bytes that retention has dropped and that are still on the disk; -1: unknown

	reliefWarned time.Time // time of the last reclaim warning; owned by the goroutine of Relieve

	mu           sync.Mutex // guards logged and usageUnknown
	logged       diskspace.Level
	usageUnknown bool
}

// newDisk measures the disk for the first time. Writes stop waiting for space when ctx is done.
func newDisk(ctx context.Context, o config.Options, dir string, now func() *config.Options) *Disk {
	d := &Disk{dir: dir, log: o.Logger, pressure: notify.NewSignal()}
	d.reclaimable.Store(-1)
	d.Monitor = diskspace.New(ctx, o.FS, dir, func() diskspace.Limits {
		o := now()
		return diskspace.Limits{LowPercent: o.LowWatermark(), HighPercent: o.Storage.DiskWatermark,
			Reserve: o.Storage.DiskReserve}
	})
	d.Measure()
	return d
}

// RegisterMetrics exports the state of the fullest disk.
func (l *Set) RegisterMetrics(m *metrics.Registry) {
	show := func(name, help string, read func(*diskspace.State) int64) {
		m.GaugeFunc(name, help, func() float64 {
			if s := l.Fullest().Disk.Monitor.State(); s.Total > 0 {
				return float64(read(s))
			}
			return 0
		})
	}
	show("duolog_disk_size_bytes", "Size of the data directory's disk.", func(s *diskspace.State) int64 {
		return s.Total
	})
	show("duolog_disk_free_bytes", "Free bytes on the data directory's disk.",
		func(s *diskspace.State) int64 { return s.Free })
	show("duolog_disk_reserve_bytes", "Free bytes that ordinary writes may not use (log.disk.reserve.bytes).",
		func(s *diskspace.State) int64 { return s.Reserve })
	show("duolog_disk_reserve_used_bytes", "Bytes of the reserve that are in use.",
		func(s *diskspace.State) int64 { return max(s.Reserve-s.Free, 0) })
	show("duolog_disk_writable_bytes", "Bytes that can be written before ordinary writes are rejected.",
		func(s *diskspace.State) int64 { return s.Writable })
	show("duolog_disk_stalled_writes", "Log writes and checkpoints that are waiting for free disk space.",
		func(*diskspace.State) int64 { return int64(l.Fullest().Disk.Monitor.Waiting()) })
	show("duolog_disk_refusing", "1 while writes are rejected because the disk is full.",
		func(s *diskspace.State) int64 {
			if s.Level >= diskspace.Full {
				return 1
			}
			return 0
		})
	m.GaugeFunc("duolog_disk_used_ratio", "Used fraction of the data directory's disk, from 0 to 1.", func() float64 {
		space := l.Fullest().Disk.Space()
		return space.Used()
	})
}

// Space returns the disk's size and free space; both are 0 if they are unknown.
func (d *Disk) Space() handler.DiskSpace {
	if s := d.Monitor.State(); s.Total > 0 {
		return handler.DiskSpace{Free: s.Free, Total: s.Total}
	}
	return handler.DiskSpace{}
}

// Full returns a *rocketcore.DiskFullError while ordinary writes are rejected. It is called for every append.
func (d *Disk) Full() error {
	s := d.Monitor.State()
	if s.Level < diskspace.Full {
		return nil
	}
	e := &rocketcore.DiskFullError{
		UsedPercent: s.UsedPercent, LimitPercent: s.HighPercent, Reclaimable: d.reclaimable.Load(),
	}
	if s.UsedPercent < s.HighPercent {
		e.Free, e.Reserve = s.Free, s.Reserve
	}
	return e
}

// watch measures the disk until ctx ends.
func (d *Disk) watch(ctx context.Context) {
	ticker := time.NewTicker(diskInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-d.Monitor.LevelRose():
		}
		d.Measure()
	}
}

// Measure reads the disk usage and logs changes of its level.
func (d *Disk) Measure() {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.Monitor.Measure()
	if err != nil && !d.usageUnknown {
		d.log.Warn("cannot read disk usage", "dir", d.dir, "err", err)
	}
	d.usageUnknown = err != nil
	s, before := d.Monitor.State(), d.logged
	d.logged = s.Level
	if s.Level > diskspace.Normal {
		d.pressure.Notify()
	}
	if s.Level == before {
		return
	}
	log := d.log.With("dir", d.dir, "used_percent", s.UsedPercent, "limit_percent", s.HighPercent,
		"free_bytes", s.Free, "reserve_bytes", s.Reserve)
	switch {
	case s.Level == diskspace.Critical:
		log.Error("rejecting all writes, including tombstones and offset commits: disk reserve nearly exhausted")
	case s.Level == diskspace.Full && before < s.Level:
		log.Error("rejecting writes: disk full")
	case s.Level < diskspace.Full && before >= diskspace.Full:
		log.Info("accepting writes again")
	case s.Level == diskspace.Low:
		log.Warn("disk nearly full")
	}
}

// Relieve calls round while there is disk pressure, and every starvedInterval, until ctx ends. Round returns how many
// dropped bytes are still on the disk, and whether another round would free more.
func (d *Disk) Relieve(ctx context.Context, round func(context.Context, *Disk) (dropped int64, more bool)) {
	ticker := time.NewTicker(starvedInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.pressure:
		case <-ticker.C:
		}
		dropped, more := round(ctx, d)
		d.reclaimable.Store(dropped)
		if more && d.Monitor.State().Level > diskspace.Normal {
			d.pressure.Notify()
		}
	}
}

// WarnReliefFailed logs that a shard could not reclaim space, at most once a minute. Only a round of Relieve may call
// it.
func (d *Disk) WarnReliefFailed(shard image.ShardID, err error) {
	if time.Since(d.reliefWarned) > time.Minute {
		d.reliefWarned = time.Now()
		d.log.Warn("failed to reclaim disk space", "shard", shard, "err", err)
	}
}

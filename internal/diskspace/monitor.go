// Package diskspace tracks the free space of the data directory's disk and divides it among its users.
//
// Logs grow only by allocating whole segments, and every allocation refreshes the measurement, so the append path
// reads the current State with one atomic load. As the disk fills, its users stop in this order:
//
//	high watermark, or reserve   ordinary writes
//	1/2 of the reserve           replication that the quorum does not depend on, and snapshots
//	1/4 of the reserve           tombstones and offset commits
//	1/16 of the reserve          compaction and packing
//	no space                     checkpoints, index files, the metadata log, and commands that delete data
//
// A nil *Monitor is valid and imposes no limits.
package diskspace

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/vfs"
)

// Monitor measures one disk. It is safe for concurrent use.
type Monitor struct {
	ctx     context.Context
	fs      vfs.FS
	dir     string
	limits  func() Limits
	logs    atomic.Int32
	waiting atomic.Int32
	rose    notify.Signal

	mu    sync.Mutex // orders measurements, so that an older one never replaces a newer one
	state atomic.Pointer[State]
}

// New returns a monitor that has not measured the disk yet. Wait fails once ctx is done.
func New(ctx context.Context, fs vfs.FS, dir string, limits func() Limits) *Monitor {
	m := &Monitor{ctx: ctx, fs: fs, dir: dir, limits: limits, rose: notify.NewSignal()}
	m.state.Store(unlimited)
	return m
}

// State returns the latest measurement.
func (m *Monitor) State() *State {
	if m == nil {
		return unlimited
	}
	return m.state.Load()
}

// Measure updates the state. After an error the previous state remains.
func (m *Monitor) Measure() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	free, total, err := m.fs.Space(m.dir)
	if err != nil {
		return err
	}
	if total == 0 {
		return errors.New("the file system reports no size")
	}
	next := newState(int64(free), int64(total), m.limits(), int(m.logs.Load()))
	if next.Level > m.state.Swap(next).Level {
		m.rose.Notify()
	}
	return nil
}

// Refresh measures the disk and returns the state. Call it after allocating or freeing space.
func (m *Monitor) Refresh() *State {
	if m != nil {
		_ = m.Measure() // the periodic measurement reports errors
	}
	return m.State()
}

// LevelRose signals its single receiver when a measurement has raised the level.
func (m *Monitor) LevelRose() <-chan struct{} { return m.rose }

// AddLogs changes the number of logs that share the disk.
func (m *Monitor) AddLogs(n int) {
	if m != nil {
		m.logs.Add(int32(n))
		m.Refresh()
	}
}

// RetryInterval is the time between two attempts of a write that failed for lack of space.
const RetryInterval = 250 * time.Millisecond

// Wait pauses before a write is retried. It returns false if the write must fail instead.
func (m *Monitor) Wait(ctx context.Context) bool {
	if m == nil {
		return false
	}
	m.Refresh()
	m.waiting.Add(1)
	defer m.waiting.Add(-1)
	timer := time.NewTimer(RetryInterval)
	defer timer.Stop()
	select {
	case <-timer.C:
		m.Refresh()
		return true
	case <-ctx.Done():
	case <-m.ctx.Done():
	}
	return false
}

// Waiting is the number of writes that are blocked in Wait.
func (m *Monitor) Waiting() int { return int(m.waiting.Load()) }

// Workspace returns a view of fs for background work. Writes to the files that it creates fail with vfs.ErrNoSpace
// before they exceed State.Workspace.
func (m *Monitor) Workspace(fs vfs.FS) vfs.FS {
	if m == nil {
		return fs
	}
	return workFS{fs, m}
}

type workFS struct {
	vfs.FS
	monitor *Monitor
}

func (w workFS) Create(name string) (vfs.File, error) {
	f, err := w.FS.Create(name)
	if err != nil {
		return nil, err
	}
	return &workFile{File: f, name: name, monitor: w.monitor, checked: minBytes}, nil
}

// workFile is written by one goroutine.
type workFile struct {
	vfs.File
	name    string
	monitor *Monitor
	checked int64 // the file may grow to this length without another measurement
}

func (f *workFile) WriteAt(p []byte, off int64) (int, error) {
	if end := off + int64(len(p)); end > f.checked {
		if int64(len(p)) > f.monitor.Refresh().Workspace() {
			return 0, fmt.Errorf("write %s: %w for background work", f.name, vfs.ErrNoSpace)
		}
		f.checked = end + minBytes
	}
	return f.File.WriteAt(p, off)
}

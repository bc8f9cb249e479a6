package segment

import (
	"errors"
	"path"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/notify"
)

// worker does the background work that appends should not wait for: writing sidecars of closed segments, preparing a
// spare file for the next segment, and zero-filling ahead of the tail. It runs one job at a time on one goroutine. With
// Options.Foreground there is no goroutine, and poke runs the jobs.
type worker struct {
	zeroFill zeroFiller

	wake      notify.Signal
	quit      chan struct{}
	done      chan struct{}
	once      sync.Once
	finishing atomic.Bool // write the remaining sidecars, then exit
	stopped   atomic.Bool // run no more jobs
	prepared  uint64      // the last tail for which a spare was prepared; guarded by Log.mu
}

// sidecarJob is a table to be written as its segment's sidecar.
type sidecarJob struct {
	seg   *segment
	table *table
}

// start runs the worker.
func (l *Log) start() {
	w := &l.worker
	if l.o.Foreground {
		return
	}
	w.wake = notify.NewSignal()
	w.quit = make(chan struct{})
	w.done = make(chan struct{})
	go func() {
		defer close(w.done)
		for {
			l.doJobs()
			select {
			case <-w.wake:
			case <-w.quit:
				l.doJobs()
				return
			}
		}
	}()
}

// poke wakes the worker if a job is due. The caller may hold only writeMu. Callers that hold other locks, and readers,
// notify wake instead; with Options.Foreground their work then waits for the next append.
func (w *worker) poke(l *Log) {
	switch {
	case !l.due():
	case l.o.Foreground:
		l.doJobs()
	default:
		w.wake.Notify()
	}
}

// finish writes the pending sidecars and stops the worker.
func (w *worker) finish(l *Log) {
	w.finishing.Store(true)
	w.end()
	if l.o.Foreground {
		l.doJobs()
	}
}

// stop stops the worker after the current job.
func (w *worker) stop() {
	w.stopped.Store(true)
	w.end()
}

func (w *worker) end() {
	if w.quit == nil {
		return
	}
	w.once.Do(func() { close(w.quit) })
	<-w.done
}

// doJobs runs jobs until none is left.
func (l *Log) doJobs() {
	for l.doJob() {
	}
}

func (l *Log) doJob() bool {
	l.jobMu.Lock()
	defer l.jobMu.Unlock()
	job := l.nextJob()
	if job != nil {
		job()
	}
	return job != nil
}

// due reports whether there may be a job. It is cheaper than waking the worker after every append.
func (l *Log) due() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	seg := l.tail.seg
	return len(l.sidecars) > 0 || l.worker.zeroFill.due(seg.end, l.o.ZeroAhead) || l.wantsSpare()
}

// wantsSpare reports whether a spare should be prepared. The caller must hold mu.
func (l *Log) wantsSpare() bool {
	seg := l.tail.seg
	return l.o.Spare > 0 && seg.end > seg.size/2 && l.worker.prepared != seg.head.sequence && l.spares.count() == 0 &&
		l.o.Space.State().Level == diskspace.Normal
}

// nextJob returns the next job, or nil. The job must run before jobMu is released.
func (l *Log) nextJob() func() {
	w := &l.worker
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.stopped.Load() || l.failed != nil || l.closed {
		return nil
	}
	if len(l.sidecars) > 0 {
		job := l.sidecars[0]
		l.sidecars = l.sidecars[1:]
		return func() { l.writeSidecar(job) }
	}
	if w.finishing.Load() {
		return nil
	}
	seg := l.tail.seg
	if z, ok := w.zeroFill.next(seg.end, l.o.ZeroAhead); ok {
		return func() { l.writeZeros(z) }
	}
	if l.wantsSpare() {
		w.prepared = seg.head.sequence
		return l.prepareSpare
	}
	return nil
}

// writeSidecar writes the offsets table of a closed segment. The table is derived data, so a failure only costs a later
// scan.
func (l *Log) writeSidecar(job sidecarJob) {
	if job.seg.handle.isRetired() {
		return
	}
	if err := writeTable(l.o.FS, l.path(job.seg), l.o.UID, job.seg.head.sequence, job.table); err != nil {
		l.o.Logger.Warn("failed to write offsets table; it will be rebuilt on demand", "file",
			l.path(job.seg)+tableSuffix, "err", err)
	}
	if err := l.trim(job.seg); err != nil {
		l.o.Logger.Warn("failed to trim closed segment", "file", l.path(job.seg)+logSuffix, "err", err)
	}
}

// trim frees the unused space of a segment that was closed early. The next segment's header, which is durable, records
// where this one ends, and nothing reads beyond that. A nearly full file keeps its size, so that it can be recycled.
func (l *Log) trim(s *segment) error {
	end := wholeBlocks(s.end)
	if s.size-end <= s.size/4 {
		return nil
	}
	file, err := l.o.FS.OpenReadWrite(l.path(s) + logSuffix)
	if err != nil {
		return err
	}
	if err := errors.Join(file.Truncate(end), file.Close()); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.size = end
	return nil
}

// prepareSpare preallocates a file for the next segment, so that the roll need not wait for allocation. If this fails,
// roll allocates one itself.
func (l *Log) prepareSpare() {
	defer l.o.Space.Refresh()
	name := l.spares.newName()
	size := l.o.Space.Refresh().SegmentBytes(l.o.SegmentBytes)
	file, err := newFile(l.o.FS, path.Join(l.o.Dir, name), size)
	if err == nil {
		err = file.Close()
	}
	if err != nil {
		l.o.Logger.Warn("failed to prepare spare segment", "dir", l.o.Dir, "err", err)
		return
	}
	l.spares.put(spare{name: name, size: size})
}

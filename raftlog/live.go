package raftlog

import (
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/vfs"
)

// Live holds the options that can be changed while a log is running.
type Live struct {
	Flush        Flush // Options.Flush
	SegmentBytes int64 // Options.SegmentBytes; applies to new segments
	// SnapshotBytesPerSecond is Options.SnapshotBytesPerSecond. It also applies to downloads in progress.
	SnapshotBytesPerSecond int64
	NoReadAhead            bool // Options.NoReadAhead
	NoDirect               bool // Options.NoDirect
}

// Live returns the options that can be changed at run time.
func (o Options) Live() Live {
	return Live{o.Flush, o.SegmentBytes, o.SnapshotBytesPerSecond, o.NoReadAhead, o.NoDirect}
}

// With returns a copy of o with the live options replaced by l.
func (o Options) With(l Live) Options {
	o.Flush = l.Flush
	o.SegmentBytes = l.SegmentBytes
	o.SnapshotBytesPerSecond = l.SnapshotBytesPerSecond
	o.NoReadAhead, o.NoDirect = l.NoReadAhead, l.NoDirect
	return o
}

// Configure changes the live options; a zero field selects its default. After it returns, new acknowledgements have the
// new durability. With FlushSync, all earlier acknowledged entries are durable too.
func (l *Log) Configure(o Live) error {
	o = l.opt.With(o).WithDefaults().Live()
	if err := l.opt.With(o).Validate(); err != nil {
		return err
	}
	l.configuring.lock()
	defer l.configuring.unlock()
	if l.ctx.Err() != nil {
		return ErrClosed
	}
	l.noReadAhead.Store(o.NoReadAhead)
	l.noDirect.Store(o.NoDirect)
	l.pullRate.Store(o.SnapshotBytesPerSecond)
	return errors.Join(l.resize(o.SegmentBytes), l.setFlush(o.Flush))
}

// resize changes the segment size. That blocks appends on the segments' background work, so it is skipped if the size
// is unchanged.
func (l *Log) resize(segmentBytes int64) error {
	if l.segmentBytes.Load() == segmentBytes {
		return nil
	}
	l.writer.syncing.lock() // keeps a snapshot from replacing the segments meanwhile
	defer l.writer.syncing.unlock()
	if err := l.seg().SetSegmentBytes(wholeBlocks(segmentBytes)); err != nil {
		return err
	}
	l.segmentBytes.Store(segmentBytes)
	return nil
}

func (l *Log) setFlush(f Flush) error {
	w := l.writer
	if w.async.Load() == (f == FlushAsync) {
		return nil
	}
	if f == FlushAsync {
		if err := l.persistFlushMode(f); err != nil {
			return err
		}
		w.async.Store(true)
		w.ticker.Reset(l.opt.FlushInterval)
		return nil
	}
	w.async.Store(false)
	w.ticker.Stop()
	w.syncing.lock()
	err := w.sync()
	w.syncing.unlock()
	if err != nil {
		l.fail(err)
		return err
	}
	return l.persistFlushMode(f)
}

// asyncFile exists in a replica's directory while acknowledgements do not wait for a sync. After a power failure it
// shows that acknowledged entries may be lost, even if the options have since changed.
const asyncFile = "async"

// persistFlushMode creates or removes asyncFile.
func (l *Log) persistFlushMode(f Flush) error {
	noted, err := l.hasAsyncFile()
	if err != nil || noted == (f == FlushAsync) {
		return err
	}
	name := path.Join(l.cfg.Dir, asyncFile)
	if noted {
		err = errors.Join(l.cfg.FS.Remove(name), l.cfg.FS.SyncDir(l.cfg.Dir))
	} else {
		err = vfs.WriteFile(l.cfg.FS, name, nil)
	}
	if err != nil {
		return fmt.Errorf("recording flush mode %s: %w", f, err)
	}
	return nil
}

func (l *Log) hasAsyncFile() (bool, error) {
	_, err := l.cfg.FS.Size(path.Join(l.cfg.Dir, asyncFile))
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

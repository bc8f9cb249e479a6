package raftlog

import (
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/vfs"
)

// Live are the options that may change while a log works.
type Live struct {
	Flush        Flush // Options.Flush
	SegmentBytes int64 // Options.SegmentBytes, of the segments to come
	// SnapshotBytesPerSecond is that of the options; it holds for files that are being pulled, too.
	SnapshotBytesPerSecond int64
	NoReadAhead            bool // Options.NoReadAhead
	NoDirect               bool // Options.NoDirect
}

// Live are those of the options that may change.
func (o Options) Live() Live {
	return Live{o.Flush, o.SegmentBytes, o.SnapshotBytesPerSecond, o.NoReadAhead, o.NoDirect}
}

// With returns options in which they are others.
func (o Options) With(l Live) Options {
	o.Flush, o.SegmentBytes, o.SnapshotBytesPerSecond = l.Flush, l.SegmentBytes, l.SnapshotBytesPerSecond
	o.NoReadAhead, o.NoDirect = l.NoReadAhead, l.NoDirect
	return o
}

// Configure changes them; a zero field means its default. When it returns, what is acknowledged from then on keeps the new promise;
// with FlushSync, so does all that was acknowledged before.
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

// resize makes appends wait for the segments' background work, so it does nothing where nothing has changed.
func (l *Log) resize(segmentBytes int64) error {
	if l.segmentBytes.Load() == segmentBytes {
		return nil
	}
	l.writer.syncing.lock() // no snapshot replaces the segments meanwhile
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
		if err := l.noteFlush(f); err != nil {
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
	return l.noteFlush(f)
}

// asyncFile lies in a replica's directory while acknowledgements do not wait for the disk. It tells a start after a power failure
// that some of them may be lost, whatever the options say by then.
const asyncFile = "async"

// noteFlush makes or removes that file.
func (l *Log) noteFlush(f Flush) error {
	noted, err := l.notedAsync()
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
		return fmt.Errorf("noting that the log is flushed in mode %s: %w", f, err)
	}
	return nil
}

func (l *Log) notedAsync() (bool, error) {
	_, err := l.cfg.FS.Size(path.Join(l.cfg.Dir, asyncFile))
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

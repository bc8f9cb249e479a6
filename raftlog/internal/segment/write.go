package segment

import (
	"errors"

	"github.com/duolog/duolog/internal/vfs"
)

// write puts pieces at the tail's end, which they move to end: through the page cache, or past it. It needs writeMu.
func (l *Log) write(pieces [][]byte, end int64) error {
	t := &l.tail
	l.worker.ahead.claim(end)
	if l.wantsDirect(end - t.seg.end) {
		began, err := l.writeDirect(pieces, end)
		if err == nil || began && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		l.leaveDirect(err)
	}
	if l.direct.on() {
		l.direct.stop()
		l.worker.ahead.hold(false)
	}
	for {
		// Copy-on-write file systems run out of space in spite of preallocation. Unlike a sync, a write can be
		// repeated: it puts the same bytes at the same offset.
		_, err := t.file.WriteVAt(pieces, t.seg.end)
		if !errors.Is(err, vfs.ErrNoSpace) || !l.o.awaitSpace(err) {
			return err
		}
	}
}

// leaveDirect goes back to the page cache: for good where the system has no direct writes, and for a while where it lacks memory or files.
func (l *Log) leaveDirect(cause error) {
	if errors.Is(cause, errors.ErrUnsupported) {
		l.o.Logger.Info("the log is written through the page cache alone", "dir", l.o.Dir, "reason", cause)
		l.direct.fs = nil
		return
	}
	l.o.Logger.Info("the log is written through the page cache for now", "dir", l.o.Dir, "reason", cause)
	l.traffic.pause(l.o.Now())
}

func (l *Log) wantsDirect(bytes int64) bool {
	return l.direct.fs != nil && l.traffic.write(l.o.Now(), bytes) && (l.o.NoDirect == nil || !l.o.NoDirect())
}

// writeDirect says with an error whether a write was begun.
func (l *Log) writeDirect(pieces [][]byte, end int64) (began bool, err error) {
	d, t := &l.direct, &l.tail
	if !d.on() {
		if err := d.start(l.o.RingBytes); err != nil {
			return false, err
		}
		l.worker.ahead.hold(true)
	}
	if !d.follows(t) {
		if err := d.follow(t, l.path(t.seg)+logSuffix); err != nil {
			return false, err
		}
	}
	if err := d.append(pieces, end); err != nil {
		return true, err
	}
	if l.o.DirectBytes != nil {
		l.o.DirectBytes.Add(float64(end - t.seg.end))
	}
	return true, nil
}

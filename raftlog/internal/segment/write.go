package segment

import (
	"errors"

	"github.com/duolog/duolog/internal/vfs"
)

// write appends pieces to the tail, which then ends at end, through the page cache or with direct I/O. The caller must
// hold writeMu.
func (l *Log) write(pieces [][]byte, end int64) error {
	t := &l.tail
	l.worker.zeroFill.claim(end)
	if l.wantsDirect(end - t.seg.end) {
		began, err := l.writeDirect(pieces, end)
		if err == nil || began && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		l.leaveDirect(err)
	}
	if l.direct.on() {
		l.direct.stop()
		l.worker.zeroFill.hold(false)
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

// leaveDirect falls back to the page cache: permanently if the system does not support direct I/O, and temporarily if
// it lacks memory or file descriptors.
func (l *Log) leaveDirect(cause error) {
	if errors.Is(cause, errors.ErrUnsupported) {
		l.o.Logger.Info("direct I/O is not supported; using the page cache", "dir", l.o.Dir, "reason", cause)
		l.direct.fs = nil
		return
	}
	l.o.Logger.Info("direct I/O is temporarily unavailable; using the page cache", "dir", l.o.Dir, "reason", cause)
	l.traffic.pause(l.o.Now())
}

func (l *Log) wantsDirect(bytes int64) bool {
	return l.direct.fs != nil && l.traffic.write(l.o.Now(), bytes) && (l.o.NoDirect == nil || !l.o.NoDirect())
}

// writeDirect writes with direct I/O. On error, began reports whether a write was started.
func (l *Log) writeDirect(pieces [][]byte, end int64) (began bool, err error) {
	d, t := &l.direct, &l.tail
	if !d.on() {
		if err := d.start(l.o.RingBytes); err != nil {
			return false, err
		}
		l.worker.zeroFill.hold(true)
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

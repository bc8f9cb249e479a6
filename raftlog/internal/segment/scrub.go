package segment

import (
	"errors"
	"slices"

	"github.com/duolog/duolog/internal/vfs"
)

// byName returns the segment with a file name, and its used bytes. It returns nil if the log has no such segment.
func (l *Log) byName(name string) (s *segment, end int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	i := slices.IndexFunc(l.segs, func(s *segment) bool { return s.name+logSuffix == name })
	if i < 0 {
		return nil, 0
	}
	return l.segs[i], l.segs[i].end
}

// VerifyFile reads the header and all frames of a segment through fs. The segment is not pinned: the result is
// meaningless if it was compacted in the meantime.
func (l *Log) VerifyFile(fs vfs.FS, name string) error {
	s, end := l.byName(name)
	if s == nil {
		return nil
	}
	file, err := fs.Open(l.path(s) + logSuffix)
	if err != nil {
		return err
	}
	defer file.Close()
	h, err := readHeader(file)
	switch {
	case isHeaderCorrupt(err):
		return s.corrupt(l.o.Dir, 0, s.head.first, err.Error())
	case err != nil:
		return err
	case h.crc != s.head.crc:
		return s.corrupt(l.o.Dir, 0, s.head.first, "header belongs to another segment")
	}
	return new(replay).scanTo(l.o.Dir, s, file, end)
}

// ScrubTable reads the offsets table of a closed segment through fs, and rebuilds it if it is corrupt.
func (l *Log) ScrubTable(fs vfs.FS, name string) error {
	s, _ := l.byName(name)
	if s == nil {
		return nil
	}
	_, cause := readTable(fs, l.path(s), l.o.UID, s.head.sequence, s.head.first)
	if cause == nil || errors.Is(cause, vfs.ErrNotExist) { // a missing table is rebuilt on first use
		return nil
	}
	if !errors.Is(cause, errBadTable) {
		return cause
	}
	l.tables.drop(s)
	_, err := l.table(s)
	return err
}

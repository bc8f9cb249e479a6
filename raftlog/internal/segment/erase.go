package segment

import (
	"errors"
	"slices"

	"github.com/duolog/duolog/internal/vfs"
)

// EraseUnused removes the old content of recycled files: it deletes the spares, and overwrites the rest of each closed
// segment's file with zeros.
func (l *Log) EraseUnused() error {
	l.mu.RLock()
	closed := slices.Clone(l.segs[:len(l.segs)-1])
	l.mu.RUnlock()
	for _, s := range closed {
		if err := l.eraseRest(s); err != nil {
			return err
		}
	}
	l.jobMu.Lock()
	defer l.jobMu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.removeSpares()
}

func (l *Log) eraseRest(s *segment) error {
	l.jobMu.Lock()
	defer l.jobMu.Unlock()
	if err := l.usable(); err != nil || s.handle.isRetired() {
		return err
	}
	file, err := l.o.FS.OpenReadWrite(l.path(s) + logSuffix)
	if err != nil {
		return err
	}
	return errors.Join(zeroFrom(file, s.end), file.Close())
}

// zeroFrom makes a file read as zeros from an offset on. It writes only where it does not.
func zeroFrom(file vfs.File, from int64) error {
	size, err := file.Size()
	if err != nil || size <= from {
		return err
	}
	ranges, err := file.DataRanges(from, size)
	if err != nil {
		return err
	}
	buf, changed := make([]byte, min(size-from, 1<<20)), false
	for _, r := range ranges {
		for at := max(r.From, from); at < r.To; at += int64(len(buf)) {
			piece := buf[:min(r.To-at, int64(len(buf)))]
			if _, err := file.ReadAt(piece, at); err != nil {
				return err
			}
			if !slices.ContainsFunc(piece, func(b byte) bool { return b != 0 }) {
				continue
			}
			clear(piece)
			if _, err := file.WriteAt(piece, at); err != nil {
				return err
			}
			changed = true
		}
	}
	if !changed {
		return nil
	}
	return file.SyncData()
}

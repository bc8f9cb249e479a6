package segment

import (
	"errors"
	"path"
	"sync"

	"github.com/duolog/duolog/internal/vfs"
)

// SetFloor records a new durable checkpoint at index. The previous checkpoint remains the compaction limit.
func (l *Log) SetFloor(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if index > l.floors[1] {
		l.floors = [2]uint64{l.floors[1], index}
	}
}

// Limit returns the index up to which the checkpoints allow Compact to drop segments.
func (l *Log) Limit() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.floors[0]
}

// Compact drops the segments that lie entirely below keep, oldest first, and advances First. Their files become spares
// or are deleted. It stops at the older of the two newest checkpoints and at a pinned segment.
func (l *Log) Compact(keep uint64) error {
	l.jobMu.Lock()
	defer l.jobMu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	n := l.droppable(keep)
	if n == 0 {
		return nil
	}
	// The frames that supersede entries of these segments must be durable before the segments are dropped.
	if err := l.Sync(); err != nil {
		return err
	}
	for range n {
		s := l.unlist()
		if s == nil {
			return nil
		}
		if err := l.drop(s); err != nil {
			return l.fail(err)
		}
	}
	return nil
}

// droppable counts the oldest segments that may be dropped.
func (l *Log) droppable(keep uint64) int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	keep = min(keep, l.floors[0]+1)
	for n, s := range l.segs {
		if s == l.tail.seg || s.pins > 0 || !s.empty() && s.last >= keep {
			return n
		}
	}
	return 0
}

// unlist removes the oldest segment from the log, unless it has since been pinned.
func (l *Log) unlist() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.segs[0]
	if s.pins > 0 {
		return nil
	}
	l.segs = l.segs[1:]
	l.relist()
	return s
}

// drop recycles or deletes the files of a segment. The directory is synced each time: if a later deletion survived a
// power loss but an earlier one did not, the log would have a gap.
func (l *Log) drop(s *segment) error {
	l.tables.drop(s)
	busy := l.files.retire(s)
	if err := removeIfExists(l.o.FS, l.path(s)+tableSuffix); err != nil {
		return err
	}
	// A segment that was closed early leaves a file that is not fully written.
	file := spare{name: s.name + freshSuffix, size: s.size}
	if s.head.flags&flagWritten != 0 || s.end > s.size-s.size/16 {
		file = spare{name: s.name + spareSuffix, size: s.size, written: true}
	}
	wanted := false
	if !busy && l.o.keepsSpare(s.size) {
		var err error
		if wanted, err = l.admitSpare(file); err != nil {
			return err
		}
	}
	if !wanted {
		return errors.Join(l.o.FS.Remove(l.path(s)+logSuffix), l.o.FS.SyncDir(l.o.Dir))
	}
	if err := l.o.FS.Rename(l.path(s)+logSuffix, path.Join(l.o.Dir, file.name)); err != nil {
		return err
	}
	if err := l.o.FS.SyncDir(l.o.Dir); err != nil {
		return err
	}
	l.spares.put(file)
	return nil
}

// admitSpare reports whether the file should be kept as a spare. A fully written file replaces one that is only
// preallocated.
func (l *Log) admitSpare(file spare) (bool, error) {
	if l.spares.count() < l.o.Spare {
		return true, nil
	}
	if !file.written {
		return false, nil
	}
	fresh, ok := l.spares.takeFresh()
	if !ok {
		return false, nil
	}
	return true, l.o.FS.Remove(path.Join(l.o.Dir, fresh.name))
}

// Pinned is a segment that is protected from compaction until Release.
type Pinned struct {
	log  *Log
	seg  *segment
	file vfs.File
	info Info
	once sync.Once
}

// Pin protects a segment while it is copied to another replica. For the open segment, it covers the frames written so
// far.
func (l *Log) Pin(sequence uint64) (*Pinned, error) {
	s, err := l.bySequence(sequence)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	s.pins++
	p := &Pinned{log: l, seg: s, info: s.info(s != l.tail.seg)}
	l.mu.Unlock()
	if p.file, err = l.files.acquire(s); err != nil {
		p.unpin()
		return nil, err
	}
	return p, nil
}

// Info describes the segment at the time it was pinned. Its first Info.Bytes bytes form a valid segment file.
func (p *Pinned) Info() Info { return p.info }

// ReadAt reads raw bytes of the segment file.
func (p *Pinned) ReadAt(buf []byte, off int64) (int, error) { return p.file.ReadAt(buf, off) }

// Release unpins the segment. It is idempotent.
func (p *Pinned) Release() {
	p.once.Do(func() {
		p.unpin()
		p.log.files.release(p.seg)
	})
}

func (p *Pinned) unpin() {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	p.seg.pins--
}

package segment

import (
	"errors"
	"path"
	"sync"

	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/internal/vfs"
)

// segment is one file of the log. Its ranges and pins are guarded by Log.mu; the handle has its own lock.
type segment struct {
	head header
	name string // without suffix, in the log's directory
	size int64  // length of the file

	// The live entries are [head.first, last]; there are none if last is head.first-1. The ranges of a log's segments
	// are disjoint and ascend with the sequence.
	last uint64

	// For a closed segment these come from the next header; the tail maintains its own.
	end      int64
	link     uint32
	lastTime int64

	runs   []run // terms; nil if unknown
	pins   int
	handle handle

	loading fileLock // held while the offsets table is read from disk
}

func newSegment(name string, size int64) *segment {
	return &segment{name: name, size: size, loading: newFileLock()}
}

func (s *segment) empty() bool { return s.last < s.head.first }

// supersede marks the entries at and above i as superseded.
func (s *segment) supersede(i uint64) {
	s.last = max(min(s.last, i-1), s.head.first-1)
}

func (s *segment) info(closed bool) Info {
	return Info{
		Sequence: s.head.sequence, Name: s.name + logSuffix, First: s.head.first, Last: s.last, Bytes: s.end,
		FileBytes: s.size,
		Closed:    closed, FirstTime: s.head.firstTime, LastTime: s.lastTime, Pinned: s.pins,
	}
}

// corrupt returns a CorruptError for this segment.
func (s *segment) corrupt(dir string, off int64, index uint64, reason string) error {
	return &CorruptError{File: path.Join(dir, s.name+logSuffix), Offset: off, Index: index, Reason: reason}
}

// handle is a segment's open file, shared by its readers. The tail holds one reference for as long as it is the tail.
type handle struct {
	mu      sync.Mutex
	file    vfs.File // nil while closed
	refs    int
	retired bool   // the segment is removed; the last reader closes the file
	used    uint64 // tick of the last use, for eviction

	noReadAhead bool // current read-ahead advice for file
}

// handles opens segment files on demand and keeps a bounded number open.
type handles struct {
	fs          vfs.FS
	dir         string
	noReadAhead func() bool // may be nil

	mu   sync.Mutex // taken before a handle's own
	tick uint64
	open []*segment
}

// maxOpenFiles limits the files of closed segments that stay open without a reader.
const maxOpenFiles = 64

// acquire returns the segment's file for reading and holds it until release.
func (h *handles) acquire(s *segment) (vfs.File, error) {
	if f, err := h.take(s, nil); f != nil || err != nil {
		return f, err
	}
	f, err := h.fs.Open(path.Join(h.dir, s.name+logSuffix))
	if errors.Is(err, vfs.ErrNotExist) && !s.handle.isRetired() {
		err = s.corrupt(h.dir, 0, s.head.first, "segment file is missing")
	}
	if err != nil {
		return nil, err
	}
	got, err := h.take(s, f)
	if got != f {
		_ = f.Close() // another reader opened it first, or the segment was removed
	}
	return got, err
}

// take acquires a reference to the segment's file. If the segment has none, it uses opened, or returns nil if that is
// nil too.
func (h *handles) take(s *segment, opened vfs.File) (vfs.File, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.handle.mu.Lock()
	defer s.handle.mu.Unlock()
	if s.handle.retired {
		return nil, ErrCompacted
	}
	if s.handle.file == nil {
		if opened == nil {
			return nil, nil
		}
		h.evict()
		s.handle.file = opened
		h.open = append(h.open, s)
	}
	h.tick++
	s.handle.used = h.tick
	s.handle.refs++
	s.handle.advise(!h.readsAhead())
	return s.handle.file, nil
}

// readsAhead reports whether read-ahead is enabled.
func (h *handles) readsAhead() bool { return h.noReadAhead == nil || !h.noReadAhead() }

// release undoes one acquire.
func (h *handles) release(s *segment) {
	s.handle.mu.Lock()
	defer s.handle.mu.Unlock()
	s.handle.refs--
	if s.handle.retired && s.handle.refs == 0 {
		s.handle.close()
	}
}

// adopt sets f, open for writing, as the tail's file, with the tail's own reference.
func (h *handles) adopt(s *segment, f vfs.File) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.evict()
	h.open = append(h.open, s)
	h.tick++
	s.handle = handle{file: f, refs: 1, used: h.tick}
}

// retire prevents new readers from acquiring a segment's file. It reports whether a reader still holds it.
func (h *handles) retire(s *segment) (busy bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, o := range h.open {
		if o == s {
			h.open = append(h.open[:i], h.open[i+1:]...)
			break
		}
	}
	s.handle.mu.Lock()
	defer s.handle.mu.Unlock()
	s.handle.retired = true
	if s.handle.refs == 0 {
		s.handle.close()
	}
	return s.handle.refs > 0
}

// evict closes the least recently used idle files while too many are open. The caller holds h.mu, and its own segment
// has no open file.
func (h *handles) evict() {
	for descriptors.CacheFull(len(h.open), maxOpenFiles) {
		if !h.evictOldest() {
			return
		}
	}
}

// evictOldest closes the least recently used idle file. It returns false if there is none.
func (h *handles) evictOldest() bool {
	oldest := -1
	for i, s := range h.open {
		s.handle.mu.Lock()
		if s.handle.refs == 0 && (oldest < 0 || s.handle.used < h.open[oldest].handle.used) {
			oldest = i
		}
		s.handle.mu.Unlock()
	}
	if oldest < 0 {
		return false
	}
	s := h.open[oldest]
	s.handle.mu.Lock()
	defer s.handle.mu.Unlock()
	if s.handle.refs == 0 {
		s.handle.close()
		h.open = append(h.open[:oldest], h.open[oldest+1:]...)
	}
	return true
}

// advise updates the kernel's read-ahead advice if it has changed. The caller must hold the handle's mutex.
func (h *handle) advise(noReadAhead bool) {
	if h.noReadAhead == noReadAhead {
		return
	}
	h.noReadAhead = noReadAhead
	if f, ok := h.file.(vfs.ReadAheader); ok {
		_ = f.SetReadAhead(!noReadAhead) // only a hint; reads return the same data without it
	}
}

// isRetired reports whether the segment has been removed from the log.
func (h *handle) isRetired() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.retired
}

// close closes the file. The caller must hold the handle's mutex. Errors are ignored, because the file was read-only or
// already synced.
func (h *handle) close() {
	if h.file != nil {
		_ = h.file.Close()
		h.file, h.noReadAhead = nil, false
	}
}

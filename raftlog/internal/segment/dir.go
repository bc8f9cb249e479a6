package segment

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/duolog/duolog/internal/vfs"
)

// spare is a file that can be reused for the next segment.
type spare struct {
	name    string
	size    int64
	written bool // every block has been written before
}

// spares holds the spare files of a directory.
type spares struct {
	mu         sync.Mutex
	files      []spare
	lastNumber uint64 // highest number used by newName
}

// newName returns an unused name. A spare that has been taken may still exist under its old name until it becomes a
// segment.
func (s *spares) newName() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastNumber++
	return strconv.FormatUint(s.lastNumber, 10) + freshSuffix
}

// take returns a spare file of at least minSize bytes, preferring a fully written one.
func (s *spares) take(minSize int64) (spare, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.files) == 0 {
		return spare{}, false
	}
	i := max(0, slices.IndexFunc(s.files, func(f spare) bool { return f.written }))
	got := s.files[i]
	if got.size < minSize {
		return spare{}, false
	}
	s.files = slices.Delete(s.files, i, i+1)
	return got, true
}

func (s *spares) set(files []spare) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = files
	for _, f := range files {
		if n, err := strconv.ParseUint(strings.TrimSuffix(f.name, freshSuffix), 10, 64); err == nil {
			s.lastNumber = max(s.lastNumber, n)
		}
	}
}

func (s *spares) put(f spare) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = append(s.files, f)
}

// takeFresh returns a spare that is only preallocated.
func (s *spares) takeFresh() (spare, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.files, func(f spare) bool { return !f.written })
	if i < 0 {
		return spare{}, false
	}
	got := s.files[i]
	s.files = slices.Delete(s.files, i, i+1)
	return got, true
}

func (s *spares) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.files)
}

// makeSegment creates a segment file with header h and space for need bytes of frames, from a spare if possible. It
// syncs the contents before the name.
func makeSegment(o *Options, h *header, need int64, pool *spares) (*segment, vfs.File, error) {
	s := newSegment(baseName(h.first, h.sequence), 0)
	s.last = h.first - 1
	s.end = headerBytes
	s.lastTime = h.prevTime
	temp, file, err := segmentFile(o, h, s, wholeBlocks(headerBytes+need), pool)
	if err != nil {
		return nil, nil, notAllocated(err)
	}
	if _, err = file.WriteAt(h.encode(), 0); err != nil {
		return nil, nil, errors.Join(notAllocated(err), file.Close(), removeIfExists(o.FS, temp))
	}
	if err = file.Sync(); err == nil {
		err = o.FS.Rename(temp, path.Join(o.Dir, s.name+logSuffix))
	}
	if err == nil {
		err = o.FS.SyncDir(o.Dir)
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	s.head, s.link = *h, h.crc
	return s, file, nil
}

// segmentFile opens a file of at least minSize bytes under a temporary name, and sets the size of s.
func segmentFile(o *Options, h *header, s *segment, minSize int64, pool *spares) (string, vfs.File, error) {
	if old, ok := pool.take(minSize); ok {
		s.size = old.size
		if old.written {
			h.flags |= flagWritten
		}
		name := path.Join(o.Dir, old.name)
		file, err := o.FS.OpenReadWrite(name)
		return name, file, err
	}
	defer o.Space.Refresh()
	name := path.Join(o.Dir, s.name+tempSuffix)
	s.size = max(o.Space.Refresh().SegmentBytes(o.SegmentBytes), minSize)
	file, err := newFile(o.FS, name, s.size)
	minSize = max(minSize, minSegmentBytes)
	if errors.Is(err, vfs.ErrNoSpace) && s.size > minSize {
		s.size = minSize
		file, err = newFile(o.FS, name, s.size)
	}
	return name, file, err
}

// newFile creates a file and preallocates size bytes.
func newFile(fs vfs.FS, name string, size int64) (vfs.File, error) {
	file, err := fs.Create(name)
	if err != nil {
		return nil, err
	}
	if err := file.Preallocate(size); err != nil {
		return nil, errors.Join(err, file.Close(), removeIfExists(fs, name))
	}
	return file, nil
}

// listing is the content of a log's directory.
type listing struct {
	segments []segmentName // sorted by sequence
	tables   []string
	spares   []spare
	rest     []string // leftovers of work interrupted by a crash
}

type segmentName struct {
	name            string
	first, sequence uint64
}

func list(fs vfs.FS, dir string) (listing, error) {
	names, err := fs.List(dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return listing{}, nil
	}
	var l listing
	for _, name := range names {
		first, sequence, isSegment := parseName(name)
		switch {
		case isSegment:
			l.segments = append(l.segments, segmentName{strings.TrimSuffix(name, logSuffix), first, sequence})
		case strings.HasSuffix(name, tableSuffix):
			l.tables = append(l.tables, name)
		case strings.HasSuffix(name, spareSuffix), strings.HasSuffix(name, freshSuffix):
			l.spares = append(l.spares, spare{name: name, written: strings.HasSuffix(name, spareSuffix)})
		case strings.HasSuffix(name, tempSuffix):
			l.rest = append(l.rest, name)
		}
	}
	slices.SortFunc(l.segments, func(a, b segmentName) int { return cmp.Compare(a.sequence, b.sequence) })
	return l, err
}

// tidy removes leftovers of interrupted work, tables without a segment, and unusable spares, and returns the remaining
// spares. A removal that is lost in a power failure is repeated by the next Open.
func tidy(o *Options, l listing) ([]spare, error) {
	gone := l.rest
	for _, t := range l.tables {
		base := strings.TrimSuffix(t, tableSuffix)
		if !slices.ContainsFunc(l.segments, func(n segmentName) bool { return n.name == base }) {
			gone = append(gone, t)
		}
	}
	var kept []spare
	for _, s := range l.spares {
		size, err := o.FS.Size(path.Join(o.Dir, s.name))
		if err != nil {
			return nil, err
		}
		s.size = size
		if o.keepsSpare(size) && len(kept) < o.Spare {
			kept = append(kept, s)
		} else {
			gone = append(gone, s.name)
		}
	}
	for _, name := range gone {
		if err := removeIfExists(o.FS, path.Join(o.Dir, name)); err != nil {
			return nil, err
		}
	}
	return kept, nil
}

// openHeaders reads the header of every segment. A segment with an all-zero header is returned with sequence 0, for the
// caller to handle.
func openHeaders(o *Options, l listing) ([]*segment, error) {
	var segs []*segment
	for i, n := range l.segments {
		if i > 0 && l.segments[i-1].sequence == n.sequence {
			return nil, &CorruptError{
				File: path.Join(o.Dir, n.name+logSuffix), Index: n.first, Reason: "duplicate segment sequence number",
			}
		}
		s, err := openHeader(o, n)
		if err != nil {
			return nil, err
		}
		segs = append(segs, s)
	}
	return segs, nil
}

func openHeader(o *Options, n segmentName) (*segment, error) {
	file, err := o.FS.Open(path.Join(o.Dir, n.name+logSuffix))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return nil, err
	}
	s := newSegment(n.name, size)
	h, err := readHeader(file)
	switch {
	case errors.Is(err, errZeroHeader):
		s.head = header{first: n.first}
		return s, nil
	case isHeaderCorrupt(err):
		return nil, s.corrupt(o.Dir, 0, n.first, err.Error())
	case err != nil:
		return nil, fmt.Errorf("%s: %w", path.Join(o.Dir, n.name+logSuffix), err)
	case h.uid != o.UID:
		return nil, fmt.Errorf("%w: %s belongs to log %x, this is log %x", ErrWrongLog,
			path.Join(o.Dir, n.name+logSuffix), h.uid, o.UID)
	case h.first != n.first || h.sequence != n.sequence:
		return nil, s.corrupt(o.Dir, 0, n.first, "header belongs to another segment")
	}
	s.head = h
	return s, nil
}

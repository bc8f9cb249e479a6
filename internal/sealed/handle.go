package sealed

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/internal/vfs"
)

// Handle is a file that is open for reading. It is safe for concurrent use until it is released.
type Handle struct {
	*Content
	Seed    uint32 // seed for the owner's checksums
	Summary []byte // one row for each page
	in      vfs.File
	streams streams

	// Guarded by Handles.mu.
	users     int
	used      uint64
	forgotten bool
}

// open reads the summary.
func (c *Content) open(ctx context.Context, in vfs.File) (*Handle, error) {
	h := &Handle{Content: c, Seed: seed(c.uid, c.Number), in: in}
	b := make([]byte, c.Pages()*int64(c.RowBytes)+4)
	if err := readFull(ctx, in, c.path, b, c.summary()); err != nil {
		return nil, c.report(err)
	}
	h.Summary = b[:len(b)-4]
	if le.Uint32(b[len(b)-4:]) != crc32c.Update(h.Seed, h.Summary) {
		return nil, c.Corrupt("table summary checksum mismatch")
	}
	return h, nil
}

// Read fills b from offset at. A file that is too short is reported as corrupt.
func (h *Handle) Read(ctx context.Context, b []byte, at int64) error {
	return h.report(readFull(ctx, h.in, h.path, b, at))
}

// streams tracks sequential readers of a file: their expected next offsets and read-ahead buffers.
type streams struct {
	mu   sync.Mutex
	all  [4]stream
	tick uint64
}

type stream struct {
	next, from int64
	ahead      []byte // the bytes starting at from
	used       uint64
}

const (
	// aheadBytes is the read-ahead size for sequential readers.
	aheadBytes = 64 << 10
	// aheadGap is the largest gap that still counts as sequential.
	aheadGap = 4 << 10
)

// ReadSequential is Read with read-ahead, for mostly sequential access.
func (h *Handle) ReadSequential(ctx context.Context, b []byte, at int64) error {
	if len(b) >= aheadBytes {
		return h.Read(ctx, b, at)
	}
	i, there, follows := h.streams.find(b, at)
	if there {
		return nil
	}
	now := stream{next: at + int64(len(b)), from: at}
	if follows {
		now.ahead = make([]byte, max(int64(len(b)), min(aheadBytes, h.Body-at)))
		if err := h.Read(ctx, now.ahead, at); err != nil {
			return err
		}
		copy(b, now.ahead)
	} else if err := h.Read(ctx, b, at); err != nil {
		return err
	}
	h.streams.mu.Lock()
	defer h.streams.mu.Unlock()
	now.used = h.streams.tick
	h.streams.all[i] = now
	return nil
}

// find fills b if a stream has buffered it. Otherwise it returns the stream to use and whether the read continues that
// stream.
func (s *streams) find(b []byte, at int64) (i int, there, follows bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tick++
	for j := range s.all {
		one := &s.all[j]
		if from := at - one.from; from >= 0 && from+int64(len(b)) <= int64(len(one.ahead)) {
			copy(b, one.ahead[from:])
			one.next, one.used = at+int64(len(b)), s.tick
			return j, true, true
		}
		if one.next > 0 && one.next <= at && at <= one.next+aheadGap {
			return j, false, true
		}
		if one.used < s.all[i].used {
			i = j
		}
	}
	return i, false, false
}

// Page reads the rows of a page.
func (h *Handle) Page(ctx context.Context, number int64) ([]byte, error) {
	b := make([]byte, pageBytes)
	if err := h.Read(ctx, b, h.Body+number*pageBytes); err != nil {
		return nil, err
	}
	if le.Uint32(b[pageBytes-4:]) != pageSum(h.Seed, number, b) {
		return nil, h.Corrupt("checksum mismatch in table page %d", number)
	}
	return b[:min(h.PerPage(), h.Rows-number*h.PerPage())*int64(h.RowBytes)], nil
}

// OpenFile opens a single file without a Dir.
func OpenFile(fs vfs.FS, file string, uid [16]byte, magic string) (h *Handle, closeFile func(), err error) {
	in, err := fs.Open(file)
	if err != nil {
		return nil, nil, err
	}
	closeFile = func() { _ = in.Close() } // read-only
	c, err := readContent(in, file, uid, magic)
	if err == nil {
		begin := make([]byte, MagicBytes)
		if err = readFull(context.Background(), in, file, begin, 0); err == nil && string(begin) != magic {
			err = c.Corrupt("invalid magic at the start")
		}
	}
	if err == nil {
		h, err = c.open(context.Background(), in)
	}
	if err != nil {
		closeFile()
		return nil, nil, err
	}
	return h, closeFile, nil
}

// Handles is a cache of open files with a bounded number of idle ones.
type Handles struct {
	dir   *Dir
	limit int

	mu     sync.Mutex
	open   map[string]*Handle
	tick   uint64
	closed bool
}

// Handles returns a new cache of open files.
func (d *Dir) Handles(limit int) *Handles {
	return &Handles{dir: d, limit: limit, open: map[string]*Handle{}}
}

// Acquire opens a file for reading until Release. If the file was removed, the error wraps vfs.ErrNotExist.
func (s *Handles) Acquire(ctx context.Context, c *Content) (*Handle, error) {
	h, err := s.idle(c)
	if h != nil || err != nil {
		return h, err
	}
	in, err := s.dir.cfg.FS.Open(c.path)
	if err != nil {
		return nil, c.report(err)
	}
	if h, err = c.open(ctx, in); err != nil {
		_ = in.Close() // the first error takes precedence
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.open[c.Name] != nil { // not cached; private to this reader
		h.forgotten = true
	} else {
		s.evict()
		s.open[c.Name] = h
	}
	s.use(h)
	return h, nil
}

func (s *Handles) idle(c *Content) (*Handle, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ErrClosed
	}
	h := s.open[c.Name]
	if h != nil {
		s.use(h)
	}
	return h, nil
}

// use registers a reader. The caller holds mu.
func (s *Handles) use(h *Handle) {
	s.tick++
	h.used = s.tick
	h.users++
}

// Release releases a handle returned by Acquire.
func (s *Handles) Release(h *Handle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h.users--
	if h.users == 0 && h.forgotten {
		_ = h.in.Close() // read-only
	}
}

// Forget removes files from the cache and closes each when its last reader releases it.
func (s *Handles) Forget(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		s.forget(name)
	}
}

func (s *Handles) forget(name string) {
	if h := s.open[name]; h != nil {
		delete(s.open, name)
		h.forgotten = true
		if h.users == 0 {
			_ = h.in.Close() // read-only
		}
	}
}

// evict closes the files that were idle longest, while too many are open. The caller holds mu.
func (s *Handles) evict() {
	for descriptors.CacheFull(len(s.open), s.limit) {
		var idle []string
		for name, h := range s.open {
			if h.users == 0 {
				idle = append(idle, name)
			}
		}
		if len(idle) == 0 {
			return
		}
		s.forget(slices.MinFunc(idle, func(a, b string) int { return cmp.Compare(s.open[a].used, s.open[b].used) }))
	}
}

// Close closes all files. Later calls of Acquire fail.
func (s *Handles) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for name := range s.open {
		s.forget(name)
	}
}

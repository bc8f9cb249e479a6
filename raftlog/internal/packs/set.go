package packs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
)

// Set is the packs of one log. Its methods may be called from any goroutine, but writes and drops must not run
// concurrently.
type Set struct {
	fs      vfs.FS
	dir     string
	uid     [16]byte
	files   *sealed.Dir // merged packs
	handles *sealed.Handles

	mu     sync.Mutex // guards the fields below; held across a rename, so that a file and its Info agree
	packs  []Info     // ascending, one for each segment
	pins   int
	open   map[uint64]*pack
	tick   uint64
	closed bool

	mergedBySegment map[uint64]*merged // merged pack by segment; other segments have their own pack
	stale           []uint64           // segments whose own packs must be removed because a merged pack replaces them
}

// errMerged means that a merged pack has replaced a segment's own pack.
var errMerged = errors.New("pack was merged")

// maxOpen limits the packs that stay open without a reader.
const maxOpen = 64

// Open opens the packs in dir, which the first Write creates, and the merged packs. It removes the leftovers of an
// interrupted Write or Merge.
func Open(fs vfs.FS, dir string, uid [16]byte, files *sealed.Dir) (*Set, error) {
	names, err := list(fs, dir)
	if err != nil {
		return nil, err
	}
	s := &Set{
		fs: fs, dir: dir, uid: uid, open: map[uint64]*pack{}, files: files, handles: files.Handles(maxOpen),
		mergedBySegment: map[uint64]*merged{},
	}
	for _, name := range names {
		if !strings.HasSuffix(name, suffix) {
			if err := fs.Remove(path.Join(dir, name)); err != nil {
				return nil, err
			}
			continue
		}
		h, err := ReadHeader(fs, path.Join(dir, name), uid)
		if err != nil {
			return nil, err
		}
		s.packs = append(s.packs, h)
	}
	slices.SortFunc(s.packs, func(a, b Info) int { return cmp.Compare(a.Sequence, b.Sequence) })
	for _, name := range files.Names() { // newer ones replace older ones
		c, err := files.Content(name, mergedMagic)
		if err != nil {
			return nil, err
		}
		m, err := newMerged(c)
		if err == nil {
			err = s.replace(m)
		}
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

func list(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

// Files lists the packs in a directory, oldest first.
func Files(fs vfs.FS, dir string) ([]string, error) {
	names, err := list(fs, dir)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, suffix) }), err
}

// Close closes the files. Later calls fail.
func (s *Set) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for sequence := range s.open {
		s.forget(sequence)
	}
	s.handles.Close()
}

// Packs describes the packs, oldest first.
func (s *Set) Packs() []Info {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.packs)
}

func (s *Set) find(sequence uint64) (int, bool) {
	return slices.BinarySearchFunc(s.packs, sequence, func(i Info, q uint64) int { return cmp.Compare(i.Sequence, q) })
}

// Containing returns the pack of the segment that contained an entry.
func (s *Set) Containing(index uint64) (Info, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, _ := slices.BinarySearchFunc(s.packs, index, func(p Info, n uint64) int {
		if p.Last < n {
			return -1
		}
		return 1
	})
	if i == len(s.packs) || s.packs[i].First > index {
		return Info{}, false
	}
	return s.packs[i], true
}

// File is the path of a segment's pack, empty if there is none.
func (s *Set) File(sequence uint64) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.mergedBySegment[sequence]; m != nil {
		return s.files.Path(m.Name)
	}
	if _, ok := s.find(sequence); !ok {
		return ""
	}
	return path.Join(s.dir, fileName(sequence))
}

func (s *Set) pinned() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pins > 0
}

// put publishes a new pack file.
func (s *Set) put(info Info, rename func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.pins > 0 {
		return errors.Join(ErrPinned, s.fs.Remove(path.Join(s.dir, fileName(info.Sequence)+tempSuffix)))
	}
	if err := rename(); err != nil {
		return err
	}
	s.forget(info.Sequence)
	i, ok := s.find(info.Sequence)
	if !ok {
		s.packs = slices.Insert(s.packs, i, info)
	}
	s.packs[i] = info
	return nil
}

// Drop removes the segments' own packs. Segments without one are ignored.
func (s *Set) Drop(sequences ...uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.pins > 0 {
		return ErrPinned
	}
	dropped := false
	for _, sequence := range sequences {
		i, ok := s.find(sequence)
		if !ok || s.mergedBySegment[sequence] != nil {
			continue
		}
		if err := s.fs.Remove(path.Join(s.dir, fileName(sequence))); err != nil {
			return err
		}
		s.forget(sequence)
		s.packs = slices.Delete(s.packs, i, i+1)
		dropped = true
	}
	if !dropped {
		return nil
	}
	return s.fs.SyncDir(s.dir)
}

// Pin keeps all single-segment packs unchanged until release is called, so that they can be copied to another replica.
func (s *Set) Pin() (all []Info, release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pins++
	all = slices.DeleteFunc(slices.Clone(s.packs), func(p Info) bool { return s.mergedBySegment[p.Sequence] != nil })
	return all, sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pins--
	})
}

// Name is the name of a segment's pack in its directory.
func Name(sequence uint64) string { return fileName(sequence) }

// acquire opens a segment's pack for reading, until release.
func (s *Set) acquire(ctx context.Context, sequence uint64) (*pack, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, fmt.Errorf("segment %d: %w", sequence, ErrMissing)
	}
	if _, ok := s.find(sequence); !ok {
		return nil, fmt.Errorf("segment %d: %w", sequence, ErrMissing)
	}
	if s.mergedBySegment[sequence] != nil {
		return nil, errMerged
	}
	p := s.open[sequence]
	if p == nil {
		s.evict()
		var err error
		if p, err = openPack(ctx, s.fs, path.Join(s.dir, fileName(sequence)), s.uid); err != nil {
			return nil, err
		}
		s.open[sequence] = p
	}
	s.tick++
	p.used = s.tick
	p.users++
	return p, nil
}

func (s *Set) release(p *pack) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.users--
	if p.users == 0 && p.forgotten {
		p.close()
	}
}

// forget closes a pack once it has no readers. The caller holds mu.
func (s *Set) forget(sequence uint64) {
	if p := s.open[sequence]; p != nil {
		delete(s.open, sequence)
		p.forgotten = true
		if p.users == 0 {
			p.close()
		}
	}
}

// evict closes the least recently used idle packs while too many are open. The caller holds mu.
func (s *Set) evict() {
	for descriptors.CacheFull(len(s.open), maxOpen) {
		oldest, found := uint64(0), false
		for sequence, p := range s.open {
			if p.users == 0 && (!found || p.used < s.open[oldest].used) {
				oldest, found = sequence, true
			}
		}
		if !found {
			return
		}
		s.forget(oldest)
	}
}

package sealed

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/internal/vfs"
)

// ErrClosed says that the directory is in use no more: another one took its place, or the log ended.
var ErrClosed = errors.New("the log's files are closed")

// Config says which directory to open. Reach, Sync and Suspect may be nil.
type Config struct {
	FS  vfs.FS
	Dir string // made by the first Create
	UID [16]byte
	// Reach returns when the log's newest checkpoint has an entry. A copy of the log has its newest checkpoint and all files, so what a file
	// was made of must be in that.
	Reach func(entry uint64) error
	// Sync makes the log durable. What says that a file is needed no more must not be lost after the file.
	Sync func() error
	// Suspect is told of every file that cannot be read or fails a checksum. The reader gets the error that it returns.
	Suspect func(file string, cause error) error
}

// Dir is a directory of sealed files. Its methods may be called from any goroutine.
type Dir struct {
	cfg Config

	mu     sync.Mutex // guards what follows; held over a rename, so that Pin sees a file or does not
	names  map[string]bool
	next   uint64
	pins   int
	doomed []string // removed, but pinned at that time
	closed bool
}

const (
	suffix     = ".sealed"
	tempSuffix = ".tmp"
)

func fileName(number uint64, sum uint32) string {
	return fmt.Sprintf("%016x-%08x%s", number, sum, suffix)
}

// parseName reads a file's name. Others are none of a Dir's.
func parseName(name string) (number uint64, sum uint32, ok bool) {
	if _, err := fmt.Sscanf(name, "%16x-%8x"+suffix, &number, &sum); err != nil {
		return 0, 0, false
	}
	return number, sum, name == fileName(number, sum)
}

// List names the files in a directory, oldest first. A directory that is missing has none.
func List(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool { _, _, ok := parseName(name); return !ok }), err
}

// Open lists the files in a directory and reads none. What an interrupted writer left is removed.
func Open(cfg Config) (*Dir, error) {
	d := &Dir{cfg: cfg, names: map[string]bool{}, next: 1}
	names, err := cfg.FS.List(cfg.Dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return d, nil
	}
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if number, _, ok := parseName(name); ok {
			d.names[name], d.next = true, max(d.next, number+1)
		} else if strings.HasSuffix(name, tempSuffix) {
			if err := cfg.FS.Remove(path.Join(cfg.Dir, name)); err != nil {
				return nil, err
			}
		}
	}
	return d, nil
}

// Close refuses further changes. Files that are open can still be read.
func (d *Dir) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
}

// Names lists the files that count, oldest first.
func (d *Dir) Names() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.names))
}

// Path is where a file lies.
func (d *Dir) Path(name string) string { return path.Join(d.cfg.Dir, name) }

// UID is that of the log.
func (d *Dir) UID() [16]byte { return d.cfg.UID }

// Remove removes files, or has them go as soon as nobody copies them.
func (d *Dir) Remove(names ...string) error {
	if len(names) == 0 {
		return nil
	}
	if d.cfg.Sync != nil {
		if err := d.cfg.Sync(); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return ErrClosed
	}
	for _, name := range names {
		if d.names[name] {
			delete(d.names, name)
			d.doomed = append(d.doomed, name)
		}
	}
	return d.sweep()
}

// Sweep removes what was pinned when it was removed.
func (d *Dir) Sweep() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sweep()
}

// sweep removes the oldest first: were a newer one to go without an older one that it replaced, that would count again. The caller holds mu.
func (d *Dir) sweep() error {
	if len(d.doomed) == 0 || d.pins > 0 || d.closed {
		return nil
	}
	slices.Sort(d.doomed)
	for len(d.doomed) > 0 {
		if err := d.cfg.FS.Remove(d.Path(d.doomed[0])); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		d.doomed = d.doomed[1:]
	}
	return d.cfg.FS.SyncDir(d.cfg.Dir)
}

// Pin keeps the files that count now until release, for copying them.
func (d *Dir) Pin() (names []string, release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pins++
	return slices.Sorted(maps.Keys(d.names)), sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.pins--
	})
}

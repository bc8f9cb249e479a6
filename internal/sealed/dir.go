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

// ErrClosed means that the directory was replaced by another one, or that the log was closed.
var ErrClosed = errors.New("the log's files are closed")

// Config configures a Dir. Reach, Sync and Suspect may be nil.
type Config struct {
	FS  vfs.FS
	Dir string // created by the first Create
	UID [16]byte
	// Reach blocks until the log's newest checkpoint covers an entry. A copy of the log consists of that checkpoint and
	// all files, so the checkpoint must include the entries from which a file was built.
	Reach func(entry uint64) error
	// Sync makes the log durable. The entry that makes a file obsolete must be durable before the file is deleted.
	Sync func() error
	// Suspect is called for every file that cannot be read or fails a checksum. Its result is returned to the reader.
	Suspect func(file string, cause error) error
}

// Dir is a directory of sealed files. It is safe for concurrent use.
type Dir struct {
	cfg Config

	mu            sync.Mutex // guards the fields below; held during a rename, so that Pin is atomic
	names         map[string]bool
	next          uint64
	pins          int
	pendingDelete []string // removed while pinned; not yet deleted
	closed        bool
}

const (
	suffix     = ".sealed"
	tempSuffix = ".tmp"
)

func fileName(number uint64, sum uint32) string {
	return fmt.Sprintf("%016x-%08x%s", number, sum, suffix)
}

// parseName parses a sealed file's name. ok is false for other files.
func parseName(name string) (number uint64, sum uint32, ok bool) {
	if _, err := fmt.Sscanf(name, "%16x-%8x"+suffix, &number, &sum); err != nil {
		return 0, 0, false
	}
	return number, sum, name == fileName(number, sum)
}

// List returns the sealed files in a directory, oldest first. A missing directory has none.
func List(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool { _, _, ok := parseName(name); return !ok }), err
}

// Open lists the files in a directory without reading them, and removes the leftovers of an interrupted writer.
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

// Close rejects further changes. Open files can still be read.
func (d *Dir) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
}

// Names lists the live files, oldest first.
func (d *Dir) Names() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.names))
}

// Path returns the path of a file.
func (d *Dir) Path(name string) string { return path.Join(d.cfg.Dir, name) }

// UID returns the log's uid.
func (d *Dir) UID() [16]byte { return d.cfg.UID }

// Remove deletes files. While the directory is pinned, deletion is deferred.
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
			d.pendingDelete = append(d.pendingDelete, name)
		}
	}
	return d.sweep()
}

// Sweep deletes the files whose deletion was deferred by a pin.
func (d *Dir) Sweep() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sweep()
}

// sweep deletes the oldest files first: if a newer file were deleted before an older one that it superseded, the older
// one would become live again. The caller holds mu.
func (d *Dir) sweep() error {
	if len(d.pendingDelete) == 0 || d.pins > 0 || d.closed {
		return nil
	}
	slices.Sort(d.pendingDelete)
	for len(d.pendingDelete) > 0 {
		if err := d.cfg.FS.Remove(d.Path(d.pendingDelete[0])); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		d.pendingDelete = d.pendingDelete[1:]
	}
	return d.cfg.FS.SyncDir(d.cfg.Dir)
}

// Pin returns the live files and prevents their deletion until release, so that they can be copied.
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

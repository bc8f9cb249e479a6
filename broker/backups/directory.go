package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
)

// PartialSuffix ends the name of an unfinished backup in a directory.
const PartialSuffix = ".partial"

// Directory is a Target with one subdirectory per backup, named by its time. Each backup is complete: unchanged files
// are hard links, so any backup can be deleted. For reading, Path may also be one of these subdirectories.
type Directory struct {
	fs   vfs.Disk
	Path string
}

// isBackup reports whether Path is a backup, rather than the parent of backups.
func (d *Directory) isBackup() bool {
	_, err := d.fs.Size(path.Join(d.Path, kraft.BackupFile))
	return err == nil
}

// List implements Target.
func (d *Directory) List(context.Context) (all []Backup, err error) {
	if d.isBackup() {
		name := path.Base(d.Path)
		if strings.HasSuffix(name, PartialSuffix) {
			return nil, fmt.Errorf("%s is incomplete; repeat the backup or use an older one", d.Path)
		}
		at, _ := time.Parse(TimeLayout, name) // it may have been renamed
		return []Backup{{ID: name, Time: at}}, nil
	}
	names, err := d.fs.List(d.Path)
	for _, name := range names {
		if at, err := time.Parse(TimeLayout, name); err == nil {
			all = append(all, Backup{ID: name, Time: at})
		}
	}
	return all, err
}

// Open implements Target.
func (d *Directory) Open(_ context.Context, b Backup) (*Contents, error) {
	if d.isBackup() {
		return d.open(d.Path)
	}
	return d.open(path.Join(d.Path, b.ID))
}

func (d *Directory) open(dir string) (*Contents, error) {
	name := path.Join(dir, kraft.BackupFile)
	data, err := vfs.ReadFile(d.fs, name, maxManifestBytes)
	if err != nil {
		return nil, err
	}
	m, err := parseManifest(name, data)
	if err != nil {
		return nil, err
	}
	return &Contents{Manifest: m, files: func(ctx context.Context, l *Log) logFiles {
		return &diskFiles{ctx: ctx, path: path.Join(dir, l.Log)}
	}}, nil
}

// diskFiles is the logFiles of a Directory.
type diskFiles struct {
	vfs.Disk
	ctx    context.Context
	path   string
	failed error
}

func (d *diskFiles) dir() string    { return d.path }
func (d *diskFiles) failure() error { return d.failed }

// MkdirAll does nothing, so that verification never changes a backup.
func (d *diskFiles) MkdirAll(string) error { return nil }

func (d *diskFiles) verify(f *File, check func() error) (sum uint32, err error) {
	name := path.Join(d.path, f.Name)
	d.failed = readChunks(d.ctx, d, name, 0, f.Bytes, func(chunk []byte) error {
		sum = crc32c.Update(sum, chunk)
		return nil
	})
	if size, err := d.Size(name); err == nil && size != f.Bytes {
		d.failed = fmt.Errorf("%s is %w: it has %d bytes, expected %d", name, ErrCorrupt, size, f.Bytes)
	}
	if d.failed != nil {
		return 0, d.failed
	}
	return sum, check()
}

// readChunks passes a range of a file to put.
func readChunks(ctx context.Context, fs vfs.FS, name string, from, to int64, put func([]byte) error) error {
	file, err := fs.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // read-only
	buffer := make([]byte, min(chunkBytes, to-from))
	for at := from; at < to; at += chunkBytes {
		chunk := buffer[:min(chunkBytes, to-at)]
		n, err := file.ReadAt(chunk, at)
		if n < len(chunk) && errors.Is(err, io.EOF) {
			return fmt.Errorf("%s is %w: it ends at byte %d, expected %d", name, ErrCorrupt, at+int64(n), to)
		}
		if n < len(chunk) {
			return err
		}
		if err := cmp.Or(context.Cause(ctx), put(chunk)); err != nil {
			return err
		}
	}
	return nil
}

// SyncTree syncs a directory and its subdirectories.
func SyncTree(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil {
		return nil // a file
	}
	for _, name := range names {
		if err := SyncTree(fs, path.Join(dir, name)); err != nil {
			return err
		}
	}
	return fs.SyncDir(dir)
}

// removeOthers deletes everything below dir but the given files, and reports whether any of those exists. Otherwise it
// also deletes dir.
func removeOthers(fs vfs.FS, dir string, keep map[string]bool) (kept bool, err error) {
	names, err := fs.List(dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	if err != nil && keep[dir] { // a file
		return true, nil
	}
	for _, name := range names {
		found, err := removeOthers(fs, path.Join(dir, name), keep)
		if err != nil {
			return false, err
		}
		kept = kept || found
	}
	if kept {
		return true, nil
	}
	return false, fs.Remove(dir)
}

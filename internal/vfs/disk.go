package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/internal/nowait"
)

// Disk is the operating system's file system. The zero value is ready to use. Names are native paths, relative to the
// working directory unless absolute. Files are created with mode 0640, directories with 0750.
type Disk struct{}

var _ FS = Disk{}

const (
	filePerm = 0o640
	dirPerm  = 0o750
	// maxNoteBytes limits the note read from another process's lock file.
	maxNoteBytes = 512
)

func (Disk) Create(name string) (File, error) {
	return openDisk(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

func (Disk) Open(name string) (File, error) { return openDisk(name, os.O_RDONLY) }

func (Disk) OpenReadWrite(name string) (File, error) { return openDisk(name, os.O_RDWR) }

func (Disk) Rename(from, to string) error { return diskError(os.Rename(from, to)) }

func (Disk) Remove(name string) error { return diskError(os.Remove(name)) }

func (Disk) RemoveAll(dir string) error { return diskError(os.RemoveAll(dir)) }

func (Disk) MkdirAll(dir string) error { return diskError(os.MkdirAll(dir, dirPerm)) }

func (Disk) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

func (Disk) Size(name string) (int64, error) {
	info, err := os.Stat(name)
	if err != nil {
		return 0, err
	}
	if info.IsDir() {
		return 0, pathError("size", name, errIsDirectory)
	}
	return info.Size(), nil
}

func (Disk) SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = f.Sync()
	return diskError(errors.Join(err, f.Close()))
}

// Lock uses flock, so the lock is released whenever the process exits. The file is kept after unlocking, because
// removing it would let two holders lock different files with the same name.
func (Disk) Lock(name, note string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, filePerm)
	if err != nil {
		return nil, diskError(err)
	}
	if err := lockFile(f); err != nil {
		if errors.Is(err, ErrLocked) {
			err = lockedError(name, readNote(f))
		}
		return nil, errors.Join(err, f.Close())
	}
	if err := writeNote(f, note); err != nil && !errors.Is(diskError(err), ErrNoSpace) {
		// the lock is valid without its note
		return nil, errors.Join(diskError(err), f.Close())
	}
	return f, nil
}

func (Disk) Space(dir string) (free, total uint64, err error) { return diskSpace(dir) }

// lockedError returns ErrLocked with the holder's note.
func lockedError(name, note string) error {
	return fmt.Errorf("%w: %s (%s)", ErrLocked, name, cmp.Or(note, "unknown holder"))
}

func readNote(f *os.File) string {
	buf := make([]byte, maxNoteBytes)
	n, _ := f.ReadAt(buf, 0) // the note only improves the error message
	return firstLine(string(buf[:n]))
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return strings.TrimSpace(line)
}

func writeNote(f *os.File, note string) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt([]byte(firstLine(note)+"\n"), 0)
	return err
}

// diskFile is an open file of Disk. The raw connection prevents the descriptor from being closed and reused during a
// system call.
type diskFile struct {
	f   *os.File
	raw syscall.RawConn

	alwaysWaits atomic.Bool // cache-only reads are unsupported
	noHugePages atomic.Bool // huge pages are unsupported
}

func openDisk(name string, flag int) (File, error) {
	f, err := os.OpenFile(name, flag, filePerm)
	if err != nil {
		return nil, diskError(err)
	}
	info, err := f.Stat()
	if err == nil && info.IsDir() { // the OS allows opening a directory; FS does not
		err = pathError("open", name, errIsDirectory)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	raw, err := f.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	descriptors.FileOpened()
	return &diskFile{f: f, raw: raw}, nil
}

func (d *diskFile) ReadAt(p []byte, off int64) (int, error) {
	cached := d.ReadCached(p, off)
	if cached > 0 && cached == len(p) {
		return cached, nil
	}
	n, err := d.f.ReadAt(p[cached:], off+int64(cached))
	return cached + n, err
}

// ReadCached implements CacheReader with the page cache.
func (d *diskFile) ReadCached(p []byte, off int64) int {
	if off < 0 || d.alwaysWaits.Load() { // the kernel would treat -1 as the file position
		return 0
	}
	r := cachedReads.Get().(*cachedRead)
	defer cachedReads.Put(r)
	r.into = p
	r.off = off
	r.n = 0
	r.err = nil
	_ = d.raw.Control(r.call)
	r.into = nil
	if errors.Is(r.err, errors.ErrUnsupported) {
		d.alwaysWaits.Store(true)
	}
	return r.n
}

// cachedRead holds the state of a ReadCached call. A pooled struct avoids allocating a closure for each call.
type cachedRead struct {
	call func(fd uintptr)
	into []byte
	off  int64
	n    int
	err  error
}

var cachedReads = sync.Pool{New: func() any {
	r := new(cachedRead)
	r.call = func(fd uintptr) { r.n, r.err = nowait.ReadCached(fd, r.into, r.off) }
	return r
}}

func (d *diskFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := d.f.WriteAt(p, off)
	return n, diskError(err)
}

func (d *diskFile) Close() error {
	err := d.f.Close()
	if !errors.Is(err, os.ErrClosed) {
		descriptors.FileClosed()
	}
	return diskError(err)
}

func (d *diskFile) Sync() error { return diskError(d.f.Sync()) }

func (d *diskFile) Truncate(size int64) error { return diskError(d.f.Truncate(size)) }

func (d *diskFile) Size() (int64, error) {
	info, err := d.f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// growTo is the fallback for Preallocate when blocks cannot be reserved. It only extends the file.
func (d *diskFile) growTo(size int64) error {
	now, err := d.Size()
	if err != nil || now >= size {
		return err
	}
	return d.Truncate(size)
}

// diskError wraps out-of-space errors in ErrNoSpace and returns others unchanged.
func diskError(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	return err
}

var (
	errIsDirectory  = errors.New("is a directory")
	errNotDirectory = errors.New("not a directory")
	errNotEmpty     = errors.New("directory not empty")
	errReadOnly     = errors.New("file is open for reading only")
	errNegative     = errors.New("negative offset or size")
	errIntoItself   = errors.New("cannot move a directory into itself")
)

func pathError(op, name string, err error) error {
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// Link creates a hard link. Not every file system supports them.
func (Disk) Link(from, to string) error { return diskError(os.Link(from, to)) }

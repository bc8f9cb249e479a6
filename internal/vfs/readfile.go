package vfs

import (
	"errors"
	"fmt"
	"io"
	"path"
)

// ErrTooLarge means that a file exceeds the reader's size limit.
var ErrTooLarge = errors.New("file too large")

// ReadFile returns the contents of a file of at most limit bytes.
func ReadFile(fs FS, name string, limit int64) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, fmt.Errorf("%w: %s has %d bytes, the limit is %d", ErrTooLarge, name, size, limit)
	}
	b := make([]byte, size)
	if n, err := f.ReadAt(b, 0); n < len(b) || err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: read only %d of %d bytes: %w", name, n, size, err)
	}
	return b, nil
}

// WriteFile creates or replaces a small file, and makes its contents and name durable.
func WriteFile(fs FS, name string, b []byte) error {
	if err := writeSynced(fs, name, b); err != nil {
		return err
	}
	return fs.SyncDir(path.Dir(name))
}

// ReplaceFile is an atomic WriteFile: after a crash, the file has either its old or its new contents.
func ReplaceFile(fs FS, name string, b []byte) error {
	temporary := name + ".tmp"
	err := writeSynced(fs, temporary, b)
	if err == nil {
		err = fs.Rename(temporary, name)
	}
	if err != nil {
		_ = fs.Remove(temporary) // a leftover is replaced by the next call
		return err
	}
	return fs.SyncDir(path.Dir(name))
}

// writeSynced writes a file and syncs its contents.
func writeSynced(fs FS, name string, b []byte) error {
	f, err := fs.Create(name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

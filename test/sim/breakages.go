package sim

import (
	"errors"
	"io"
	"path"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
)

// This file injects bugs that break a guarantee of the cluster. A simulation with one of them must fail.

// noSyncDisk is a disk that ignores the group commit syncs of shard logs.
type noSyncDisk struct{ *vfs.Fault }

func (h noSyncDisk) Create(name string) (vfs.File, error) {
	return unsynced(name)(h.Fault.Create(name))
}

func (h noSyncDisk) OpenReadWrite(name string) (vfs.File, error) {
	return unsynced(name)(h.Fault.OpenReadWrite(name))
}

type noSyncFile struct{ vfs.File }

func unsynced(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err != nil || !strings.Contains(name, "/shards/") || !strings.Contains(name, "/log/") {
			return f, err
		}
		return noSyncFile{f}, nil
	}
}

// SyncData, which a group commit calls, does nothing.
func (noSyncFile) SyncData() error { return nil }

// copyTree replaces a directory with the same directory from another disk.
func copyTree(to, from vfs.FS, dir string) error {
	if err := errors.Join(to.RemoveAll(dir), to.MkdirAll(dir)); err != nil {
		return err
	}
	names, err := from.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		name = path.Join(dir, name)
		if copyFile(to, from, name) != nil { // then it is a directory
			if err := copyTree(to, from, name); err != nil {
				return err
			}
		}
	}
	return nil
}

func copyFile(to, from vfs.FS, name string) error {
	source, err := from.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // read-only
	size, err := source.Size()
	if err != nil {
		return err
	}
	b := make([]byte, size)
	if _, err := source.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	target, err := to.Create(name)
	if err != nil {
		return err
	}
	_, err = target.WriteAt(b, 0)
	return errors.Join(err, target.Close())
}

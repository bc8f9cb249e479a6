package vfs

import (
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"syscall"
)

// Staged is a view of a file system with a list of pending changes applied, so that the result can be checked before
// anything is modified. Only its read methods may be used as an FS. It is not safe for concurrent use.
type Staged struct {
	FS
	scratch FS
	dir     string
	files   map[string]string // the name in scratch of each changed file; "" if it is removed
	changes []Change
}

// Change is one step of a Staged. Each is atomic.
type Change struct {
	Name    string
	Removed bool
	renamed string // the name that Name gets after it is replaced
	staged  string
}

// NewStaged stores new contents in dir of scratch. Commit requires scratch to be base.
func NewStaged(base, scratch FS, dir string) *Staged {
	return &Staged{FS: base, scratch: scratch, dir: dir, files: map[string]string{}}
}

// Changes lists the steps in order.
func (s *Staged) Changes() []Change { return s.changes }

// StageRemove removes a file, if it exists.
func (s *Staged) StageRemove(name string) {
	if _, err := s.Size(name); err == nil {
		s.files[name] = ""
		s.changes = append(s.changes, Change{Name: name, Removed: true})
	}
}

// StageReplace replaces or creates a file and then renames it to to, which may equal name.
func (s *Staged) StageReplace(name, to string, data []byte) error {
	staged := path.Join(s.dir, fmt.Sprint(len(s.changes)))
	if err := s.scratch.MkdirAll(s.dir); err != nil {
		return err
	}
	if err := WriteFile(s.scratch, staged, data); err != nil {
		return err
	}
	s.files[name] = ""
	s.files[to] = staged
	s.changes = append(s.changes, Change{Name: name, renamed: to, staged: staged})
	return nil
}

// Commit applies the changes. Each is durable before the next one begins.
func (s *Staged) Commit() error {
	for _, c := range s.changes {
		var err error
		if c.Removed {
			err = s.FS.Remove(c.Name)
		} else if err = s.FS.Rename(c.staged, c.Name); err == nil && c.renamed != c.Name {
			if err = s.FS.SyncDir(path.Dir(c.Name)); err == nil {
				err = s.FS.Rename(c.Name, c.renamed)
			}
		}
		if err == nil {
			err = s.FS.SyncDir(path.Dir(c.Name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Staged) resolve(name string) (FS, string, error) {
	staged, changed := s.files[name]
	switch {
	case !changed:
		return s.FS, name, nil
	case staged == "":
		return nil, "", fmt.Errorf("%s: %w", name, ErrNotExist)
	}
	return s.scratch, staged, nil
}

// Open opens a file in the staged view.
func (s *Staged) Open(name string) (File, error) {
	fs, name, err := s.resolve(name)
	if err != nil {
		return nil, err
	}
	return fs.Open(name)
}

// Size returns the length that a file will have.
func (s *Staged) Size(name string) (int64, error) {
	fs, name, err := s.resolve(name)
	if err != nil {
		return 0, err
	}
	return fs.Size(name)
}

// List returns the names that a directory will have.
func (s *Staged) List(dir string) ([]string, error) {
	names, err := s.FS.List(dir)
	if err != nil {
		return nil, err
	}
	for name, staged := range s.files {
		if path.Dir(name) == path.Clean(dir) {
			names = slices.DeleteFunc(names, func(n string) bool { return n == path.Base(name) })
			if staged != "" {
				names = append(names, path.Base(name))
			}
		}
	}
	slices.Sort(names)
	return names, nil
}

// ReadLenient reads a whole file. Blocks that the device cannot read are returned as zeros.
func ReadLenient(fs FS, name string) ([]byte, error) {
	data, err := ReadFile(fs, name, math.MaxUint32)
	if !errors.Is(err, syscall.EIO) {
		return data, err
	}
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	data = make([]byte, size)
	for at := int64(0); at < size; at += DirectBlock {
		block := data[at:min(at+DirectBlock, size)]
		if _, err := f.ReadAt(block, at); errors.Is(err, syscall.EIO) {
			clear(block)
		} else if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
	}
	return data, nil
}

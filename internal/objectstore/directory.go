package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
)

// directory stores each object as a file. The temporary file of an interrupted write is listed like an object, so that
// it is deleted like one.
type directory struct {
	fs    vfs.FS
	root  string
	calls chan struct{} // one element per running call
}

// maxCalls limits the file system calls in progress. A call to an unresponsive NFS server cannot be interrupted.
const maxCalls = 64

// Directory returns a store in a directory, which is created by the first write.
func Directory(files vfs.FS, root string) Store {
	return &directory{fs: files, root: path.Clean(root), calls: make(chan struct{}, maxCalls)}
}

// call runs f in another goroutine, which it abandons when ctx is done.
func call[T any](ctx context.Context, d *directory, names []string, f func() (T, error)) (none T, err error) {
	for _, name := range names {
		if !fs.ValidPath(name) {
			return none, fmt.Errorf("invalid object name %q", name)
		}
	}
	select {
	case d.calls <- struct{}{}:
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
	var result T
	done := make(chan error, 1)
	go func() {
		defer func() { <-d.calls }()
		var err error
		result, err = f()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

func (d *directory) Put(ctx context.Context, name string, data []byte) error {
	_, err := call(ctx, d, []string{name}, func() (struct{}, error) {
		file := path.Join(d.root, name)
		err := d.fs.MkdirAll(path.Dir(file))
		if err == nil {
			err = vfs.ReplaceFile(d.fs, file, data)
		}
		for dir := path.Dir(name); err == nil && dir != "."; dir = path.Dir(dir) { // any of them may be new
			err = d.fs.SyncDir(path.Join(d.root, path.Dir(dir)))
		}
		if err == nil {
			if err = d.fs.SyncDir(path.Dir(d.root)); errors.Is(err, fs.ErrPermission) {
				err = nil // then this process has not created the root
			}
		}
		return struct{}{}, err
	})
	return err
}

func (d *directory) Get(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	return call(ctx, d, []string{name}, func() ([]byte, error) {
		file, err := d.fs.Open(path.Join(d.root, name))
		if errors.Is(err, vfs.ErrNotExist) {
			return nil, ErrNotFound
		}
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }() // read-only
		data := make([]byte, length)
		if n, err := file.ReadAt(data, offset); n < length {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		return data, nil
	})
}

func (d *directory) List(ctx context.Context, prefix, after string) ([]Object, error) {
	return call(ctx, d, []string{path.Clean(prefix)}, func() (page []Object, err error) {
		names, err := d.fs.List(path.Join(d.root, prefix))
		if errors.Is(err, vfs.ErrNotExist) {
			return nil, nil
		}
		if err == nil {
			err = d.collect(prefix, names, after, &page)
		}
		slices.SortFunc(page, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
		return page[:min(len(page), PageSize)], err
	})
}

// collect adds the files under a directory's entries to page. It stops once no later entry can sort among the first
// PageSize names: a directory sorts by its name plus a slash, so after the entries that extend that name with a dot.
func (d *directory) collect(prefix string, names []string, after string, page *[]Object) error {
	highest := ""
	for _, entry := range names {
		name := prefix + entry
		if len(*page) >= PageSize && name > highest {
			return nil
		}
		if name+"/" < after && !strings.HasPrefix(after, name+"/") {
			continue
		}
		file := path.Join(d.root, name)
		if children, err := d.fs.List(file); err == nil {
			if err := d.collect(name+"/", children, after, page); err != nil {
				return err
			}
			highest = max(highest, name+"0") // '0' follows '/'
		} else if size, err := d.fs.Size(file); err == nil && name > after {
			*page, highest = append(*page, Object{name, size}), max(highest, name)
		} else if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (d *directory) Delete(ctx context.Context, names []string) error {
	_, err := call(ctx, d, names, func() (struct{}, error) {
		for _, name := range names {
			if err := d.fs.Remove(path.Join(d.root, name)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
				return struct{}{}, err
			}
		}
		return struct{}{}, nil
	})
	return err
}

package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

var _ UncachedFS = Disk{}

// uncachedWindow is the size of one read from the device. It replaces the kernel's read-ahead.
const uncachedWindow = 256 << 10

// OpenUncached uses O_DIRECT, and falls back to the page cache on file systems and devices that reject it.
func (d Disk) OpenUncached(name string) (File, error) {
	cached, err := d.Open(name)
	if err != nil {
		return nil, err
	}
	direct, err := os.OpenFile(name, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return cached, nil
	}
	memory, free, err := d.DirectMemory(uncachedWindow)
	if err != nil {
		return cached, direct.Close()
	}
	return &uncachedFile{File: cached, direct: direct, memory: memory, free: free}, nil
}

type uncachedFile struct {
	File
	direct *os.File
	memory []byte // aligned; nil after Close
	free   func()

	window []byte // the contents of the file from offset at
	at     int64
}

func (f *uncachedFile) ReadAt(p []byte, off int64) (n int, err error) {
	if f.memory == nil {
		return 0, pathError("read", f.direct.Name(), fs.ErrClosed)
	}
	for n < len(p) {
		next := off + int64(n)
		if next < f.at || next >= f.at+int64(len(f.window)) {
			if err := f.fill(next &^ (DirectBlock - 1)); errors.Is(err, unix.EINVAL) {
				return f.File.ReadAt(p, off)
			} else if err != nil {
				return n, pathError("read", f.direct.Name(), err)
			}
			if next >= f.at+int64(len(f.window)) {
				return n, io.EOF
			}
		}
		n += copy(p[n:], f.window[next-f.at:])
	}
	return n, nil
}

// fill issues a single pread: os.File.ReadAt would continue a short read at an unaligned offset.
func (f *uncachedFile) fill(at int64) error {
	for {
		n, err := unix.Pread(int(f.direct.Fd()), f.memory, at)
		if err != unix.EINTR {
			f.window, f.at = f.memory[:max(n, 0)], at
			return err
		}
	}
}

func (f *uncachedFile) Close() error {
	if f.memory != nil {
		f.memory, f.window = nil, nil
		f.free()
	}
	return errors.Join(f.direct.Close(), f.File.Close())
}

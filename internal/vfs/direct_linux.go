package vfs

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

var _ DirectFS = Disk{}

// OpenDirect supports only ext4 and XFS. They keep the page cache coherent with direct writes, and the log is read
// through the cache.
func (Disk) OpenDirect(name string) (DirectFile, error) {
	var system unix.Statfs_t
	if err := unix.Statfs(name, &system); err != nil {
		return nil, pathError("statfs", name, err)
	}
	if system.Type != unix.EXT4_SUPER_MAGIC && system.Type != unix.XFS_SUPER_MAGIC {
		return nil, fmt.Errorf("%w: %s is not on ext4 or XFS", errors.ErrUnsupported, name)
	}
	f, err := os.OpenFile(name, os.O_WRONLY|unix.O_DIRECT, 0)
	if err != nil {
		return nil, directError(err)
	}
	return directFile{f}, nil
}

// DirectMemory requests huge pages, because the kernel pins each page of a write and a device limits the pages per
// request.
func (Disk) DirectMemory(size int) ([]byte, func(), error) {
	memory, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, nil, os.NewSyscallError("mmap", err)
	}
	_ = unix.Madvise(memory, unix.MADV_HUGEPAGE)           // small pages work, too
	return memory, func() { _ = unix.Munmap(memory) }, nil // fails only for unmapped memory
}

type directFile struct{ *os.File }

func (d directFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := d.File.WriteAt(p, off)
	return n, directError(err)
}

// directError maps EINVAL, which Linux returns if the device's blocks are larger than DirectBlock, to
// errors.ErrUnsupported.
func directError(err error) error {
	if errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return diskError(err)
}

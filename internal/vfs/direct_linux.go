package vfs

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

var _ DirectFS = Disk{}

// OpenDirect takes ext4 and XFS alone. They keep the page cache in step with direct writes, and the log is read through it.
func (Disk) OpenDirect(name string) (DirectFile, error) {
	var system unix.Statfs_t
	if err := unix.Statfs(name, &system); err != nil {
		return nil, pathError("statfs", name, err)
	}
	if system.Type != unix.EXT4_SUPER_MAGIC && system.Type != unix.XFS_SUPER_MAGIC {
		return nil, fmt.Errorf("%w: %s lies neither on ext4 nor on XFS", errors.ErrUnsupported, name)
	}
	f, err := os.OpenFile(name, os.O_WRONLY|unix.O_DIRECT, 0)
	if err != nil {
		return nil, directError(err)
	}
	return directFile{f}, nil
}

// DirectMemory asks for huge pages: the kernel pins each page of a write, and a device takes only so many in one request.
func (Disk) DirectMemory(size int) ([]byte, func(), error) {
	memory, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, nil, os.NewSyscallError("mmap", err)
	}
	_ = unix.Madvise(memory, unix.MADV_HUGEPAGE)           // small pages work, too
	return memory, func() { _ = unix.Munmap(memory) }, nil // fails for nothing but memory that is not mapped
}

type directFile struct{ *os.File }

func (d directFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := d.File.WriteAt(p, off)
	return n, directError(err)
}

// directError recognizes Linux's answer for a device whose blocks are larger than DirectBlock.
func directError(err error) error {
	if errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return diskError(err)
}

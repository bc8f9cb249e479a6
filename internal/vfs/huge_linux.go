package vfs

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// smallPage is the base page size on systems whose huge pages have the size HugePage.
const smallPage = 4096

// Cached requires Linux 6.5. Pages that are still being read count as cached.
func (d *diskFile) Cached(off, size int64) (bool, error) {
	if d.noHugePages.Load() || os.Getpagesize() != smallPage {
		return false, errors.ErrUnsupported
	}
	var stat unix.Cachestat_t
	err := d.control("cachestat", func(fd int) error {
		return unix.Cachestat(uint(fd), &unix.CachestatRange{Off: uint64(off), Len: uint64(size)}, &stat, 0)
	})
	return int64(stat.Cache) > (off+size-1)/smallPage-off/smallPage, d.hugeError(err)
}

// LoadHugePage reopens the file, because the kernel keeps read-ahead state per open file and would otherwise read
// further huge pages that were not requested.
func (d *diskFile) LoadHugePage(off int64) error {
	return d.hugeError(d.control("load a huge page", func(fd int) error {
		again, err := unix.Open("/proc/self/fd/"+strconv.Itoa(fd), unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer func() { _ = unix.Close(again) }() // read-only
		return populate(again, off)
	}))
}

// populate reads through a mapping, the only way to request a huge page. The mapping is never accessed, so an I/O
// failure is an error and not a signal.
func populate(fd int, off int64) error {
	mapped, err := unix.Mmap(fd, off, HugePage, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(mapped) }() // fails only for an invalid address
	// Without MADV_RANDOM the kernel reads the next page, too.
	for _, advice := range []int{unix.MADV_HUGEPAGE, unix.MADV_RANDOM, unix.MADV_POPULATE_READ} {
		if err := unix.Madvise(mapped, advice); err != nil {
			return err
		}
	}
	return nil
}

// hugeError records that the kernel, the file system or a sandbox does not support huge pages.
func (d *diskFile) hugeError(err error) error {
	for _, unsupported := range []error{errors.ErrUnsupported, os.ErrPermission, os.ErrNotExist, unix.EINVAL,
		unix.ENODEV} {
		if errors.Is(err, unsupported) {
			d.noHugePages.Store(true)
			return errors.ErrUnsupported
		}
	}
	return err
}

package vfs

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// smallPage is the size of a page where that of a huge one is HugePage.
const smallPage = 4096

// Cached needs Linux 6.5. It counts pages that are on their way from the disk, too.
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

// LoadHugePage opens the file once more. The kernel keeps for each open file how far to read ahead, and would go on with huge pages that nobody
// has asked for.
func (d *diskFile) LoadHugePage(off int64) error {
	return d.hugeError(d.control("load a huge page", func(fd int) error {
		again, err := unix.Open("/proc/self/fd/"+strconv.Itoa(fd), unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer func() { _ = unix.Close(again) }() // nothing was written through it
		return populate(again, off)
	}))
}

// populate reads through a mapping, because that is the one way to ask for a huge page. Nobody touches the mapping, so a bad disk is an error and
// no signal.
func populate(fd int, off int64) error {
	mapped, err := unix.Mmap(fd, off, HugePage, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(mapped) }() // it fails for nothing but a wrong address
	// Without MADV_RANDOM the kernel reads the next page, too.
	for _, advice := range []int{unix.MADV_HUGEPAGE, unix.MADV_RANDOM, unix.MADV_POPULATE_READ} {
		if err := unix.Madvise(mapped, advice); err != nil {
			return err
		}
	}
	return nil
}

// hugeError remembers that the kernel, the file system or a sandbox refuses.
func (d *diskFile) hugeError(err error) error {
	for _, refusal := range []error{errors.ErrUnsupported, os.ErrPermission, os.ErrNotExist, unix.EINVAL, unix.ENODEV} {
		if errors.Is(err, refusal) {
			d.noHugePages.Store(true)
			return errors.ErrUnsupported
		}
	}
	return err
}

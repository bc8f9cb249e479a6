package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// resident checks, independently of Cached, whether all pages of a range are cached.
func resident(t *testing.T, f *diskFile, off, size int64) bool {
	t.Helper()
	mapped, err := unix.Mmap(int(f.f.Fd()), off, int(size), unix.PROT_READ, unix.MAP_SHARED)
	ok(t, err)
	defer func() { ok(t, unix.Munmap(mapped)) }()
	pages := make([]byte, (int(size)+os.Getpagesize()-1)/os.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(size),
		uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	return !slices.ContainsFunc(pages, func(p byte) bool { return p&1 == 0 })
}

// A loaded huge page is cached, and its neighbors are unaffected. A system without support is not tried again.
func TestHugePages(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	ok(t, os.WriteFile(name, make([]byte, 3*HugePage), 0o600))
	opened, err := Disk{}.OpenReadWrite(name)
	ok(t, err)
	defer opened.Close()
	f := opened.(*diskFile)
	ok(t, f.Sync())
	ok(t, unix.Fadvise(int(f.f.Fd()), 0, 0, unix.FADV_DONTNEED))
	// a memory-backed file system always has them cached
	before, behind := resident(t, f, 0, HugePage), resident(t, f, 2*HugePage, HugePage)

	err = f.LoadHugePage(HugePage)
	if err == nil {
		_, err = f.Cached(0, 1)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		_, err = f.Cached(0, 1)
		fails(t, err, errors.ErrUnsupported)
		return
	}
	ok(t, err)
	check(t, resident(t, f, HugePage, HugePage), true)
	for _, c := range []struct {
		off, size int64
		want      bool
	}{
		{HugePage, HugePage, true}, {HugePage + 7, 1, true}, {2*HugePage - 1, 1, true},
		{HugePage - 1, 2, before}, {0, 1, before}, {2*HugePage - 1, 2, behind}, {2 * HugePage, HugePage, behind},
	} {
		if got, err := f.Cached(c.off, c.size); got != c.want || err != nil {
			t.Errorf("%d bytes at %d: cached %t, %v", c.size, c.off, got, err)
		}
	}
	// A load returns an error where a memory access would raise a signal.
	fails(t, f.LoadHugePage(3*HugePage), unix.EFAULT)
}

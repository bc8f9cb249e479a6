package vfs

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Every write to /dev/full fails with ENOSPC.
func TestDiskFullDevice(t *testing.T) {
	f, err := Disk{}.OpenReadWrite("/dev/full")
	ok(t, err)
	_, err = f.WriteAt([]byte("x"), 0)
	fails(t, err, ErrNoSpace)
	n, err := f.WriteVAt([][]byte{[]byte("x"), []byte("y")}, 0)
	fails(t, err, ErrNoSpace)
	check(t, n, 0)
	ok(t, f.Close())
}

func TestSkip(t *testing.T) {
	bufs := [][]byte{[]byte("ab"), nil, []byte("cde"), []byte("f")}
	for n := range 7 {
		check(t, string(bytes.Join(skip(bufs, n), nil)), "abcdef"[n:])
	}
	check(t, string(bytes.Join(bufs, nil)), "abcdef")
}

// A read gets the cached part with one call and the rest with another.
func TestPartlyCachedRead(t *testing.T) {
	const size, mib = 8 << 20, 1 << 20
	want := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	name := filepath.Join(t.TempDir(), "file")
	ok(t, os.WriteFile(name, want, 0o600))
	f, err := Disk{}.OpenReadWrite(name)
	ok(t, err)
	defer f.Close()
	ok(t, f.Sync())
	for _, c := range []struct{ from, length int }{
		{7, 100}, {7, 3 * mib}, {4*mib - 100, 200}, {4*mib + 5, 100}, {4*mib + 5, 3 * mib}, {size - 10, 10},
		{size - 10, 11}, {size, 1}, {0, 0},
	} {
		ok(t, f.(*diskFile).control("fadvise", func(fd int) error {
			return unix.Fadvise(fd, 4*mib, 2*mib, unix.FADV_DONTNEED)
		}))
		got := make([]byte, c.length)
		n, err := f.ReadAt(got, int64(c.from))
		if c.from+c.length > size {
			fails(t, err, io.EOF)
		} else {
			ok(t, err)
		}
		if !bytes.Equal(got[:n], want[c.from:min(c.from+c.length, size)]) {
			t.Errorf("%d bytes from %d: the %d that were read are others", c.length, c.from, n)
		}
	}
}

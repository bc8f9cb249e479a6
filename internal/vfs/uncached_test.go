package vfs

import (
	"bytes"
	"io"
	"math/rand/v2"
	"path"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestUncachedReadsUnalignedRanges(t *testing.T) {
	content := make([]byte, 600_123)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // it does not fail
	name := path.Join(t.TempDir(), "file")
	must.OK(t, WriteFile(Disk{}, name, content))
	f, err := Uncached(Disk{}).Open(name)
	must.OK(t, err)
	for _, c := range []struct{ off, length int }{
		{0, len(content)}, {1, 10}, {262_100, 100}, {5, 300_000}, {600_100, 100}, {600_123, 1}, {700_000, 1},
	} {
		got := make([]byte, c.length)
		n, err := f.ReadAt(got, int64(c.off))
		want := content[min(c.off, len(content)):min(c.off+c.length, len(content))]
		if !bytes.Equal(got[:n], want) || (err == io.EOF) != (len(want) < c.length) {
			t.Errorf("%d bytes at %d: got %d and %v, want %d", c.length, c.off, n, err, len(want))
		}
	}
	must.OK(t, f.Close())
	if _, err := f.ReadAt(make([]byte, 1), 0); err == nil {
		t.Error("a closed file can be read")
	}
}

package index

import (
	"testing"

	"github.com/duolog/duolog/internal/vfs"
)

// TestEntriesOfRenewedFile reads the entries of a run that was found before the file was rebuilt with fewer entries.
// Remaining entries keep their numbers, removed ones appear as entries without records, and the bytes add up.
func TestEntriesOfRenewedFile(t *testing.T) {
	fs := vfs.NewMemory()
	if err := fs.MkdirAll("index"); err != nil {
		t.Fatal(err)
	}
	write := func(from int) *file {
		t.Helper()
		m := NewMemory(1, 2)
		for i := from; i < 10; i++ {
			m.Add(7, &Entry{Base: int64(2 * i), Count: 2, Size: 100 + i, Index: uint64(2 + i),
				Offset: uint32(1000 * i)}, int64(100*i+i*(i-1)/2), 0)
		}
		if err := writeSidecar(fs, "index", testUID, m, 2, 11); err != nil {
			t.Fatal(err)
		}
		f, err := openFile(fs, "index", testUID, Name{0, 1}, newBlockCache(1<<20))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(f.close)
		return f
	}
	found, ok, err := write(0).find(7, 0)
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	found.file = 1 << 60 // the ID of a file that has been closed
	for _, left := range []int{0, 4, 9, 10} {
		f := write(left)
		for at := range 10 {
			var dst [20]Entry
			n, err := f.entries(found, at, dst[:])
			if err != nil || n != 10-at {
				t.Fatalf("%d entries are left: %d from number %d on, %v", 10-left, n, at, err)
			}
			bytes := 0
			for i, e := range dst[:n] {
				bytes += e.Size
				if at+i >= left && (e.Base != int64(2*(at+i)) || e.Offset != uint32(1000*(at+i))) ||
					at+i < left && e.Count != 0 {
					t.Errorf("%d entries are left: number %d is %+v", 10-left, at+i, e)
				}
			}
			if at == 0 && bytes != 1045 {
				t.Errorf("%d entries are left: they add up to %d bytes", 10-left, bytes)
			}
		}
	}
}

package vfs

import (
	"bytes"
	"path"
	"testing"
)

// Every byte outside the ranges is zero, whether or not the file system reports holes and whether or not the file is
// synced.
func TestDataRangesCoverAllWrites(t *testing.T) {
	const size, from = 8 << 20, 100
	for _, system := range systems {
		t.Run(system.name, func(t *testing.T) {
			sys, dir := system.open(t)
			f := create(t, sys, path.Join(dir, "a"))
			ok(t, f.Preallocate(size))
			write(t, f, from, "synced")
			write(t, f, 3<<20-2, "across a block boundary")
			ok(t, f.SyncData())
			write(t, f, 5<<20, "dirty")
			write(t, f, size-1, "!")

			ranges, err := f.DataRanges(from, 2*size)
			ok(t, err)
			rest, end := []byte(read(t, f)), int64(from)
			for _, r := range ranges {
				if r.From < end || r.To <= r.From || r.To > size {
					t.Fatalf("ranges %v are not ascending within [%d, %d)", ranges, from, size)
				}
				clear(rest[r.From:r.To])
				end = r.To
			}
			if !bytes.Equal(rest, make([]byte, size)) {
				t.Errorf("ranges %v miss written bytes", ranges)
			}

			ranges, err = f.DataRanges(size, 2*size)
			ok(t, err)
			check(t, len(ranges), 0)
			ok(t, f.Close())
			_, err = f.DataRanges(0, size)
			rejects(t, err)
		})
	}
}

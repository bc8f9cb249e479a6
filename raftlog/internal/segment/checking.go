package segment

import (
	"sync/atomic"

	"github.com/duolog/duolog/internal/vfs"
)

// VerifyProgress is the progress of Open in verifying the log after the checkpoint. It may be read from any goroutine.
type Checking struct{ all, done atomic.Int64 }

// Bytes returns the bytes verified so far, and the total.
func (c *Checking) Bytes() (done, all int64) {
	all = c.all.Load()
	return min(c.done.Load(), all), all
}

// begin sets the total from the segments to verify.
func (c *Checking) begin(segs []*segment) {
	if c == nil {
		return
	}
	for i, s := range segs {
		if i < len(segs)-1 {
			c.all.Add(s.end)
		} else {
			c.all.Add(s.size)
		}
	}
}

// watch wraps a file to count the bytes read from it.
func (c *Checking) watch(file vfs.File) vfs.File {
	if c == nil {
		return file
	}
	return watched{file, c}
}

type watched struct {
	vfs.File
	checking *Checking
}

func (w watched) ReadAt(p []byte, off int64) (int, error) {
	n, err := w.File.ReadAt(p, off)
	w.checking.done.Add(int64(n))
	return n, err
}

// DataRanges subtracts holes, which are not read, from the total.
func (w watched) DataRanges(from, to int64) ([]vfs.Range, error) {
	ranges, err := w.File.DataRanges(from, to)
	holes := to - from
	for _, r := range ranges {
		holes -= r.To - r.From
	}
	w.checking.all.Add(-holes)
	return ranges, err
}

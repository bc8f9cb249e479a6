package segment

import (
	"sync/atomic"

	"github.com/duolog/duolog/internal/vfs"
)

// VerifyProgress is the progress of Open in verifying the log after the checkpoint. It may be read from any goroutine.
type VerifyProgress struct{ total, done atomic.Int64 }

// Bytes returns the bytes verified so far, and the total.
func (c *VerifyProgress) Bytes() (done, total int64) {
	total = c.total.Load()
	return min(c.done.Load(), total), total
}

// begin sets the total from the segments to verify.
func (c *VerifyProgress) begin(segs []*segment) {
	if c == nil {
		return
	}
	for i, s := range segs {
		if i < len(segs)-1 {
			c.total.Add(s.end)
		} else {
			c.total.Add(s.size)
		}
	}
}

// watch wraps a file to count the bytes read from it.
func (c *VerifyProgress) watch(file vfs.File) vfs.File {
	if c == nil {
		return file
	}
	return countingFile{file, c}
}

type countingFile struct {
	vfs.File
	progress *VerifyProgress
}

func (w countingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := w.File.ReadAt(p, off)
	w.progress.done.Add(int64(n))
	return n, err
}

// DataRanges subtracts holes, which are not read, from the total.
func (w countingFile) DataRanges(from, to int64) ([]vfs.Range, error) {
	ranges, err := w.File.DataRanges(from, to)
	holes := to - from
	for _, r := range ranges {
		holes -= r.To - r.From
	}
	w.progress.total.Add(-holes)
	return ranges, err
}

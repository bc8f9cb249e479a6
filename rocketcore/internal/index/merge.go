package index

import (
	"math"

	"github.com/duolog/duolog/internal/vfs"
)

// fanout is the number of files that a merged file covers. The low bits of a merged file's row are a bitmap of the
// children that hold the queue.
const fanout = 16

const maxLevel = 15 // enough for every 64-bit segment number

// parent names the merged file that covers n.
func (n Name) parent() Name { return Name{n.Level + 1, n.Number / fanout} }

// child names the i-th file that a merged file covers.
func (n Name) child(i int) Name { return Name{n.Level - 1, n.Number*fanout + uint64(i)} }

// segments is the range of segment numbers that a file covers, both included.
func (n Name) segments() (first, last uint64) {
	shift := 4 * n.Level
	return n.Number << shift, (n.Number+1)<<shift - 1
}

// writeMerged merges the runs of children, in ascending order of their numbers, into the merged file that covers them.
func writeMerged(fs vfs.FS, dir string, uid [16]byte, name Name, children []*file) error {
	h := header{name: name, uid: uid}
	var cursors []*runCursor
	for i, c := range children {
		if i == 0 {
			h.first = c.head.first
		}
		h.last = c.head.last
		cursors = append(cursors, &runCursor{file: c, bit: 1 << (c.name.Number % fanout)})
	}
	w, err := newWriter(fs, dir, h)
	if err != nil {
		return err
	}
	w.begin(sectionRuns)
	keys := newFirstKeys()
	for {
		r, more, err := mergeNext(cursors)
		if err != nil {
			_ = w.abort() // report the first error
			return err
		}
		if !more {
			break
		}
		keys.add(&r)
		putRun(w.row(), &r)
	}
	keys.write(w)
	return w.commit()
}

// mergeNext joins all runs of the lowest queue ID at the cursors.
func mergeNext(cursors []*runCursor) (Run, bool, error) {
	queue, any := uint64(math.MaxUint64), false
	for _, c := range cursors {
		r, ok, err := c.peek()
		if err != nil {
			return Run{}, false, err
		}
		if ok && (!any || r.Queue < queue) {
			queue, any = r.Queue, true
		}
	}
	if !any {
		return Run{}, false, nil
	}
	var sum Run
	for _, c := range cursors {
		for {
			r, ok, err := c.peek()
			if err != nil {
				return Run{}, false, err
			}
			if !ok || r.Queue != queue {
				break
			}
			r.first = c.bit
			sum = join(sum, r)
			c.next()
		}
	}
	return sum, true, nil
}

// join makes one row of two runs of a queue, the earlier first; the first may be empty.
func join(a, b Run) Run {
	if a.first == 0 {
		return b
	}
	a.End = b.End
	a.MaxTime = max(a.MaxTime, b.MaxTime)
	a.Bytes += b.Bytes
	a.Count = min(a.Count+b.Count, math.MaxUint32)
	a.first |= b.first
	return a
}

// runCursor iterates over the runs of a file, bypassing the cache because a merge reads each block once.
type runCursor struct {
	file  *file
	bit   uint32
	i     int
	block []byte
	at    int // number of the block
}

func (c *runCursor) peek() (Run, bool, error) {
	s := c.file.head.section(sectionRuns)
	if c.i >= int(s.rows) {
		return Run{}, false, nil
	}
	per := s.perBlock()
	if c.block == nil || c.at != c.i/per {
		block, err := c.file.read(s.block + uint64(c.i/per))
		if err != nil {
			return Run{}, false, err
		}
		c.block, c.at = block, c.i/per
	}
	return getRun(c.block[c.i%per*runBytes:]), true, nil
}

func (c *runCursor) next() { c.i++ }

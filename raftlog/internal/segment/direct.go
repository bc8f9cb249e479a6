package segment

import (
	"errors"
	"sync"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/vfs"
)

// directStep is the most that one direct write takes.
const directStep = 4 << 20

// direct appends past the page cache. Direct writes need whole blocks in aligned memory, so what is appended is copied to a ring. The ring thus
// has the newest bytes of the log as they lie in the files, and readers who keep up are served from it.
//
// Each write begins with the block in which the last one ended, and fills its own last block with zeros. The page cache rewrites whole blocks
// in the same way, so a power loss can do nothing to the file that it could not do before.
type direct struct {
	// Owned by the holder of Log.writeMu.
	fs   vfs.DirectFS
	file vfs.DirectFile // of the segment newest.sequence
	free func()

	mu            sync.RWMutex // readers hold it while they copy; only the writer changes what it guards
	ring          []byte       // nil while the page cache is used
	older, newest stretch
	overwritten   int64 // positions below it are no longer in the ring
}

// A stretch is bytes of one segment that went through the ring. The byte at offset o of the file has the position base+o, which only grows, and
// lies at that position modulo the ring's size.
type stretch struct {
	sequence uint64
	from, to int64 // in the file
	base     int64
}

func blockStart(at int64) int64 { return at &^ (vfs.DirectBlock - 1) }
func blockEnd(at int64) int64   { return blockStart(at + vfs.DirectBlock - 1) }

func (d *direct) on() bool { return d.ring != nil }

// start gets a ring of size bytes.
func (d *direct) start(size int64) error {
	ring, free, err := d.fs.DirectMemory(int(blockEnd(size)))
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ring, d.free = ring, free
	return nil
}

// stop gives the ring back. The files have all that was in it.
func (d *direct) stop() {
	if !d.on() {
		return
	}
	d.closeFile()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free()
	d.ring, d.older, d.newest, d.overwritten = nil, stretch{}, stretch{}, 0
}

func (d *direct) closeFile() {
	if d.file != nil {
		_ = d.file.Close() // it buffers nothing, and the tail's own file is the one that is synced
		d.file = nil
	}
}

// follows says that the ring has the tail's last bytes.
func (d *direct) follows(t *tail) bool { return d.newest.sequence == t.seg.head.sequence }

// follow turns to a tail, whose file has this name.
func (d *direct) follow(t *tail, name string) (err error) {
	d.closeFile()
	if d.file, err = d.fs.OpenDirect(name); err != nil {
		return err
	}
	from := blockStart(t.seg.end)
	s := stretch{sequence: t.seg.head.sequence, from: from, to: t.seg.end, base: blockEnd(d.newest.base+d.newest.to) - from}
	begun := d.room(s.base+from, vfs.DirectBlock)[:s.to-from]
	if n, err := t.file.ReadAt(begun, from); n < len(begun) {
		return errors.Join(errors.New("the end of the log can't be read"), err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.older, d.newest = d.newest, s
	return nil
}

// room is the ring from a position on: want bytes, or fewer at its end. What lay there is no longer read.
func (d *direct) room(position, want int64) []byte {
	size := int64(len(d.ring))
	at := position % size
	n := min(want, size-at)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.overwritten = max(d.overwritten, position+n-size)
	return d.ring[at : at+n]
}

// append writes pieces behind the newest stretch, which then ends at end.
func (d *direct) append(pieces [][]byte, end int64) error {
	var rest []byte // of the piece that is being copied
	for at := d.newest.to; at < end; {
		from := blockStart(at)
		blocks := d.room(d.newest.base+from, min(blockEnd(end)-from, directStep))
		for to := min(end, from+int64(len(blocks))); at < to; {
			if len(rest) == 0 {
				rest, pieces = pieces[0], pieces[1:]
			}
			n := memory.CopyCold(blocks[at-from:], rest)
			at, rest = at+int64(n), rest[n:]
		}
		clear(blocks[at-from:])
		if _, err := d.file.WriteAt(blocks, from); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.newest.to = end
	return nil
}

// read fills buf with a segment's bytes from an offset on, if the ring has them all.
func (d *direct) read(sequence uint64, off int64, buf []byte) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	s := d.newest
	if sequence != s.sequence {
		s = d.older
	}
	if d.ring == nil || sequence != s.sequence || off < s.from || off+int64(len(buf)) > s.to || s.base+off < d.overwritten {
		return false
	}
	n := copy(buf, d.ring[(s.base+off)%int64(len(d.ring)):])
	copy(buf[n:], d.ring)
	return true
}

package segment

import (
	"errors"
	"sync"

	"github.com/duolog/duolog/internal/vfs"
)

// directStep is the maximum size of one direct write.
const directStep = 4 << 20

// directWriter appends with direct I/O, bypassing the page cache. Direct writes need whole blocks in aligned memory, so
// appended data is copied to a ring buffer. The ring therefore holds the newest bytes of the log in file format, and
// serves readers that keep up.
//
// Each write starts with the block in which the previous one ended, and pads its last block with zeros. The page cache
// rewrites whole blocks in the same way, so direct I/O adds no new failure mode on power loss.
type directWriter struct {
	// Owned by the holder of Log.writeMu.
	fs   vfs.DirectFS
	file vfs.DirectFile // file of segment newest.sequence
	free func()

	mu            sync.RWMutex // readers hold it while copying; only the writer modifies the guarded fields
	ring          []byte       // nil while the page cache is used
	older, newest ringRange
	overwritten   int64 // positions below this have been overwritten in the ring
}

// A ringRange is the bytes of one segment that were written through the ring. File offset o maps to the monotonic
// position base+o, which is stored at that position modulo the ring size.
type ringRange struct {
	sequence uint64
	from, to int64 // file offsets
	base     int64
}

func blockStart(at int64) int64 { return at &^ (vfs.DirectBlock - 1) }
func blockEnd(at int64) int64   { return blockStart(at + vfs.DirectBlock - 1) }

func (d *directWriter) on() bool { return d.ring != nil }

// start allocates a ring of size bytes.
func (d *directWriter) start(size int64) error {
	ring, free, err := d.fs.DirectMemory(int(blockEnd(size)))
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ring, d.free = ring, free
	return nil
}

// stop frees the ring. All of its data has been written to the files.
func (d *directWriter) stop() {
	if !d.on() {
		return
	}
	d.closeFile()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free()
	d.ring = nil
	d.older = ringRange{}
	d.newest = ringRange{}
	d.overwritten = 0
}

func (d *directWriter) closeFile() {
	if d.file != nil {
		_ = d.file.Close() // it buffers nothing, and syncs use the tail's own file handle
		d.file = nil
	}
}

// follows reports whether the ring holds the last bytes of the tail.
func (d *directWriter) follows(t *tail) bool { return d.newest.sequence == t.seg.head.sequence }

// follow switches to a new tail, whose file has the given name.
func (d *directWriter) follow(t *tail, name string) (err error) {
	d.closeFile()
	if d.file, err = d.fs.OpenDirect(name); err != nil {
		return err
	}
	from := blockStart(t.seg.end)
	s := ringRange{
		sequence: t.seg.head.sequence, from: from, to: t.seg.end, base: blockEnd(d.newest.base+d.newest.to) - from,
	}
	begun := d.reserve(s.base+from, vfs.DirectBlock)[:s.to-from]
	if n, err := t.file.ReadAt(begun, from); n < len(begun) {
		return errors.Join(errors.New("cannot read the end of the log"), err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.older, d.newest = d.newest, s
	return nil
}

// reserve returns want bytes of the ring from a position, or fewer at its end, and invalidates their previous content.
func (d *directWriter) reserve(position, want int64) []byte {
	size := int64(len(d.ring))
	at := position % size
	n := min(want, size-at)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.overwritten = max(d.overwritten, position+n-size)
	return d.ring[at : at+n]
}

// append writes pieces after the newest range, which then ends at end.
func (d *directWriter) append(pieces [][]byte, end int64) error {
	var rest []byte // remainder of the piece being copied
	for at := d.newest.to; at < end; {
		from := blockStart(at)
		blocks := d.reserve(d.newest.base+from, min(blockEnd(end)-from, directStep))
		for to := min(end, from+int64(len(blocks))); at < to; {
			if len(rest) == 0 {
				rest, pieces = pieces[0], pieces[1:]
			}
			n := copy(blocks[at-from:], rest)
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

// read fills buf with a segment's bytes at off, if the ring holds all of them.
func (d *directWriter) read(sequence uint64, off int64, buf []byte) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	s := d.newest
	if sequence != s.sequence {
		s = d.older
	}
	if d.ring == nil || sequence != s.sequence || off < s.from || off+int64(len(buf)) > s.to ||
		s.base+off < d.overwritten {
		return false
	}
	n := copy(buf, d.ring[(s.base+off)%int64(len(d.ring)):])
	copy(buf[n:], d.ring)
	return true
}

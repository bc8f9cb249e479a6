package index

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"sort"
	"sync/atomic"

	"github.com/duolog/duolog/internal/vfs"
)

// corruptionError means that an index file is corrupt or missing and must be rebuilt.
type corruptionError struct {
	name   Name
	path   string
	reason string
}

func (d *corruptionError) Error() string {
	return fmt.Sprintf("index file %s is corrupt: %s", d.path, d.reason)
}

const reasonMissing = "the file is missing"

func isMissing(err error) bool {
	d, ok := errors.AsType[*corruptionError](err)
	return ok && d.reason == reasonMissing
}

func (f *file) corruptf(format string, args ...any) error {
	return &corruptionError{f.name, f.path, fmt.Sprintf(format, args...)}
}

// file is an open index file: a sidecar or a merged file. It is safe for concurrent use.
type file struct {
	name  Name
	path  string
	file  vfs.File
	id    uint64 // unique per open; part of the cache key
	seed  uint32
	head  header
	cache *blockCache
	// firstKeys holds the first key of each block of runs, so that a lookup reads only one block.
	firstKeys []firstKey

	users   int  // guarded by files.mu
	dropped bool // guarded by files.mu
}

type firstKey struct {
	queue uint64
	base  int64
}

var openings atomic.Uint64

// openFile opens an index file and reads its header and the first keys of its blocks.
func openFile(fs vfs.FS, dir string, uid [16]byte, name Name, cache *blockCache) (*file, error) {
	at := path.Join(dir, name.file())
	f, err := fs.Open(at)
	if err != nil {
		if errors.Is(err, vfs.ErrNotExist) {
			return nil, &corruptionError{name, at, reasonMissing}
		}
		return nil, err
	}
	opened := &file{name: name, path: at, file: f, id: openings.Add(1), seed: seed(uid, name), cache: cache}
	if err := opened.load(uid); err != nil {
		opened.close()
		return nil, err
	}
	return opened, nil
}

func (f *file) load(uid [16]byte) error {
	size, err := f.file.Size()
	if err != nil {
		return err
	}
	if size < blockBytes || size%blockBytes != 0 {
		return f.corruptf("invalid size of %d bytes", size)
	}
	block, err := f.read(0)
	if err != nil {
		return err
	}
	if f.head, err = decodeHeader(block, uid, f.name, size); err != nil {
		return f.corruptf("header: %v", err)
	}
	s := f.head.section(sectionFirstKeys)
	if runs := f.head.section(sectionRuns); s.rows != runs.blocks() {
		return f.corruptf("%d first keys for %d blocks of runs", s.rows, runs.blocks())
	}
	f.firstKeys = make([]firstKey, s.rows)
	for i := range f.firstKeys {
		if i%s.perBlock() == 0 {
			if block, err = f.read(s.block + uint64(i/s.perBlock())); err != nil {
				return err
			}
		}
		row := block[i%s.perBlock()*firstKeyBytes:]
		f.firstKeys[i] = firstKey{binary.LittleEndian.Uint64(row), int64(binary.LittleEndian.Uint64(row[8:]))}
	}
	return nil
}

func (f *file) close() { _ = f.file.Close() } // the file is read-only

// read reads and verifies a block, bypassing the cache.
func (f *file) read(number uint64) ([]byte, error) {
	block := make([]byte, blockBytes)
	if n, err := f.file.ReadAt(block, int64(number)*blockBytes); n < blockBytes {
		if err == nil || errors.Is(err, io.EOF) {
			return nil, f.corruptf("block %d is truncated", number)
		}
		return nil, fmt.Errorf("read %s, block %d: %w", f.path, number, err)
	}
	want := binary.LittleEndian.Uint32(block[blockPayload:])
	if got := blockCRC(f.seed, number, block[:blockPayload]); got != want {
		return nil, f.corruptf("block %d has stored CRC %08x, computed %08x", number, want, got)
	}
	return block[:blockPayload], nil
}

func (f *file) block(number uint64) ([]byte, error) {
	k := blockKey{f.id, number}
	if b := f.cache.get(k); b != nil {
		return b, nil
	}
	b, err := f.read(number)
	if err == nil {
		f.cache.put(k, b)
	}
	return b, err
}

// row returns the i-th row of a section.
func (f *file) row(s *section, i uint64) ([]byte, error) {
	r := rowReader{file: f, section: s}
	return r.row(i)
}

// rowReader reads rows of a section. It keeps the last block, because the final probes of a search hit the same block.
type rowReader struct {
	file    *file
	section *section
	number  uint64 // of block, within the section
	block   []byte
}

func (r *rowReader) row(i uint64) ([]byte, error) {
	s := r.section
	if i >= s.rows {
		return nil, r.file.corruptf("row %d of %d in section %d", i, s.rows, s.kind)
	}
	n := uint64(s.perBlock())
	if r.block == nil || r.number != i/n {
		block, err := r.file.block(s.block + i/n)
		if err != nil {
			return nil, err
		}
		r.number, r.block = i/n, block
	}
	at := i % n * uint64(s.bytes)
	return r.block[at : at+uint64(s.bytes)], nil
}

// find returns the queue's first run that ends beyond after.
func (f *file) find(queue uint64, after int64) (Run, bool, error) {
	s := f.head.section(sectionRuns)
	n := s.perBlock()
	// The block before the first one that begins at or above (queue, after) may end with the run that holds after; the
	// run wanted may also be the first of the next block.
	i := sort.Search(len(f.firstKeys), func(i int) bool {
		k := f.firstKeys[i]
		return k.queue > queue || k.queue == queue && k.base > after
	})
	for at := max(i-1, 0); at < len(f.firstKeys) && at <= i; at++ {
		block, err := f.block(s.block + uint64(at))
		if err != nil {
			return Run{}, false, err
		}
		rows := min(n, int(s.rows)-at*n)
		j := sort.Search(rows, func(j int) bool {
			r := block[j*runBytes:]
			q := binary.LittleEndian.Uint64(r)
			return q > queue || q == queue && int64(binary.LittleEndian.Uint64(r[16:])) > after
		})
		if j == rows {
			continue
		}
		r := getRun(block[j*runBytes:])
		r.file = f.id
		return r, r.Queue == queue, nil
	}
	return Run{}, false, nil
}

// entries copies a run's entries from the i-th into dst.
func (f *file) entries(r Run, i int, dst []Entry) (int, error) {
	n := 0
	if r.file != f.id { // the file was rebuilt since the run was found, so its entries may have moved
		again, err := f.refind(r)
		if err != nil {
			return 0, err
		}
		gone := r.Count - again.Count
		for ; n < len(dst) && i+n < gone; n++ {
			dst[n] = (Entry{Base: r.Base, MaxTime: minTime})
			if i+n == 0 {
				dst[n].Size = int(again.Before - r.Before)
			}
		}
		i, r = i-gone, again
	}
	s := f.head.section(sectionEntries)
	per := s.perBlock()
	for n < len(dst) && i+n < r.Count {
		at := int(r.first) + i + n
		if uint64(at) >= s.rows {
			return n, f.corruptf("run of queue %d has entry %d of %d", r.Queue, at, s.rows)
		}
		block, err := f.block(s.block + uint64(at/per))
		if err != nil {
			return n, err
		}
		for slot := at % per; slot < per && n < len(dst) && i+n < r.Count && uint64(int(r.first)+i+n) < s.rows; slot++ {
			p := getPacked(block[slot*packedBytes:])
			dst[n] = p.unpack(r.Base, f.head.origin)
			n++
		}
	}
	return n, nil
}

// refind finds a run that was read from an earlier version of this file. If the segment has been packed, some leading
// entries of the run, or all, may be missing because their records are not retained. The caller represents them as
// leading entries without records.
func (f *file) refind(r Run) (Run, error) {
	now, ok, err := f.find(r.Queue, r.End-1)
	switch {
	case err != nil:
		return Run{}, err
	case !ok || now.Base >= r.End:
		return Run{Queue: r.Queue, Before: r.Before + r.Bytes, file: f.id}, nil
	case now.End != r.End || now.Count > r.Count:
		return Run{}, f.corruptf("the run of queue %d up to offset %d has changed", r.Queue, r.End)
	}
	return now, nil
}

// timeOf returns the log time of the entry at index, and the index up to which, exclusive, it stays the same.
func (f *file) timeOf(index uint64) (time int64, until uint64, ok bool, err error) {
	moments := rowReader{file: f, section: f.head.section(sectionMoments)}
	rows := int(moments.section.rows)
	// Under load, moments are spread about evenly over the entries.
	guess := float64(index-f.head.first) / float64(f.head.last-f.head.first+1) * float64(rows)
	until = f.head.last + 1
	searchFrom(rows, int(min(guess, float64(rows))), func(i int) bool {
		row, failed := moments.row(uint64(i))
		if failed != nil {
			err = failed
			return true
		}
		// Each probe is closer to the index than the earlier probes on its side.
		m := getMoment(row)
		if m.Index > index {
			until = m.Index
			return true
		}
		time, ok = m.Time, true
		return false
	})
	if err != nil || !ok {
		return 0, 0, false, err
	}
	return time, until, true, nil
}

// firstAt returns the first index whose log time is at or after time.
func (f *file) firstAt(time int64) (uint64, bool, error) {
	i, err := f.searchMoments(func(m Moment) bool { return m.Time >= time })
	if err != nil || i == int(f.head.section(sectionMoments).rows) {
		return 0, false, err
	}
	m, err := f.moment(i)
	return m.Index, err == nil, err
}

func (f *file) moment(i int) (Moment, error) {
	row, err := f.row(f.head.section(sectionMoments), uint64(i))
	if err != nil {
		return Moment{}, err
	}
	return getMoment(row), nil
}

// searchMoments returns the number of the first moment for which beyond is true.
func (f *file) searchMoments(beyond func(Moment) bool) (int, error) {
	return f.searchRows(sectionMoments, func(row []byte) bool { return beyond(getMoment(row)) })
}

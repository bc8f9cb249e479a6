package index

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/duolog/duolog/internal/vfs"
)

// keyPart is a chunk of consecutive rows of a KeyTable. Each batch is stored once, regardless of its number of keys.
type keyPart struct {
	rows    []partRow
	batches []partBatch
	// firsts holds the first hash of each block, once the part is sorted.
	firsts []uint32
	// spillBlock is the part's first block in the temporary file, if its rows are not in memory.
	spillBlock int64
}

// Both types have only 4-byte fields, to avoid padding.
type (
	partRow   struct{ high, low, batch uint32 } // halves of the hash; index of the batch in the part
	partBatch struct{ queue, atHigh, atLow uint32 }
)

const (
	partRowBytes = 12 // also the size of a partBatch
	// keyTableRow is the maximum memory of a row, reached when it is the only row of its batch.
	keyTableRow = 2 * partRowBytes

	spilledRow = 8 + 4 + 8
	blockRows  = blockPayload / spilledRow
	partBlocks = 80 // maximum blocks per part
)

// add adds a row and returns the bytes used.
func (p *keyPart) add(r KeyRow) (bytes int) {
	batch := partBatch{r.Queue, uint32(r.At >> 32), uint32(r.At)}
	if n := len(p.batches); n == 0 || p.batches[n-1] != batch {
		p.batches = append(p.batches, batch)
		bytes += partRowBytes
	}
	p.rows = append(p.rows, partRow{r.Key.high(), uint32(r.Key), uint32(len(p.batches) - 1)})
	return bytes + partRowBytes
}

// free releases the rows' memory and returns its size.
func (p *keyPart) free() (bytes int) {
	bytes = partRowBytes * (len(p.rows) + len(p.batches))
	p.rows, p.batches = nil, nil
	return bytes
}

// sort sorts the rows in file order: by the upper half of the hash, then by position.
func (p *keyPart) sort() {
	order := func(r partRow) uint64 { return uint64(r.high)<<32 | uint64(r.batch) }
	slices.SortFunc(p.rows, func(a, b partRow) int { return cmp.Compare(order(a), order(b)) })
	p.firsts = p.firsts[:0]
	for block := range slices.Chunk(p.rows, blockRows) {
		p.firsts = append(p.firsts, block[0].high)
	}
}

func (p *keyPart) row(r partRow) KeyRow {
	b := p.batches[r.batch]
	return KeyRow{Key: Key(r.high)<<32 | Key(r.low), At: uint64(b.atHigh)<<32 | uint64(b.atLow), Queue: b.queue}
}

// block appends the rows of one of the blocks.
func (p *keyPart) block(s *keySpill, number int, dst []KeyRow) ([]KeyRow, error) {
	if p.rows == nil {
		return s.read(p.spillBlock+int64(number), dst)
	}
	for _, r := range p.rows[number*blockRows : min((number+1)*blockRows, len(p.rows))] {
		dst = append(dst, p.row(r))
	}
	return dst, nil
}

// find visits the rows that match the upper half of a hash, and possibly others, newest first, until take returns
// false.
func (p *keyPart) find(s *keySpill, high uint32, take func(*KeyRow) bool) error {
	if p.firsts == nil { // it is not sorted yet
		for _, r := range slices.Backward(p.rows) {
			if r.high == high {
				if row := p.row(r); !take(&row) {
					return nil
				}
			}
		}
		return nil
	}
	rows := make([]KeyRow, 0, blockRows)
	last := sort.Search(len(p.firsts), func(i int) bool { return p.firsts[i] > high }) - 1
	for i := last; i >= 0; i-- {
		var err error
		if rows, err = p.block(s, i, rows[:0]); err != nil {
			return err
		}
		for j := range slices.Backward(rows) {
			if !take(&rows[j]) {
				return nil
			}
		}
		if p.firsts[i] < high {
			return nil
		}
	}
	return nil
}

// partReader reads a sorted part sequentially.
type partReader struct {
	part  *keyPart
	spill *keySpill
	next  int // block
	rows  []KeyRow
	used  int // number of rows consumed
}

// below appends the next rows whose hash has an upper half below end.
func (r *partReader) below(end uint64, dst []KeyRow) ([]KeyRow, error) {
	for {
		for ; r.used < len(r.rows); r.used++ {
			if uint64(r.rows[r.used].Key.high()) >= end {
				return dst, nil
			}
			dst = append(dst, r.rows[r.used])
		}
		if r.next == len(r.part.firsts) {
			return dst, nil
		}
		var err error
		if r.rows, err = r.part.block(r.spill, r.next, r.rows[:0]); err != nil {
			return dst, err
		}
		r.next, r.used = r.next+1, 0
	}
}

// keySpill is the temporary file of a KeyTable. It has checksummed blocks like an index file, but no header, because it
// is never read after a restart.
type keySpill struct {
	fs     vfs.FS
	name   string
	file   vfs.File // nil: nothing was written
	blocks int64
	err    error // write error; once set, new parts stay in memory
}

// add writes a sorted part and reports whether that succeeded.
func (s *keySpill) add(p *keyPart) bool {
	if s.err == nil && s.file == nil {
		s.file, s.err = s.fs.Create(s.name)
	}
	if s.err != nil {
		return false
	}
	le, buf := binary.LittleEndian, make([]byte, len(p.firsts)*blockBytes)
	for i := range p.rows {
		r, b := p.row(p.rows[i]), buf[i/blockRows*blockBytes+i%blockRows*spilledRow:]
		le.PutUint64(b, uint64(r.Key))
		le.PutUint32(b[8:], r.Queue)
		le.PutUint64(b[12:], r.At)
	}
	for i := range p.firsts {
		block := buf[i*blockBytes:][:blockBytes]
		le.PutUint32(block[blockPayload:], blockCRC(0, uint64(s.blocks)+uint64(i), block[:blockPayload]))
	}
	if _, s.err = s.file.WriteAt(buf, s.blocks*blockBytes); s.err != nil {
		return false
	}
	p.spillBlock = s.blocks
	s.blocks += int64(len(p.firsts))
	return true
}

// read appends the rows of a block, all of which are full.
func (s *keySpill) read(number int64, dst []KeyRow) ([]KeyRow, error) {
	var block [blockBytes]byte
	if _, err := s.file.ReadAt(block[:], number*blockBytes); err != nil {
		return dst, fmt.Errorf("read %s: %w", s.name, err)
	}
	le := binary.LittleEndian
	if blockCRC(0, uint64(number), block[:blockPayload]) != le.Uint32(block[blockPayload:]) {
		return dst, &corruptionError{path: s.name, reason: fmt.Sprintf("block %d has a wrong checksum", number)}
	}
	for i := range blockRows {
		b := block[i*spilledRow:]
		dst = append(dst, KeyRow{Key: Key(le.Uint64(b)), Queue: le.Uint32(b[8:]), At: le.Uint64(b[12:])})
	}
	return dst, nil
}

func (s *keySpill) close() error {
	if s.err = errors.Join(s.err, errTableClosed); s.file == nil {
		return nil
	}
	return errors.Join(s.file.Close(), s.fs.Remove(s.name))
}

var errTableClosed = errors.New("the key table is closed")

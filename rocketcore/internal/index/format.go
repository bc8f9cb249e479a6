package index

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/duolog/duolog/internal/crc32c"
)

// An index file consists of blocks of blockBytes. The last 4 bytes of a block are its CRC-32C, seeded with the file's
// identity and the block number, so that a misplaced block or a block of another file fails the check. Block 0 is the
// header with the section table. A section is a sequence of fixed-size rows in consecutive blocks, as many per block as
// fit. See docs/format/sidecar.md for the fields.
const (
	blockBytes   = 4096
	blockPayload = blockBytes - 4

	formatVersion = 1
	headerBytes   = 64
	sectionBytes  = 24
	maxSections   = (blockPayload - headerBytes) / sectionBytes

	runBytes      = 56
	firstKeyBytes = 16
	momentBytes   = 16
)

var magic = [8]byte{'d', 'u', 'o', 'i', 'n', 'd', 'e', 'x'}

// Section types. Readers skip unknown types.
const (
	sectionRuns      = 1 // Run, sorted by queue and base
	sectionFirstKeys = 2 // queue and base of the first run in each block of runs
	sectionEntries   = 3 // packed, run after run
	sectionMoments   = 4 // Moment, ascending
	sectionKeys      = 5 // keyRow, sorted by hash and position; key files only
	sectionFilter    = 6 // pages of the Bloom filter over section 5; key files only
	sectionEndings   = 7 // Ending, sorted by queue and offset
	sectionHidden    = 8 // Hidden, sorted by due time and position
	sectionRefs      = 9 // Ref, sorted by position
)

// Name identifies an index file. Level 0 is the sidecar of segment Number. Level n > 0 is the merged file (fence) of
// the sixteen files of level n-1 starting at Number*16. keysLevel is the key file of segment Number.
type Name struct {
	Level  int
	Number uint64
}

func (n Name) file() string {
	switch n.Level {
	case 0:
		return fmt.Sprintf("%016x.sidecar", n.Number)
	case keysLevel:
		return fmt.Sprintf("%016x.keys", n.Number)
	}
	return fmt.Sprintf("%016x.fence%d", n.Number, n.Level)
}

func parseName(file string) (Name, bool) {
	var n Name
	if _, err := fmt.Sscanf(file, "%16x.fence%d", &n.Number, &n.Level); err != nil {
		n = Name{}
		if _, err := fmt.Sscanf(file, "%16x.sidecar", &n.Number); err != nil {
			return Name{}, false
		}
	}
	return n, 0 <= n.Level && n.Level < keysLevel && n.file() == file
}

// header is block 0.
type header struct {
	name        Name
	uid         [16]byte
	first, last uint64 // indexes of the log that the file covers
	origin      uint64 // base of packed indexes; in a key file, Config.RecordKeys
	sections    []section
}

type section struct {
	kind  uint32
	bytes uint32 // of a row
	rows  uint64
	block uint64 // first block
}

func (s *section) perBlock() int { return blockPayload / int(s.bytes) }

func (s *section) blocks() uint64 {
	n := uint64(s.perBlock())
	return (s.rows + n - 1) / n
}

func (h *header) section(kind uint32) *section {
	for i := range h.sections {
		if h.sections[i].kind == kind {
			return &h.sections[i]
		}
	}
	return &section{kind: kind, bytes: blockPayload}
}

// blocks is the length of the file in blocks.
func (h *header) blocks() uint64 {
	end := uint64(1)
	for i := range h.sections {
		end = max(end, h.sections[i].block+h.sections[i].blocks())
	}
	return end
}

func (h *header) encode(block []byte) {
	le := binary.LittleEndian
	clear(block)
	copy(block, magic[:])
	le.PutUint16(block[8:], formatVersion)
	le.PutUint16(block[10:], uint16(h.name.Level))
	le.PutUint32(block[12:], uint32(len(h.sections)))
	copy(block[16:], h.uid[:])
	le.PutUint64(block[32:], h.name.Number)
	le.PutUint64(block[40:], h.first)
	le.PutUint64(block[48:], h.last)
	le.PutUint64(block[56:], h.origin)
	for i, s := range h.sections {
		at := block[headerBytes+i*sectionBytes:]
		le.PutUint32(at, s.kind)
		le.PutUint32(at[4:], s.bytes)
		le.PutUint64(at[8:], s.rows)
		le.PutUint64(at[16:], s.block)
	}
}

// decodeHeader decodes block 0, whose CRC has been checked, and validates it against the file's uid, name and size.
func decodeHeader(block []byte, uid [16]byte, name Name, size int64) (header, error) {
	le := binary.LittleEndian
	h := header{name: Name{int(le.Uint16(block[10:])), le.Uint64(block[32:])}}
	copy(h.uid[:], block[16:])
	h.first = le.Uint64(block[40:])
	h.last = le.Uint64(block[48:])
	h.origin = le.Uint64(block[56:])
	n := int(le.Uint32(block[12:]))
	switch {
	case [8]byte(block) != magic:
		return h, errors.New("not an index file")
	case le.Uint16(block[8:]) != formatVersion:
		return h, fmt.Errorf("unknown format version %d", le.Uint16(block[8:]))
	case h.uid != uid || h.name != name:
		return h, errors.New("the file belongs to another log or segment")
	case n < 0 || n > maxSections:
		return h, fmt.Errorf("too many sections: %d", n)
	}
	for i := range n {
		at := block[headerBytes+i*sectionBytes:]
		s := section{le.Uint32(at), le.Uint32(at[4:]), le.Uint64(at[8:]), le.Uint64(at[16:])}
		if want := rowBytes(s.kind); s.bytes == 0 || s.bytes > blockPayload || want != 0 && s.bytes != want {
			return h, fmt.Errorf("rows of %d bytes in section %d", s.bytes, s.kind)
		}
		if s.rows > 1<<40 || s.block == 0 || s.block > 1<<40 {
			return h, fmt.Errorf("section %d has %d rows at block %d", s.kind, s.rows, s.block)
		}
		h.sections = append(h.sections, s)
	}
	if want := int64(h.blocks()) * blockBytes; want != size {
		return h, fmt.Errorf("the file has %d bytes, its sections need %d", size, want)
	}
	return h, nil
}

func rowBytes(kind uint32) uint32 {
	switch kind {
	case sectionRuns:
		return runBytes
	case sectionFirstKeys:
		return firstKeyBytes
	case sectionEntries:
		return packedBytes
	case sectionMoments:
		return momentBytes
	case sectionKeys:
		return keyRowBytes
	case sectionFilter:
		return blockPayload
	case sectionEndings:
		return endingBytes
	case sectionHidden:
		return hiddenBytes
	case sectionRefs:
		return refBytes
	}
	return 0
}

// seed starts the CRC of a file's blocks.
func seed(uid [16]byte, name Name) uint32 {
	var b [26]byte
	copy(b[:], uid[:])
	binary.LittleEndian.PutUint64(b[16:], name.Number)
	binary.LittleEndian.PutUint16(b[24:], uint16(name.Level))
	return crc32c.Sum(b[:])
}

func blockCRC(seed uint32, number uint64, payload []byte) uint32 {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], number)
	return crc32c.Update(crc32c.Update(seed, b[:]), payload)
}

func putRun(b []byte, r *Run) {
	le := binary.LittleEndian
	le.PutUint64(b, r.Queue)
	le.PutUint64(b[8:], uint64(r.Base))
	le.PutUint64(b[16:], uint64(r.End))
	le.PutUint64(b[24:], uint64(r.MaxTime))
	le.PutUint64(b[32:], uint64(r.Bytes))
	le.PutUint64(b[40:], uint64(r.Before))
	le.PutUint32(b[48:], uint32(r.Count))
	le.PutUint32(b[52:], r.first)
}

func getRun(b []byte) Run {
	le := binary.LittleEndian
	return Run{
		Queue: le.Uint64(b), Base: int64(le.Uint64(b[8:])), End: int64(le.Uint64(b[16:])),
		MaxTime: int64(le.Uint64(b[24:])), Bytes: int64(le.Uint64(b[32:])), Before: int64(le.Uint64(b[40:])),
		Count: int(le.Uint32(b[48:])), first: le.Uint32(b[52:]),
	}
}

func putPacked(b []byte, p *packed) {
	for i, w := range p {
		binary.LittleEndian.PutUint64(b[8*i:], w)
	}
}

func getPacked(b []byte) packed {
	var p packed
	for i := range p {
		p[i] = binary.LittleEndian.Uint64(b[8*i:])
	}
	return p
}

func getMoment(b []byte) Moment {
	return Moment{binary.LittleEndian.Uint64(b), int64(binary.LittleEndian.Uint64(b[8:]))}
}

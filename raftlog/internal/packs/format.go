package packs

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/duolog/duolog/internal/crc32c"
)

// A pack consists of a header block, the commands, the pages of a table that locates them, and a summary with the first
// row of each page. All checksums are seeded with the log's uid and the segment's sequence number.
const (
	magic         = "DUOLOGPK"
	formatVersion = 1
	headerBytes   = 4096
	commandBytes  = 44 // size of a command header
	rowBytes      = 16
	pageBytes     = 4096
	pageRows      = (pageBytes - 4) / rowBytes
	firstBytes    = 8 // size of a page's entry in the summary
)

var le = binary.LittleEndian

var (
	// ErrCorrupt means that a pack's content is corrupt.
	ErrCorrupt = errors.New("pack is corrupt")
	// ErrMissing means that the segment has no pack, or that the pack lacks the requested data.
	ErrMissing = errors.New("not found in any pack")
	// ErrPinned means that a pack cannot be changed because it is being copied to another replica.
	ErrPinned = errors.New("pack is being copied")
	// ErrTooLarge means that a segment's live commands do not fit in a pack.
	ErrTooLarge = errors.New("live data of the segment exceeds the maximum pack size")
)

// Info describes a pack and the segment that it replaces.
type Info struct {
	Sequence            uint64
	First, Last         uint64 // index range of the segment's entries
	FirstTime, LastTime int64  // log time of those entries, in ms
	Commands            uint64
	Bytes               int64  // file size; in a merged pack, this segment's share
	Kept                int64  // bytes of the commands
	Merged              uint64 // number of the merged pack; 0 if the segment has its own pack
}

// Command is one retained command.
type Command struct {
	Segment       uint64 // set by readers
	Index, Term   uint64
	Time          int64  // log time of its entry
	Offset        uint32 // offset of its first byte in the segment file
	Note          uint32 // defined by the caller
	Order         uint64 // defined by the caller; sort key in merged packs
	Kind, Version uint8
	Head          int    // length of the head within Bytes
	Bytes         []byte // valid only during the callback
}

type header struct {
	Info
	uid   [16]byte
	table int64 // offset of the table pages
}

func (h *header) pages() int64 { return (int64(h.Commands) + pageRows - 1) / pageRows }

// size is the length of the file.
func (h *header) size() int64 { return h.table + h.pages()*(pageBytes+firstBytes) + 4 }

func (h *header) encode() []byte {
	b := make([]byte, headerBytes)
	copy(b, magic)
	le.PutUint32(b[8:], formatVersion)
	copy(b[16:], h.uid[:])
	for i, v := range []uint64{
		h.Sequence, h.First, h.Last, uint64(h.FirstTime), uint64(h.LastTime), h.Commands, uint64(h.table),
	} {
		le.PutUint64(b[32+8*i:], v)
	}
	le.PutUint32(b[headerBytes-4:], crc32c.Sum(b[:headerBytes-4]))
	return b
}

func decodeHeader(b []byte, size int64) (header, error) {
	h := header{}
	switch {
	case len(b) < headerBytes || string(b[:8]) != magic:
		return h, errors.New("invalid pack magic")
	case le.Uint32(b[headerBytes-4:]) != crc32c.Sum(b[:headerBytes-4]):
		return h, errors.New("header checksum mismatch")
	case le.Uint32(b[8:]) != formatVersion:
		return h, fmt.Errorf("unknown format version %d", le.Uint32(b[8:]))
	}
	copy(h.uid[:], b[16:])
	v := func(i int) uint64 { return le.Uint64(b[32+8*i:]) }
	h.Info = Info{
		Sequence: v(0), First: v(1), Last: v(2), FirstTime: int64(v(3)), LastTime: int64(v(4)), Commands: v(5),
		Bytes: size,
	}
	h.table = int64(v(6))
	h.Kept = h.table - headerBytes - commandBytes*int64(h.Commands)
	if h.Commands > math.MaxUint32 ||
		h.table < headerBytes || h.table > math.MaxUint32 || h.Kept < 0 || h.size() != size {
		return h, fmt.Errorf("file size %d does not match the header", size)
	}
	return h, nil
}

// seed returns the checksum seed of a pack, so that data from another pack fails verification.
func (h *header) seed() uint32 { return crc32c.Sum(h.uid[:], le.AppendUint64(nil, h.Sequence)) }

func (c *Command) encode(seed uint32) []byte {
	b := make([]byte, commandBytes)
	b[4], b[5] = c.Kind, c.Version
	le.PutUint16(b[6:], uint16(c.Head))
	le.PutUint64(b[8:], c.Index)
	le.PutUint64(b[16:], c.Term)
	le.PutUint64(b[24:], uint64(c.Time))
	le.PutUint32(b[32:], c.Offset)
	le.PutUint32(b[36:], c.Note)
	le.PutUint32(b[40:], uint32(len(c.Bytes)))
	le.PutUint32(b, crc32c.Update(crc32c.Update(seed, b[4:]), c.Bytes))
	return b
}

// decode parses a command header. The returned checksum covers the header and the command's bytes.
func (c *Command) decode(b []byte) (length, sum uint32) {
	c.Kind = b[4]
	c.Version = b[5]
	c.Head = int(le.Uint16(b[6:]))
	c.Index = le.Uint64(b[8:])
	c.Term = le.Uint64(b[16:])
	c.Time = int64(le.Uint64(b[24:]))
	c.Offset, c.Note = le.Uint32(b[32:]), le.Uint32(b[36:])
	return le.Uint32(b[40:]), le.Uint32(b)
}

// row is a command's entry in the table.
type row struct {
	entry  uint32 // index relative to the segment's first entry
	offset uint32 // offset in the segment file
	length uint32
	at     uint32 // offset of the command header in the pack
}

func (r *row) put(b []byte) {
	le.PutUint32(b, r.entry)
	le.PutUint32(b[4:], r.offset)
	le.PutUint32(b[8:], r.length)
	le.PutUint32(b[12:], r.at)
}

func getRow(b []byte) row {
	return row{le.Uint32(b), le.Uint32(b[4:]), le.Uint32(b[8:]), le.Uint32(b[12:])}
}

func (r *row) end() int64 { return int64(r.offset) + int64(r.length) }

// sealPage writes the checksum after a page's rows.
func sealPage(seed uint32, number int64, page []byte) {
	le.PutUint32(page[pageBytes-4:], pageSum(seed, number, page))
}

func pageSum(seed uint32, number int64, page []byte) uint32 {
	return crc32c.Update(crc32c.Update(seed, le.AppendUint64(nil, uint64(number))), page[:pageBytes-4])
}

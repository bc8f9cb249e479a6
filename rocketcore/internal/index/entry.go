package index

// Entry describes one stored batch.
type Entry struct {
	Base    int64  // offset of the first record
	Count   int    // records, below 1<<20
	Offset  uint32 // of the append command's first byte in the segment file
	Size    int    // of the append command, below 1<<26
	Index   uint64 // of the log entry
	Ordinal int    // of the first record within the log entry, below 1<<20
	MaxTime int64  // highest record timestamp, ms
	Tag     int32  // Java hash of the records' common tag, if HasTag
	HasTag  bool
	// Rough indicates that MaxTime was clamped to fit the packed form, so the batch must be decoded for the exact
	// value.
	Rough bool
	// Dated indicates that the records have producer timestamps that retention may use. It is never set in entries
	// written by older builds.
	Dated bool
	// Refers indicates that the batch is stored elsewhere: Leaf.Ref of the entry's position identifies the hidden
	// batch. Offset is 0.
	Refers bool
	// Mirrored indicates that the batch was copied from another log, and may have fewer records than Count. Empty
	// indicates that it has none, and only fills a gap in the offsets.
	Mirrored, Empty bool
}

// At is the position of the entry's first record.
func (e *Entry) At() uint64 { return e.Index<<ordinalBits | uint64(e.Ordinal) }

// End returns the offset after the batch.
func (e *Entry) End() int64 { return e.Base + int64(e.Count) }

// Reaches reports whether the batch may hold a record at or after time t.
func (e *Entry) Reaches(t int64) bool { return e.Rough || e.MaxTime >= t }

// Limits of the packed form.
const (
	MaxCount   = 1<<countBits - 1
	MaxSize    = 1<<sizeBits - 1
	MaxOrdinal = 1<<ordinalBits - 1
)

const (
	sizeBits    = 26
	countBits   = 20
	ordinalBits = 20
	timeBits    = 64 - ordinalBits

	maxTime = 1<<(timeBits-1) - 1
	minTime = -1 << (timeBits - 1)

	flagHasTag = 1 << 0
	flagRough  = 1 << 1
	flagRefers = 1 << 2
	flagDated  = 1 << 3

	flagMirrored = 1 << 4
	flagEmpty    = 1 << 5

	packedBytes = 32
)

// packed is an Entry in 32 bytes without pointers. Base and index are relative to the run's base and the segment's
// origin.
//
//	0: base delta 32 | offset in the file 32
//	1: flags 18 | count 20 | size 26
//	2: tag 32 | index delta 32
//	3: max time 44 (signed) | ordinal 20
type packed [4]uint64

// pack fails if a delta does not fit: then the entry begins a new run, or a new segment.
func pack(e *Entry, base int64, origin uint64) (packed, bool) {
	delta, index := uint64(e.Base-base), e.Index-origin
	if delta>>32 != 0 || index>>32 != 0 {
		return packed{}, false
	}
	flags := uint64(0)
	if e.HasTag {
		flags |= flagHasTag
	}
	if e.Refers {
		flags |= flagRefers
	}
	if e.Dated {
		flags |= flagDated
	}
	if e.Mirrored {
		flags |= flagMirrored
	}
	if e.Empty {
		flags |= flagEmpty
	}
	t := min(max(e.MaxTime, minTime), maxTime)
	if e.Rough || t != e.MaxTime {
		flags |= flagRough
	}
	return packed{
		delta<<32 | uint64(e.Offset),
		flags<<(sizeBits+countBits) | uint64(e.Count)<<sizeBits | uint64(e.Size),
		uint64(uint32(e.Tag))<<32 | index,
		uint64(t)<<ordinalBits | uint64(e.Ordinal),
	}, true
}

func (p *packed) unpack(base int64, origin uint64) Entry {
	flags := p[1] >> (sizeBits + countBits)
	return Entry{
		Base:    base + int64(p[0]>>32),
		Offset:  uint32(p[0]),
		Count:   int(p[1] >> sizeBits & MaxCount),
		Size:    int(p[1] & MaxSize),
		Tag:     int32(p[2] >> 32),
		Index:   origin + p[2]&(1<<32-1),
		MaxTime: int64(p[3]) >> ordinalBits,
		Ordinal: int(p[3] & MaxOrdinal),
		HasTag:  flags&flagHasTag != 0,
		Rough:   flags&flagRough != 0,
		Refers:  flags&flagRefers != 0,
		Dated:   flags&flagDated != 0,

		Mirrored: flags&flagMirrored != 0,
		Empty:    flags&flagEmpty != 0,
	}
}

// Run is the batches of one queue in one segment or, in a merged file, the summary of those in several segments. Its
// offsets [Base, End) are contiguous. A queue has more than one run in a segment only if its offsets there span more
// than 32 bits.
type Run struct {
	Queue   uint64
	Base    int64
	End     int64
	MaxTime int64  // exact highest timestamp of its entries
	Bytes   int64  // of the append commands
	Before  int64  // total bytes of the queue's earlier batches
	Count   int    // entries
	first   uint32 // sidecar: first entry; merged file: bitmap of children; Memory: run number
	file    uint64 // ID of the open file that it was read from
}

// Moment is a point at which the log time increases: from Index on, it is Time.
type Moment struct {
	Index uint64
	Time  int64
}

package diskspace

import (
	"math"
	"math/bits"
)

// Level classifies the free space of a disk. Levels are ordered, and they are sent to peers: do not renumber them.
type Level uint8

const (
	// Normal means that there is no disk pressure.
	Normal Level = iota
	// Low means that space is reclaimed without waiting for the usual intervals and thresholds.
	Low
	// Full means that ordinary writes are rejected. Tombstones and offset commits use the reserve.
	Full
	// Critical means that only a quarter of the reserve is left. It is kept for work that frees space.
	Critical
)

// Limits are the operator's settings.
type Limits struct {
	// LowPercent and HighPercent are the disk usage at which the levels Low and Full begin.
	LowPercent, HighPercent int
	// Reserve is the free space, in bytes, that ordinary writes may not use. 0 selects DefaultReserve.
	Reserve int64
}

// DefaultReserve is 5 % of the disk and at most 2 GiB, so the default high watermark is reached first. Small disks
// need more than 5 % to work in: 16 MiB, or an eighth of the disk if that is less.
func DefaultReserve(total int64) int64 {
	return max(min(total/20, 2<<30), min(total/8, 16<<20))
}

// minBytes is the smallest segment, piece and window that disk pressure leads to.
const minBytes = 64 << 10

// State is one immutable measurement of a disk.
type State struct {
	Limits            // Reserve is the effective value
	Free, Total int64 // Total is 0 if the disk has not been measured
	UsedPercent int
	Level       Level
	// Writable is how many bytes ordinary writes may still use.
	Writable int64
	// Window limits the uncommitted bytes of one log. The windows of all logs together fit into half of Writable and
	// a quarter of the reserve, so writes that were accepted before the disk became Full can always be stored.
	Window int64
}

// unlimited is the state of a disk that is not monitored.
var unlimited = &State{Free: math.MaxInt64, Writable: math.MaxInt64, Window: math.MaxInt64}

func newState(free, total int64, limits Limits, logs int) *State {
	if limits.Reserve <= 0 {
		limits.Reserve = DefaultReserve(total)
	}
	s := &State{Limits: limits, Free: free, Total: total, UsedPercent: 100 - int(free*100/total)}
	// UsedPercent is rounded up, so it reaches HighPercent as soon as usage exceeds the percent before it.
	s.Writable = max(free-max(s.Reserve, total*int64(101-s.HighPercent)/100), 0)
	s.Window = max((s.Writable/2+min(s.Reserve, free)/4)/int64(max(logs, 1)), minBytes)
	switch {
	case free < s.Reserve/4:
		s.Level = Critical
	case free < s.Reserve || s.UsedPercent >= s.HighPercent:
		s.Level = Full
	case free-s.Reserve < s.Reserve/2 || s.UsedPercent >= s.LowPercent:
		s.Level = Low
	}
	return s
}

// FitsData reports whether n more bytes of records leave half of the reserve free. It limits single large appends,
// replication and snapshots.
func (s *State) FitsData(n int64) bool { return n <= s.Free-s.Reserve/2 }

// Workspace is how many bytes compaction and packing may use. The rest is left for checkpoints, index files and the
// metadata log.
func (s *State) Workspace() int64 { return max(s.Free-min(s.Reserve/16, 16<<20), 0) }

// FitsWork reports whether n bytes fit into the workspace. Small writes are always attempted, because they may be all
// that it takes to free a large file.
func (s *State) FitsWork(n int64) bool { return n <= max(s.Workspace(), minBytes) }

// PieceBytes is the size of the files that compaction and packing write. A file is removed only after its
// replacement is complete, so it must fit into the free space several times.
func (s *State) PieceBytes() int64 {
	const limit = 1 << 30
	if s.Total == 0 {
		return limit
	}
	return max(min(s.workReserve()/4, s.Workspace()/4, limit), minBytes)
}

// SegmentBytes is the size of a new segment: the configured size, or a smaller power of two. Space is reclaimed by
// whole segments, so the live data of one must fit into the reserve, and preallocation must not exhaust the disk.
func (s *State) SegmentBytes(configured int64) int64 {
	limit := max(min(s.workReserve()/8, s.Free/16), minBytes)
	if s.Total == 0 || configured <= limit {
		return configured
	}
	return 1 << (bits.Len64(uint64(limit)) - 1)
}

// workReserve is the reserve that file sizes are derived from. A small configured reserve does not fragment the logs.
func (s *State) workReserve() int64 { return max(s.Reserve, DefaultReserve(s.Total)) }

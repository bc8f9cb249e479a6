package layout

import (
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// SegmentInfo describes one segment file.
type SegmentInfo struct {
	Sequence    uint64
	First, Last entry.Index // Last < First if the segment is empty
	Bytes       int64       // bytes used, including the header
	Closed      bool
	FirstTime   int64 // log time of the first and the last entry, ms
	LastTime    int64
	// Packed means that the segment was deleted and a pack holds its live commands. Bytes is then the size of the pack,
	// and Kept the size of the commands alone. Merged is the number of the pack if several segments share it.
	Packed bool
	Kept   int64
	Merged uint64
}

// DescribeSegment describes a segment file.
func DescribeSegment(s segment.Info) SegmentInfo {
	return SegmentInfo{
		Sequence: s.Sequence, First: entry.Index(s.First), Last: entry.Index(s.Last), Bytes: s.Bytes, Closed: s.Closed,
		FirstTime: s.FirstTime, LastTime: s.LastTime,
	}
}

// DescribePack describes a segment that a pack has replaced.
func DescribePack(p packs.Info) SegmentInfo {
	return SegmentInfo{
		Sequence: p.Sequence, First: entry.Index(p.First), Last: entry.Index(p.Last), Bytes: p.Bytes,
		Closed: true, FirstTime: p.FirstTime, LastTime: p.LastTime, Packed: true, Kept: p.Kept, Merged: p.Merged,
	}
}

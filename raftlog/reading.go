package raftlog

import (
	"context"
	"errors"

	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Data deleted from the segments may survive in a pack, so reads fall back to the packs.

// Segments describes the segments, oldest first: packed segments, then segment files.
func (l *Log) Segments() []SegmentInfo {
	f := l.files.Load()
	segs := f.seg.Segments()
	var out []SegmentInfo
	for _, p := range f.packs.Packs() { // read last: a segment dropped in the meantime has its pack by then
		if p.Sequence < segs[0].Sequence {
			out = append(out, layout.DescribePack(p))
		}
	}
	for _, s := range segs {
		out = append(out, layout.DescribeSegment(s))
	}
	return out
}

// orCompacted returns the segment's error if the data is in no pack either.
func orCompacted(inPack, inLog error) error {
	if errors.Is(inPack, packs.ErrMissing) {
		return inLog
	}
	return inPack
}

// ReadAt fills buf from location p, starting off bytes into it. It does not verify checksums; the caller knows those of
// the data it stored. Reading a deleted segment fails, unless a pack has some of the bytes, in which case the rest are
// zeros.
func (l *Log) ReadAt(ctx context.Context, p Location, off int, buf []byte) error {
	f := l.files.Load()
	err := f.seg.ReadAt(ctx, p, off, buf)
	if errors.Is(err, segment.ErrCompacted) {
		inPack := f.packs.ReadAt(ctx, p.Segment, int64(p.Offset)+int64(off), buf)
		return orCompacted(l.reportPack(f.packs, p.Segment, inPack), err)
	}
	if err != nil { // includes a missing file or an unreadable sector
		return l.ReportCorruption(l.SegmentFile(p.Segment), err)
	}
	return nil
}

// Locate returns the location of entry i's commands, starting at the first command's header.
func (l *Log) Locate(i Index) (Location, error) {
	p, err := l.seg().Locate(uint64(i))
	if err != nil || p.Length < entry.TimeBytes {
		return Location{}, err
	}
	return Location{Segment: p.Segment, Offset: p.Offset + entry.TimeBytes, Length: p.Length - entry.TimeBytes}, nil
}

// ReadEntry reads entry i, which must be applied, from disk and verifies it. It returns ErrCompacted if the entry was
// deleted.
func (l *Log) ReadEntry(ctx context.Context, i Index) (Entry, error) {
	f := l.files.Load()
	e, err := f.seg.ReadEntry(ctx, uint64(i))
	if errors.Is(err, segment.ErrCompacted) {
		return l.readPacked(ctx, f.packs, i, err)
	}
	if err != nil {
		return Entry{}, l.reportSegment(err)
	}
	location, err := f.seg.Locate(uint64(i))
	if err != nil {
		return Entry{}, err
	}
	return decodeEntry(&e, location, nil)
}

func (l *Log) readPacked(ctx context.Context, from *packs.Set, i Index, gone error) (Entry, error) {
	var found Entry
	p, ok := from.Containing(uint64(i))
	if !ok {
		return found, gone
	}
	err := l.scanPack(ctx, from, p.Sequence, i, i, func(e *Entry) error { found = *e; return nil })
	if err == nil && found.Index == 0 {
		err = gone
	}
	return found, orCompacted(err, gone)
}

// ScanTo calls fn for every entry in the inclusive range [from, to] that carries state machine commands. Recent entries
// come from memory; the rest are read from disk and verified. For a deleted segment, only the commands in its pack are
// returned. The entry, its commands and their bytes are valid only until fn returns.
func (l *Log) ScanTo(from, to Index, fn func(e *Entry) error) error {
	next, err := l.scanRecent(from, to, fn)
	if err != nil {
		return err
	}
	f := l.files.Load()
	for next <= to {
		if p, ok := f.packs.Containing(uint64(next)); ok && p.Last < f.seg.First() {
			err := l.scanPack(context.Background(), f.packs, p.Sequence, next, min(to, Index(p.Last)), fn)
			if err != nil {
				return err
			}
			next = Index(p.Last) + 1
			continue
		}
		err := l.scanLog(next, to, func(e *Entry) error {
			err := fn(e)
			next = e.Index + 1
			return err
		})
		if p, ok := f.packs.Containing(uint64(next)); ok && errors.Is(err, segment.ErrCompacted) &&
			p.Last < f.seg.First() {
			continue // deleted concurrently
		}
		return l.reportSegment(err)
	}
	return nil
}

// Scan calls fn for every applied entry at or after from that carries state machine commands. Entries are read from
// disk and verified. State machines use it to rebuild derived data. The entry's bytes are valid until fn returns.
func (l *Log) Scan(from Index, fn func(e *Entry) error) error {
	applied := l.applied.Load()
	return l.scanLog(from, Index(applied), fn)
}

// errScanDone ends a scan early.
var errScanDone = errors.New("scan complete")

// scanLog is Scan up to and including entry to.
func (l *Log) scanLog(from, to Index, fn func(e *Entry) error) error {
	var e Entry
	err := l.seg().Scan(uint64(from), func(s segment.Entry, location Location) error {
		if s.Index > uint64(to) {
			return errScanDone
		}
		var ok bool
		if e, ok = decodeMachineEntry(&s, location, e.Commands); ok {
			return fn(&e)
		}
		return nil
	})
	if err == errScanDone {
		return nil
	}
	return err
}

// recentBytes is the amount of cached entries fetched at a time.
const recentBytes = 4 << 20

// scanRecent is ScanTo for the entries in memory. It returns the first index that is not in memory.
func (l *Log) scanRecent(from, to Index, fn func(e *Entry) error) (next Index, err error) {
	seg := l.seg()
	var e Entry
	var held []segment.Entry
	defer func() { releaseAll(held) }() // fn may stop the scan early
	for next = from; next <= to; {
		held = seg.Cached(uint64(next), uint64(to)+1, recentBytes)
		if len(held) == 0 {
			break
		}
		for len(held) > 0 {
			location, err := seg.Locate(uint64(next))
			if err != nil {
				return next, nil // deleted concurrently
			}
			var ok bool
			if e, ok = decodeMachineEntry(&held[0], location, e.Commands); ok {
				if err := fn(&e); err != nil {
					return next, err
				}
			}
			held[0].Memory.Release()
			held = held[1:]
			next++
		}
	}
	return next, nil
}

func releaseAll(entries []segment.Entry) {
	for i := range entries {
		entries[i].Memory.Release()
	}
}

// scanPack reads entries of a pack.
func (l *Log) scanPack(
	ctx context.Context, from *packs.Set, sequence uint64, first, last Index, fn func(*Entry) error,
) error {
	return entry.FromPack(func(visit func(*packs.Command) error) error {
		return l.reportPack(from, sequence, from.Scan(ctx, sequence, uint64(first), uint64(last), visit))
	}, fn)
}

// SegmentFile returns the path of a segment's file or pack, for error messages.
func (l *Log) SegmentFile(sequence uint64) string {
	f := l.files.Load()
	for _, s := range f.seg.Segments() {
		if s.Sequence == sequence {
			return l.segmentPath(s.Name)
		}
	}
	return f.packs.File(sequence)
}

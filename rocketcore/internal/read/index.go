package read

import (
	"errors"
	"fmt"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// Searches in the log's index, for the offsets from View.Logged on.

func anyEntry(*index.Entry) bool { return true }

// firstEntry returns the queue's first index entry that ends beyond offset after and satisfies match. want prunes runs.
func (rd *Reader) firstEntry(
	v *View, after message.Offset, want func(index.Run) bool, match func(*index.Entry) bool,
) (batchLocation, bool, error) {
	var found batchLocation
	ok := false
	err := rd.index.Visit(v.ID, int64(after), want, func(l index.Leaf, r index.Run) (bool, error) {
		at, err := l.SearchOffset(r, int64(after))
		if err != nil {
			return false, err
		}
		err = l.EachEntry(r, at, func(e *index.Entry) bool {
			if e.Base < int64(v.End) && match(e) {
				found, ok = batchLocation{Entry: *e, leaf: l}, true
			}
			return !ok && e.Base < int64(v.End)
		})
		return !ok, err
	})
	return found, ok, err
}

// EntryAt returns the index entry of the first batch in the log that ends after an offset.
func (rd *Reader) EntryAt(v *View, offset message.Offset) (e index.Entry, ok bool, err error) {
	p, ok, err := rd.firstEntry(v, offset, nil, anyEntry)
	return p.Entry, ok, err
}

// EachEntry visits the index entries from the batch that begins at or holds an offset to the view's end, each with its
// log time.
func (rd *Reader) EachEntry(v *View, next message.Offset, visit func(e *index.Entry, time int64)) error {
	return rd.index.Visit(v.ID, int64(next), nil, func(l index.Leaf, r index.Run) (bool, error) {
		at, err := l.SearchOffset(r, int64(next))
		if err != nil {
			return false, err
		}
		var time int64
		var until uint64 // the log entries below it have this time
		var failed error
		err = l.EachEntry(r, at, func(e *index.Entry) bool {
			if e.Base >= int64(v.End) {
				return false
			}
			if e.Base > int64(next) {
				failed = fmt.Errorf("index of queue %s has no entry at offset %d: %w", v.Key, next, raftlog.ErrCorrupt)
				return false
			}
			if e.Index >= until {
				var ok bool
				time, until, ok, failed = l.TimeOf(e.Index)
				if failed != nil || !ok {
					failed = fmt.Errorf("log time of entry %d: %w", e.Index, orCorrupt(failed))
					return false
				}
			}
			visit(e, time)
			next = message.Offset(e.End())
			return true
		})
		return next < v.End, errors.Join(err, failed)
	})
}

// LoggedBefore is BytesBefore for an offset that is still in the log.
func (rd *Reader) LoggedBefore(v *View, offset message.Offset) (int64, error) {
	if offset >= v.End {
		return v.Total, nil
	}
	before, sum := v.Trimmed, int64(0)
	err := rd.index.Visit(v.ID, int64(offset), nil, func(l index.Leaf, r index.Run) (bool, error) {
		sum = r.Before
		err := l.EachEntry(r, 0, func(e *index.Entry) bool {
			if e.End() > int64(offset) {
				return false
			}
			sum += int64(e.Size)
			return true
		})
		before = sum
		return false, err
	})
	return before, err
}

// logLocation is a log index and a lower bound for the number of its segment.
type logLocation struct{ segment, index uint64 }

// storedSince finds the first log entry stored at or after timeMs. If there is none yet, it returns the location of the
// next entry and false.
func (rd *Reader) storedSince(timeMs int64) (logLocation, bool, error) {
	progress := rd.shard.Progress()
	last := map[uint64]int64{}
	for _, g := range rd.log.Segments() {
		if g.Closed && g.LastTime > 0 {
			last[g.Sequence] = max(g.LastTime, progress.Leaderships.At(uint64(g.Last)).Time)
		}
	}
	newest := uint64(1)
	for _, g := range rd.index.Segments() {
		newest = g.Sequence
		if t := last[g.Sequence]; t > 0 && t < timeMs {
			continue
		}
		entry, ok, err := rd.firstIndexAt(g.Sequence, timeMs)
		if err != nil || ok {
			return logLocation{g.Sequence, entry}, ok, err
		}
	}
	return logLocation{newest, progress.Applied + 1}, false, nil
}

// firstIndexAt finds a segment's first log entry stored at or after timeMs.
func (rd *Reader) firstIndexAt(sequence uint64, timeMs int64) (uint64, bool, error) {
	leaves, err := rd.index.Leaf(sequence)
	if err != nil {
		return 0, false, nil // dropped meanwhile
	}
	for _, l := range leaves {
		entry, ok, err := l.FirstAt(timeMs)
		if index.IsGone(err) {
			return 0, false, nil
		}
		if err != nil || ok {
			return entry, ok, err
		}
	}
	return 0, false, nil
}

// offsetAtIndex finds the queue's first record at or after a log entry in the given segment. If there is none, it
// returns the queue's end and false.
func (rd *Reader) offsetAtIndex(v *View, sequence, entry uint64) (message.Offset, bool, error) {
	offset, ok := v.End, false
	err := rd.index.VisitBeyond(sequence-1, v.ID, func(l index.Leaf, r index.Run) (bool, error) {
		i, err := l.SearchPosition(r, entry, 0)
		if err != nil || i == r.Count {
			return err == nil, err
		}
		var e [1]index.Entry
		n, err := l.Entries(r, i, e[:])
		if err != nil || n == 0 || e[0].Base >= int64(v.End) {
			return false, err
		}
		if e[0].End() <= int64(v.Logged) {
			offset, ok = v.Logged, v.Logged < v.End
			return false, nil
		}
		offset, ok = max(message.Offset(e[0].Base), v.Logged), true
		return false, nil
	})
	return offset, ok, err
}

// SegmentAt returns the number of the segment that holds a log entry, or 0 if none does.
func (rd *Reader) SegmentAt(entry uint64) uint64 {
	if l, ok := rd.index.LeafAt(entry); ok {
		return l.Sequence()
	}
	return 0
}

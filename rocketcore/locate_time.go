package rocketcore

import (
	"context"
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// maxDecodedBatches limits the batches that one search by time decodes. A batch whose header claims a timestamp that
// none of its records has is skipped, and a client that writes many such batches must not make searches expensive.
const maxDecodedBatches = 32

// OffsetAt returns the offset and timestamp of the first record, in offset order, whose timestamp is at or after timeMs
// (Kafka's ListOffsets). ok is false if there is none. It decodes batches.
func (x *Search) OffsetAt(
	ctx context.Context, q message.Queue, timeMs int64,
) (offset message.Offset, time int64, ok bool, err error) {
	s := x.store
	err = s.withView(q, func(v *view) (err error) {
		offset, time, ok, err = s.offsetAt(ctx, v, timeMs)
		return err
	})
	return offset, time, ok, err
}

func (s *Store) offsetAt(ctx context.Context, v *view, timeMs int64) (message.Offset, int64, bool, error) {
	if v.maxTime < timeMs {
		return 0, 0, false, nil
	}
	if offset, time, ok, err := s.offsetInRemote(ctx, v, timeMs); err != nil || ok {
		return offset, time, ok, err
	}
	v = v.local()
	if offset, time, ok, err := s.offsetInFiles(ctx, v, timeMs); err != nil || ok {
		return offset, time, ok, err
	}
	after := v.logged
	for tries := 0; ; tries++ {
		p, ok, err := s.firstEntry(v, after,
			func(r index.Run) bool { return r.MaxTime >= timeMs },
			func(e *index.Entry) bool { return e.Reaches(timeMs) })
		if err != nil || !ok {
			return 0, 0, false, err
		}
		if tries == maxDecodedBatches {
			return max(message.Offset(p.Base), v.start), p.MaxTime, true, nil
		}
		offset, time, ok, err := s.recordAt(ctx, v, p, timeMs)
		if err != nil || ok {
			return offset, time, ok, err
		}
		after = message.Offset(p.End())
	}
}

// recordAt finds a batch's first retained record at or after a time.
func (s *Store) recordAt(
	ctx context.Context, v *view, p batchLocation, timeMs int64,
) (message.Offset, int64, bool, error) {
	f, err := s.load(ctx, v, p)
	if errors.Is(err, errLost) {
		return 0, 0, false, nil
	}
	if err != nil {
		return 0, 0, false, err
	}
	return recordSince(v, &f, p.MaxTime, timeMs)
}

// recordSince finds a batch's first retained record at or after a time. maxTime is the batch's timestamp in the index.
func recordSince(v *view, f *Found, maxTime, timeMs int64) (message.Offset, int64, bool, error) {
	if f.Batch.IsLogAppendTime() {
		return max(f.BaseOffset, v.start), f.Batch.MaxTimestamp(), f.Batch.MaxTimestamp() >= timeMs, nil
	}
	it, err := f.Batch.Iterate(message.Limits{})
	if err != nil {
		// The batch cannot be decoded, but it is the first whose header claims the timestamp.
		return max(f.BaseOffset, v.start), f.Batch.MaxTimestamp(), true, nil
	}
	defer it.Close()
	for it.Next() {
		r := it.Record()
		if offset := f.BaseOffset + message.Offset(r.OffsetDelta); r.Timestamp >= timeMs && offset >= v.start {
			return offset, r.Timestamp, true, nil
		}
	}
	// A delayed batch is indexed by its delivery time.
	return max(f.BaseOffset, v.start), maxTime, f.Due != 0 || f.Prepared != 0, nil
}

// OffsetOfMaxTime finds the first retained record with the highest timestamp (ListOffsets -3).
func (x *Search) OffsetOfMaxTime(
	ctx context.Context, q message.Queue,
) (offset message.Offset, time int64, ok bool, err error) {
	s := x.store
	err = s.withView(q, func(v *view) (err error) {
		offset, time, ok, err = s.offsetOfMaxTime(ctx, v)
		return err
	})
	return offset, time, ok, err
}

func (s *Store) offsetOfMaxTime(ctx context.Context, v *view) (message.Offset, int64, bool, error) {
	if v.start == v.end {
		return 0, 0, false, nil
	}
	// Usually the record with the highest timestamp ever is still retained.
	if offset, time, ok, err := s.offsetAt(ctx, v, v.maxTime); err != nil || ok {
		return offset, time, ok, err
	}
	best, any := int64(0), false
	err := s.machine.index.Visit(v.id, int64(v.logged), func(r index.Run) bool { return !any || r.MaxTime > best },
		func(l index.Leaf, r index.Run) (bool, error) {
			at, err := l.SearchOffset(r, int64(v.logged))
			if err != nil {
				return false, err
			}
			var failed error
			err = l.EachEntry(r, at, func(e *index.Entry) bool {
				if e.Base >= int64(v.end) || any && e.MaxTime <= best {
					return true
				}
				time := e.MaxTime
				if e.Base < int64(v.start) { // the batch's highest timestamp may belong to a trimmed record
					time, failed = s.maxTimeOf(ctx, v, batchLocation{Entry: *e, leaf: l})
				}
				if !any || time > best {
					best, any = time, true
				}
				return failed == nil
			})
			return true, errors.Join(err, failed)
		})
	if local := v.local(); err == nil && v.logged > local.start {
		best, any, err = s.maxTimeInFiles(ctx, local, best, any)
	}
	if err == nil && v.remote != nil {
		best, any, err = s.maxTimeInRemote(ctx, v, best, any)
	}
	if err != nil || !any {
		return 0, 0, false, err
	}
	return s.offsetAt(ctx, v, best)
}

// maxTimeOf returns the highest timestamp of a batch's retained records.
func (s *Store) maxTimeOf(ctx context.Context, v *view, p batchLocation) (int64, error) {
	f, err := s.load(ctx, v, p)
	if errors.Is(err, errLost) {
		return math.MinInt64, nil
	}
	if err != nil {
		return 0, err
	}
	return maxTimeIn(v, &f), nil
}

func maxTimeIn(v *view, f *Found) int64 {
	it, err := f.Batch.Iterate(message.Limits{})
	if err != nil {
		return f.Batch.MaxTimestamp()
	}
	defer it.Close()
	best := int64(math.MinInt64)
	for it.Next() {
		if r := it.Record(); f.BaseOffset+message.Offset(r.OffsetDelta) >= v.start {
			best = max(best, r.Timestamp)
		}
	}
	return best
}

// OffsetAtStoreTime finds the first record stored at or after timeMs in log time (RocketMQ's
// SEARCH_OFFSET_BY_TIMESTAMP). If there is no such committed record, it returns the last stable offset and false.
func (x *Search) OffsetAtStoreTime(
	ctx context.Context, q message.Queue, timeMs int64,
) (offset message.Offset, ok bool, err error) {
	s := x.store
	err = s.withView(q, func(v *view) (err error) {
		if offset, ok, err = s.offsetAtStoreTime(ctx, v, timeMs); offset >= v.stable {
			offset, ok = v.stable, false
		}
		return err
	})
	return offset, ok, err
}

func (s *Store) offsetAtStoreTime(ctx context.Context, v *view, timeMs int64) (message.Offset, bool, error) {
	if offset, ok, err := s.storedInRemote(ctx, v, timeMs); err != nil || ok {
		return offset, ok, err
	}
	v = v.local()
	if v.mirrored > v.start {
		if offset, err := s.mirroredSince(ctx, v, timeMs); err != nil || offset < v.mirrored {
			return offset, err == nil, err
		}
	}
	offset, ok, err := s.offsetAtLogTime(ctx, v, timeMs)
	offset = max(offset, v.mirrored)
	return offset, ok && offset < v.end, err
}

func (s *Store) offsetAtLogTime(ctx context.Context, v *view, timeMs int64) (message.Offset, bool, error) {
	if b, ok, err := s.storedInFiles(ctx, v, timeMs); err != nil || ok {
		return max(message.Offset(b.Base), v.start), ok, err
	}
	at, ok, err := s.storedSince(timeMs)
	if err != nil || !ok {
		return v.end, false, err
	}
	return s.offsetAtIndex(v, at.segment, at.index)
}

// logLocation is a log index and a lower bound for the number of its segment.
type logLocation struct{ segment, index uint64 }

// storedSince finds the first log entry stored at or after timeMs. If there is none yet, it returns the location of the
// next entry and false.
func (s *Store) storedSince(timeMs int64) (logLocation, bool, error) {
	s.machine.mu.RLock()
	leaderships, next := s.machine.state.Leaderships, s.machine.state.Applied+1
	s.machine.mu.RUnlock()
	last := map[uint64]int64{}
	for _, g := range s.reader.Segments() {
		if g.Closed && g.LastTime > 0 {
			last[g.Sequence] = max(g.LastTime, leaderships.At(uint64(g.Last)).Time)
		}
	}
	newest := uint64(1)
	for _, g := range s.machine.index.Segments() {
		newest = g.Sequence
		if t := last[g.Sequence]; t > 0 && t < timeMs {
			continue
		}
		index, ok, err := s.firstIndexAt(g.Sequence, timeMs)
		if err != nil || ok {
			return logLocation{g.Sequence, index}, ok, err
		}
	}
	return logLocation{newest, next}, false, nil
}

// StoredAt returns the log time in ms at which the record at an offset, or the next retained record, was stored. ok is
// false if there is none. It never waits for the object store: the time of a remote record is interpolated.
func (x *Search) StoredAt(
	ctx context.Context, q message.Queue, offset message.Offset,
) (time int64, ok bool, err error) {
	s := x.store
	err = s.withView(q, func(v *view) (err error) {
		time, ok, err = s.storedAt(ctx, v, max(offset, v.start))
		return err
	})
	return time, ok, err
}

func (s *Store) storedAt(ctx context.Context, v *view, offset message.Offset) (time int64, ok bool, err error) {
	if offset >= v.end {
		return 0, false, nil
	}
	if r := v.rangeAt(offset); r != nil {
		return r.FirstTime + interpolate(r.LastTime-r.FirstTime, offset-r.From, r.To-1-r.From), true, nil
	}
	if offset < v.mirrored {
		f, found, err := s.summaryAt(ctx, v, offset)
		return f.Time, found, err
	}
	return s.loggedAt(ctx, v, offset)
}

// loggedAt returns the log time of the first local batch that ends after an offset.
func (s *Store) loggedAt(ctx context.Context, v *view, offset message.Offset) (time int64, ok bool, err error) {
	if b, found, err := s.batchInFiles(ctx, v, offset); err != nil || found {
		return b.Time, found, err
	}
	p, found, err := s.firstEntry(v, max(offset, v.logged), nil, func(*index.Entry) bool { return true })
	if err == nil && found {
		time, _, ok, err = p.leaf.TimeOf(p.Index)
	}
	return time, ok, err
}

func (s *Store) firstIndexAt(sequence uint64, timeMs int64) (uint64, bool, error) {
	leaves, err := s.machine.index.Leaf(sequence)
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
func (s *Store) offsetAtIndex(v *view, sequence, entry uint64) (message.Offset, bool, error) {
	offset, ok := v.end, false
	err := s.machine.index.VisitBeyond(sequence-1, v.id, func(l index.Leaf, r index.Run) (bool, error) {
		i, err := l.SearchPosition(r, entry, 0)
		if err != nil || i == r.Count {
			return err == nil, err
		}
		var e [1]index.Entry
		n, err := l.Entries(r, i, e[:])
		if err != nil || n == 0 || e[0].Base >= int64(v.end) {
			return false, err
		}
		if e[0].End() <= int64(v.logged) {
			offset, ok = v.logged, v.logged < v.end
			return false, nil
		}
		offset, ok = max(message.Offset(e[0].Base), v.logged), true
		return false, nil
	})
	return offset, ok, err
}

// OffsetAtTerm implements Kafka's OffsetForLeaderEpoch. It returns the highest term at or below term in which the shard
// was written to, and the queue's first offset after that term. ok is false if the retained log begins later.
func (x *Search) OffsetAtTerm(
	ctx context.Context, q message.Queue, term raftlog.Term,
) (at raftlog.Term, offset message.Offset, ok bool, err error) {
	s := x.store
	err = s.withView(q, func(v *view) (err error) {
		at, offset, ok, err = s.offsetAtTerm(ctx, v, term)
		return err
	})
	return at, offset, ok, err
}

func (s *Store) offsetAtTerm(
	ctx context.Context, v *view, term raftlog.Term,
) (raftlog.Term, message.Offset, bool, error) {
	if v.remote != nil {
		return s.offsetAtRemoteTerm(ctx, v, term)
	}
	i := sort.Search(len(v.leaderships), func(i int) bool { return v.leaderships[i].Term > term })
	at := term // for records in compacted files, if the log has only later terms
	switch {
	case i > 0:
		at = v.leaderships[i-1].Term
	case i == len(v.leaderships) || v.logged == v.start:
		return 0, 0, false, nil
	}
	if i == len(v.leaderships) {
		return at, v.end, true, nil
	}
	next := v.leaderships[i].First
	if b, ok, err := s.entryInFiles(ctx, v, next, v.leaderships[i].Time); err != nil || ok {
		return at, max(message.Offset(b.Base), v.start), ok, err
	}
	segments := s.machine.index.Segments()
	j, _ := slices.BinarySearchFunc(segments, next, func(g index.Segment, n uint64) int {
		if g.First <= n {
			return -1
		}
		return 1
	})
	if j == 0 {
		return at, v.logged, true, nil
	}
	offset, _, err := s.offsetAtIndex(v, segments[j-1].Sequence, next)
	return at, offset, true, err
}

// bytesBefore returns the total size of all batches ever appended to the queue before the batch that holds an offset.
// Within a remote range it is interpolated.
func (s *Store) bytesBefore(ctx context.Context, v *view, offset message.Offset) (int64, error) {
	if r := v.rangeAt(offset); r != nil {
		return min(r.Before+interpolate(r.Bytes, offset-r.From, r.To-r.From), v.evicted.Before), nil
	}
	if b, ok, err := s.batchInFiles(ctx, v, offset); err != nil || ok {
		return b.Before, err
	}
	return s.loggedBefore(v, max(offset, v.logged))
}

// loggedBefore is bytesBefore for an offset that is still in the log.
func (s *Store) loggedBefore(v *view, offset message.Offset) (int64, error) {
	if offset >= v.end {
		return v.total, nil
	}
	before, sum := v.trimmed, int64(0)
	err := s.machine.index.Visit(v.id, int64(offset), nil, func(l index.Leaf, r index.Run) (bool, error) {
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

// FirstTime returns the log time in ms of the first retained entry, or 0 if there is none.
func (x *Search) FirstTime() (int64, error) {
	s := x.store
	for _, l := range s.machine.index.Leaves() {
		entry, ok, err := l.FirstAt(math.MinInt64)
		if err == nil && ok {
			var time int64
			time, _, _, err = l.TimeOf(entry)
			return time, err
		}
		if err != nil && !index.IsGone(err) {
			return 0, err
		}
	}
	return 0, nil
}

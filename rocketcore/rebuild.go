package rocketcore

import (
	"fmt"
	"math"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// logReader is the engine's read interface to its log.
type logReader interface {
	read.Log
	Files() *sealed.Dir
}

// rebuilder rebuilds the index of a segment from the log. The log records neither a batch's offset nor whether it was
// accepted, so both are derived. A queue's offsets in the segment end where they begin in the next segment that has
// any, or at the queue's end. The state lists the rejected batches. Batches of deleted queues are omitted.
type rebuilder struct {
	m           *machine
	segment     index.Segment
	until       uint64 // 0: the whole segment
	rejected    map[message.Position]bool
	leaderships state.Leaderships
	queues      map[message.Queue]*rebuiltQueue
	found       []rebuiltEntry
	times       []index.Moment
	hidden      []index.Hidden
	packed      bool // the segment was packed, and some commands are only partly retained
}

type rebuiltQueue struct {
	gone        bool
	id, opened  uint64
	start       int64
	end, total  int64 // of the queue, before later segments are subtracted
	count, size int64 // of the segment's batches
	hint        uint32
}

type rebuiltEntry struct {
	queue *rebuiltQueue
	index.Entry
	ref  index.Ref     // set if the entry is a reference; Base is unset
	ends *index.Ending // set if the entry ends a transaction; Last is unset
}

// rebuild implements index.Config.Rebuild.
func (m *machine) rebuild(log logReader, s index.Segment, until uint64) (*index.Memory, error) {
	r := rebuilder{m: m, segment: s, until: until, queues: map[message.Queue]*rebuiltQueue{}}
	last := s.Last
	if until > 0 {
		last = min(last, until-1)
	}
	m.mu.RLock()
	r.rejected, r.leaderships = m.state.Rejected.Within(s.First, last), m.state.Leaderships
	m.mu.RUnlock()
	memory := index.NewMemory(s.Sequence, s.First)
	if last < s.First {
		return memory, nil
	}
	if err := log.ScanTo(raftlog.Index(s.First), raftlog.Index(last), r.entry); err != nil {
		return nil, err
	}
	return memory, r.fill(memory)
}

// entry collects the accepted batches of a log entry.
func (r *rebuilder) entry(e *raftlog.Entry) error {
	r.leaderships.Correct(e)
	r.times = append(r.times, index.Moment{Index: uint64(e.Index), Time: e.Time})
	if len(e.Commands) > 0 {
		r.packed = e.Commands[0].Packed
	}
	for b := range state.Batches(e) {
		if r.rejected[b.Group] {
			continue
		}
		q := r.queue(b.Queue)
		missing := q.gone || uint64(b.At) < q.opened || b.QueueID != 0 && b.QueueID != q.id
		switch {
		case b.Waits && !missing:
			r.hidden = append(r.hidden, b.Hidden(q.id))
		case b.Waits && b.Due == state.PreparedDue: // its queue was deleted, but it may have been delivered to another
			r.hidden = append(r.hidden, b.Hidden(0))
		case !missing:
			r.add(q, b, e.Time)
		}
	}
	return nil
}

func (r *rebuilder) add(q *rebuiltQueue, b *state.Batch, time int64) {
	e := rebuiltEntry{queue: q, Entry: b.Entry(time)}
	if b.Delivers != nil {
		e.ref = b.Ref(q.id, 0)
	}
	if b.Ends != nil {
		ending := b.Ending(q.id, 0)
		e.ends = &ending
	}
	r.found = append(r.found, e)
	q.count += int64(e.Count)
	q.size += int64(e.Size)
}

func (r *rebuilder) queue(k message.Queue) *rebuiltQueue {
	if q := r.queues[k]; q != nil {
		return q
	}
	q := &rebuiltQueue{gone: true}
	r.m.mu.RLock()
	if live := r.m.state.Queues.Get(k); live != nil {
		*q = rebuiltQueue{
			id: live.ID, opened: live.Opened, start: int64(live.Logged()), end: int64(live.End), total: live.Bytes,
		}
	}
	r.m.mu.RUnlock()
	r.queues[k] = q
	return q
}

// fill computes the offsets and adds the collected entries to m.
func (r *rebuilder) fill(m *index.Memory) error {
	for k, q := range r.queues {
		if q.gone || q.count == 0 {
			continue
		}
		end, total, err := r.follows(q)
		if err != nil {
			return err
		}
		q.end, q.total = end-q.count, total-q.size
		if q.end < 0 || q.total < 0 {
			return fmt.Errorf("segment %d has %d records of queue %s, which ends at %d there: %w", r.segment.Sequence,
				q.count, k, end, ErrCorrupt)
		}
	}
	for _, at := range r.times {
		m.Tick(at.Index, at.Time)
	}
	for i := range r.hidden {
		m.Hide(&r.hidden[i])
	}
	for i := range r.found {
		e := &r.found[i]
		e.Base = e.queue.end
		if !r.packed || e.End() > e.queue.start {
			if e.Refers {
				e.ref.Base = e.Base
				m.Refer(&e.ref)
			}
			e.queue.hint = m.Add(e.queue.id, &e.Entry, e.queue.total, e.queue.hint)
			if e.ends != nil {
				e.ends.Last = e.Base
				m.End(e.ends)
			}
		}
		e.queue.end += int64(e.Count)
		e.queue.total += int64(e.Size)
	}
	return nil
}

// follows returns the offset at which a queue continues after the rebuilt range, and the bytes before that offset.
func (r *rebuilder) follows(q *rebuiltQueue) (offset, before int64, err error) {
	offset, before = q.end, q.total
	if r.until > 0 { // the rest of the segment is in memory
		leaves, err := r.m.index.Leaf(r.segment.Sequence)
		if err != nil {
			leaves = nil // the segment has no index
		}
		for _, l := range leaves {
			run, ok, err := l.Find(q.id, math.MinInt64)
			if err != nil {
				return 0, 0, err
			}
			if ok {
				return run.Base, run.Before, nil
			}
		}
	}
	err = r.m.index.VisitBeyond(r.segment.Sequence, q.id, func(_ index.Leaf, run index.Run) (bool, error) {
		offset, before = run.Base, run.Before
		return false, nil
	})
	return offset, before, err
}

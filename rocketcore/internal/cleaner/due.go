package cleaner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// uncompacted tracks the dirty part of a queue, which is still in the log. Its segments are virtual: they roll where
// Kafka's would, and the last one is open.
type uncompacted struct {
	from    message.Offset
	next    message.Offset // next offset to scan
	first   int64          // log time of its first record
	closed  message.Offset // where the open segment begins
	begun   int64          // log time of the first record there
	bytes   int64          // of the open segment
	newest  message.Offset // base offset of the last batch
	scanned message.Offset // the last compaction read the keys below this offset
}

// take adds the next batch.
func (u *uncompacted) take(e *index.Entry, time int64, maxBytes, maxSpan int64) {
	if u.next == u.from {
		u.first = time
	}
	if u.bytes > 0 && (u.bytes+int64(e.Size) > maxBytes || time-u.begun > maxSpan) {
		u.closed, u.bytes = message.Offset(e.Base), 0
	}
	if u.bytes == 0 {
		u.begun = time
	}
	u.bytes += int64(e.Size)
	u.newest, u.next = message.Offset(e.Base), message.Offset(e.End())
}

// dueQueue is a queue that is to be compacted.
type dueQueue struct {
	key    message.Queue
	id     uint64
	to     message.Offset
	scanTo message.Offset // keys are read up to here; at least to
	Backlog
	policy Policy
}

// compactable finds the queues that are to be compacted, the dirtiest first.
func (c *Compactor) compactable() (due []dueQueue, failed error) {
	seen, backlog := make(map[uint64]*uncompacted, len(c.queues)), make(map[uint64]Backlog, len(c.queues))
	now := c.cfg.Log.LogTime()
	for _, k := range c.cfg.Shard.QueueKeys() {
		policy := c.cfg.Policy(k)
		if policy.Compact == nil {
			continue
		}
		if c.cfg.Uploaded(k) { // tiered storage was just disabled
			continue
		}
		err := c.cfg.Reader.WithView(k, func(v *read.View) error {
			u := c.queues[v.ID]
			if u == nil {
				u = &uncompacted{from: -1}
			}
			if u.from != v.Logged {
				u = &uncompacted{from: v.Logged, next: v.Logged, closed: v.Logged, scanned: u.scanned}
			}
			seen[v.ID], backlog[v.ID] = u, Backlog{}
			if v.Start == v.End {
				return nil
			}
			d := dueQueue{key: k, id: v.ID, policy: *policy.Compact}
			ok, err := c.isDue(v, u, &policy, now, &d)
			backlog[v.ID] = d.Backlog
			if ok {
				due = append(due, d)
			}
			return err
		})
		if err != nil && !errors.Is(err, state.ErrUnknownQueue) {
			failed = errors.Join(failed, fmt.Errorf("check queue %s for compaction: %w", k, err))
		}
	}
	c.queues = seen
	c.note(seen, backlog)
	slices.SortStableFunc(due, func(a, b dueQueue) int { return cmp.Compare(b.Ratio, a.Ratio) })
	return due, failed
}

// isDue reports whether a queue is due for compaction, and sets the range in d.
func (c *Compactor) isDue(v *read.View, u *uncompacted, p *QueuePolicy, now int64, d *dueQueue) (bool, error) {
	if err := c.follow(v, u, p); err != nil {
		return false, err
	}
	level, limit := c.cfg.Disk.State().Level, v.Stable
	if level == diskspace.Normal {
		limit = min(limit, u.closed)
	}
	if p.Compact.MinLag > 0 && limit > v.Logged {
		young, _, err := c.cfg.Reader.OffsetAtStoreTime(context.Background(), v, now-p.Compact.MinLag.Milliseconds()+1)
		if err != nil {
			return false, err
		}
		limit = min(limit, young)
	}
	if level > diskspace.Normal {
		if due, err := c.dueForSpace(v, u, limit, level, d); due || err != nil {
			return due, err
		}
	}
	d.to = max(min(limit, u.closed), v.Logged)
	d.scanTo = d.to
	if d.to > v.Logged {
		var err error
		if d.Backlog, err = c.measure(v, d.to); err != nil {
			return false, err
		}
		overdue := p.Compact.MaxLag > 0 && u.first < now-p.Compact.MaxLag.Milliseconds()
		if overdue || d.Ratio > p.Compact.MinDirtyRatio {
			return true, nil
		}
	}
	return hasOldTombstones(v, now, p.Compact.DeleteRetention.Milliseconds()) || c.hasTrimmedFile(v, now), nil
}

// hasTrimmedFile reports whether a compacted file must be rewritten to erase the records below the queue's start.
func (c *Compactor) hasTrimmedFile(v *read.View, now int64) bool {
	delay := c.cfg.EraseDelay.Milliseconds()
	return delay > 0 && v.Logged > v.Start && slices.ContainsFunc(v.Files.Parts(v.ID), func(p compacted.Part) bool {
		return p.From < int64(v.Start) && int64(v.Start) < p.To && p.Made <= now-delay/2
	})
}

// measure measures the part of a queue below an offset that was never compacted.
func (c *Compactor) measure(v *read.View, to message.Offset) (Backlog, error) {
	before, err := c.cfg.Reader.LoggedBefore(v, v.Logged)
	if err != nil {
		return Backlog{}, err
	}
	until, err := c.cfg.Reader.LoggedBefore(v, to)
	return Backlog{Bytes: until - before, Ratio: float64(until-before) / float64(until-before+v.Compacted.Left)}, err
}

// hasOldTombstones reports whether expired tombstones can be removed. A queue is rewritten for tombstones at most once
// per retention period.
func hasOldTombstones(v *read.View, now, retention int64) bool {
	return v.Logged > v.Start && slices.ContainsFunc(v.Files.Parts(v.ID), func(p compacted.Part) bool {
		return p.Horizon != 0 && p.Horizon <= now && p.Made <= now-retention
	})
}

// follow scans the batches appended since the last call.
func (c *Compactor) follow(v *read.View, u *uncompacted, p *QueuePolicy) error {
	if u.next >= v.End {
		return nil
	}
	maxSpan := p.SegmentAge
	if lag := p.Compact.MaxLag; lag > 0 { // a record must not wait for later records to reach the maximum lag
		maxSpan = min(maxSpan, lag)
	}
	return c.cfg.Reader.EachEntry(v, u.next, func(e *index.Entry, time int64) {
		u.take(e, time, p.SegmentBytes, maxSpan.Milliseconds())
	})
}

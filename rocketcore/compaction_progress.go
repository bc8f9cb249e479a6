package rocketcore

import (
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

// Progress is the compaction progress of a queue on this replica. Each replica compacts independently.
type Compaction struct {
	// Until is the offset below which the queue is compacted, or 0 if it never was.
	Until message.Offset
	// Written is the original size in bytes of the retained offsets below Until, and Left is their size after
	// compaction. Dirty is the size of the offsets from Until on.
	Written, Left, Dirty int64
	// Last is the log time of the last round in ms, or 0 if there was none.
	Last int64
	// Failed is the error of the last attempt, or empty if it succeeded.
	Failed string
}

// Compaction returns the compaction progress of a queue. Errors: ErrUnknownQueue.
func (x *Compactor) Progress(q message.Queue) (Compaction, error) {
	s := x.store
	v, err := s.machine.view(q)
	if err != nil {
		return Compaction{}, err
	}
	s.compaction.mu.Lock()
	out := Compaction{Dirty: v.total - v.trimmed, Failed: s.compaction.failed[v.id]}
	s.compaction.mu.Unlock()
	if c := v.compacted; v.logged > v.start && c.Before > 0 {
		out.Until = v.logged
		out.Written = max(c.Before-v.trimmed, 0)
		out.Left = c.Left
		out.Dirty = v.total - c.Before
	}
	for _, p := range v.files.Parts(v.id) {
		out.Last = max(out.Last, p.Made)
	}
	return out, nil
}

// Backlog is the part of a queue that awaits compaction. It excludes the queue's newest segment, which is never
// compacted.
type Backlog struct {
	Bytes int64
	Ratio float64 // fraction of the queue's bytes, as in min.cleanable.dirty.ratio
}

// Backlog returns the backlog as of the last check, which runs every CleanerOptions.Backoff. ok is false if the queue
// is not compacted or has not been checked.
func (x *Compactor) Backlog(q message.Queue) (b Backlog, ok bool) {
	s := x.store
	v, err := s.machine.view(q)
	if err != nil {
		return Backlog{}, false
	}
	c := &s.compaction
	c.mu.Lock()
	defer c.mu.Unlock()
	b, ok = c.backlog[v.id]
	return b, ok
}

// Backlogs summarizes the compaction backlog of all queues.
type Backlogs struct {
	Ratio     float64   // the highest dirty ratio
	Failed    int       // queues whose last compaction failed
	LastCheck time.Time // time of the last check, or of Open
}

// Backlogs returns the compaction backlog of this replica.
func (x *Compactor) Backlogs() Backlogs {
	s := x.store
	c := &s.compaction
	c.mu.Lock()
	defer c.mu.Unlock()
	out := Backlogs{Failed: len(c.failed), LastCheck: c.lastCheck}
	for _, b := range c.backlog {
		out.Ratio = max(out.Ratio, b.Ratio)
	}
	return out
}

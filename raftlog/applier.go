package raftlog

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
)

// committedEntry is a committed entry that is waiting to be applied.
type committedEntry struct {
	index, term uint64
	confChange  bool
	payload     payload // contiguous, or prefix and body
	bundle      *bundle // the waiting tickets, if the entry was proposed on this replica
}

type applyWork struct {
	entries   []committedEntry
	responses []*raftpb.Message
	call      func() // if set, runs between entries instead
}

// applier owns the state machine. It applies work items in order; the raft library limits the queued bytes.
type applier struct {
	l *Log

	mu    sync.Mutex
	queue []*applyWork
	done  bool // stop requested
	ended bool // stopped; accepts no more work
	wake  notify.Signal

	applying     chanMutex // guards the following fields, and the state machine
	index, term  uint64
	time         int64
	conf         *raftpb.ConfState
	maxReplicaID uint64 // highest replica id that was ever a member
	commands     []Applied
	results      []any
	hashes       hashRing
	sinceFreeze  int64 // bytes applied since the last checkpoint began
	lastClosed   uint64

	busy         atomic.Int32 // work items queued or being applied
	unpublished  atomic.Int64 // bytes applied since the newest published checkpoint was frozen
	servedTerm   atomic.Uint64
	logTime      atomic.Int64
	checkpointer checkpointer
}

func newApplier(l *Log, newest *checkpoint.Snapshot, conf *raftpb.ConfState) *applier {
	a := &applier{
		l: l, wake: notify.NewSignal(), applying: newChanMutex(), index: newest.Index, term: newest.Term,
		time: newest.Time, conf: proto.Clone(conf).(*raftpb.ConfState), maxReplicaID: newest.Top,
	}
	for _, s := range l.seg().Segments() {
		if s.Closed && s.Last <= newest.Index {
			a.lastClosed = s.Sequence
		}
	}
	a.checkpointer.l = l
	a.logTime.Store(newest.Time)
	return a
}

// put queues work. The caller must cause a drain.
func (a *applier) put(w *applyWork) {
	a.busy.Add(1)
	a.mu.Lock()
	ended := a.ended
	if !ended {
		a.queue = append(a.queue, w)
	}
	a.mu.Unlock()
	if ended {
		a.abandon([]*applyWork{w})
	}
}

// do runs f between two entries. f does not run if the applier has stopped.
func (a *applier) do(f func()) {
	a.put(&applyWork{call: f})
	a.wake.Notify()
}

func (a *applier) close() {
	a.mu.Lock()
	a.done = true
	a.mu.Unlock()
	a.wake.Notify()
}

func (a *applier) run() {
	for a.drain(true) {
		<-a.wake
	}
}

// drain performs the queued work. It returns false once the applier has stopped. Without wakeHost, the caller must run
// a turn of the host afterwards.
func (a *applier) drain(wakeHost bool) bool {
	a.applying.lock()
	defer a.applying.unlock()
	a.mu.Lock()
	items, done := a.queue, a.done || a.ended
	a.queue = nil
	a.mu.Unlock()
	if done {
		a.end(items)
		return false
	}
	for i, w := range items {
		err := a.perform(w)
		a.busy.Add(-1)
		if err != nil {
			a.l.fail(err)
			a.end(items[i:])
			return false
		}
		if wakeHost { // also after a call: the host starts no round while the applier is busy
			a.l.inbox.wake.Notify()
		}
	}
	return true
}

// end abandons the given work items, the queued ones, and all later ones.
func (a *applier) end(items []*applyWork) {
	a.mu.Lock()
	items = append(items, a.queue...)
	a.queue, a.ended = nil, true
	a.mu.Unlock()
	a.abandon(items)
}

// abandon fails the tickets of entries that this replica will not apply.
func (a *applier) abandon(items []*applyWork) {
	err := a.l.Failed()
	if err == nil {
		err = ErrClosed
	}
	err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	for _, w := range items {
		for i := range w.entries {
			if b := w.entries[i].bundle; b != nil {
				for _, t := range b.tickets {
					select {
					case <-t.done:
					default:
						t.resolve(nil, err)
					}
				}
			}
		}
	}
	a.l.waiters.failAll()
}

func (a *applier) perform(w *applyWork) error {
	if w.call != nil {
		w.call()
		return nil
	}
	for i := range w.entries {
		if err := a.applyOne(&w.entries[i]); err != nil {
			return err
		}
	}
	a.l.waiters.advance(a.index)
	a.l.inbox.addWritten(0, w.responses)
	a.notifyClosedSegments()
	return a.checkpointer.maybeStart(a)
}

func (a *applier) applyOne(c *committedEntry) error {
	if c.index != a.index+1 {
		return fmt.Errorf("cannot apply entry %d: last applied entry is %d", c.index, a.index)
	}
	size := c.payload.size()
	switch {
	case c.confChange:
		if err := a.changeMembers(c); err != nil {
			return err
		}
	case size > 0:
		if err := a.applyCommands(c); err != nil {
			return err
		}
	}
	if c.bundle == nil {
		c.payload.memory.Release() // otherwise resolveBundle has released it
	}
	a.index, a.term = c.index, c.term
	a.sinceFreeze += int64(size) + frameOverhead
	a.unpublished.Add(int64(size) + frameOverhead)
	a.hashes.record(a.l, a.index)
	a.l.applied.Store(a.index)
	if a.servedTerm.Load() != a.term {
		a.servedTerm.Store(a.term)
		a.l.leaderChanged.Notify()
	}
	return nil
}

// frameOverhead is the replay cost of an entry in addition to its payload.
const frameOverhead = 64

func (a *applier) applyCommands(c *committedEntry) error {
	location, err := a.l.seg().Locate(c.index)
	if err != nil {
		return fmt.Errorf("locating entry %d: %w", c.index, err)
	}
	e := Entry{Index: Index(c.index), Term: Term(c.term), Time: c.payload.time}
	if c.payload.body == nil {
		e.Time = entry.PayloadTime(c.payload.prefix)
	}
	e.Time = max(e.Time, a.time) // a leader's clock may be behind its predecessor's entries
	a.time = e.Time
	a.logTime.Store(e.Time)
	a.commands, err = c.payload.parse(a.commands[:0], location)
	if err != nil {
		// The entry was written malformed, so every replica fails in the same way. None of its commands is applied.
		a.l.logger.Error("failed to decode entry", "index", c.index, "err", err)
		a.resolveBundle(c.bundle, nil, err)
		return nil
	}
	if len(a.commands) == 0 {
		return nil // only a timestamp; duolog never writes such an entry
	}
	if a.commands[0].Kind >= entry.FirstInternalKind {
		return a.applyInternal(&a.commands[0])
	}
	e.Commands = a.commands
	if cap(a.results) < len(a.commands) {
		a.results = make([]any, len(a.commands)*2)
	}
	results := a.results[:len(a.commands)]
	clear(results)
	a.l.cfg.Machine.Apply(&e, results)
	a.resolveBundle(c.bundle, results, nil)
	clear(a.commands)
	return nil
}

// resolveBundle resolves the tickets of an applied bundle and releases its memory. On all other paths the memory may
// still have readers, and is left to the garbage collector.
func (a *applier) resolveBundle(b *bundle, results []any, err error) {
	if b == nil {
		return
	}
	var cost int64
	now := time.Now()
	for i, t := range b.tickets {
		cost += t.cost()
		t.stored = now.Sub(t.began) - time.Duration(t.queued.Load())
		if i == 0 {
			a.l.times.stored.Observe(t.stored.Seconds())
		}
		memory := t.command.Memory
		switch result := resultAt(results, i, err).(type) {
		case error:
			t.resolve(nil, result)
		default:
			t.resolve(result, nil)
		}
		memory.Release()
	}
	b.payload.memory.Release()
	a.l.inbox.release(cost, a.l.opt.ProposalBytes)
}

// resultAt returns the result of command i, or err if it is set. A result that is an error becomes the ticket's error.
func resultAt(results []any, i int, err error) any {
	if err != nil {
		return err
	}
	return results[i]
}

// notifyClosedSegments notifies the state machine of segments that are closed and fully applied.
func (a *applier) notifyClosedSegments() {
	if a.l.seg().OpenSequence() <= a.lastClosed+1 {
		return
	}
	for _, s := range a.l.seg().Segments() {
		if s.Closed && s.Sequence > a.lastClosed && s.Last <= a.index {
			a.lastClosed = s.Sequence
			a.l.cfg.Machine.SegmentClosed(layout.DescribeSegment(s))
		}
	}
}

// behind reports whether checkpoints lag so far that appends must wait, because a restart would replay too much.
func (a *applier) behind() bool { return a.unpublished.Load() > 4*a.l.opt.CheckpointBytes }

func (a *applier) awaitCheckpoint() { a.checkpointer.wait() }

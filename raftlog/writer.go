package raftlog

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// appendWork is one storage append of the raft library: the data to write, and the messages to send once it is durable.
type appendWork struct {
	entries   []segment.Entry
	hard      *segment.HardState
	voted     bool // term or vote changed: synced in every flush mode
	snapshot  *raftpb.Snapshot
	prepared  *preparedSnapshot // the snapshot's files
	responses []*raftpb.Message
}

// writer owns the tail of the segments. It takes all queued work, writes it in order, syncs once, and then sends the
// responses.
//
// Two goroutines alternate, so that one writes new work while the other syncs. The holder of writing takes and writes
// work, and keeps the lock until it also holds syncing. Work is therefore written, synced and acknowledged in order. In
// async mode a third goroutine syncs periodically, and responses do not wait for it.
//
// The lock order is writing, syncing, flushing.
type writer struct {
	l      *Log
	handed atomic.Uint64 // last index of the newest queued work; may be lower than that of older work

	mu    sync.Mutex
	queue []*appendWork
	done  bool
	wake  notify.Signal

	writing, syncing chanMutex
	flushing         chanMutex     // held during a sync, and while a snapshot replaces the segments
	async            atomic.Bool   // acknowledgements do not wait for syncs
	ticker           *time.Ticker  // triggers syncs in async mode; stopped otherwise
	early            notify.Signal // in async mode, triggers a sync before the next tick
	unsynced         atomic.Bool   // something was written since the last sync began
}

// chanMutex is a channel-based lock that may be held across file operations and waits in simulated time.
type chanMutex chan struct{}

func newChanMutex() chanMutex { return make(chanMutex, 1) }
func (t chanMutex) lock()     { t <- struct{}{} }
func (t chanMutex) unlock()   { <-t }

func (t chanMutex) tryLock() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}

func newWriter(l *Log) *writer {
	w := &writer{
		l: l, wake: notify.NewSignal(), early: notify.NewSignal(), writing: newChanMutex(), syncing: newChanMutex(),
		flushing: newChanMutex(),
	}
	w.handed.Store(l.seg().Last())
	w.ticker = time.NewTicker(l.opt.FlushInterval)
	w.async.Store(l.opt.Flush == FlushAsync)
	if !w.async.Load() {
		w.ticker.Stop()
	}
	return w
}

// put queues work. The caller must cause a round.
func (w *writer) put(work *appendWork) {
	if n := len(work.entries); n > 0 {
		w.handed.Store(work.entries[n-1].Index)
	}
	if work.snapshot != nil {
		w.handed.Store(work.snapshot.GetMetadata().GetIndex())
	}
	w.mu.Lock()
	w.queue = append(w.queue, work)
	w.mu.Unlock()
}

func (w *writer) close() {
	w.mu.Lock()
	w.done = true
	w.mu.Unlock()
	w.wake.Notify()
}

// queued takes the queued work without waiting. done is true if the writer must stop.
func (w *writer) queued() (items []*appendWork, done bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.done {
		return nil, true
	}
	items, w.queue = w.queue, nil
	return items, false
}

// run starts the goroutines and returns when all have exited.
func (w *writer) run() {
	defer w.ticker.Stop()
	var both, flusher sync.WaitGroup
	ended := make(chan struct{})
	flusher.Go(func() { w.flushAtIntervals(ended) })
	for range 2 {
		both.Go(func() {
			defer w.close() // also stops the other goroutine
			for more := true; more; more, _ = w.round(true) {
				<-w.wake
			}
		})
	}
	both.Wait()
	close(ended)
	flusher.Wait()
}

// flushAtIntervals syncs periodically, which bounds the data that async mode can lose.
func (w *writer) flushAtIntervals(ended <-chan struct{}) {
	for w.l.Failed() == nil {
		select {
		case <-ended:
			return
		case <-w.ticker.C:
		case <-w.early:
		}
		if err := w.sync(); err != nil {
			w.l.fail(err)
		}
	}
}

// round writes and syncs the queued work, if there is any. more is false when the writer must stop. Without wakeHost,
// the caller must run a turn of the host if wrote is true.
func (w *writer) round(wakeHost bool) (more, wrote bool) {
	w.writing.lock()
	items, done := w.queued()
	done = done || w.l.Failed() != nil
	if done || len(items) == 0 {
		w.writing.unlock()
		return !done, false
	}
	alone := slices.ContainsFunc(items, (*appendWork).replacesLog)
	if alone {
		w.syncing.lock()
	}
	err := w.writeAll(items)
	if !alone {
		w.syncing.lock()
	}
	if err == nil {
		later, _ := w.queued() // arrived while the other goroutine was syncing
		err = w.writeAll(later)
		items = append(items, later...)
	}
	w.writing.unlock()
	if err == nil {
		err = w.syncAndRespond(items, wakeHost)
	}
	w.syncing.unlock()
	if err != nil {
		w.l.fail(err)
	}
	return err == nil, true
}

// writeAll writes work items in order. The caller must hold writing, and also syncing if an item replaces the log.
func (w *writer) writeAll(items []*appendWork) error {
	for _, work := range items {
		if work.replacesLog() {
			w.flushing.lock()
			err := w.l.installSnapshot(work.prepared, work.hard)
			w.flushing.unlock()
			if err != nil {
				return err
			}
		}
		if err := w.write(work); err != nil {
			return err
		}
	}
	return nil
}

// syncAndRespond syncs if the work requires it, then sends its responses: first to peers, then to this replica. The
// caller must hold syncing.
func (w *writer) syncAndRespond(items []*appendWork, wakeHost bool) error {
	mustSync, always := false, false
	for _, work := range items {
		always = always || work.voted || work.changesMembers()
		mustSync = mustSync || always || !w.async.Load() && (len(work.entries) > 0 || len(work.responses) > 0)
	}
	if mustSync && !always && w.l.faults.ackBeforeSync {
		w.respond(items, true)
		return w.sync()
	}
	if mustSync {
		if err := w.sync(); err != nil {
			return err
		}
	}
	w.respond(items, wakeHost)
	return nil
}

// respond sends the responses of the work items and reports the appends as done.
func (w *writer) respond(items []*appendWork, wakeHost bool) {
	var own []*raftpb.Message
	for _, work := range items {
		for _, m := range work.responses {
			if m.GetTo() == uint64(w.l.cfg.Replica) {
				own = append(own, m)
			} else {
				// responses carry no entries, so this touches none of the host's state
				w.l.send(w.l.host.encode(m), m.GetTo())
			}
		}
	}
	w.l.inbox.addWritten(len(items), own)
	if wakeHost {
		w.l.inbox.wake.Notify()
	}
}

func (w *writer) write(work *appendWork) error {
	hard := w.l.faults.vote(work)
	if hard == nil && len(work.entries) == 0 {
		return nil
	}
	err := w.l.opt.Activity.Track(func() error {
		return w.l.seg().Append(clampCommit(hard, work.entries), work.entries)
	})
	if err != nil {
		return err
	}
	w.unsynced.Store(true) // not earlier: a sync that begins during the write would clear it without covering the write
	if w.async.Load() && w.l.seg().NearRoll() {
		w.early.Notify()
	}
	if hard != nil {
		w.l.seg().SetCommit(hard.Commit)
	}
	w.l.counters.appended(work.entries)
	return nil
}

// changesMembers reports whether the work contains a membership change. Such work is synced in every flush mode: a
// single voter that lost the change that added peers would continue alone, in conflict with them.
func (w *appendWork) changesMembers() bool {
	return slices.ContainsFunc(w.entries, func(e segment.Entry) bool { return e.Type == entry.TypeConfChange })
}

// clampCommit returns the hard state that may precede entries on disk. If the write were torn after the hard state, a
// commit index that covers some of the entries would refer to the entries that they supersede. Such an index is left to
// later frames.
func clampCommit(hard *segment.HardState, entries []segment.Entry) *segment.HardState {
	if hard == nil || len(entries) == 0 || hard.Commit < entries[0].Index {
		return hard
	}
	clipped := *hard
	clipped.Commit = entries[0].Index - 1
	return &clipped
}

// replacesLog reports whether the work installs a snapshot, whose files replace the log.
func (w *appendWork) replacesLog() bool { return w.snapshot != nil }

// sync makes all earlier writes durable.
func (w *writer) sync() error {
	w.flushing.lock()
	defer w.flushing.unlock()
	if !w.unsynced.Swap(false) {
		return nil
	}
	start := time.Now()
	err := w.l.opt.Activity.Sync(w.l.seg().Sync)
	if err != nil {
		w.unsynced.Store(true) // other callers that rely on this sync get the error too
	}
	w.l.counters.syncs.Add(1)
	w.l.times.sync.Observe(time.Since(start).Seconds())
	return err
}

package raftlog

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync"

	"go.etcd.io/raft/v3"

	"github.com/duolog/duolog/internal/worktime"
)

// readQueue coalesces ReadIndex calls: one request to the quorum is in flight, and calls that arrive meanwhile share
// the next one. The host owns it.
type readQueue struct {
	h        *host
	next     []chan<- readResult
	inFlight []chan<- readResult
	serial   uint64
	age      int // ticks since the request was sent
}

type readResult struct {
	index uint64
	err   error
}

// send sends the next request, unless one is in flight.
func (q *readQueue) send() {
	if len(q.next) == 0 || len(q.inFlight) > 0 {
		return
	}
	if q.h.leader == raft.None {
		if q.h.l.loneVoter() {
			return // about to become the leader
		}
		q.failNext(q.h.notLeaderError())
		return
	}
	if q.h.role == raft.StateLeader && !q.h.serving() {
		return // entries of an earlier term may be committed but not applied; the applier wakes the host
	}
	q.inFlight, q.next = q.next, nil
	q.age = 0
	q.serial++
	q.h.rn.ReadIndex(q.mark())
}

// mark identifies the request in flight. Responses to requests of an earlier incarnation of this replica may still
// arrive, and their index is stale.
func (q *readQueue) mark() []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, q.h.incarnation), q.serial)
}

func (q *readQueue) states(states []raft.ReadState) {
	for _, s := range states {
		if !bytes.Equal(s.RequestCtx, q.mark()) {
			continue
		}
		for _, c := range q.inFlight {
			c <- readResult{index: s.Index}
		}
		q.inFlight = nil
	}
}

// retry resends when the request or its response seems lost. The raft library drops both while there is no leader.
func (q *readQueue) retry() {
	if len(q.inFlight) == 0 {
		return
	}
	q.age++
	if q.age > q.h.l.opt.ElectionTicks {
		q.next = append(q.inFlight, q.next...)
		q.inFlight = nil
	}
}

func (q *readQueue) failNext(err error) {
	for _, c := range q.next {
		c <- readResult{err: err}
	}
	q.next = nil
}

func (q *readQueue) failAll(err error) {
	q.next = append(q.next, q.inFlight...)
	q.inFlight = nil
	q.failNext(err)
}

// ReadIndex is a read barrier: when it returns nil, this replica has applied everything that was committed before the
// call. Concurrent callers share one request to the quorum.
func (l *Log) ReadIndex(ctx context.Context) error {
	defer worktime.Pause(ctx).Resume()
	c := make(chan readResult, 1)
	ok := l.inbox.call(func() {
		if l.ctx.Err() != nil {
			c <- readResult{err: l.endReason()}
			return
		}
		l.host.reads.next = append(l.host.reads.next, c)
	})
	if !ok {
		return l.endReason()
	}
	select {
	case a := <-c:
		if a.err != nil {
			return a.err
		}
		return l.awaitApplied(ctx, a.index)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// applyWaiters wakes goroutines that wait for an index to be applied.
type applyWaiters struct {
	mu      sync.Mutex
	waiting []applyWaiter
	ended   bool
}

type applyWaiter struct {
	index uint64
	done  chan struct{}
}

func (w *applyWaiters) advance(applied uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.waiting) == 0 {
		return
	}
	keep := w.waiting[:0]
	for _, x := range w.waiting {
		if x.index <= applied {
			close(x.done)
		} else {
			keep = append(keep, x)
		}
	}
	w.waiting = keep
}

func (w *applyWaiters) failAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
	for _, x := range w.waiting {
		close(x.done)
	}
	w.waiting = nil
}

// awaitApplied waits until this replica has applied index.
func (l *Log) awaitApplied(ctx context.Context, index uint64) error {
	w := &l.waiters
	w.mu.Lock()
	if l.applied.Load() >= index {
		w.mu.Unlock()
		return nil
	}
	if w.ended {
		w.mu.Unlock()
		return l.endReason()
	}
	x := applyWaiter{index: index, done: make(chan struct{})}
	w.waiting = append(w.waiting, x)
	w.mu.Unlock()
	defer worktime.Pause(ctx).Resume()
	select {
	case <-x.done:
		if l.applied.Load() < index {
			return l.endReason()
		}
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-l.ctx.Done():
		return l.endReason()
	}
}

// AwaitApplied waits until this replica has applied entry index.
func (l *Log) AwaitApplied(ctx context.Context, index Index) error {
	return l.awaitApplied(ctx, uint64(index))
}

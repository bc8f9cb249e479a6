// Package lease delivers the records of a queue to competing consumers. A consumer acquires records for a limited time
// and acknowledges each one; the others are redelivered and finally dead-lettered. Kafka's share groups and RocketMQ's
// POP consumers both work this way, and a share group and a POP group with the same name are one group.
//
// Leases are state of the queue's shard (rocketcore.Leases.Acquire). This package adds the acquire loop, and keeps
// leases consistent with the group's committed offsets.
package lease

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/route"
)

// Manager leases records to the members of groups, in the queues that this node leads.
type Manager struct {
	env     *env.Env
	router  *route.Router
	offsets *offsets.Service
	dead    *deadletter.Service

	mu     sync.Mutex
	groups map[progressKey]*progress // guarded by mu
}

// New returns a manager and starts its background work.
func New(r *route.Router, committed *offsets.Service, dead *deadletter.Service) *Manager {
	m := &Manager{env: r.Env, router: r, offsets: committed, dead: dead, groups: map[progressKey]*progress{}}
	m.env.Every(m.env.Options().SweepInterval(), m.sweepLeases)
	return m
}

// Source is a queue from which a consumer acquires records, with the result of the latest pass.
type Source struct {
	deadletter.Source
	Acquired rocketcore.Acquired
	Err      error
	// Recheck makes the next SetStartOffsets read the committed offset, even if it was checked recently.
	Recheck bool

	begin   message.Offset // see SetStartOffsets
	pending *rocketcore.PendingAcquisition
}

// Consumer is a protocol's part of an acquisition: which queues to read, and which records to take.
type Consumer interface {
	// Sources begins a pass. It returns the queues in the order in which to scan them, with their start offsets set.
	Sources(ctx context.Context) ([]*Source, error)
	// Acquisition returns the limits and the callback for the ith source, and false if the consumer has no capacity
	// left. The manager sets the group, the queue and the start offset.
	Acquisition(i int) (rocketcore.Acquisition, bool)
	// Finish ends a pass, whose results are in the sources. It reports whether the consumer has something to respond.
	Finish() bool
	// Changed returns a channel that is closed when a waiting consumer must make another pass without new records.
	Changed() <-chan struct{}
}

// Fetch is one request for records.
type Fetch struct {
	Consumer Consumer
	// Budget is the quota to which the consumer charges its records. Wait makes no pass while it is in debt.
	Budget  *access.Budget
	sources []*Source // of the latest pass
	loaded  notify.Signal
}

// RemoteWait is the minimum time that a request waits for a download from the object store if it has no other records,
// like Kafka's remote.fetch.max.wait.ms.
const RemoteWait = 500 * time.Millisecond

// Loading reports whether the latest pass has skipped a queue whose records are being downloaded.
func (f *Fetch) Loading() bool {
	return slices.ContainsFunc(f.sources, func(s *Source) bool { return s.Acquired.Loading })
}

func (f *Fetch) acquisition(i int) (rocketcore.Acquisition, bool) {
	a, more := f.Consumer.Acquisition(i)
	s := f.sources[i]
	a.Group = s.Group
	a.Queue = s.Queue.Queue
	a.Begin = s.begin
	if f.loaded == nil {
		f.loaded = notify.NewSignal()
	}
	a.Loaded = f.loaded
	return a, more
}

// Try makes one pass over the consumer's queues, and returns the result of its Finish. Acquisitions from several queues
// commit concurrently.
func (m *Manager) Try(ctx context.Context, f *Fetch) (done bool, err error) {
	if f.sources, err = f.Consumer.Sources(ctx); err != nil {
		return false, err
	}
	holding := false
	for i, s := range f.sources {
		s.pending = nil
		s.Acquired = rocketcore.Acquired{}
		s.Err = nil
		a, more := f.acquisition(i)
		if !more {
			continue
		}
		a.Try = holding // waiting for one queue while holding another could deadlock
		switch pending, err := s.Store.Leases().Acquire(ctx, &a); {
		case err == nil:
			s.pending, holding = pending, holding || pending.Proposed()
		case !errors.Is(err, rocketcore.ErrBusy):
			s.Err = err
		}
	}
	for _, s := range f.sources {
		if s.pending != nil {
			s.Acquired, s.Err = s.pending.Wait(ctx)
		}
	}
	done = f.Consumer.Finish()
	for _, s := range f.sources { // the queues are released, so other consumers can acquire
		if s.pending != nil && (s.pending.Proposed() || len(s.Acquired.Exhausted) > 0) {
			m.Settle(ctx, &s.Source, s.Acquired.Exhausted)
		}
	}
	return done, nil
}

// withheldInterval is how often a waiting consumer polls a queue with records that it may not or cannot read.
const withheldInterval = time.Second

// Wait follows a Try that was not done. It makes another pass whenever records may be available, until one is done or
// the poll ends.
func (m *Manager) Wait(ctx context.Context, f *Fetch, poll route.Poll) (err error) {
	if f.Loading() {
		poll.Suspend = max(poll.Suspend, RemoteWait)
	}
	deadline, end := time.Now().Add(poll.Suspend), time.NewTimer(poll.Suspend)
	defer end.Stop()
	for over, done := poll.Suspend <= 0, false; !over && !done && err == nil; {
		changed := f.Consumer.Changed()
		waiter := rocketcore.NewLeaseWaiter()
		var recheck <-chan time.Time
		for i, s := range f.sources {
			if s.Acquired.Withheld || s.Acquired.Loading || errors.Is(s.Err, rocketcore.ErrRemote) {
				recheck = time.After(withheldInterval)
				continue
			}
			a, _ := f.acquisition(i)
			waiter.Watch(s.Store.Leases(), &a)
		}
		idle := worktime.Pause(ctx)
		select {
		case <-waiter.Ready():
		case <-f.loaded:
		case <-changed:
		case <-recheck:
		case <-end.C:
			over = true
		case <-poll.Draining:
			over = true
		case <-ctx.Done():
		}
		idle.Resume()
		waiter.Stop()
		if !f.Budget.Await(ctx, deadline, poll.Draining) {
			return ctx.Err()
		}
		if err = ctx.Err(); err == nil {
			done, err = m.Try(ctx, f)
		}
	}
	return err
}

// Settle follows a change of a group's leases in a queue: it dead-letters the records that will not be delivered again,
// and commits the acknowledged offset.
func (m *Manager) Settle(ctx context.Context, s *deadletter.Source, exhausted []rocketcore.ExhaustedRecord) {
	m.dead.Move(ctx, s, exhausted)
	m.CommitAcknowledged(&s.Queue, s.Group)
}

package rocketcore

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/wheel"
	"github.com/duolog/duolog/rocketcore/message"
)

// timers holds the leader's timer wheel, with the delayed batches that are due in the next minutes. It is not
// replicated state: it is loaded from the index when a leadership begins and after any error.
type timers struct {
	wake notify.Signal

	mu      sync.Mutex // locked after machine.mu, never before
	wheel   *wheel.Wheel
	leading bool        // the wheel is maintained
	loading bool        // rows beyond the horizon are being read
	fresh   []wheel.Row // scheduled beyond the horizon during the load
	epoch   int         // counts resets
	next    int64       // due time until which the loop sleeps

	queues map[uint64]message.Queue // cache of queues by ID
}

// Limits of one round of deliveries.
const (
	fireItems    = 4096
	fireCommands = 16
)

func (t *timers) init(limit int) {
	t.wake = notify.NewSignal()
	t.wheel = wheel.NewWheel(limit)
	t.queues = map[uint64]message.Queue{}
}

// scheduled is called for every newly stored delayed batch.
func (t *timers) scheduled(r *wheel.Row) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.leading {
		return
	}
	if !t.wheel.Offer(r) {
		if t.loading {
			t.fresh = append(t.fresh, *r)
		}
		return
	}
	if r.Due < t.next {
		t.wake.Notify()
	}
}

// reset empties the wheel and invalidates a running load.
func (t *timers) reset(floor state.HiddenKey, leading bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wheel.Reset(floor)
	t.leading = leading
	t.loading = false
	t.fresh = nil
	t.epoch++
}

// fireRetry is the retry delay after timers failed to fire.
const fireRetry = 50 * time.Millisecond

// soon is the shortest sleep. A timer that is already due when it is set runs on the goroutine that polls it, and two
// such timers at the same instant of a test's virtual time crash the race detector (go1.26).
const soon = time.Nanosecond

// runTimers delivers due batches during one leader term, until ctx is done.
func (s *Store) runTimers(ctx context.Context, _ uint64) {
	t := &s.timers
	t.reset(s.believedFloor(), true)
	defer t.reset(state.HiddenKey{}, false)
	sleep := time.NewTimer(soon)
	defer sleep.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-sleep.C:
		case <-t.wake:
		}
		err := s.fireDue()
		if err != nil && s.ctx.Err() == nil {
			if !errors.Is(err, ErrNotLeader) && !errors.Is(err, state.ErrStaleFire) {
				s.logger.Warn("cannot deliver delayed messages, will retry", "err", err)
			}
			t.reset(s.timerFloor(), true)
			sleep.Reset(fireRetry)
			continue
		}
		s.loadTimers()
		sleep.Reset(s.untilNext())
	}
}

// timerFloor returns the key up to which no batch is pending.
func (s *Store) timerFloor() state.HiddenKey {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return s.machine.state.Scheduled.Floor()
}

// believedFloor is timerFloor, unless the StaleFires fault is injected.
func (s *Store) believedFloor() state.HiddenKey {
	if s.machine.faults.StaleFires {
		return state.HiddenKey{}
	}
	return s.timerFloor()
}

// untilNext returns the time until the next batch is due, at most one second so that clock changes are noticed.
func (s *Store) untilNext() time.Duration {
	t := &s.timers
	t.mu.Lock()
	defer t.mu.Unlock()
	now := s.Now()
	t.next = now + time.Second.Milliseconds()
	if r := t.wheel.Next(); r != nil {
		t.next = min(t.next, r.Due)
	}
	return max(time.Duration(t.next-now)*time.Millisecond, soon)
}

// fireDue delivers all due batches in the wheel. The set of batches due up to the time of the newest applied entry is
// final: a batch scheduled later either has a later due time or is delivered immediately. If that time has not reached
// the due time yet, an empty Fire command first advances the log time.
func (s *Store) fireDue() error {
	for {
		due, until := s.nextDue()
		if due > s.Now() {
			return nil
		}
		if due > until {
			if err := s.fireAll(s.timerFloor(), [][]wheel.Row{nil}); err != nil {
				return err
			}
			continue
		}
		floor := s.believedFloor()
		if err := s.fireAll(floor, s.takeDue(until)); err != nil {
			return err
		}
	}
}

// nextDue is the due time of the wheel's first timer, and the log time of the newest applied entry.
func (s *Store) nextDue() (due, until int64) {
	s.machine.mu.RLock()
	until = s.machine.state.Time
	s.machine.mu.RUnlock()
	s.timers.mu.Lock()
	defer s.timers.mu.Unlock()
	if r := s.timers.wheel.Next(); r != nil {
		return r.Due, until
	}
	return math.MaxInt64, until
}

// takeDue removes the due rows from the wheel, in parts that each fit into a command.
func (s *Store) takeDue(until int64) (parts [][]wheel.Row) {
	t := &s.timers
	t.mu.Lock()
	defer t.mu.Unlock()
	records := fireItems // in the current part; starts as if it were full
	for {
		r := t.wheel.Next()
		if r == nil || r.Due > until {
			return parts
		}
		records += int(r.Count)
		if records > fireItems {
			if len(parts) == fireCommands {
				return parts
			}
			parts, records = append(parts, nil), int(r.Count)
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], t.wheel.Pop())
	}
}

// fireAll proposes one Fire command per part, each starting where the previous one ends, and waits for all of them.
func (s *Store) fireAll(from state.HiddenKey, parts [][]wheel.Row) error {
	tickets := make([]*raftlog.Ticket, 0, len(parts))
	dues := make([][]wheel.Row, 0, len(parts))
	for _, rows := range parts {
		f := state.Fire{From: from, UpTo: from}
		if n := len(rows); n > 0 {
			f.UpTo = rows[n-1].Key()
		}
		if f.UpTo.Compare(from) < 0 {
			return state.ErrStaleFire
		}
		f.Queues, f.Batches = s.hiddenBatches(rows, false)
		from = f.UpTo
		tickets = append(tickets, s.propose(state.Propose(&f)))
		dues = append(dues, rows)
	}
	var failed error
	for i, ticket := range tickets {
		if _, err := ticket.Wait(s.ctx); err != nil {
			failed = errors.Join(failed, fromLog(err))
			continue
		}
		now := s.Now()
		for j := range dues[i] {
			s.counters.lateness.Observe(float64(now-dues[i][j].Due) / 1000)
		}
	}
	return failed
}

// hiddenBatches converts timer rows to the form used in commands. Unless all is set, it omits recalled batches and
// those of deleted queues.
func (s *Store) hiddenBatches(rows []wheel.Row, all bool) ([]state.QueueID, []state.HiddenBatch) {
	var queues []state.QueueID
	batches := make([]state.HiddenBatch, 0, len(rows))
	indexes := map[uint64]uint32{}
	m := s.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	for i := range rows {
		r := &rows[i]
		if !all && m.state.Scheduled.IsRecalled(r.Key()) {
			continue
		}
		n, ok := indexes[r.Queue]
		if !ok {
			key, known := s.queueOf(r.Queue)
			if !known && !all {
				continue
			}
			n = uint32(len(queues))
			indexes[r.Queue] = n
			queues = append(queues, state.QueueID{Key: key, ID: r.Queue})
		}
		batches = append(batches, state.HiddenBatch{
			Due: r.Due, At: r.At, Queue: n, Count: r.Count, Size: r.Size, Tag: r.Tag, HasTag: r.HasTag,
		})
	}
	return queues, batches
}

// queueOf finds a queue by ID. The caller holds the machine's lock.
func (s *Store) queueOf(id uint64) (message.Queue, bool) {
	m, t := s.machine, &s.timers
	t.mu.Lock()
	defer t.mu.Unlock()
	key, ok := t.queues[id]
	if ok {
		if q := m.state.Queues.Get(key); q != nil && q.ID == id {
			return key, true
		}
		return key, false
	}
	t.queues = m.state.Queues.ByID()
	if key, ok = t.queues[id]; !ok {
		t.queues[id] = message.Queue{} // deleted; IDs are never reused
	}
	return key, ok
}

// loadTimers refills the wheel in the background if its horizon is too close.
func (s *Store) loadTimers() {
	t := &s.timers
	window := s.options.TimerWindow.Milliseconds()
	now := s.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.loading || t.wheel.Horizon().Due > now+window/2 || t.wheel.Free() < s.options.TimerWheel/2 {
		return
	}
	t.loading, t.fresh = true, nil
	from := t.wheel.Horizon()
	capacity := t.wheel.Free()
	epoch := t.epoch
	s.task(func() {
		rows, horizon, err := s.gatherTimers(from, state.HiddenKey{Due: now + window, At: math.MaxUint64}, capacity)
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.epoch != epoch || t.wheel.Horizon() != from { // the wheel was reset, or evicted its later half
			t.loading = t.loading && t.epoch != epoch
			return
		}
		fresh := t.fresh
		t.loading, t.fresh = false, nil
		if err != nil {
			if s.ctx.Err() == nil {
				s.logger.Warn("cannot load timers of delayed messages, will retry", "err", err)
			}
			return
		}
		t.wheel.Extend(append(rows, fresh...), horizon)
		t.wake.Notify()
	})
}

// gatherTimers reads the first timers beyond a key from the index.
func (s *Store) gatherTimers(from, until state.HiddenKey, capacity int) ([]wheel.Row, state.HiddenKey, error) {
	g := wheel.NewGather(capacity, until)
	if err := s.eachHidden(s.ctx, 0, from, g.Add); err != nil {
		return nil, from, err
	}
	rows, horizon := g.Done()
	return rows, horizon, nil
}

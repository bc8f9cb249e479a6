package rocketcore

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/wheel"
	"github.com/duolog/duolog/rocketcore/message"
)

// Timers lists, recalls and delivers the delayed batches of a shard. The leader keeps those that are due in the next
// minutes in a timer wheel, which is not replicated: it is loaded from the index when a leadership begins and after any
// error.
type Timers struct {
	machine  *machine
	log      *commitLog
	reads    *read.Reader
	options  *Options
	logger   *slog.Logger
	lateness metrics.Histogram
	ctx      context.Context // done when the store closes
	tasks    *sync.WaitGroup // the store's goroutines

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

// Timers returns the shard's delayed batches.
func (s *Store) Timers() *Timers { return s.timers }

// Limits of one round of deliveries.
const (
	fireItems    = 4096
	fireCommands = 16
)

func (t *Timers) init() {
	t.wake = notify.NewSignal()
	t.wheel = wheel.NewWheel(t.options.TimerWheel)
	t.queues = map[uint64]message.Queue{}
}

// scheduled is called for every newly stored delayed batch.
func (t *Timers) scheduled(r *wheel.Row) {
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
func (t *Timers) reset(floor state.HiddenKey, leading bool) {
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

// run delivers due batches during one leader term, until ctx is done.
func (t *Timers) run(ctx context.Context, _ uint64) {
	t.reset(t.believedFloor(), true)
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
		err := t.fireDue()
		if err != nil && t.ctx.Err() == nil {
			if !errors.Is(err, ErrNotLeader) && !errors.Is(err, state.ErrStaleFire) {
				t.logger.Warn("cannot deliver delayed messages, will retry", "err", err)
			}
			t.reset(t.machine.timerFloor(), true)
			sleep.Reset(fireRetry)
			continue
		}
		t.load()
		sleep.Reset(t.untilNext())
	}
}

// timerFloor returns the key up to which no batch is pending.
func (m *machine) timerFloor() state.HiddenKey {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Scheduled.Floor()
}

// believedFloor is timerFloor, unless the StaleFires fault is injected.
func (t *Timers) believedFloor() state.HiddenKey {
	if t.machine.faults.StaleFires {
		return state.HiddenKey{}
	}
	return t.machine.timerFloor()
}

// untilNext returns the time until the next batch is due, at most one second so that clock changes are noticed.
func (t *Timers) untilNext() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.log.now()
	t.next = now + time.Second.Milliseconds()
	if r := t.wheel.Next(); r != nil {
		t.next = min(t.next, r.Due)
	}
	return max(time.Duration(t.next-now)*time.Millisecond, soon)
}

// fireDue delivers all due batches in the wheel. The set of batches due up to the time of the newest applied entry is
// final: a batch scheduled later either has a later due time or is delivered immediately. If that time has not reached
// the due time yet, an empty Fire command first advances the log time.
func (t *Timers) fireDue() error {
	for {
		due, until := t.nextDue()
		if due > t.log.now() {
			return nil
		}
		if due > until {
			if err := t.fireAll(t.machine.timerFloor(), [][]wheel.Row{nil}); err != nil {
				return err
			}
			continue
		}
		floor := t.believedFloor()
		if err := t.fireAll(floor, t.takeDue(until)); err != nil {
			return err
		}
	}
}

// nextDue is the due time of the wheel's first timer, and the log time of the newest applied entry.
func (t *Timers) nextDue() (due, until int64) {
	t.machine.mu.RLock()
	until = t.machine.state.Time
	t.machine.mu.RUnlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.wheel.Next(); r != nil {
		return r.Due, until
	}
	return math.MaxInt64, until
}

// takeDue removes the due rows from the wheel, in parts that each fit into a command.
func (t *Timers) takeDue(until int64) (parts [][]wheel.Row) {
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
func (t *Timers) fireAll(from state.HiddenKey, parts [][]wheel.Row) error {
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
		f.Queues, f.Batches = t.hiddenBatches(rows, false)
		from = f.UpTo
		tickets = append(tickets, t.log.propose(state.Propose(&f)))
		dues = append(dues, rows)
	}
	var failed error
	for i, ticket := range tickets {
		if _, err := ticket.Wait(t.ctx); err != nil {
			failed = errors.Join(failed, fromLog(err))
			continue
		}
		now := t.log.now()
		for j := range dues[i] {
			t.lateness.Observe(float64(now-dues[i][j].Due) / 1000)
		}
	}
	return failed
}

// hiddenBatches converts timer rows to the form used in commands. Unless all is set, it omits recalled batches and
// those of deleted queues.
func (t *Timers) hiddenBatches(rows []wheel.Row, all bool) ([]state.QueueID, []state.HiddenBatch) {
	var queues []state.QueueID
	batches := make([]state.HiddenBatch, 0, len(rows))
	indexes := map[uint64]uint32{}
	m := t.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	for i := range rows {
		r := &rows[i]
		if !all && m.state.Scheduled.IsRecalled(r.Key()) {
			continue
		}
		n, ok := indexes[r.Queue]
		if !ok {
			key, known := t.queueOf(r.Queue)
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
func (t *Timers) queueOf(id uint64) (message.Queue, bool) {
	m := t.machine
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

// load refills the wheel in the background if its horizon is too close.
func (t *Timers) load() {
	window := t.options.TimerWindow.Milliseconds()
	now := t.log.now()
	t.mu.Lock()
	defer t.mu.Unlock()
	farEnough := t.wheel.Horizon().Due > now+window/2
	halfFull := t.wheel.Free() < t.options.TimerWheel/2
	if t.loading || farEnough || halfFull {
		return
	}
	t.loading, t.fresh = true, nil
	from := t.wheel.Horizon()
	capacity := t.wheel.Free()
	epoch := t.epoch
	t.tasks.Go(func() {
		rows, horizon, err := t.gather(from, state.HiddenKey{Due: now + window, At: math.MaxUint64}, capacity)
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.epoch != epoch { // the wheel was reset, and loading now refers to a later load
			return
		}
		if t.wheel.Horizon() != from { // the wheel has evicted its later half
			t.loading = false
			return
		}
		fresh := t.fresh
		t.loading, t.fresh = false, nil
		if err != nil {
			if t.ctx.Err() == nil {
				t.logger.Warn("cannot load timers of delayed messages, will retry", "err", err)
			}
			return
		}
		t.wheel.Extend(append(rows, fresh...), horizon)
		t.wake.Notify()
	})
}

// gather reads the first timers beyond a key from the index.
func (t *Timers) gather(from, until state.HiddenKey, capacity int) ([]wheel.Row, state.HiddenKey, error) {
	g := wheel.NewGather(capacity, until)
	if err := t.machine.eachHidden(t.ctx, 0, from, g.Add); err != nil {
		return nil, from, err
	}
	rows, horizon := g.Done()
	return rows, horizon, nil
}

package rocketcore

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/keyindex"
	"github.com/duolog/duolog/rocketcore/internal/reclaim"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiering"
	"github.com/duolog/duolog/rocketcore/message"
)

// machine is the shard's state machine: it applies the log and notifies waiters and background tasks. Only Apply and
// Restore change the state, under mu. Readers hold mu briefly and read the disk without it.
type machine struct {
	index    *index.Set
	counters *counters
	faults   InjectedFaults
	numbered func() bool // Config.NumberChanges
	slots    atomic.Pointer[SlotView]

	mu    sync.RWMutex
	state *state.State   // Restore replaces it
	log   logReader      // nil until the log is open
	files *compacted.Set // of compacted queues; Restore replaces it
	// scheduled is called for every newly stored delayed batch.
	scheduled func(*index.Hidden)
	space     reclaim.Feed  // reports freed space
	keys      keyindex.Feed // notifies the key index
	uploads   tiering.Feed
	covered   uint64 // the checkpoint's index: entries above it were applied since Restore
	keyed     uint64 // no later entry added records with keys to a queue
	// delayedIn and delayedOut count the delayed batches stored and delivered since the machine was created.
	delayedIn, delayedOut int64

	moves notify.Broadcast // the state of a queue in a move has changed

	recent      recentChanges
	pieces      map[uint64]*pieces // of segments without a sidecar
	waiters     map[uint64]*waiter // by queue ID
	gauges      gauges
	closed      bool
	incarnation uint64 // counts Restore calls, which invalidate earlier locations
}

// gauges holds the machine's sizes as exported in metrics.
type gauges struct{ queues, scheduled, prepared, open, leases int64 }

func newMachine(c *counters, cfg *Config) *machine {
	numbered := cfg.NumberChanges
	if numbered == nil {
		numbered = func() bool { return true }
	}
	faults := cfg.InjectedFaults
	m := &machine{
		counters: c, faults: faults, numbered: numbered, state: state.New(faults), scheduled: func(*index.Hidden) {},
		keys: keyindex.NewFeed(), pieces: map[uint64]*pieces{}, waiters: map[uint64]*waiter{},
	}
	m.slots.Store(newSlotView(state.Slots{}))
	return m
}

// Apply applies one entry. Package state defines the results.
func (m *machine) Apply(e *raftlog.Entry, results []any) {
	for _, w := range m.apply(e, results) {
		close(w.ready)
	}
}

func (m *machine) apply(e *raftlog.Entry, results []any) (woken []*waiter) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.begin(e.Commands[0].Location.Segment)
	m.state.Index.Tick(uint64(e.Index), e.Time)
	effects := m.state.Apply(e, results)
	m.publishSlots()
	for _, id := range effects.Watched {
		woken = m.wake(id, woken)
	}
	if len(effects.Changes) > 0 {
		m.recent.add(e.Time, effects.Changes)
		woken = m.wake(groupChanges, woken)
	}
	for i := range effects.Scheduled {
		m.scheduled(&effects.Scheduled[i])
	}
	if effects.Moved {
		m.moves.Notify()
	}
	m.space.Freed(effects.Freed, effects.MayReclaim)
	m.delayedIn += int64(len(effects.Scheduled))
	m.delayedOut += int64(effects.Delivered)
	m.uploads.Stored(effects.Bytes)
	m.counters.applied(effects)
	m.show(m.sizes())
	if effects.Keyed {
		m.keyed = m.state.Applied
		m.keys.Stored(effects.Bytes)
	} else if effects.Batches > 0 {
		m.keys.Stored(0)
	}
	return woken
}

// begin makes the entry's segment the current one.
func (m *machine) begin(sequence uint64) {
	if m.state.Index != nil && m.state.Index.Sequence() == sequence {
		return
	}
	m.state.Index = m.index.Begin(sequence, m.state.Applied+1, m.mu.RLocker())
	m.pieces[sequence] = &pieces{memory: m.state.Index, published: m.state.Applied}
}

func (m *machine) sizes() gauges {
	return gauges{
		int64(m.state.Queues.Len()), m.state.Scheduled.Waiting(), int64(m.state.Prepared.Len()),
		int64(m.state.Producers.Open()), int64(m.state.Leases.Len()),
	}
}

// show updates the gauges, which sum over all shards of a node, to this machine's sizes.
func (m *machine) show(now gauges) {
	if now != m.gauges {
		m.counters.queues.Add(float64(now.queues - m.gauges.queues))
		m.counters.pending.Add(float64(now.scheduled - m.gauges.scheduled))
		m.counters.undecided.Add(float64(now.prepared - m.gauges.prepared))
		m.counters.open.Add(float64(now.open - m.gauges.open))
		m.counters.leases.Add(float64(now.leases - m.gauges.leases))
		m.gauges = now
	}
}

// Hash is equal on all replicas that applied the same entries.
func (m *machine) Hash() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Hash()
}

// QueueKeys lists the queues, in no order.
func (m *machine) QueueKeys() []message.Queue {
	m.mu.RLock()
	defer m.mu.RUnlock()
	keys := make([]message.Queue, 0, m.state.Queues.Len())
	for k := range m.state.Queues.All() {
		keys = append(keys, k)
	}
	return keys
}

// prune drops state that is needed only for entries below entry.
func (m *machine) prune(entry uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.Rejected.Prune(entry)
	m.state.Leaderships.Prune(entry)
}

// SegmentClosed lets the index write a segment's sidecar.
func (m *machine) SegmentClosed(s raftlog.SegmentInfo) {
	m.index.Seal(s.Sequence, uint64(s.First), uint64(s.Last))
}

// Restore sets the state to a checkpoint's: at start, and when a snapshot replaces the log.
func (m *machine) Restore(c raftlog.Checkpoint) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wakeAll()
	m.moves.Notify()
	again := m.covered > 0 || m.state.Applied > 0
	m.state, m.pieces = state.New(m.faults), map[uint64]*pieces{}
	m.state.Numbers.Known = m.numbered
	m.incarnation++
	if again {
		if err := m.index.Reset(); err != nil {
			return err
		}
	}
	m.covered = uint64(c.Index())
	m.keyed = uint64(c.Index())
	m.state.Applied = uint64(c.Index())
	err := c.Records(func(key, value []byte) error {
		known, err := m.state.Restore(key, value)
		if !known {
			err = m.restorePiece(key, value)
		}
		if err != nil {
			return fmt.Errorf("record %q: %w", key, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	m.state.Restored()
	m.publishSlots()
	m.recent.restart(m.state.Time)
	m.show(m.sizes())
	if m.log == nil {
		return nil // Open does the rest when the log is open
	}
	if err := m.openFiles(); err != nil {
		return err
	}
	m.mu.Unlock()
	defer m.mu.Lock()
	return m.reconcile()
}

// openFiles opens the files of compacted queues that belong to the log as it is now. The caller holds mu.
func (m *machine) openFiles() error {
	files, err := compacted.Open(m.log.Files(), compacted.Options{})
	if err != nil {
		return err
	}
	if m.files != nil {
		m.files.Close()
	}
	m.files = files
	ids := files.Queues()
	for _, q := range m.state.Queues.All() {
		if _, has := slices.BinarySearch(ids, q.ID); has {
			q.Compacted = state.Compacted{Until: message.Offset(files.End(q.ID))}
		}
	}
	return nil
}

// CompactedFiles returns the files of compacted queues.
func (m *machine) CompactedFiles() *compacted.Set {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.files
}

// QueuesByID returns the queues by ID, and the ID of the next queue.
func (m *machine) QueuesByID() (byID map[uint64]message.Queue, next uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Queues.ByID(), m.state.NextQueue
}

// close closes the files, resets the gauges and wakes all waiters.
func (m *machine) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	if m.files != nil {
		m.files.Close()
	}
	m.show(gauges{})
	m.wakeAll()
}

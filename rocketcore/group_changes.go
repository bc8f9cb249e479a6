package rocketcore

import (
	"math"
	"sort"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// GroupChange is a change to the shard's group state: a committed offset or a coordinator record.
type GroupChange struct {
	// Number increases with each change; see FirstNumber. It is the same on every replica.
	Number int64
	Time   int64 // log time, ms
	// Group is the group that committed Offset, or "" if a record changed. For a deleted offset, only Offset.Queue is
	// set.
	Group  string
	Offset CommittedOffset
	Record string // the record's key
	Value  []byte // the record's value; read-only
	Gone   bool   // the offset or record was deleted
}

// FirstNumber returns the lowest number of a change applied at a log time, in ms. Deriving numbers from the time lets
// the state store little else, and gives all replicas the same numbers.
func FirstNumber(ms int64) int64 { return state.FirstNumber(ms) }

// recentChanges holds the latest changes in order, in two lists. The older list is dropped when the newer one is full.
type recentChanges struct {
	since        int64 // log time from which the lists are complete
	older, newer []GroupChange
	bytes        int // of the newer list's strings and values
}

// Limits of one list.
const (
	maxRecentChanges = 8 << 10
	maxRecentBytes   = 2 << 20
)

// restart clears the lists after the state was replaced by one at log time ms.
func (r *recentChanges) restart(ms int64) {
	*r = recentChanges{since: ms + 1}
}

func (r *recentChanges) add(ms int64, changes []state.Change) {
	for i := range changes {
		c := &changes[i]
		r.newer = append(r.newer, GroupChange{
			Number: c.Number, Time: ms, Group: c.Key.Group, Offset: committedOffset(c.Key.Queue, c.Committed),
			Record: c.Record, Value: c.Value, Gone: c.Gone,
		})
		r.bytes += len(c.Key.Group) + len(c.Committed.Metadata) + len(c.Record) + len(c.Value)
	}
	if len(r.newer) < maxRecentChanges && r.bytes < maxRecentBytes {
		return
	}
	if n := len(r.older); n > 0 {
		r.since = r.older[n-1].Time + 1
	}
	clear(r.older)
	r.older, r.newer = r.newer, r.older[:0]
	r.bytes = 0
}

// from returns at most limit changes, starting at a number.
func (r *recentChanges) from(number int64, limit int) (found []GroupChange) {
	number = max(number, FirstNumber(r.since))
	for _, list := range [][]GroupChange{r.older, r.newer} {
		first := sort.Search(len(list), func(i int) bool { return list[i].Number >= number })
		n := min(len(list)-first, limit-len(found))
		found = append(found, list[first:first+n]...)
	}
	return found
}

// Changes returns at most limit group changes in order, starting at a number. The history is complete from the log
// time since; for older changes, only the resulting state is available (Offsets.OfGroup, Each).
func (r *Records) Changes(from int64, limit int) (changes []GroupChange, since int64) {
	r.machine.mu.RLock()
	defer r.machine.mu.RUnlock()
	return r.machine.recent.from(from, limit), r.machine.recent.since
}

// groupChanges is the pseudo queue ID under which waiters for group changes are registered.
const groupChanges = math.MaxUint64

// Watch is Store.Watch for changes from a number on.
func (r *Records) Watch(w *Watch, changed notify.Signal, from int64) {
	w.machine = r.machine
	w.w.notify = changed
	w.w.notified.Store(false)
	if !r.machine.awaitChanges(&w.w, from) {
		w.w.signal()
	}
}

func (m *machine) awaitChanges(w *waiter, from int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed || len(m.recent.from(from, 1)) > 0 {
		return false
	}
	w.queue = groupChanges
	m.enter(w)
	return true
}

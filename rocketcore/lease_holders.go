package rocketcore

import (
	"sync"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// holderNames maps acquisitions to member names, for operators. The log stores only the holder ID, so a new leader does
// not know the names for leases that its predecessor granted.
type holderNames struct {
	mu  sync.Mutex   // locked before machine.mu
	all []holderName // guarded by mu; FIFO
}

type holderName struct {
	key     state.OffsetKey
	holder  uint64
	member  string
	records []state.LeasedRecord // that the member may still hold
}

// nameHolder records an acquisition. Each call also checks the two oldest entries, so memory stays proportional to the
// in-flight records and every call is fast.
func (ls *Leases) nameHolder(fresh holderName) {
	n, m := &ls.names, ls.machine
	n.mu.Lock()
	defer n.mu.Unlock()
	m.mu.RLock()
	defer m.mu.RUnlock()
	for range min(len(n.all), 2) {
		old := n.all[0]
		n.all[0] = holderName{}
		n.all = n.all[1:]
		q := m.state.LeasedQueues.Get(old.key)
		for ; q != nil && len(old.records) > 0; old.records = old.records[1:] {
			if l := m.state.Leases.Get(q, old.records[0].Offset); l != nil && l.Holder == old.holder {
				n.all = append(n.all, old)
				break
			}
		}
	}
	n.all = append(n.all, fresh)
}

// LeaseHolder is a group member and the records of a queue that it holds.
type LeaseHolder struct {
	Member        string // empty if an earlier leader granted the leases
	Records       int
	First         message.Offset
	Since         int64 // start of the oldest lease, ms
	DeliveryCount int   // the highest delivery count of the records
}

// Holders lists the holders of a group's first maxCounted unacknowledged records in a queue, in offset order.
func (ls *Leases) Holders(group string, queue message.Queue) (holders []LeaseHolder) {
	k := state.OffsetKey{Group: group, Queue: queue}
	names := map[uint64]string{}
	ls.names.mu.Lock()
	for i := range ls.names.all {
		if h := &ls.names.all[i]; h.key == k {
			names[h.holder] = h.member
		}
	}
	ls.names.mu.Unlock()
	m, now := ls.machine, ls.log.now()
	m.mu.RLock()
	defer m.mu.RUnlock()
	q := m.state.LeasedQueues.Get(k)
	if q == nil {
		return nil
	}
	indexes, seen := map[string]int{}, 0
	for at, l := range m.state.Leases.Of(q) {
		seen++
		if seen > maxCounted {
			break
		}
		if l.Holder == 0 || l.Free(now) {
			continue
		}
		member := names[l.Holder]
		if _, listed := indexes[member]; !listed {
			indexes[member] = len(holders)
			holders = append(holders, LeaseHolder{Member: member, First: at, Since: l.Since})
		}
		h := &holders[indexes[member]]
		h.Records++
		h.Since = min(h.Since, l.Since)
		h.DeliveryCount = max(h.DeliveryCount, int(l.Count))
	}
	return holders
}

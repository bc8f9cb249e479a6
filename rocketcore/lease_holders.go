package rocketcore

import (
	"sync"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// holderNames remembers which member made an acquisition, for operators. The log has only the holder's number, so a new leader does not know who has
// the records that its predecessor lent.
type holderNames struct {
	mu  sync.Mutex   // taken before the machine's
	all []holderName // guarded by mu; a queue
}

type holderName struct {
	key     state.OffsetKey
	holder  uint64
	member  string
	records []state.LentRecord // that it may still have
}

// nameHolder remembers an acquisition. Each call checks the two oldest ones, so that memory follows what is out and no call takes long.
func (s *Store) nameHolder(fresh holderName) {
	n, m := &s.holders, s.machine
	n.mu.Lock()
	defer n.mu.Unlock()
	m.mu.RLock()
	defer m.mu.RUnlock()
	for range min(len(n.all), 2) {
		old := n.all[0]
		n.all[0], n.all = holderName{}, n.all[1:]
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

// LeaseHolder is a member of a group with the records that it has of a queue.
type LeaseHolder struct {
	Member  string // "": an earlier leader lent them
	Records int
	First   message.Offset
	Since   int64 // when it got the one that it has had longest, ms
	Times   int   // the highest delivery count among them
}

// LeaseHolders lists who has the first maxCounted records that a group has not settled in a queue, in order of offsets.
func (s *Store) LeaseHolders(group string, queue message.Queue) (holders []LeaseHolder) {
	k, names := state.OffsetKey{Group: group, Queue: queue}, map[uint64]string{}
	s.holders.mu.Lock()
	for i := range s.holders.all {
		if h := &s.holders.all[i]; h.key == k {
			names[h.holder] = h.member
		}
	}
	s.holders.mu.Unlock()
	m, now := s.machine, s.Now()
	m.mu.RLock()
	defer m.mu.RUnlock()
	q := m.state.LeasedQueues.Get(k)
	if q == nil {
		return nil
	}
	places, seen := map[string]int{}, 0
	for at, l := range m.state.Leases.Of(q) {
		if seen++; seen > maxCounted {
			break
		}
		if l.Holder == 0 || l.Free(now) {
			continue
		}
		member := names[l.Holder]
		if _, listed := places[member]; !listed {
			places[member], holders = len(holders), append(holders, LeaseHolder{Member: member, First: at, Since: l.Since})
		}
		h := &holders[places[member]]
		h.Records, h.Since, h.Times = h.Records+1, min(h.Since, l.Since), max(h.Times, int(l.Count))
	}
	return holders
}

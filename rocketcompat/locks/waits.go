package locks

import (
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

// lockWaiter records the queues that a group's members were denied because other members hold them. Clients retry only
// at their next rebalance, up to 20 s later. To avoid leaving a queue idle that long, the group is told to rebalance as
// soon as one of these queues is free: released, or expired because its holder died or dropped it silently, as
// rocketmq-client-go does.
type lockWaiter struct {
	queues map[message.Queue]struct{}
	alarm  *time.Timer // fires when the first of these locks expires
}

// waitFor adds denied queues to a group's lockWaiter.
func (l *Manager) waitFor(s *shardLocks, name string, queues []message.Queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.waits[name]
	if w == nil {
		w = &lockWaiter{
			queues: map[message.Queue]struct{}{},
			alarm:  time.AfterFunc(l.options().LockExpiry, func() { l.freed(s, name) }),
		}
		s.waits[name] = w
	}
	for _, q := range queues {
		w.queues[q] = struct{}{}
	}
	w.alarm.Reset(s.untilFirstExpiry(name, w, l.now())) // fires immediately if a lock was released in the meantime
}

// freed notifies a group if one of the queues that it waits for is free, and otherwise resets the timer.
func (l *Manager) freed(s *shardLocks, name string) {
	s.mu.Lock()
	free := false
	if w := s.waits[name]; w != nil {
		left := s.untilFirstExpiry(name, w, l.now())
		free = left <= 0
		if free {
			w.alarm.Stop()
			delete(s.waits, name)
		} else {
			w.alarm.Reset(left)
		}
	}
	s.mu.Unlock()
	if free {
		l.notify(name)
	}
}

// untilFirstExpiry returns the time until the first lock that a group waits for expires. The caller must hold mu.
func (s *shardLocks) untilFirstExpiry(name string, w *lockWaiter, now time.Time) time.Duration {
	table := lockTable{}
	if g := s.groups[name]; g != nil {
		table = g.table
	}
	first := now.Add(time.Hour)
	for q := range w.queues {
		if until := table[q].until; until.Before(first) { // zero if the queue is not locked
			first = until
		}
	}
	return max(0, first.Sub(now))
}

package raftlog

import (
	"context"
	"slices"
	"time"
)

// Like an operator, the simulation replaces replicas that lost entries, one at a time. Each returns as a learner under
// a new id and is promoted when it has caught up.

// mayLose reports whether count more replicas may lose their log. The others must still hold every entry, which is true
// while fewer than a majority are lost. All earlier losses must have been replaced.
func (w *simWorld) mayLose(count int) bool {
	w.mu.Lock()
	busy := len(w.repairs) + w.repairing
	w.mu.Unlock()
	for _, n := range w.allNodes() {
		if n.is(simLost) || n.unclean.Load() || n.corrupt.Load() {
			return false
		}
	}
	return busy == 0 && count <= (w.profile.voters-1)/2
}

// repair queues a replica for replacement.
func (w *simWorld) repair(n *simNode) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !n.queued {
		n.queued = true
		w.repairs = append(w.repairs, n)
	}
}

func (w *simWorld) repairLoop() {
	rng := newSimRandom(w.seed, 3)
	for w.sleep(100 * time.Millisecond) {
		w.mu.Lock()
		var n *simNode
		if len(w.repairs) > 0 {
			n, w.repairs = w.repairs[0], w.repairs[1:]
			w.repairing++
		}
		w.mu.Unlock()
		if n == nil {
			continue
		}
		w.replace(n, rng)
		w.mu.Lock()
		w.repairing--
		w.mu.Unlock()
	}
}

// replace removes a replica and adds a new one, in either order.
func (w *simWorld) replace(old *simNode, rng *simRandom) {
	next := w.newNode(old.host, nil)
	w.event("%s is replaced by %s", old, next)
	steps := []func() bool{func() bool { return w.join(next, rng) }, func() bool { return w.expel(old) }}
	if rng.chance(0.5) || old.corrupt.Load() { // a leader with a corrupt disk cannot send a snapshot
		slices.Reverse(steps)
	}
	for _, step := range steps {
		if !step() {
			return
		}
	}
	w.replaced.Add(1)
	w.event("%s has replaced %s", next, old)
}

// expel removes a replica from the membership and shuts it down.
func (w *simWorld) expel(old *simNode) bool {
	gone := func(s Status) bool { return !slices.Contains(s.Voters, old.id) && !slices.Contains(s.Learners, old.id) }
	if !w.untilMembers(gone, func(ctx context.Context, l *Log) error { return l.Remove(ctx, old.id) }) {
		return false
	}
	w.sleep(w.random.between(0, time.Second)) // it may keep running for a while, unaware of its removal
	old.retire()
	return true
}

// join adds a replica as a learner, waits until it has caught up, and promotes it.
func (w *simWorld) join(next *simNode, rng *simRandom) bool {
	if rng.chance(0.5) {
		next.start()
	}
	there := func(s Status) bool { return slices.Contains(s.Voters, next.id) || slices.Contains(s.Learners, next.id) }
	if !w.untilMembers(there, func(ctx context.Context, l *Log) error { return l.AddLearner(ctx, next.id) }) {
		return false
	}
	next.start()
	for {
		_, l := w.leader()
		if l != nil {
			if p, ok := l.Progress()[next.id]; ok && p.Match > 0 && p.Match+20 >= l.Status().Commit {
				break
			}
		}
		if !w.sleep(50 * time.Millisecond) {
			return false
		}
	}
	voter := func(s Status) bool { return slices.Contains(s.Voters, next.id) }
	return w.untilMembers(voter, func(ctx context.Context, l *Log) error { return l.Promote(ctx, next.id) })
}

// untilMembers retries a membership change until a leader shows it as applied.
func (w *simWorld) untilMembers(done func(Status) bool, change func(context.Context, *Log) error) bool {
	for w.ctx.Err() == nil {
		leader, l := w.leader()
		if l != nil {
			if done(l.Status()) {
				return true
			}
			ctx, cancel := context.WithTimeout(w.ctx, 3*time.Second)
			err := change(ctx, l)
			cancel()
			w.event("%s changes the membership: %v", leader, err)
		}
		w.sleep(50 * time.Millisecond)
	}
	return false
}

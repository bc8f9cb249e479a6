// Package clock provides log time: the timestamps that a leader assigns to entries.
package clock

import (
	"slices"
	"sync"
	"time"
)

// Clock provides a leader's log time, which never decreases, stays close to the wall clock, and tolerates one wrong
// clock.
//
// It advances with the monotonic clock. While it differs from the wall clock by less than maxStep, it slews towards it
// at up to a tenth of real time. A larger difference is a step. Backward steps are slewed too (log time runs slow until
// the wall clock catches up); forward steps are followed only as far as a majority of clocks agrees. A single voter is
// its own majority.
type Clock struct {
	self    uint64 // this replica
	wall    func() time.Time
	maxStep time.Duration

	mu      sync.Mutex
	last    int64     // highest time returned, in ms
	logged  int64     // highest time of a log entry, in ms; at most last
	anchor  time.Time // monotonic time at which now was set
	now     time.Time
	started bool
	peers   map[uint64]peerClock
	voters  []uint64
	alarm   string
}

// peerClock is the last reading of a peer's clock. It is extrapolated with the monotonic clock, so a step of the local
// wall clock shows immediately, not only with the peer's next message.
type peerClock struct {
	reading time.Time
	heard   time.Time
	behind  time.Time // start of the unbroken series of readings more than maxStep behind the local clock; zero if none
}

// A reading is as old as its message, so messages that waited in a buffer while either process was paused make the
// peer's clock look slow. They arrive in one burst and current ones follow, whereas real skew shows in every message.
const (
	// SkewConfirmAfter is how long a peer's readings must be behind before the alarm is raised.
	SkewConfirmAfter = 5 * time.Second
	// maxReadingGap is the longest gap within a series of readings.
	maxReadingGap = 2 * time.Second
)

// confirmsSkew reports whether the peer's clock has been behind for SkewConfirmAfter, and still is.
func (p peerClock) confirmsSkew() bool {
	return !p.behind.IsZero() && p.heard.Sub(p.behind) >= SkewConfirmAfter && time.Since(p.heard) <= maxReadingGap
}

// New returns the clock of replica self, which reads the wall clock with wall. last is the time of its newest entry.
func New(self uint64, wall func() time.Time, maxStep time.Duration, last int64) *Clock {
	return &Clock{self: self, wall: wall, maxStep: maxStep, last: last, logged: last, peers: map[uint64]peerClock{}}
}

// Observe records a reading of a peer's clock, if the peer is a voter.
func (c *Clock) Observe(peer uint64, wallMs int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(c.voters, peer) {
		return
	}
	last, p := c.peers[peer], peerClock{reading: time.UnixMilli(wallMs), heard: time.Now()}
	if c.wall().Sub(p.reading) > c.maxStep {
		p.behind = last.behind
		if p.behind.IsZero() || p.heard.Sub(last.heard) > maxReadingGap {
			p.behind = p.heard
		}
	}
	c.peers[peer] = p
}

// SetVoters sets the replicas whose clocks count.
func (c *Clock) SetVoters(voters []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.voters = slices.Clone(voters)
	for id := range c.peers {
		if !slices.Contains(voters, id) {
			delete(c.peers, id)
		}
	}
}

// Floor records that the log holds an entry with time ms, so that later times are not lower. It returns the highest
// such time so far.
func (c *Clock) Floor(ms int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logged = max(c.logged, ms)
	c.last = max(c.last, ms)
	return c.logged
}

// Read returns the time for the next entry in ms, and the clock alarm, if any.
func (c *Clock) Read() (int64, string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wall := c.wall()
	target, known := c.trustedTime(wall)
	if !known {
		// This replica cannot have been elected yet, so no entry gets this time. It must not become the floor of later
		// times, because a node may start with a wrong clock.
		return max(c.last, wall.UnixMilli()), c.alarm
	}
	target = target.Round(0) // strip the monotonic reading, so that differences use wall time
	if !c.started {
		c.now, c.started = target, true
	} else {
		elapsed := time.Since(c.anchor)
		c.now = slew(c.now.Add(elapsed), target, elapsed, c.maxStep)
	}
	if logged := time.UnixMilli(c.last); c.now.Before(logged) {
		// logged by a fast clock that was since corrected: continue from there at a slower rate instead of stopping
		c.now = logged
	}
	c.anchor = time.Now()
	c.last = max(c.last, c.now.UnixMilli())
	return c.last, c.alarm
}

// trustedTime returns the wall clock, or the latest time that a majority of clocks has reached if the wall clock is
// more than maxStep ahead of that. Voters without a reading count as not having reached it. known is false until a
// majority has been read, and on a non-voter. The majority's time is used immediately; the alarm waits for
// confirmation.
func (c *Clock) trustedTime(wall time.Time) (t time.Time, known bool) {
	c.alarm = ""
	offsets, confirmed := []time.Duration{0}, false
	for _, id := range c.voters {
		if p, ok := c.peers[id]; ok {
			offsets = append(offsets, p.reading.Add(time.Since(p.heard)).Sub(wall))
			confirmed = confirmed || p.confirmsSkew()
		}
	}
	majority := len(c.voters)/2 + 1
	if len(offsets) < majority || !slices.Contains(c.voters, c.self) {
		return wall, false
	}
	slices.Sort(offsets)
	reached := offsets[len(offsets)-majority]
	if reached < -c.maxStep {
		if confirmed {
			c.alarm = "this node's clock is " + (-reached).Round(time.Second).String() +
				" ahead of the majority; using the majority's time"
		}
		return wall.Add(reached), true
	}
	return wall, true
}

// slew moves now towards target by at most a tenth of elapsed. It jumps to a target that is more than maxStep ahead.
func slew(now, target time.Time, elapsed, maxStep time.Duration) time.Time {
	diff := target.Sub(now)
	if diff > maxStep {
		return target
	}
	limit := elapsed / 10
	return now.Add(min(max(diff, -limit), limit))
}

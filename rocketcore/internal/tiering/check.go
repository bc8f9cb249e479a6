package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// An object is verified before its records are evicted, when a read or a sweep suspects it, and once per scrub
// interval. The leader rewrites a damaged object from what is left of it and from the log. Ranges that cannot be
// rewritten are marked in the replicated state, so that later leaders report them too.

const (
	// checksPerRound bounds each kind of work in a round, so that a long backlog delays no repair.
	checksPerRound = 64
	// recheckIntervals is the number of PoolOptions.Interval after which a damaged object is verified again, because
	// an operator may have restored it.
	recheckIntervals = 10
)

// objectChecks is what a replica knows about the health of its objects.
type objectChecks struct {
	wake notify.Signal // starts a round

	mu       sync.Mutex
	suspects map[string]bool
	wasteful []string // objects that hold deleted records, and are due to be rewritten
	damaged  map[string]*damagedObject
	failures map[string]string // the last error, by task
}

func (c *objectChecks) init() {
	c.wake = notify.NewSignal()
	c.suspects = map[string]bool{}
	c.damaged = map[string]*damagedObject{}
	c.failures = map[string]string{}
}

// damagedObject is the result of a failed verification. It is immutable.
type damagedObject struct {
	verified time.Time
	ranges   []damagedRange
}

type damagedRange struct {
	tiered.Placed
	damage tiered.Damage
}

func (c *objectChecks) suspect(objects ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range objects {
		if c.damaged[name] == nil && !c.suspects[name] {
			c.suspects[name] = true
			c.wake.Notify()
		}
	}
}

func (c *objectChecks) damageOf(object string) *damagedObject {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.damaged[object]
}

func (c *objectChecks) report(task string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.failures, task)
	if err != nil && !errors.Is(err, state.ErrNotLeader) {
		c.failures[task] = err.Error()
	}
}

// Suspect has an object verified in the background, because a read found it missing or corrupt.
func (m *Manager) Suspect(object string) { m.checks.suspect(object) }

// RepairObjects asks the leader to verify the suspects, and to rewrite the wasteful objects without the records that
// the shard no longer needs. wasteful replaces the list of the previous call. The work is done in the background.
func (m *Manager) RepairObjects(suspects, wasteful []string) error {
	if _, leads := m.cfg.Log.Leadership(); !leads {
		return state.ErrNotLeader
	}
	c := &m.checks
	c.suspect(suspects...)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wasteful = slices.Clone(wasteful)
	c.wake.Notify()
	return nil
}

// Damage describes retained records whose object is missing or corrupt.
type Damage struct {
	Queue    message.Queue
	From, To message.Offset
	Object   string
	Cause    error
	// Lost indicates that the records are evicted. Otherwise they can be uploaded again.
	Lost bool
}

// Damage lists the damage that this replica knows of, in order of queues and offsets.
func (m *Manager) Damage() (all []Damage) {
	m.checks.mu.Lock()
	damaged := slices.Collect(maps.Values(m.checks.damaged))
	m.checks.mu.Unlock()
	for _, object := range damaged {
		for i := range object.ranges {
			if d, ok := m.currentDamage(&object.ranges[i]); ok {
				all = append(all, d)
			}
		}
	}
	slices.SortFunc(all, func(a, b Damage) int {
		return cmp.Or(a.Queue.Compare(b.Queue), cmp.Compare(a.From, b.From))
	})
	return all
}

// currentDamage returns false if the damaged records have been deleted or rewritten since the verification.
func (m *Manager) currentDamage(r *damagedRange) (Damage, bool) {
	v, err := m.cfg.Shard.View(r.Queue)
	if err != nil || m.cfg.Shard.Remote(v.ID).Ending(r.To, r.Object) == nil {
		return Damage{}, false
	}
	d := Damage{Queue: r.Queue, From: max(r.From, v.Start), To: r.To, Object: r.Object, Cause: r.damage.Cause}
	if r.damage.From < r.damage.To {
		d.From, d.To = max(r.damage.From, v.Start), r.damage.To
		d.Lost = d.From < v.Evicted.Until
	}
	if d.Lost {
		d.To = min(d.To, v.Evicted.Until)
	}
	return d, d.From < d.To
}

// rangesIn returns the shard's ranges in some objects, in the order of their slots.
func (m *Manager) rangesIn(objects []string) map[string][]tiered.Placed {
	in := make(map[string][]tiered.Placed, len(objects))
	if len(objects) == 0 {
		return in
	}
	for _, name := range objects {
		in[name] = nil
	}
	for _, remote := range m.cfg.Shard.Remotes() {
		for _, r := range remote.Ranges {
			if ranges, wanted := in[r.Object]; wanted {
				in[r.Object] = append(ranges, tiered.Placed{Queue: remote.Key, Range: *r})
			}
		}
	}
	for _, ranges := range in {
		slices.SortFunc(ranges, func(a, b tiered.Placed) int { return cmp.Compare(a.Slot, b.Slot) })
	}
	return in
}

// findDamage downloads ranges of one object, and returns those that are damaged.
func (m *Manager) findDamage(ctx context.Context, ranges []tiered.Placed) (found []damagedRange, err error) {
	reader := tiered.NewReader(m.cfg.Pool.options.Store)
	for i := range ranges {
		r := &ranges[i]
		v, err := m.cfg.Shard.View(r.Queue)
		if errors.Is(err, state.ErrUnknownQueue) {
			continue
		}
		if err != nil {
			return nil, err
		}
		damage, err := reader.Verify(ctx, &r.Range, v.Start)
		if err != nil {
			return nil, err
		}
		if damage != nil {
			found = append(found, damagedRange{*r, *damage})
		}
	}
	if len(found) > 0 || len(ranges) == 0 {
		return found, nil
	}
	damage, err := reader.VerifyPositions(ctx, &ranges[0].Range)
	if damage != nil {
		found = append(found, damagedRange{ranges[0], *damage})
	}
	return found, err
}

// verifyObject checks all of the shard's ranges in an object, and records the result.
func (m *Manager) verifyObject(ctx context.Context, name string, ranges []tiered.Placed) (intact bool, err error) {
	found, err := m.findDamage(ctx, ranges)
	if err == nil && len(found) > 0 {
		// A replica that lags may name an object that was rightly deleted. currentDamage then ignores it.
		err = m.cfg.Log.Barrier(ctx)
	}
	if err != nil {
		return false, fmt.Errorf("verify object %s: %w", name, err)
	}
	c := &m.checks
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.suspects, name)
	if len(found) == 0 {
		delete(c.damaged, name)
		return true, nil
	}
	if c.damaged[name] == nil {
		m.cfg.Pool.damaged.Inc()
		m.cfg.Logger.Warn("found a damaged object in the object store", "object", name, "err", found[0].damage.Cause)
		c.wake.Notify()
	}
	c.damaged[name] = &damagedObject{time.Now(), found}
	return false, nil
}

// checker is the goroutine that verifies and rewrites objects. A follower verifies only the objects that its own reads
// suspect.
type checker struct {
	manager *Manager
	term    uint64 // 0 on a follower

	scrubbed int64    // log time up to which the scrub is planned
	toScrub  []string // objects whose turn has come
}

// RunChecks verifies and rewrites objects until ctx is done. It requires a Pool.
func (m *Manager) RunChecks(ctx context.Context) {
	c := checker{manager: m}
	pause := ticks.NewPulse(m.cfg.Pool.options.Interval)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
			pause.Next()
		case <-m.checks.wake:
		}
		if c.round(ctx) {
			m.checks.wake.Notify()
		}
	}
}

// round reports whether it has left work that can be done at once.
func (c *checker) round(ctx context.Context) (more bool) {
	m := c.manager
	c.followLeadership()
	unverified, err := c.verify(ctx)
	c.report(ctx, "verify", err)
	more = unverified && err == nil
	supported := m.cfg.Rewrites == nil || m.cfg.Rewrites()
	if c.term == 0 || !supported {
		return more
	}
	unwritten, err := c.rewrite(ctx)
	c.report(ctx, "rewrite", err)
	return more || unwritten && err == nil
}

func (c *checker) report(ctx context.Context, task string, err error) {
	c.manager.checks.report(task, err)
	if err != nil && ctx.Err() == nil && !errors.Is(err, state.ErrNotLeader) {
		c.manager.cfg.Logger.Warn("maintenance of tiered objects failed, will retry", "task", task, "err", err)
	}
}

// followLeadership makes a new leader suspect the objects that earlier leaders have marked, and a former leader forget
// its findings.
func (c *checker) followLeadership() {
	m := c.manager
	term, _ := m.cfg.Log.Leadership()
	if term == c.term {
		return
	}
	c.term = term
	c.scrubbed = m.cfg.Log.Now()
	c.toScrub = nil
	if term == 0 {
		m.checks.mu.Lock()
		defer m.checks.mu.Unlock()
		m.checks.wasteful = nil
		clear(m.checks.damaged)
		clear(m.checks.failures)
		return
	}
	for _, remote := range m.cfg.Shard.Remotes() {
		for _, r := range remote.Ranges {
			if r.Damaged {
				m.checks.suspect(r.Object)
			}
		}
	}
}

// planScrub lists the objects whose turn has come. An object's name determines its time in each interval, which
// spreads the reads evenly and lets any leader continue.
func (c *checker) planScrub() {
	o, now := &c.manager.cfg.Pool.options, c.manager.cfg.Log.Now()
	interval, elapsed := o.ScrubInterval.Milliseconds(), now-c.scrubbed
	if c.term == 0 || interval <= 0 || len(c.toScrub) > 0 || elapsed < o.Interval.Milliseconds()/2 {
		return
	}
	due := map[string]bool{}
	for _, remote := range c.manager.cfg.Shard.Remotes() {
		for _, r := range remote.Ranges {
			turn := int64(float64(crc32.ChecksumIEEE([]byte(r.Object))) / (1 << 32) * float64(interval))
			if (now+interval-turn)%interval < elapsed {
				due[r.Object] = true
			}
		}
	}
	c.scrubbed, c.toScrub = now, slices.Sorted(maps.Keys(due))
}

// verify checks suspects, objects that were damaged some time ago, and those of the scrub.
func (c *checker) verify(ctx context.Context) (more bool, failed error) {
	m := c.manager
	c.planScrub()
	m.checks.mu.Lock()
	names := slices.Sorted(maps.Keys(m.checks.suspects))
	for _, name := range slices.Sorted(maps.Keys(m.checks.damaged)) {
		if time.Since(m.checks.damaged[name].verified) >= recheckIntervals*m.cfg.Pool.options.Interval {
			names = append(names, name)
		}
	}
	m.checks.mu.Unlock()
	scrubs := min(len(c.toScrub), checksPerRound)
	more = len(names) > checksPerRound || len(c.toScrub) > scrubs
	names = append(names[:min(len(names), checksPerRound)], c.toScrub[:scrubs]...)
	c.toScrub = c.toScrub[scrubs:]
	ranges := m.rangesIn(names)
	for _, name := range names {
		intact, err := m.verifyObject(ctx, name, ranges[name])
		if err == nil && intact {
			err = c.mark(ctx, ranges[name], false)
		}
		if err != nil {
			failed = cmp.Or(failed, err)
			m.checks.mu.Lock()
			m.checks.suspects[name] = true // without a notification: the next interval repeats it
			m.checks.mu.Unlock()
		}
	}
	return more, failed
}

// mark sets Range.Damaged of ranges in one object.
func (c *checker) mark(ctx context.Context, ranges []tiered.Placed, damaged bool) error {
	command := &state.ReplaceRanges{RecordObject: state.RecordObject{Term: c.term}}
	for _, r := range ranges {
		if v, err := c.manager.cfg.Shard.View(r.Queue); err == nil && r.Damaged != damaged {
			r.Damaged, command.Object = damaged, r.Object
			command.Ranges = append(command.Ranges, state.UploadedRange{QueueID: v.ID, Placed: r})
		}
	}
	if c.term == 0 || len(command.Ranges) == 0 {
		return nil
	}
	return c.manager.cfg.Log.Run(ctx, command)
}

// rewrite repairs the damaged objects, and then replaces some of the wasteful ones.
func (c *checker) rewrite(ctx context.Context) (more bool, failed error) {
	m := c.manager
	m.checks.mu.Lock()
	names := slices.Sorted(maps.Keys(m.checks.damaged))
	n := min(len(m.checks.wasteful), checksPerRound)
	names = append(names, m.checks.wasteful[:n]...)
	m.checks.wasteful = m.checks.wasteful[n:] // the next sweep repeats those that fail
	more = len(m.checks.wasteful) > 0
	m.checks.mu.Unlock()
	ranges := m.rangesIn(names)
	for _, name := range names {
		readable, lost := m.splitLost(name, ranges[name])
		delete(ranges, name)
		failed = cmp.Or(failed, c.mark(ctx, lost, true), m.rewriteRanges(ctx, c.term, readable))
	}
	return more, failed
}

// splitLost separates the ranges of an object that have lost records from the others.
func (m *Manager) splitLost(object string, ranges []tiered.Placed) (readable, lost []tiered.Placed) {
	slots := map[uint32]bool{}
	if damaged := m.checks.damageOf(object); damaged != nil {
		for i := range damaged.ranges {
			d, ok := m.currentDamage(&damaged.ranges[i])
			slots[damaged.ranges[i].Slot] = ok && d.Lost
		}
	}
	for _, r := range ranges {
		if slots[r.Slot] {
			lost = append(lost, r)
		} else {
			readable = append(readable, r)
		}
	}
	return readable, lost
}

package lease

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/route"
)

// A group has one committed offset per queue, whether its consumers pull or pop. With POP, it is the offset below which
// all messages are acknowledged, and it is marked as leased. An unmarked offset was committed by an operator's reset or
// by pull consumers, and POP resumes from it.

// progressKey identifies a group's consumption of a topic on a broker.
type progressKey struct {
	group string
	topic image.UUID
	shard image.ShardID
}

type progress struct {
	turn    chan struct{} // held while checking offsets and using the fields below; see enter
	checked map[message.Queue]time.Time
	begin   map[message.Queue]message.Offset
	pulled  map[message.Queue]pulledQueue
	// pulledOn is set if pull consumers have committed since the offsets were last checked.
	pulledOn atomic.Bool
	touched  time.Time // guarded by Manager.mu
}

const (
	// checkInterval is how often to check for offsets committed by operators or pull consumers.
	checkInterval = time.Second
	// progressMemory is how long a group's in-memory state is retained after its last pop.
	progressMemory = time.Minute
	// leaseRetention is how long an idle group's lease state is retained, if its committed offset makes that state
	// redundant.
	leaseRetention = 24 * time.Hour
)

func (m *Manager) group(k progressKey, now time.Time) *progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	g := m.groups[k]
	if g == nil {
		g = &progress{
			turn: make(chan struct{}, 1), checked: map[message.Queue]time.Time{},
			begin: map[message.Queue]message.Offset{}, pulled: map[message.Queue]pulledQueue{},
		}
		m.groups[k] = g
	}
	g.touched = now
	return g
}

// forget removes groups that have stopped popping.
func (m *Manager) forget(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.groups, func(_ progressKey, g *progress) bool { return now.Sub(g.touched) > progressMemory })
}

// enter acquires the turn. The holder may call other nodes, so the wait is bounded by the caller's context.
func (g *progress) enter(ctx context.Context) error {
	defer worktime.Pause(ctx).Resume()
	select {
	case g.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *progress) leave() { <-g.turn }

// SetStartOffsets sets the offset at which a group starts in each source if it has no lease state there. It first
// reconciles leases with committed offsets. first is called for queues without a committed offset, unless they were
// added after the group began to consume the topic.
func (m *Manager) SetStartOffsets(ctx context.Context, sources []*Source, first func(*Source) (int64, error)) error {
	parts := map[progressKey][]*Source{}
	for _, s := range sources {
		k := progressKey{s.Group, s.Topic.ID, s.Shard.ID}
		parts[k] = append(parts[k], s)
	}
	for k, part := range parts {
		if err := m.startPart(ctx, k, part, first); err != nil {
			return err
		}
	}
	return nil
}

func (m *Manager) startPart(
	ctx context.Context, k progressKey, sources []*Source, first func(*Source) (int64, error),
) error {
	now := m.env.Now()
	g := m.group(k, now)
	if err := g.enter(ctx); err != nil {
		return err
	}
	defer g.leave()
	stale := func(s *Source) bool {
		_, reset := m.offsets.Resets.Pending(s.Group, s.Queue.Queue, -1)
		return reset || s.Recheck || now.Sub(g.checked[s.Queue.Queue]) >= checkInterval
	}
	if g.pulledOn.Swap(false) || slices.ContainsFunc(sources, stale) {
		begin, err := m.reconcileLeases(ctx, k.group, sources, first)
		if err != nil {
			return err
		}
		for q, offset := range begin {
			g.begin[q], g.checked[q] = offset, now
		}
		m.offsets.NoteConsumer(ctx, k.group, k.topic)
	}
	for _, s := range sources {
		s.begin = g.begin[s.Queue.Queue]
		s.Recheck = false
	}
	return nil
}

func (m *Manager) reconcileLeases(
	ctx context.Context, group string, sources []*Source, start func(*Source) (int64, error),
) (map[message.Queue]message.Offset, error) {
	committed, err := m.offsets.Committed(ctx, group)
	if err != nil {
		return nil, err
	}
	begin, taken := make(map[message.Queue]message.Offset, len(sources)), map[message.Queue]int64{}
	for _, s := range sources {
		at := &s.Queue
		c := committed[at.Queue]
		if c == nil || c.Offset < 0 { // Kafka's clients may commit -1 for "none"
			first, err := start(s)
			if err != nil {
				return nil, err
			}
			c = &offsets.Offset{Offset: first}
		}
		if c.Added {
			b, err := at.Store.Bounds(at.Queue)
			if err != nil {
				return nil, err
			}
			c.Offset = int64(b.Start)
		}
		if !c.Leased {
			taken[at.Queue] = c.Offset
		}
		if err := m.reconcileQueue(ctx, at, group, c); err != nil {
			return nil, err
		}
		begin[at.Queue] = message.Offset(c.Offset)
		m.offsets.Resets.Pending(group, at.Queue, c.Offset) // a reset is complete once the group reaches its target
	}
	if len(taken) == 0 {
		return begin, nil
	}
	store, err := m.offsets.Of(group)
	if err != nil {
		return nil, err
	}
	return begin, store.Put(ctx, group, taken, true)
}

// reconcileQueue moves a queue's leases to the committed offset or, if the commit is merely behind, commits the
// acknowledged offset.
func (m *Manager) reconcileQueue(ctx context.Context, at *route.Queue, group string, c *offsets.Offset) error {
	leases, ok := at.Store.Leases().Progress(group, at.Queue)
	switch to := message.Offset(c.Offset); {
	case !ok || to == leases.Acknowledged && (c.Leased || leases.InFlight == 0):
		return nil
	case !c.Leased:
		return at.Store.Leases().Seek(ctx, group, at.Queue, rocketcore.Restart, to)
	case to > leases.Acknowledged: // some members still pull
		return at.Store.Leases().Seek(ctx, group, at.Queue, rocketcore.Advance, to)
	}
	m.CommitAcknowledged(at, group)
	return nil
}

// CommitAcknowledged commits the offset below which a group has acknowledged all messages of a queue. It does not wait:
// if the commit is lost in a crash, the queue's next leader repeats it.
func (m *Manager) CommitAcknowledged(at *route.Queue, group string) {
	leases, ok := at.Store.Leases().Progress(group, at.Queue)
	if !ok {
		return
	}
	if store, err := m.offsets.Of(group); err == nil {
		store.CommitLater(group, rocketcore.CommittedOffset{
			Queue: at.Queue, Offset: leases.Acknowledged, LeaderEpoch: -1, FromLeases: true,
		})
	}
}

// FollowsLeases reports whether a pull consumer's commit counts as an acknowledgement and must not lower the offset.
// That is the case if other members recently popped from the queue, or if the consumer is pulling their unacknowledged
// messages.
func (m *Manager) FollowsLeases(at *route.Queue, group string, offset int64) bool {
	leases, ok := at.Store.Leases().Progress(group, at.Queue)
	if !ok {
		return false
	}
	to := message.Offset(offset)
	return idleSince(at.Store, &leases) < progressMemory ||
		leases.InFlight > 0 && leases.Acknowledged <= to && to <= leases.Next
}

func idleSince(s *rocketcore.Store, leases *rocketcore.LeaseProgress) time.Duration {
	return time.Duration(s.Now()-leases.Acquired) * time.Millisecond
}

// sweepLeases commits acknowledged offsets that were lost when a leader crashed. It also drops lease state that the
// committed offset makes redundant: that of groups that have since pulled past it, and of groups that have acknowledged
// everything and not popped for a day.
func (m *Manager) sweepLeases(ctx context.Context) {
	m.forget(m.env.Now())
	ctx, cancel := m.env.WithMetadataWait(ctx)
	defer cancel()
	committed := map[string]map[message.Queue]*offsets.Offset{}
	for s, store := range m.router.LedShards(m.env.Image()) {
		for _, leases := range store.Leases().ListProgress("") {
			at := route.Queue{Store: store, Shard: s, Queue: leases.Queue}
			if err := m.sweepQueue(ctx, &at, &leases, committed); err != nil {
				m.env.Log.Warn("failed to reconcile leases with committed offsets; retrying", "group", leases.Group,
					"reason", err)
				return
			}
		}
	}
}

func (m *Manager) sweepQueue(
	ctx context.Context, at *route.Queue, leases *rocketcore.LeaseProgress,
	committed map[string]map[message.Queue]*offsets.Offset,
) (err error) {
	idle := idleSince(at.Store, leases)
	switch {
	case leases.InFlight == 0 && idle > leaseRetention:
		return at.Store.Leases().Seek(ctx, leases.Group, leases.Queue, rocketcore.Forget, 0)
	case leases.InFlight == 0 || idle < progressMemory:
		m.CommitAcknowledged(at, leases.Group)
		return nil
	}
	stored, known := committed[leases.Group]
	if !known {
		if stored, err = m.offsets.Committed(ctx, leases.Group); err != nil {
			return err
		}
		committed[leases.Group] = stored
	}
	if stored[leases.Queue] == nil { // an operator deleted the offset; the next pop starts over
		if idle > leaseRetention {
			return at.Store.Leases().Seek(ctx, leases.Group, leases.Queue, rocketcore.Forget, 0)
		}
		return nil
	}
	g := m.group(progressKey{leases.Group, image.UUID(leases.Queue.Topic), at.Shard.ID}, m.env.Now())
	if err := g.enter(ctx); err != nil {
		return err
	}
	defer g.leave()
	return m.reconcilePulled(ctx, g, at, leases.Group, stored[leases.Queue])
}

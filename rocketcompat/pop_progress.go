package rocketcompat

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A group has one committed offset per queue, whether its consumers pull or pop. With POP, it is the offset below which
// all messages are acknowledged, and it is marked as leased. An unmarked offset was committed by an operator's reset or
// by pull consumers, and POP resumes from it.

// pops is the front's state for POP consumers.
type pops struct {
	times popTimes

	mu      sync.Mutex
	groups  map[popKey]*popGroup // guarded by mu
	polling map[pollKey]int      // guarded by mu; number of waiting requests
}

// popKey identifies a group's consumption of a topic on a broker.
type popKey struct {
	group string
	topic image.UUID
	shard image.ShardID
}

type popGroup struct {
	turn    chan struct{} // held while checking offsets and using the fields below; see enter
	checked map[message.Queue]time.Time
	begin   map[message.Queue]message.Offset
	pulled  map[message.Queue]pulledQueue
	// pulledOn is set if pull consumers have committed since the offsets were last checked.
	pulledOn atomic.Bool
	touched  time.Time // guarded by pops.mu
}

const (
	// popCheckInterval is how often to check for offsets committed by operators or pull consumers.
	popCheckInterval = time.Second
	// popMemory is how long a group's in-memory state is retained after its last pop.
	popMemory = time.Minute
	// leaseRetention is how long an idle group's lease state is retained, if its committed offset makes that state
	// redundant.
	leaseRetention = 24 * time.Hour
)

func (p *pops) group(k popKey, now time.Time) *popGroup {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.groups[k]
	if g == nil {
		if p.groups == nil {
			p.groups = map[popKey]*popGroup{}
		}
		g = &popGroup{
			turn: make(chan struct{}, 1), checked: map[message.Queue]time.Time{},
			begin: map[message.Queue]message.Offset{}, pulled: map[message.Queue]pulledQueue{},
		}
		p.groups[k] = g
	}
	g.touched = now
	return g
}

// forget removes groups that have stopped popping.
func (p *pops) forget(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for k, g := range p.groups {
		if now.Sub(g.touched) > popMemory {
			delete(p.groups, k)
		}
	}
}

// enter acquires the turn. The holder may call other nodes, so the wait is bounded by the caller's context.
func (g *popGroup) enter(ctx context.Context) error {
	select {
	case g.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *popGroup) leave() { <-g.turn }

// popFrom determines the group's start offset in each queue in which it has no lease state. It first reconciles leases
// with committed offsets.
func (f *Front) popFrom(ctx context.Context, p *popper) error {
	at, now := &p.queues[0].resolvedQueue, f.now()
	g := f.pops.group(popKey{p.Group, at.topic.ID, at.shard.ID}, now)
	if err := g.enter(ctx); err != nil {
		return err
	}
	defer g.leave()
	if !f.recentlyChecked(g, p, now) {
		begin, err := f.reconcileLeases(ctx, p)
		if err != nil {
			return err
		}
		for q, first := range begin {
			g.begin[q], g.checked[q] = first, now
		}
	}
	p.begin = make([]message.Offset, len(p.queues))
	for i := range p.queues {
		p.begin[i] = g.begin[p.queues[i].queue]
	}
	return nil
}

// recentlyChecked reports whether the offsets of all these queues were checked within popCheckInterval and none has
// been reset since.
func (f *Front) recentlyChecked(g *popGroup, p *popper, now time.Time) bool {
	if g.pulledOn.Swap(false) {
		return false
	}
	for i := range p.queues {
		q := p.queues[i].queue
		if _, reset := f.resets.pending(resetKey{p.Group, q}, -1); reset || now.Sub(g.checked[q]) >= popCheckInterval {
			return false
		}
	}
	return true
}

func (f *Front) reconcileLeases(ctx context.Context, p *popper) (map[message.Queue]message.Offset, error) {
	committed, err := f.committedOffsets(ctx, p.Group)
	if err != nil {
		return nil, err
	}
	begin, taken := make(map[message.Queue]message.Offset, len(p.queues)), map[message.Queue]int64{}
	for i := range p.queues {
		at := &p.queues[i].resolvedQueue
		c := committed[at.queue]
		if c == nil || c.Offset < 0 { // Kafka's clients may commit -1 for "none"
			first, err := f.popBegin(at, p)
			if err != nil {
				return nil, err
			}
			c = &queueOffset{Offset: first}
		}
		if !c.Leased {
			taken[at.queue] = c.Offset
		}
		if err := f.reconcileQueue(ctx, at, p.Group, c); err != nil {
			return nil, err
		}
		begin[at.queue] = message.Offset(c.Offset)
		f.resets.pending(resetKey{p.Group, at.queue}, c.Offset) // a reset is complete once the group reaches its target
	}
	if len(taken) == 0 {
		return begin, nil
	}
	offsets, err := f.offsetsOf(p.Group)
	if err != nil {
		return nil, err
	}
	return begin, offsets.put(ctx, p.Group, taken, true)
}

func (f *Front) committedOffsets(ctx context.Context, group string) (map[message.Queue]*queueOffset, error) {
	offsets, err := f.offsetsOf(group)
	if err != nil {
		return nil, err
	}
	list, err := offsets.list(ctx, group)
	committed := make(map[message.Queue]*queueOffset, len(list))
	for i := range list {
		committed[list[i].queue()] = &list[i]
	}
	return committed, err
}

// reconcileQueue moves a queue's leases to the committed offset or, if the commit is merely behind, commits the
// acknowledged offset.
func (f *Front) reconcileQueue(ctx context.Context, at *resolvedQueue, group string, c *queueOffset) error {
	leases, ok := at.store.LeaseProgress(group, at.queue)
	switch to := message.Offset(c.Offset); {
	case !ok || to == leases.Acknowledged && (c.Leased || leases.InFlight == 0):
		return nil
	case !c.Leased:
		return at.store.SeekLeases(ctx, group, at.queue, rocketcore.Restart, to)
	case to > leases.Acknowledged: // some members still pull
		return at.store.SeekLeases(ctx, group, at.queue, rocketcore.Advance, to)
	}
	f.commitAcknowledged(at, group)
	return nil
}

// popBegin returns the start offset of a group with no committed offset in a queue. It is the same as for a pull,
// except that starting from the end includes the last message (PopMessageProcessor.getInitOffset).
func (f *Front) popBegin(at *resolvedQueue, p *popper) (int64, error) {
	if p.first != nil {
		return p.first(at.queue)
	}
	b, err := at.store.Bounds(at.queue)
	if err != nil {
		return 0, err
	}
	young := groupSettings(f.cluster.Image(), p.Group, at.shard.Name).FromMin && b.Start == 0 &&
		b.Bytes <= f.options().YoungQueueBytes
	if !p.FromEnd || young || image.GroupTopic(at.topic.Name) {
		return int64(b.Start), nil
	}
	return int64(max(b.Stable-1, b.Start)), nil
}

// commitAcknowledged commits the offset below which a group has acknowledged all messages of a queue. It does not wait:
// if the commit is lost in a crash, the queue's next leader repeats it.
func (f *Front) commitAcknowledged(at *resolvedQueue, group string) {
	leases, ok := at.store.LeaseProgress(group, at.queue)
	if !ok {
		return
	}
	if offsets, err := f.offsetsOf(group); err == nil {
		offsets.commitLater(group, rocketcore.CommittedOffset{
			Queue: at.queue, Offset: leases.Acknowledged, LeaderEpoch: -1, FromLeases: true,
		})
	}
}

// followsPop reports whether a pull consumer's commit counts as an acknowledgement and must not lower the offset. That
// is the case if other members recently popped from the queue, or if the consumer is pulling their unacknowledged
// messages.
func (f *Front) followsPop(at *resolvedQueue, group string, offset int64) bool {
	leases, ok := at.store.LeaseProgress(group, at.queue)
	if !ok {
		return false
	}
	to := message.Offset(offset)
	return idleSince(at.store, &leases) < popMemory ||
		leases.InFlight > 0 && leases.Acknowledged <= to && to <= leases.Next
}

func idleSince(s *rocketcore.Store, leases *rocketcore.LeaseProgress) time.Duration {
	return time.Duration(s.Now()-leases.Acquired) * time.Millisecond
}

// sweepLeases commits acknowledged offsets that were lost when a leader crashed. It also drops lease state that the
// committed offset makes redundant: that of groups that have since pulled past it, and of groups that have acknowledged
// everything and not popped for a day.
func (f *Front) sweepLeases(ctx context.Context) {
	f.pops.forget(f.now())
	img := f.cluster.Image()
	committed := map[string]map[message.Queue]*queueOffset{}
	for s := range img.Shards() {
		store, err := f.storeOf(img, s)
		if err != nil {
			continue
		}
		for _, leases := range store.ListLeaseProgress("") {
			at := resolvedQueue{store: store, shard: s, queue: leases.Queue}
			if err := f.sweepQueue(ctx, &at, &leases, committed); err != nil {
				f.log.Warn("failed to reconcile leases with committed offsets; retrying", "group", leases.Group,
					"reason", err)
				return
			}
		}
	}
}

func (f *Front) sweepQueue(
	ctx context.Context, at *resolvedQueue, leases *rocketcore.LeaseProgress,
	committed map[string]map[message.Queue]*queueOffset,
) (err error) {
	idle := idleSince(at.store, leases)
	switch {
	case leases.InFlight == 0 && idle > leaseRetention:
		return at.store.SeekLeases(ctx, leases.Group, leases.Queue, rocketcore.Forget, 0)
	case leases.InFlight == 0 || idle < popMemory:
		f.commitAcknowledged(at, leases.Group)
		return nil
	}
	offsets, known := committed[leases.Group]
	if !known {
		if offsets, err = f.committedOffsets(ctx, leases.Group); err != nil {
			return err
		}
		committed[leases.Group] = offsets
	}
	if offsets[leases.Queue] == nil { // an operator deleted the offset; the next pop starts over
		if idle > leaseRetention {
			return at.store.SeekLeases(ctx, leases.Group, leases.Queue, rocketcore.Forget, 0)
		}
		return nil
	}
	g := f.pops.group(popKey{leases.Group, image.UUID(leases.Queue.Topic), at.shard.ID}, f.now())
	if err := g.enter(ctx); err != nil {
		return err
	}
	defer g.leave()
	return f.reconcilePulled(ctx, g, at, leases.Group, offsets[leases.Queue])
}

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
	turn   chan struct{} // held while checking offsets and using the fields below; see enter
	looked map[message.Queue]time.Time
	begin  map[message.Queue]message.Offset
	pulled map[message.Queue]pulledQueue
	// pulledOn is set if pull consumers have committed since the offsets were last checked.
	pulledOn atomic.Bool
	touched  time.Time // guarded by pops.mu
}

const (
	// popCheckInterval is how often to check for offsets committed by operators or pull consumers.
	popLook = time.Second
	// popMemory is how long a group's in-memory state is retained after its last pop.
	popMemory = time.Minute
	// leaseRetention is how long an idle group's lease state is retained, if its committed offset makes that state
	// redundant.
	popRest = 24 * time.Hour
)

func (p *pops) group(k popKey, now time.Time) *popGroup {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.groups[k]
	if g == nil {
		if p.groups == nil {
			p.groups = map[popKey]*popGroup{}
		}
		g = &popGroup{turn: make(chan struct{}, 1), looked: map[message.Queue]time.Time{}, begin: map[message.Queue]message.Offset{}, pulled: map[message.Queue]pulledQueue{}}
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
	at, now := &p.queues[0].place, f.now()
	g := f.pops.group(popKey{p.Group, at.topic.ID, at.shard.ID}, now)
	if err := g.enter(ctx); err != nil {
		return err
	}
	defer g.leave()
	if !f.looked(g, p, now) {
		begin, err := f.placeLent(ctx, p)
		if err != nil {
			return err
		}
		for q, first := range begin {
			g.begin[q], g.looked[q] = first, now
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
func (f *Front) looked(g *popGroup, p *popper, now time.Time) bool {
	if g.pulledOn.Swap(false) {
		return false
	}
	for i := range p.queues {
		q := p.queues[i].queue
		if _, reset := f.resets.pending(resetKey{p.Group, q}, -1); reset || now.Sub(g.looked[q]) >= popLook {
			return false
		}
	}
	return true
}

func (f *Front) placeLent(ctx context.Context, p *popper) (map[message.Queue]message.Offset, error) {
	committed, err := f.committedOffsets(ctx, p.Group)
	if err != nil {
		return nil, err
	}
	begin, taken := make(map[message.Queue]message.Offset, len(p.queues)), map[message.Queue]int64{}
	for i := range p.queues {
		at := &p.queues[i].place
		c := committed[at.queue]
		if c == nil || c.Offset < 0 { // Kafka's clients may commit -1 for "none"
			first, err := f.popBegin(at, p)
			if err != nil {
				return nil, err
			}
			c = &queueOffset{Offset: first}
		}
		if !c.Lent {
			taken[at.queue] = c.Offset
		}
		if err := f.placeQueue(ctx, at, p.Group, c); err != nil {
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
	return begin, offsets.place(ctx, p.Group, taken, true)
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
func (f *Front) placeQueue(ctx context.Context, at *place, group string, c *queueOffset) error {
	lent, ok := at.store.LentQueue(group, at.queue)
	switch to := message.Offset(c.Offset); {
	case !ok || to == lent.Settled && (c.Lent || lent.Out == 0):
		return nil
	case !c.Lent:
		return at.store.PlaceLeases(ctx, group, at.queue, rocketcore.Restart, to)
	case to > lent.Settled: // some members still pull
		return at.store.PlaceLeases(ctx, group, at.queue, rocketcore.Advance, to)
	}
	f.commitLent(at, group)
	return nil
}

// popBegin returns the start offset of a group with no committed offset in a queue. It is the same as for a pull,
// except that starting from the end includes the last message (PopMessageProcessor.getInitOffset).
func (f *Front) popBegin(at *place, p *popper) (int64, error) {
	if p.first != nil {
		return p.first(at.queue)
	}
	b, err := at.store.Bounds(at.queue)
	if err != nil {
		return 0, err
	}
	young := groupSettings(f.cluster.Image(), p.Group, at.shard.Name).FromMin && b.Start == 0 && b.Bytes <= f.options().YoungQueueBytes
	if !p.FromEnd || young || image.GroupTopic(at.topic.Name) {
		return int64(b.Start), nil
	}
	return int64(max(b.Stable-1, b.Start)), nil
}

// commitAcknowledged commits the offset below which a group has acknowledged all messages of a queue. It does not wait:
// if the commit is lost in a crash, the queue's next leader repeats it.
func (f *Front) commitLent(at *place, group string) {
	lent, ok := at.store.LentQueue(group, at.queue)
	if !ok {
		return
	}
	if offsets, err := f.offsetsOf(group); err == nil {
		offsets.commitLater(group, rocketcore.CommittedOffset{Queue: at.queue, Offset: lent.Settled, LeaderEpoch: -1, Lent: true})
	}
}

// followsPop reports whether a pull consumer's commit counts as an acknowledgement and must not lower the offset. That
// is the case if other members recently popped from the queue, or if the consumer is pulling their unacknowledged
// messages.
func (f *Front) followsPop(at *place, group string, offset int64) bool {
	lent, ok := at.store.LentQueue(group, at.queue)
	if !ok {
		return false
	}
	to := message.Offset(offset)
	return idleSince(at.store, &lent) < popMemory || lent.Out > 0 && lent.Settled <= to && to <= lent.Next
}

func idleSince(s *rocketcore.Store, lent *rocketcore.LentQueue) time.Duration {
	return time.Duration(s.Now()-lent.Acquired) * time.Millisecond
}

// sweepLeases commits acknowledged offsets that were lost when a leader crashed. It also drops lease state that the
// committed offset makes redundant: that of groups that have since pulled past it, and of groups that have acknowledged
// everything and not popped for a day.
func (f *Front) sweepLent(ctx context.Context) {
	f.pops.forget(f.now())
	img := f.cluster.Image()
	committed := map[string]map[message.Queue]*queueOffset{}
	for s := range img.Shards() {
		store, err := f.storeOf(img, s)
		if err != nil {
			continue
		}
		for _, lent := range store.LentQueues("") {
			at := place{store: store, shard: s, queue: lent.Queue}
			if err := f.sweepQueue(ctx, &at, &lent, committed); err != nil {
				f.log.Warn("failed to reconcile leases with committed offsets; retrying", "group", lent.Group, "reason", err)
				return
			}
		}
	}
}

func (f *Front) sweepQueue(ctx context.Context, at *place, lent *rocketcore.LentQueue, committed map[string]map[message.Queue]*queueOffset) (err error) {
	idle := idleSince(at.store, lent)
	switch {
	case lent.Out == 0 && idle > popRest:
		return at.store.PlaceLeases(ctx, lent.Group, lent.Queue, rocketcore.Forget, 0)
	case lent.Out == 0 || idle < popMemory:
		f.commitLent(at, lent.Group)
		return nil
	}
	offsets, known := committed[lent.Group]
	if !known {
		if offsets, err = f.committedOffsets(ctx, lent.Group); err != nil {
			return err
		}
		committed[lent.Group] = offsets
	}
	if offsets[lent.Queue] == nil { // an operator deleted the offset; the next pop starts over
		if idle > popRest {
			return at.store.PlaceLeases(ctx, lent.Group, lent.Queue, rocketcore.Forget, 0)
		}
		return nil
	}
	g := f.pops.group(popKey{lent.Group, image.UUID(lent.Queue.Topic), at.shard.ID}, f.now())
	if err := g.enter(ctx); err != nil {
		return err
	}
	defer g.leave()
	return f.placePulled(ctx, g, at, lent.Group, offsets[lent.Queue])
}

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

// A group has one committed offset in a queue, however its consumers get messages. While they pop, it is how far they have acknowledged all, and marked
// as such. An offset without the mark is somebody else's: an operator has reset the group, or its consumers have pulled. There they go on.

// pops is what a front knows of consumers that pop.
type pops struct {
	times popTimes

	mu      sync.Mutex
	groups  map[popKey]*popGroup // guarded by mu
	polling map[pollKey]int      // guarded by mu: requests that wait
}

// popKey is a group's part in a topic on a broker.
type popKey struct {
	group string
	topic image.UUID
	shard image.ShardID
}

type popGroup struct {
	turn   chan struct{} // of whoever looks at the offsets and uses what follows; see enter
	looked map[message.Queue]time.Time
	begin  map[message.Queue]message.Offset
	pulled map[message.Queue]pulledQueue
	// pulledOn says that consumers that pull have committed since the offsets were looked at.
	pulledOn atomic.Bool
	touched  time.Time // guarded by the mu of pops
}

const (
	// popLook is how often it is looked whether somebody else has committed offsets of the group.
	popLook = time.Second
	// popMemory is how long a group is remembered that does not pop any more.
	popMemory = time.Minute
	// popRest is after how long it is forgotten what such a group was lent, if its committed offset says the same.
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

// forget forgets groups that don't pop any more.
func (p *pops) forget(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for k, g := range p.groups {
		if now.Sub(g.touched) > popMemory {
			delete(p.groups, k)
		}
	}
}

// enter waits for the turn. Its owner may ask other nodes, so nobody waits for longer than his own request may take.
func (g *popGroup) enter(ctx context.Context) error {
	select {
	case g.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *popGroup) leave() { <-g.turn }

// popFrom finds out where the group begins in each queue of which it was lent nothing yet. Before, it brings what was lent and what was committed into
// line.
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

// looked says whether somebody has looked at all these queues a moment ago, and none was reset since.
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
		f.resets.pending(resetKey{p.Group, at.queue}, c.Offset) // a reset is over when the group has gone there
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

// placeQueue has what the group is lent of a queue follow the committed offset, or the other way round if that is only late.
func (f *Front) placeQueue(ctx context.Context, at *place, group string, c *queueOffset) error {
	lent, ok := at.store.LentQueue(group, at.queue)
	switch to := message.Offset(c.Offset); {
	case !ok || to == lent.Settled && (c.Lent || lent.Out == 0):
		return nil
	case !c.Lent:
		return at.store.PlaceLeases(ctx, group, at.queue, rocketcore.Restart, to)
	case to > lent.Settled: // some still pull
		return at.store.PlaceLeases(ctx, group, at.queue, rocketcore.Advance, to)
	}
	f.commitLent(at, group)
	return nil
}

// popBegin is where a group begins that has committed nothing in a queue: as one that pulls, but with the last message instead of behind it
// (PopMessageProcessor.getInitOffset).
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

// commitLent commits how far a group has acknowledged all of a queue. It does not wait: what is lost with the process is committed by whoever leads
// the queue next.
func (f *Front) commitLent(at *place, group string) {
	lent, ok := at.store.LentQueue(group, at.queue)
	if !ok {
		return
	}
	if offsets, err := f.offsetsOf(group); err == nil {
		offsets.commitLater(group, rocketcore.CommittedOffset{Queue: at.queue, Offset: lent.Settled, LeaderEpoch: -1, Lent: true})
	}
}

// followsPop says that what a consumer commits that pulls counts as acknowledged, and lowers nothing: others of its group have popped messages of the queue
// of late, or it pulls what they have not acknowledged.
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

// sweepLent commits what groups had acknowledged when the process ended that led their queues. It forgets what groups were lent that have pulled all that
// since, or that have acknowledged everything and have not popped for a day: their committed offsets say the same.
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
				f.log.Warn("what a group was lent could not be brought into line with what it has committed; it is tried again", "group", lent.Group, "reason", err)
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
	if offsets[lent.Queue] == nil { // an operator has deleted it; who pops next begins anew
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

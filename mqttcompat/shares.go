package mqttcompat

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
)

// share is the part of a shared subscription on this node. It leases as many messages as its connected members have
// room for, and deals them out in turn.
type share struct {
	front        *Front
	name, filter string
	turn         atomic.Uint32    // selects the next member
	changed      notify.Broadcast // a member has joined, left or settled a message

	// Guarded by Front.mu.
	members map[*subscription]struct{}
	pumps   map[cluster.Queue]*pump
}

// joinShare makes a shared subscription receive messages, from the partitions of a layout. It ignores other
// subscriptions.
func (f *Front) joinShare(sub *subscription, l *layout) {
	if !sub.shared() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	g := f.shares[sub.Filter]
	if g == nil {
		g = &share{
			front: f, name: sub.Filter, filter: sub.filter, members: map[*subscription]struct{}{},
			pumps: map[cluster.Queue]*pump{},
		}
		f.shares[g.name] = g
	}
	sub.share, g.members[sub] = g, struct{}{}
	for _, q := range l.partitions(sub.Topics) {
		if g.pumps[q] == nil {
			p := &pump{share: g, queue: q, topic: l.topicOf(q), wake: notify.NewSignal()}
			p.holder = rand.Uint64() | 1 // never 0
			g.pumps[q] = p
			f.cluster.Go(p.acquire)
			f.cluster.Go(p.settle)
		}
	}
	g.changed.Notify()
}

func (f *Front) leaveShare(sub *subscription) {
	g := sub.share
	if g == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(g.members, sub)
	if len(g.members) == 0 {
		delete(f.shares, g.name)
	}
	g.changed.Notify()
}

// pump leases a share's messages from one partition.
type pump struct {
	*share
	queue  cluster.Queue
	topic  string
	holder uint64
	wake   notify.Signal // of the settling goroutine

	mu          sync.Mutex // guards the fields below
	held        map[message.Offset]int
	outcomes    []rocketcore.Acknowledgement
	interrupted []message.Offset // among the outcomes
	stopped     bool
}

// lease is a message that a member holds.
type lease struct {
	pump   *pump
	offset message.Offset
	member *subscription // nil if no member has taken it
}

type leaseOutcome uint8

const (
	leaseAccepted    leaseOutcome = iota
	leaseReleased                 // the member cannot receive the message
	leaseReturned                 // the message was not sent: the member has left or has no room
	leaseAbandoned                // the member has left, and this is the first message that it did not acknowledge
	leaseInterrupted              // the same for a later message; see cluster.Settlement.Interrupted
)

const (
	maxAcquired = 1024
	// releaseDelay is how long a message that this node's members cannot receive is left to other nodes.
	releaseDelay = time.Second
	// shareRetry is the pause after a failed acquisition, and between checks of a share that cannot receive.
	shareRetry = 250 * time.Millisecond
)

func (l *lease) settle(outcome leaseOutcome) {
	p := l.pump
	item := rocketcore.Acknowledgement{Offset: l.offset, Holder: p.holder, Do: rocketcore.Accept}
	switch outcome {
	case leaseReleased:
		item.Do, item.For = rocketcore.Release, releaseDelay.Milliseconds()
	case leaseReturned:
		item.Do = rocketcore.Return
	case leaseAbandoned, leaseInterrupted:
		item.Do = rocketcore.Release
	}
	p.mu.Lock()
	if outcome == leaseInterrupted {
		p.interrupted = append(p.interrupted, l.offset)
	}
	p.held[l.offset]--
	if p.held[l.offset] == 0 {
		delete(p.held, l.offset)
	}
	p.outcomes = append(p.outcomes, item)
	p.mu.Unlock()
	p.wake.Notify()
	if l.member != nil {
		l.member.leased.Add(-1)
		p.changed.Notify()
	}
}

// readers returns the members that are authorized for the partition, or false if the pump must stop.
func (p *pump) readers() ([]*subscription, bool) {
	f, l := p.front, p.front.layout()
	mapped := l.topicOf(p.queue) != "" && slices.Contains(l.mapping.Topics(p.filter), p.topic)
	f.mu.Lock()
	members := slices.Collect(maps.Keys(p.members))
	if len(members) == 0 || !mapped {
		delete(p.pumps, p.queue)
		f.mu.Unlock()
		return nil, false
	}
	f.mu.Unlock()
	members = slices.DeleteFunc(members, func(m *subscription) bool {
		return !m.session.mayRead(p.topic) || !f.svc.Guard.Allows(&m.session.caller, access.OnGroup(image.Read, m.group))
	})
	slices.SortFunc(members, func(a, b *subscription) int {
		return int(a.session.connection.Number - b.session.connection.Number)
	})
	return members, true
}

// room returns how many more messages of its share a member can take.
func (sub *subscription) room() int {
	s := sub.session
	s.mu.Lock()
	defer s.mu.Unlock()
	return sub.roomLocked()
}

func (sub *subscription) roomLocked() int {
	if s := sub.session; !sub.removed && s.hasRoom(1) {
		return max(s.window-int(sub.leased.Load()), 0)
	}
	return 0
}

func (p *pump) acquire(ctx context.Context) {
	defer func() {
		p.mu.Lock()
		p.stopped = true
		p.mu.Unlock()
		p.wake.Notify()
	}()
	started, recheck := false, true
	for ctx.Err() == nil {
		changed, room := p.changed.Next(), 0
		members, needed := p.readers()
		if !needed {
			return
		}
		for i := 0; i < len(members) && room < maxAcquired; i++ {
			room += members[i].room()
		}
		// The first acquisition commits the start offset, without which a paused group would have no lag.
		paused := started && cluster.Paused(p.front.svc.Image(), p.name)
		recheck = recheck || paused
		if room == 0 || paused {
			access.Sleep(ctx, shareRetry, changed)
			continue
		}
		leased, err := p.front.cluster.Acquire(ctx, &cluster.Acquisition{
			Group: p.name, Queue: p.queue, Holder: p.holder, Records: min(room, maxAcquired), Recheck: recheck,
		})
		if err != nil {
			cluster.Sleep(ctx, shareRetry)
			continue
		}
		started, recheck = true, false
		members, needed = p.readers() // they may have changed during the wait
		p.deal(&leased, members)
		if !needed {
			return
		}
	}
}

// deal gives each message to the next member with room. A member without permission leaves it to the others.
func (p *pump) deal(leased *cluster.Records, members []*subscription) {
	p.mu.Lock()
	if p.held == nil {
		p.held = map[message.Offset]int{}
	}
	for _, offset := range leased.Offsets {
		p.held[offset]++
	}
	p.mu.Unlock()
	for i, offset := range leased.Offsets {
		l, outcome := &lease{pump: p, offset: offset}, leaseReturned
		name, named := p.front.options().Mapping.Name(p.topic, leased.Records[i].Key)
		m := publicationOf(cluster.Position{Queue: p.queue, Offset: offset}, p.topic, name, &leased.Records[i])
		taken, rejections := false, 0
		for n := 0; n < len(members) && named && !taken; n++ {
			var rejected bool
			taken, rejected = members[int(p.turn.Add(1))%len(members)].take(m, l)
			if rejected {
				rejections++
			}
		}
		allRejected := rejections > 0 && rejections == len(members)
		if !named || allRejected {
			outcome = leaseReleased
		}
		if !taken {
			l.settle(outcome)
		}
	}
}

// take queues a leased message for a member. rejected means that the member cannot receive it at all.
func (sub *subscription) take(m *publication, l *lease) (taken, rejected bool) {
	s := sub.session
	s.mu.Lock()
	defer s.mu.Unlock()
	d := &outgoing{publication: m, lease: l}
	d.QoS, d.Retain = min(sub.QoS, m.qos), sub.RetainAsPublished && m.retain
	d.addID(sub)
	rejected = s.checkDelivery(d) != ""
	if rejected || sub.roomLocked() == 0 {
		return false, rejected
	}
	l.member = sub
	sub.leased.Add(1)
	s.enqueue(d)
	return true, false
}

// settle stores the outcomes of leases in batches, and renews the open ones: MQTT 5.0 forbids resending a message on
// the same connection. The lease of an outcome that cannot be stored expires.
func (p *pump) settle(ctx context.Context) {
	renewals := time.NewTicker(cluster.LeaseTime / 3)
	defer renewals.Stop()
	for done := false; !done; {
		renew := false
		select {
		case <-p.wake:
		case <-renewals.C:
			renew = true
		case <-ctx.Done():
			return
		}
		p.mu.Lock()
		items, interrupted := p.outcomes, p.interrupted
		p.outcomes, p.interrupted = nil, nil
		done = p.stopped && len(p.held) == 0
		if renew {
			for offset := range p.held {
				items = append(items, rocketcore.Acknowledgement{
					Offset: offset, Holder: p.holder, Do: rocketcore.Extend, For: cluster.LeaseTime.Milliseconds(),
				})
			}
		}
		p.mu.Unlock()
		deadline := time.Now().Add(cluster.LeaseTime)
		for some := range slices.Chunk(items, 4*maxAcquired) {
			settlement := &cluster.Settlement{Group: p.name, Queue: p.queue, Items: some, Interrupted: interrupted}
			p.store(ctx, settlement, deadline)
		}
	}
}

// store retries a settlement until the deadline, when its leases have expired.
func (p *pump) store(ctx context.Context, s *cluster.Settlement, deadline time.Time) {
	for {
		err := p.front.cluster.Settle(ctx, s)
		if err == nil || !time.Now().Before(deadline) {
			return
		}
		if !cluster.Sleep(ctx, shareRetry) {
			return
		}
	}
}

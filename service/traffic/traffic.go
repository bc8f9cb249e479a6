// Package traffic measures produce and consume rates, for RocketMQ tools and the console.
package traffic

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/route"
)

// Meter tracks produce and consume rates. It samples queue end offsets and committed offsets every ten seconds, so it
// includes Kafka clients.
type Meter struct {
	Sent, Delivered atomic.Int64 // messages of RocketMQ clients
	MQTTIn, MQTTOut atomic.Int64 // messages of MQTT clients

	env   *env.Env
	pulls sync.Map // image.ShardID → *Pulls

	sampling sync.Mutex // serializes sampling, because a stale sample would look like a reset; acquired before mu

	mu     sync.Mutex // guards the rest
	rates  *rates[Flow]
	failed map[Flow]Amount // messages sent back by groups, which have no other per-topic counter
	// Totals of messages written and read at the start of today and of yesterday, or at the first sample, for tools
	// that show daily traffic.
	today, yesterday map[image.ShardID][2]int64
	day              int
}

// Flow identifies a counter: the messages written to a topic (no group) or read from it by a group, summed over the
// shard if there is no topic; or an event on the shard.
type Flow struct {
	Shard image.ShardID
	Topic image.UUID
	Group string
	Event Event
}

// Event is the kind of event that a flow counts, or 0 for messages.
type Event uint8

// Kinds of events.
const (
	PullFound Event = iota + 1
	PullMissed
	DelayStored
	DelayDelivered
	GroupGot // messages and bytes delivered to RocketMQ consumers
	GroupSentBack
	Appended // first of the append latency buckets (rocketcore.AppendBounds)
)

// EveryGroup selects the total for all groups.
const EveryGroup = "*"

// maxFlows limits the sampled flows, which take about 1.5 KiB each.
const maxFlows = 20_000

// New returns a meter and starts sampling.
func New(e *env.Env) *Meter {
	t := &Meter{
		env: e, rates: newRates[Flow](maxFlows), failed: map[Flow]Amount{}, today: map[image.ShardID][2]int64{},
		yesterday: map[image.ShardID][2]int64{},
	}
	e.Go(func(context.Context) { t.Sample() })
	e.Every(SampleInterval, func(context.Context) { t.Sample() })
	return t
}

// CountDelivered counts messages delivered to a group. It excludes reads by tools, so that browsing the console does
// not count as traffic.
func (t *Meter) CountDelivered(at *route.Queue, group string, messages, bytes int) {
	if group != route.ToolsGroup {
		t.Delivered.Add(int64(messages))
	}
	at.Store.Stats().CountDelivery(at.Queue, group, messages, bytes)
}

// CountSentBack counts a group's failure to consume a message of a topic.
func (t *Meter) CountSentBack(shard image.ShardID, topic image.UUID, group string) {
	k := Flow{shard, topic, group, GroupSentBack}
	t.mu.Lock()
	defer t.mu.Unlock()
	if n, known := t.failed[k]; known || len(t.failed) < maxFlows {
		t.failed[k] = Amount{Messages: n.Messages + 1}
	}
}

// Sample reads all counters.
func (t *Meter) Sample() {
	t.sampling.Lock()
	defer t.sampling.Unlock()
	img := t.env.Image()
	now := t.env.Now()
	counters := map[Flow]Amount{}
	add := func(k Flow, by Amount) {
		sum := counters[k]
		counters[k] = Amount{sum.Messages + by.Messages, sum.Bytes + by.Bytes}
	}
	for s := range img.Shards() {
		store, ok := t.env.Store(s.ID)
		if !ok {
			continue
		}
		add(Flow{Shard: s.ID}, Amount{})
		add(Flow{Shard: s.ID, Group: EveryGroup}, Amount{})
		store.Queues().EachSize(func(q rocketcore.Size) {
			by := Amount{q.Records, q.Bytes}
			add(Flow{Shard: s.ID, Topic: image.UUID(q.Queue.Topic)}, by)
			add(Flow{Shard: s.ID}, by)
		})
		t.countEvents(s.ID, store, func(e Event, n int64) {
			counters[Flow{Shard: s.ID, Event: e}] = Amount{Messages: n}
		})
		for d := range store.Stats().Deliveries() {
			if d.Group != "" {
				add(Flow{s.ID, image.UUID(d.Topic), d.Group, GroupGot}, Amount{d.Records, d.Bytes})
			}
		}
		for _, group := range store.Offsets().Groups() {
			for _, p := range store.Offsets().OfGroup(group) {
				owner, by := s.ID, Amount{Messages: int64(p.Offset)}
				if at, ok := route.Locate(img, p.Queue); ok {
					owner = at.Shard.ID
				}
				add(Flow{Shard: owner, Topic: image.UUID(p.Queue.Topic), Group: group}, by)
				add(Flow{Shard: owner, Group: EveryGroup}, by)
			}
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if day := now.YearDay(); day != t.day {
		t.yesterday = t.today
		t.today, t.day = map[image.ShardID][2]int64{}, day
	}
	for s := range img.Shards() {
		if _, known := t.today[s.ID]; !known {
			t.today[s.ID] = [2]int64{
				counters[Flow{Shard: s.ID}].Messages, counters[Flow{Shard: s.ID, Group: EveryGroup}].Messages,
			}
		}
	}
	for k, n := range t.failed {
		if _, ok := img.TopicByID(k.Topic); ok {
			counters[k] = n
		} else {
			delete(t.failed, k)
		}
	}
	t.rates.sample(now.UnixMilli(), counters)
}

// countEvents counts the events on a shard.
func (t *Meter) countEvents(id image.ShardID, store *rocketcore.Store, count func(Event, int64)) {
	pulls := t.PullsOf(id)
	count(PullFound, pulls.found.Load())
	count(PullMissed, pulls.missed.Load())
	in, out := store.Timers().Totals()
	count(DelayStored, in)
	count(DelayDelivered, out)
	for i, n := range store.Stats().AppendTimes().Counts {
		count(Appended+Event(i), n)
	}
}

// Pulls counts the reads of a shard's queues for consumers, since the node started.
type Pulls struct {
	found, missed atomic.Int64
	Longest       atomic.Int64 // ns
}

// PullsOf returns a shard's counters.
func (t *Meter) PullsOf(id image.ShardID) *Pulls {
	if p, ok := t.pulls.Load(id); ok {
		return p.(*Pulls)
	}
	p, _ := t.pulls.LoadOrStore(id, &Pulls{})
	return p.(*Pulls)
}

// Add counts a read.
func (p *Pulls) Add(messages int, took time.Duration) {
	if messages > 0 {
		p.found.Add(1)
	} else {
		p.missed.Add(1)
	}
	for longest := p.Longest.Load(); int64(took) > longest && !p.Longest.CompareAndSwap(longest, int64(took)); {
		longest = p.Longest.Load()
	}
}

// PerSecond returns a flow's average messages per second over the last minute.
func (t *Meter) PerSecond(k Flow) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rates.within(k, 0).PerSecond()
}

// Spans returns a flow's traffic in the last minute, hour and day, or false if there was none.
func (t *Meter) Spans(k Flow) (out [len(windows)]Rate, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range out {
		out[i] = t.rates.within(k, i)
	}
	return out, t.rates.all[k] != nil
}

// Totals returns the numbers of messages written and read: now, at the start of today, and at the start of yesterday.
func (t *Meter) Totals(s image.ShardID) (now, today, yesterday [2]int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now = [2]int64{t.rates.last[Flow{Shard: s}].Messages, t.rates.last[Flow{Shard: s, Group: EveryGroup}].Messages}
	today = t.today[s]
	yesterday = t.yesterday[s]
	if yesterday == [2]int64{} {
		yesterday = today
	}
	return now, today, yesterday
}

// LastMinute returns a flow's count for the last minute.
func (t *Meter) LastMinute(k Flow) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rates.within(k, 0).Messages
}

// Written returns the total ever written to a shard.
func (t *Meter) Written(s image.ShardID) Amount {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rates.last[Flow{Shard: s}]
}

// Recent returns the rate of messages over about the last d.
func (t *Meter) Recent(k Flow, d time.Duration) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rates.recent(k, d).PerSecond()
}

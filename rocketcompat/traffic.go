package rocketcompat

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// traffic tracks produce and consume rates. It samples queue end offsets and committed offsets every ten seconds, so it
// includes Kafka clients.
type traffic struct {
	sent, delivered atomic.Int64 // RocketMQ clients only

	sampling sync.Mutex // serializes sampling, because a stale sample would look like a reset; acquired before mu

	mu     sync.Mutex // guards the rest
	rates  *rates[flow]
	failed map[flow]amount // messages sent back by groups, which have no other per-topic counter
	// Totals of messages written and read at the start of today and of yesterday, or at the first sample, for tools
	// that show daily traffic.
	today, yesterday map[image.ShardID][2]int64
	day              int
}

// flow identifies a counter: the messages written to a topic (no group) or read from it by a group, summed over the
// shard if there is no topic; or an event on the shard.
type flow struct {
	shard image.ShardID
	topic image.UUID
	group string
	event event
}

// event is the kind of event that a flow counts, or 0 for messages.
type event uint8

const (
	pullFound event = iota + 1
	pullMissed
	delayStored
	delayDelivered
	groupGot // messages and bytes delivered to RocketMQ consumers
	groupSentBack
	appended // first of the append latency buckets (rocketcore.AppendBounds)
)

// everyGroup selects the total for all groups.
const everyGroup = "*"

// maxFlows limits the sampled flows, which take about 1.5 KiB each.
const maxFlows = 20_000

func newTraffic() *traffic {
	return &traffic{
		rates: newRates[flow](maxFlows), failed: map[flow]amount{}, today: map[image.ShardID][2]int64{},
		yesterday: map[image.ShardID][2]int64{},
	}
}

// watchTraffic is the goroutine that takes samples.
func (f *Front) watchTraffic() {
	defer f.stopped.Done()
	ticker := time.NewTicker(sampleInterval)
	defer ticker.Stop()
	for {
		f.sampleTraffic()
		select {
		case <-ticker.C:
		case <-f.ctx.Done():
			return
		}
	}
}

func (f *Front) sampleTraffic() {
	f.traffic.sampling.Lock()
	defer f.traffic.sampling.Unlock()
	img, now := f.cluster.Image(), f.now()
	counters := map[flow]amount{}
	add := func(k flow, by amount) {
		sum := counters[k]
		counters[k] = amount{sum.messages + by.messages, sum.bytes + by.bytes}
	}
	for s := range img.Shards() {
		store, ok := f.cluster.Store(s.ID)
		if !ok {
			continue
		}
		add(flow{shard: s.ID}, amount{})
		add(flow{shard: s.ID, group: everyGroup}, amount{})
		store.EachSize(func(q rocketcore.Size) {
			by := amount{q.Records, q.Bytes}
			add(flow{shard: s.ID, topic: image.UUID(q.Queue.Topic)}, by)
			add(flow{shard: s.ID}, by)
		})
		f.countEvents(s.ID, store, func(e event, n int64) {
			counters[flow{shard: s.ID, event: e}] = amount{messages: n}
		})
		for d := range store.Deliveries() {
			if d.Group != "" {
				add(flow{s.ID, image.UUID(d.Topic), d.Group, groupGot}, amount{d.Records, d.Bytes})
			}
		}
		for _, group := range store.Groups() {
			for _, p := range store.GroupOffsets(group) {
				owner, by := s.ID, amount{messages: int64(p.Offset)}
				if t, ok := img.TopicByID(image.UUID(p.Queue.Topic)); ok && int(p.Queue.Number) < len(t.Queues) {
					owner = t.Queues[p.Queue.Number].Shard
				}
				add(flow{shard: owner, topic: image.UUID(p.Queue.Topic), group: group}, by)
				add(flow{shard: owner, group: everyGroup}, by)
			}
		}
	}
	t := f.traffic
	t.mu.Lock()
	defer t.mu.Unlock()
	if day := now.YearDay(); day != t.day {
		t.yesterday = t.today
		t.today, t.day = map[image.ShardID][2]int64{}, day
	}
	for s := range img.Shards() {
		if _, known := t.today[s.ID]; !known {
			t.today[s.ID] = [2]int64{
				counters[flow{shard: s.ID}].messages, counters[flow{shard: s.ID, group: everyGroup}].messages,
			}
		}
	}
	for k, n := range t.failed {
		if _, ok := img.TopicByID(k.topic); ok {
			counters[k] = n
		} else {
			delete(t.failed, k)
		}
	}
	t.rates.sample(now.UnixMilli(), counters)
}

// countSentBack counts a failure under the message's original topic.
func (f *Front) countSentBack(c *failure) {
	k := flow{c.shard.ID, image.UUID(c.origin.queue.Topic), c.group, groupSentBack}
	name, _ := c.message.Property(propertyRetryTopic)
	if first, ok := f.resolve(f.cluster.Image(), name); ok {
		k.topic = first.ID
	}
	t := f.traffic
	t.mu.Lock()
	defer t.mu.Unlock()
	if n, known := t.failed[k]; known || len(t.failed) < maxFlows {
		t.failed[k] = amount{messages: n.messages + 1}
	}
}

// countEvents counts the events on a shard.
func (f *Front) countEvents(id image.ShardID, store *rocketcore.Store, count func(event, int64)) {
	pulls := f.pullsOf(id)
	count(pullFound, pulls.found.Load())
	count(pullMissed, pulls.missed.Load())
	in, out := store.DelayedTotals()
	count(delayStored, in)
	count(delayDelivered, out)
	for i, n := range store.AppendTimes().Counts {
		count(appended+event(i), n)
	}
}

// pulls counts the reads of a shard's queues for consumers, since the node started.
type pulls struct {
	found, missed atomic.Int64
	longest       atomic.Int64 // ns
	cold          coldReads
}

func (f *Front) pullsOf(id image.ShardID) *pulls {
	if p, ok := f.pulls.Load(id); ok {
		return p.(*pulls)
	}
	p, _ := f.pulls.LoadOrStore(id, &pulls{})
	return p.(*pulls)
}

func (p *pulls) add(messages int, took time.Duration) {
	if messages > 0 {
		p.found.Add(1)
	} else {
		p.missed.Add(1)
	}
	for longest := p.longest.Load(); int64(took) > longest && !p.longest.CompareAndSwap(longest, int64(took)); {
		longest = p.longest.Load()
	}
}

// perSecond returns a flow's average messages per second over the last minute.
func (t *traffic) perSecond(k flow) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rates.within(k, 0).perSecond()
}

// spans returns a flow's traffic in the last minute, hour and day, or false if there was none.
func (t *traffic) spans(k flow) (out [len(windows)]rate, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range out {
		out[i] = t.rates.within(k, i)
	}
	return out, t.rates.all[k] != nil
}

// totals returns the numbers of messages written and read: now, at the start of today, and at the start of yesterday.
func (t *traffic) totals(s image.ShardID) (now, today, yesterday [2]int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now = [2]int64{t.rates.last[flow{shard: s}].messages, t.rates.last[flow{shard: s, group: everyGroup}].messages}
	today = t.today[s]
	if yesterday = t.yesterday[s]; yesterday == [2]int64{} {
		yesterday = today
	}
	return now, today, yesterday
}

// lastMinute returns a flow's count for the last minute.
func (t *traffic) lastMinute(k flow) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rates.within(k, 0).messages
}

// written returns the total ever written to a shard.
func (t *traffic) written(s image.ShardID) amount {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rates.last[flow{shard: s}]
}

// recent returns the rate of messages over about the last d.
func (t *traffic) recent(k flow, d time.Duration) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rates.recent(k, d).perSecond()
}

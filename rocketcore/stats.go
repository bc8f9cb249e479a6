package rocketcore

import (
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// Stats counts the appends and deliveries of a replica since the node started. It is not replicated.
type Stats struct {
	machine     *machine
	deliveries  deliveries
	appendTimes appendTimes
}

// Stats returns the replica's append and delivery statistics.
func (s *Store) Stats() *Stats { return s.stats }

// deliveries counts the records sent to consumers since the node started. A front counts them when it responds, so
// internal and repeated reads are not counted.
type deliveries struct {
	counts sync.Map // deliveryKey → *deliveryCounter

	mu    sync.Mutex // held while a counter is added
	size  int
	swept time.Time // last removal of deleted topics
}

// deliveryKey is a topic and, if the protocol provides it, the consuming group.
type deliveryKey struct {
	topic message.TopicID
	group string
}

type deliveryCounter struct{ records, bytes atomic.Int64 }

// maxDeliveries limits the number of counters, because clients choose group names.
const maxDeliveries = 10_000

// sweepInterval is the minimum time between sweeps for deleted topics while the counters are at their limit.
const sweepInterval = time.Minute

// CountDelivery counts records of a queue that were sent to a consumer. group may be "".
func (s *Stats) CountDelivery(q message.Queue, group string, records int, bytes int) {
	to := deliveryKey{q.Topic, group}
	found, ok := s.deliveries.counts.Load(to)
	if !ok {
		found = s.deliveries.add(to, s.localTopics)
	}
	d := found.(*deliveryCounter)
	d.records.Add(int64(records))
	d.bytes.Add(int64(bytes))
}

// add creates a counter, removing those of deleted topics if necessary. At the limit, it returns the counter of the
// zero key.
func (d *deliveries) add(to deliveryKey, holds func() map[message.TopicID]bool) any {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.size >= maxDeliveries && time.Since(d.swept) > sweepInterval {
		d.swept = time.Now()
		kept := holds()
		for known := range d.counts.Range {
			if key := known.(deliveryKey); !kept[key.topic] && key != (deliveryKey{}) {
				d.counts.Delete(key)
				d.size--
			}
		}
	}
	if d.size >= maxDeliveries {
		to = deliveryKey{}
	}
	found, there := d.counts.LoadOrStore(to, &deliveryCounter{})
	if !there {
		d.size++
	}
	return found
}

// localTopics returns the topics that have queues in this shard.
func (s *Stats) localTopics() map[message.TopicID]bool {
	topics := map[message.TopicID]bool{}
	for _, q := range s.machine.QueueKeys() {
		topics[q.Topic] = true
	}
	return topics
}

// Delivery is the amount of a topic sent to one group since the node started.
type Delivery struct {
	Topic   message.TopicID
	Group   string // empty if the protocol does not provide it
	Records int64
	Bytes   int64
}

// Deliveries lists the delivery counters in no particular order.
func (s *Stats) Deliveries() iter.Seq[Delivery] {
	return func(yield func(Delivery) bool) {
		for key, value := range s.deliveries.counts.Range {
			to, d := key.(deliveryKey), value.(*deliveryCounter)
			if !yield(Delivery{to.topic, to.group, d.records.Load(), d.bytes.Load()}) {
				return
			}
		}
	}
}

// pending returns the handle of a proposed append, whose latency is counted.
func (s *Stats) pending(t *raftlog.Ticket, q message.Queue) *Pending {
	p := &Pending{ticket: t, queue: q}
	p.times.Store(&s.appendTimes)
	return p
}

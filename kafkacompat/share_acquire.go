package kafkacompat

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// acquire acquires records for a share group member, waiting until there are some or the deadline passes.
//
// Partitions are tried in order until the limits are reached. A partition error ends the wait, so that the client
// refreshes its metadata. An unknown topic or partition does not, as long as there are other partitions to wait for.
func (x *shareFetch) acquire(ctx context.Context, draining <-chan struct{}) {
	if err := x.try(ctx); err != nil || x.records > 0 || x.failed() || time.Until(x.deadline) <= 0 {
		return
	}
	end := time.NewTimer(time.Until(x.deadline))
	defer end.Stop()
	for over := false; !over && x.records == 0 && !x.failed(); {
		moved := x.front.node.Changed(x.front.node.Image().Version())
		waiter := x.watch()
		select {
		case <-waiter.Ready():
		case <-moved:
		case <-end.C:
			over = true
		case <-draining:
			over = true
		case <-ctx.Done():
			over = true
		}
		waiter.Stop()
		if ctx.Err() != nil || x.try(ctx) != nil {
			return
		}
	}
}

// failed reports whether a partition has an error that must be returned immediately.
func (x *shareFetch) failed() bool {
	missing := 0
	for i := range x.parts {
		switch codeOf(x.parts[i].err) {
		case none:
		case unknownTopicID, unknownTopicOrPartition:
			missing++
		default:
			return true
		}
	}
	return missing == len(x.parts)
}

func (x *shareFetch) watch() *rocketcore.LeaseWaiter {
	waiter := rocketcore.NewLeaseWaiter()
	for i := range x.parts {
		if p := &x.parts[i]; p.err == nil {
			waiter.Watch(p.partition.store, new(x.acquisition(p)))
		}
	}
	return waiter
}

// pendingAcquisition is an acquisition in progress on one partition.
type pendingAcquisition struct {
	part      *sharePartition
	acquiring *rocketcore.PendingAcquisition
	exhausted []rocketcore.ExhaustedRecord
}

// try makes one pass over the partitions. An error means that the fetch must stop.
func (x *shareFetch) try(ctx context.Context) error {
	if err := x.find(ctx); err != nil {
		return err
	}
	x.reserve(ctx)
	defer x.unreserve()
	x.records, x.bytes = 0, 0
	var pending []pendingAcquisition
	holding := false
	for i := range x.parts {
		p := &x.parts[i]
		if p.batches, p.acquired, p.last = p.batches[:0], nil, -1; p.err != nil {
			continue
		}
		if x.records >= x.maxRecords || x.bytes > 0 && x.bytes >= int(x.reserved) {
			break
		}
		a := x.acquisition(p)
		a.Try = holding // waiting for one partition while holding another could deadlock
		acquiring, err := p.partition.store.Acquire(ctx, &a)
		switch {
		case err == nil:
			pending, holding = append(pending, pendingAcquisition{part: p, acquiring: acquiring}), holding ||
				acquiring.Proposed()
		case !errors.Is(err, rocketcore.ErrBusy) && !errors.Is(err, rocketcore.ErrOffsetOutOfRange) && ctx.Err() == nil:
			p.err = err
		}
	}
	x.records = 0
	for i := range pending {
		x.finish(ctx, &pending[i])
	}
	leases := x.front.options().LeaseManager
	for _, l := range pending { // other members can already acquire again
		leases.DeadLetter(ctx, x.key.Group, l.part.queue, l.exhausted)
		if l.acquiring.Proposed() || len(l.exhausted) > 0 {
			leases.CommitAcknowledged(x.key.Group, l.part.queue)
		}
	}
	return ctx.Err()
}

// reserve takes memory for one try from the shared fetch budget. Even without memory, a try returns one batch.
func (x *shareFetch) reserve(ctx context.Context) {
	ctx, cancel := context.WithDeadline(ctx, x.deadline)
	defer cancel()
	x.front.fetchMemory.give(x.reserved) // from an earlier try whose records went to other members
	x.reserved = x.front.fetchMemory.await(ctx, int64(x.maxBytes))
}

// unreserve returns the unused memory.
func (x *shareFetch) unreserve() {
	if left := x.reserved - int64(x.bytes); left > 0 {
		x.front.fetchMemory.give(left)
		x.reserved -= left
	}
}

// find resolves the partitions and the group's start offset in each.
func (x *shareFetch) find(ctx context.Context) error {
	f, img, now := x.front, x.front.node.Image(), x.front.options().Now()
	var queues []message.Queue
	partitions := map[message.Queue]*partition{}
	for i := range x.parts {
		p := &x.parts[i]
		topic, err := x.access.authorizeShareTopic(img, image.UUID(p.queue.Topic))
		if err == nil {
			p.partition, err = f.partitionOf(img, topic, p.queue.Number)
		}
		if err == nil && p.partition.groups != nil {
			err = faultf(unknownTopicOrPartition, "share groups cannot consume internal topic %q", p.partition.name)
		}
		if p.err = err; err == nil {
			queues = append(queues, p.queue)
			partitions[p.queue] = &p.partition
		}
	}
	if len(queues) == 0 {
		return nil
	}
	begin, err := f.options().LeaseManager.LeaseStartOffsets(ctx, x.key.Group, queues,
		func(q message.Queue) (int64, error) { return x.rules.begin(partitions[q], now) })
	for i := range x.parts {
		p := &x.parts[i]
		if p.err == nil {
			p.begin, p.err = begin[p.queue], err
		}
	}
	return ctx.Err()
}

// acquisition builds the request to acquire a partition's records, together with their batches.
func (x *shareFetch) acquisition(p *sharePartition) rocketcore.Acquisition {
	before := x.records
	a := rocketcore.Acquisition{
		Group: x.key.Group, Queue: p.queue, Begin: p.begin, Holder: shareHolder(x.key.Member), For: x.rules.lock,
		Records: x.maxRecords - x.records, Whole: !x.exact,
		MaxDeliveries: x.rules.deliveries, Limit: x.rules.locks, Uncommitted: x.rules.uncommitted, Batches: true,
		Member: x.key.Member,
	}
	only := false
	a.Take = func(
		found *rocketcore.Found, _ *message.Record, _ *message.Attributes, _ message.Offset, deliveries int,
	) rocketcore.Choice {
		// Deliver a record alone on its last attempt, so that a poison record does not drag others into the dead letter
		// topic.
		last := deliveries == x.rules.deliveries-1 && x.rules.deliveries > 2
		if only || last && x.records > before {
			return rocketcore.Full
		}
		if only = last; found.BaseOffset != p.last {
			if x.bytes > 0 && x.bytes+len(found.Batch) > int(x.reserved) {
				return rocketcore.Full
			}
			x.bytes += len(found.Batch)
			p.last = found.BaseOffset
			p.add(found)
		}
		x.records++
		return rocketcore.Take
	}
	return a
}

// add copies a batch and sets its base offset and leader epoch.
func (p *sharePartition) add(found *rocketcore.Found) {
	at := len(p.batches)
	if size := at + len(found.Batch); size > cap(p.batches) {
		if p.memory == nil {
			p.memory = new(memory.Block)
		}
		p.batches = p.memory.Grow(max(size, 2*at), p.batches)[:at]
	}
	p.batches = append(p.batches, found.Batch...)
	batch := message.Batch(p.batches[at:])
	batch.SetBaseOffset(found.BaseOffset)
	batch.SetLeaderEpoch(p.partition.placement.LeaderEpoch(int64(found.Term)))
}

// finish waits for a partition's acquisition and records the acquired offsets.
func (x *shareFetch) finish(ctx context.Context, l *pendingAcquisition) {
	p := l.part
	got, err := l.acquiring.Wait(ctx)
	if err != nil {
		if ctx.Err() == nil {
			p.err = err
		}
		return
	}
	for _, r := range got.Records {
		count := int16(min(r.Count, math.MaxInt16))
		if n := len(p.acquired); n > 0 && p.acquired[n-1].LastOffset == int64(r.Offset)-1 &&
			p.acquired[n-1].DeliveryCount == count {
			p.acquired[n-1].LastOffset++
			continue
		}
		p.acquired = append(p.acquired, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
			FirstOffset: int64(r.Offset), LastOffset: int64(r.Offset), DeliveryCount: count,
		})
	}
	x.records += len(got.Records)
	if len(got.Records) > 0 {
		x.front.read.Add(int64(len(got.Records)))
		p.partition.store.Delivered(p.queue, x.key.Group, len(got.Records), len(p.batches))
	}
	l.exhausted = got.Exhausted
}

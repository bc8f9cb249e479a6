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
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/lease"
	"github.com/duolog/duolog/service/route"
)

var _ lease.Consumer = (*shareFetch)(nil)

// acquire acquires records for a share group member, waiting until there are some or the deadline passes.
//
// Partitions are tried in order until the limits are reached. A partition error ends the wait, so that the client
// refreshes its metadata. An unknown topic or partition does not, as long as there are other partitions to wait for.
func (x *shareFetch) acquire(ctx context.Context, draining <-chan struct{}) {
	leases, fetch := x.front.svc.Leases, &lease.Fetch{Consumer: x, Budget: x.budget}
	if done, err := leases.Try(ctx, fetch); err == nil && !done {
		// The only error is that of ctx, which the caller checks.
		_ = leases.Wait(ctx, fetch, route.Poll{Suspend: time.Until(x.deadline), Draining: draining})
	}
}

// Sources resolves the partitions and the group's start offset in each, and reserves memory for the pass.
func (x *shareFetch) Sources(ctx context.Context) (sources []*lease.Source, _ error) {
	svc := x.front.svc
	img, partitions := svc.Image(), map[*lease.Source]*partition{}
	x.metadata = img.Version()
	x.readable = x.readable[:0]
	x.records = 0
	x.bytes = 0
	x.budget.Settle(0)
	for i := range x.parts {
		p := &x.parts[i]
		p.batches = p.batches[:0]
		p.acquired = nil
		p.last = -1
		switch p.partition, p.err = x.partitionOf(img, image.UUID(p.queue.Topic), p.queue.Number); {
		case p.err != nil:
		case p.partition.groups != nil:
			p.err = faultf(unknownTopicOrPartition, "share groups cannot consume internal topic %q", p.partition.name)
		case !svc.Router.Leads(p.partition.Shard): // the shard has no leader
			p.err = rocketcore.ErrNotLeader
		default:
			p.source.Source, partitions[&p.source] = x.source(&p.partition), &p.partition
			x.readable, sources = append(x.readable, p), append(sources, &p.source)
		}
	}
	first := func(s *lease.Source) (int64, error) { return x.rules.begin(ctx, partitions[s], svc.Now()) }
	if err := svc.Leases.SetStartOffsets(ctx, sources, first); err != nil {
		for _, p := range x.readable {
			p.err = err
		}
		x.readable, sources = nil, nil
	}
	x.reserve(ctx)
	return sources, ctx.Err()
}

// Finish records the acquired offsets, and returns the unused memory.
func (x *shareFetch) Finish() bool {
	x.records = 0
	for _, p := range x.readable {
		if err := p.source.Err; !errors.Is(err, rocketcore.ErrOffsetOutOfRange) {
			p.err = err
		}
		x.finish(p)
	}
	x.unreserve()
	if x.records == 0 {
		x.budget.Settle(0)
	}
	return x.records > 0 || x.failed()
}

// Changed signals a metadata change, which may create or move a partition.
func (x *shareFetch) Changed() <-chan struct{} { return x.front.svc.Changed(x.metadata) }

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

// reserve takes memory for one pass from the shared fetch budget. Even without memory, a pass returns one batch.
func (x *shareFetch) reserve(ctx context.Context) {
	ctx, cancel := context.WithDeadline(ctx, x.deadline)
	defer cancel()
	x.front.fetchMemory.give(x.reserved) // from an earlier pass whose records went to other members
	x.reserved = x.front.fetchMemory.await(ctx, int64(x.maxBytes))
}

// unreserve returns the unused memory.
func (x *shareFetch) unreserve() {
	if left := x.reserved - int64(x.bytes); left > 0 {
		x.front.fetchMemory.give(left)
		x.reserved -= left
	}
}

// Acquisition builds the request to acquire a partition's records, together with their batches.
func (x *shareFetch) Acquisition(i int) (rocketcore.Acquisition, bool) {
	p, before := x.readable[i], x.records
	a := rocketcore.Acquisition{
		Holder: shareHolder(x.key.Member), For: x.rules.lock, Records: x.maxRecords - x.records, Whole: !x.exact,
		MaxDeliveries: x.rules.deliveries, Limit: x.rules.locks, Uncommitted: x.rules.uncommitted, Batches: true,
		Member: x.key.Member,
	}
	only := false
	p.copies = x.access.copies(p.partition.topic)
	a.Take = func(
		found *rocketcore.Found, r *message.Record, _ *message.Attributes, _ message.Offset, deliveries int,
	) rocketcore.Choice {
		if !p.copies.Visible(found, r) {
			return rocketcore.Withhold
		}
		// Deliver a record alone on its last attempt, so that a poison record does not drag others into the dead letter
		// topic.
		last := deliveries == x.rules.deliveries-1 && x.rules.deliveries > 2
		if only || last && x.records > before {
			return rocketcore.Full
		}
		only = last
		if found.BaseOffset != p.last {
			if x.bytes > 0 && x.bytes+len(found.Batch) > int(x.reserved) || !x.budget.Take(len(found.Batch)) {
				return rocketcore.Full
			}
			x.bytes += len(found.Batch)
			p.last = found.BaseOffset
			p.add(found, delivery.KafkaBatch(x.front.svc.Env, found))
		}
		x.records++
		return rocketcore.Take
	}
	return a, x.records < x.maxRecords && (x.bytes == 0 || x.bytes < int(x.reserved))
}

// add copies a batch and sets its base offset and leader epoch.
func (p *sharePartition) add(found *rocketcore.Found, b message.Batch) {
	at := len(p.batches)
	if size := at + len(b); size > cap(p.batches) {
		if p.memory == nil {
			p.memory = new(memory.Block)
		}
		p.batches = p.memory.Grow(max(size, 2*at), p.batches)[:at]
	}
	p.batches = append(p.batches, b...)
	batch := message.Batch(p.batches[at:])
	batch.SetBaseOffset(found.BaseOffset)
	batch.SetLeaderEpoch(p.partition.EpochOf(found))
}

// finish records the offsets acquired in one partition.
func (x *shareFetch) finish(p *sharePartition) {
	got := &p.source.Acquired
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
	if p.copies != nil {
		var err error
		if p.batches, err = keepAcquired(p.batches, p.acquired); err != nil {
			p.err, p.acquired = err, nil
		}
	}
	x.records += len(got.Records)
	if len(got.Records) > 0 {
		x.front.read.Add(int64(len(got.Records)))
		p.partition.store.Stats().CountDelivery(p.queue, x.key.Group, len(got.Records), len(p.batches))
	}
}

// returnAcquired gives back the records of a response that will not be sent. Their deliveries do not count.
func (x *shareFetch) returnAcquired(ctx context.Context) {
	holder := shareHolder(x.key.Member)
	for _, p := range x.readable {
		var items []rocketcore.Acknowledgement
		for _, r := range p.source.Acquired.Records {
			items = append(items, rocketcore.Acknowledgement{Offset: r.Offset, Holder: holder, Do: rocketcore.Return})
		}
		x.giveBack(ctx, &p.partition, items)
	}
}

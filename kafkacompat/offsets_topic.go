package kafkacompat

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/kafkacompat/grouplog"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// offsetsTopic is the topic in which Kafka stores groups, and which monitoring tools read (I-52). Here each shard
// stores its own groups. The topic has one partition per shard, whose records are generated on read (package grouplog).
// It is created by the first FindCoordinator for a group, as in Kafka, or by a Metadata request that names it.
const offsetsTopic = image.OffsetsTopic

// offsetsTopicTimeout limits how long FindCoordinator waits for the topic, which groups do not depend on.
const offsetsTopicTimeout = 3 * time.Second

// ensureOffsetsTopic creates the topic if it is missing and adds a partition for each new shard, even if the client
// disconnects meanwhile. A failure is logged, and the next FindCoordinator retries.
func (f *Front) ensureOffsetsTopic(ctx context.Context) {
	img := f.svc.Image()
	t := route.ResolveKafka(img, offsetsTopic).Topic
	lacking := shardsWithoutOffsets(img)
	ok := t != nil
	if ok && (lacking == 0 || !controller.PerBroker(img)) { // older nodes would not place one partition per shard
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), offsetsTopicTimeout)
	defer cancel()
	var err error
	if ok {
		growth := controller.Growth{Name: offsetsTopic, Queues: int32(len(t.Queues) + lacking)}
		_, err = controller.GrowTopic(ctx, f.svc, growth)
	} else {
		err = topics.CreateOffsetsTopic(ctx, f.svc, int32(max(lacking, 1)), f.defaults())
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded): // an election can take longer than the request may wait
		f.log.Info("creation of the offsets topic is still pending", "topic", offsetsTopic, "err", err)
	case errors.Is(err, controller.ErrTopicExists), ok && errors.Is(err, controller.ErrInvalidQueues):
		// a concurrent request has created or extended the topic
	case err != nil:
		f.log.Warn("failed to create or extend the offsets topic", "topic", offsetsTopic, "err", err)
	}
}

// shardsWithoutOffsets counts the shards on which the offsets topic has no partition.
func shardsWithoutOffsets(img *image.Image) (n int) {
	for s := range img.OpenShards() {
		if len(offsetsQueues(img, s.ID)) == 0 {
			n++
		}
	}
	return n
}

// offsetsQueues returns the offsets topic's partitions on a shard.
func offsetsQueues(img *image.Image, shard image.ShardID) []message.Queue {
	if t := route.ResolveKafka(img, offsetsTopic).Topic; t != nil {
		return route.QueuesOn(t, shard)
	}
	return nil
}

// checkNotInternal rejects changes to the offsets topic.
func checkNotInternal(topic string) error {
	if topic == offsetsTopic {
		return faultf(invalidTopic, "cannot alter or delete internal topic %q", offsetsTopic)
	}
	return nil
}

// checkWritable rejects topics that Kafka clients may not produce to.
func checkWritable(topic *image.Topic) error {
	if topic.Name == offsetsTopic {
		return faultf(invalidTopic, "cannot produce to internal topic %q; use OffsetCommit", offsetsTopic)
	}
	return nil
}

// groupLogs holds the group state of local shard replicas as records of the offsets topic.
type groupLogs struct {
	topicName func(message.TopicID) (string, bool)
	logs      sync.Map // *rocketcore.Store → *grouplog.Log
}

// newGroupLogs returns an empty set, which periodically drops the logs of closed replicas.
func newGroupLogs(svc *service.Service) *groupLogs {
	g := &groupLogs{topicName: svc.Coordinators.TopicName}
	svc.Every(time.Minute, func(context.Context) {
		open := map[any]bool{}
		for s := range svc.Image().Shards() {
			store, _ := svc.Store(s.ID)
			open[store] = true
		}
		for store := range g.logs.Range {
			if !open[store] {
				g.logs.Delete(store)
			}
		}
	})
	return g
}

// attach gives the offsets topic's first partition on a shard that shard's log.
func (g *groupLogs) attach(p *partition) {
	if route.LocalID(p.topic, p.queue) != 0 {
		return
	}
	log, ok := g.logs.Load(p.store)
	if !ok {
		log, _ = g.logs.LoadOrStore(p.store, grouplog.New(p.store.Records(), p.store.Offsets(), g.topicName))
	}
	p.groups = log.(*grouplog.Log)
}

// readGroups is readPartition for the offsets topic. An offset past the end can be valid: the last changes before a
// restart may have been deletions, which leave no records. The reader waits at that offset for the next change.
func (x *fetch) readGroups(ctx context.Context, p *fetchPartition) error {
	log := p.partition.groups
	end, seen := log.End()
	p.start = 0
	p.end = message.Offset(end)
	p.seen = message.Offset(seen)
	if p.from < 0 || int64(p.from) > maxGroupLogOffset(&p.partition) {
		return fmt.Errorf("offset %d of topic %q is outside the range 0 to %d: %w", p.from, offsetsTopic, p.end,
			rocketcore.ErrOffsetOutOfRange)
	}
	p.end = max(p.end, p.from)
	p.stable = p.end
	want, first := x.room(p)
	limit := x.reserve(ctx, want, first)
	if limit == 0 && !first {
		return nil
	}
	records := log.Read(int64(p.from), limit)
	batches := batchesOf(records, p.partition.Shard.Term)
	size := 0
	for i := range batches {
		size += len(batches[i].Batch)
	}
	if size > limit && !first {
		x.unreserve(limit)
		return nil
	}
	p.records, p.bytes = len(records), size
	if x.version < batchesSince {
		p.messageSets = x.messageSet(records, batches)
		size = len(p.messageSets)
	} else {
		p.found = rocketcore.ReadResult{Batches: batches}
		p.stamp(x.front.svc.Env)
	}
	x.bytes += size
	x.unreserve(limit - size)
	return nil
}

// batchesOf builds one batch per run of records with consecutive offsets.
func batchesOf(records []grouplog.Record, term int64) (batches []rocketcore.Found) {
	for len(records) > 0 {
		n := 1
		for n < len(records) && records[n].Offset == records[0].Offset+int64(n) && n < message.MaxOrdinal {
			n++
		}
		run := make([]message.Record, n)
		for i, r := range records[:n] {
			run[i] = message.Record{Timestamp: r.Time, Key: r.Key, Value: r.Value}
		}
		b := rocketcore.Found{
			BaseOffset: message.Offset(records[0].Offset), Count: n, Batch: message.Build(run, message.BuildOptions{}),
		}
		setTerm(&b.Term, term)
		batches, records = append(batches, b), records[n:]
	}
	return batches
}

// setTerm sets a term from an integer, because the term type belongs to a package below rocketcore.
func setTerm[T ~uint64](term *T, number int64) { *term = T(number) }

// messageSet encodes records for consumers that do not support record batches.
func (x *fetch) messageSet(records []grouplog.Record, batches []rocketcore.Found) []byte {
	w := message.NewOldWriter(x.oldFormat())
	for i := range batches {
		_ = w.Begin(batches[i].Batch, batches[i].BaseOffset) // cannot fail: the batch is uncompressed
		for _, r := range records[:batches[i].Count] {
			w.Add(message.Offset(r.Offset), &message.Record{Timestamp: r.Time, Key: r.Key, Value: r.Value})
		}
		w.End()
		records = records[batches[i].Count:]
	}
	return w.Bytes()
}

// offsetInGroups is partition.offsetFor for the offsets topic.
func offsetInGroups(log *grouplog.Log, timestamp int64) (offset, at int64) {
	var found grouplog.Record
	var ok bool
	switch timestamp {
	case latestOffset:
		end, _ := log.End()
		return end, -1
	case earliestOffset, earliestLocal:
		return 0, -1
	case latestTiered, earliestPending:
		return -1, -1
	case maxTimestampOffset:
		found, ok = log.Last()
	default:
		found, ok = log.Since(timestamp)
	}
	if !ok {
		return -1, -1
	}
	return found.Offset, found.Time
}

// maxGroupLogOffset returns an upper bound for all offsets that the partition has ever served.
func maxGroupLogOffset(p *partition) int64 {
	end, _ := p.groups.End()
	return max(end, rocketcore.FirstNumber(p.store.Now()+time.Second.Milliseconds()))
}

package kafkacompat

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kafkacompat/fetchsession"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/filter"
	"github.com/duolog/duolog/service/route"
)

// Fetch, v0-v18: returns committed records of the requested partitions, starting at the requested offsets.
//
// v1 throttle time; v2 message sets of format 1 instead of format 0 (fetch_old.go); v3 a size limit for the whole
// response; v4 record batches, isolation level; v5 log start offset; v7 sessions; v9 current leader epoch; v10 zstd;
// v11 rack; v12 flexible, last fetched epoch; v13 topic ids; v15 replica state as a tag; v16 leader addresses
// (KIP-951); v17, v18 replicas only.
//
// An incremental fetch (KIP-227, package fetchsession) reads all partitions of its session and returns those that
// changed. Partitions are read in request or session order. The first batch is returned whole regardless of the limits,
// so that a client always makes progress; an offset inside a batch returns the whole batch. With less than MinBytes
// available the request waits; see fetch_wait.go. A quota lowers both limits, and a client in debt gets no records.

// fetch is the state of one Fetch request. It comes from the Front.fetches pool and returns there after the response is
// written.
type fetch struct {
	throttled int32 // quota throttle time in ms
	front     *Front
	version   int16
	listener  string
	rack      string // the consumer's rack; "" if not given
	maxBytes  int
	minBytes  int
	deadline  time.Time // response deadline
	waited    time.Duration
	isolation rocketcore.Isolation

	conn         *kafka.Conn
	clientID     string
	lookedUp     bool           // the latest pass has asked the coordinators for the client's groups
	withheld     bool           // the latest pass withheld records because a coordinator is unavailable
	recordFilter *filter.Filter // of the partition being read; nil: no filter
	expression   string         // of recordFilter

	access *accessChecker // authorizes reads; nil: allow all
	budget *access.Budget // the consumer quota
	credit int            // bytes that the quota allowed at the start of the latest pass

	session *fetchsession.Session // nil for a sessionless fetch
	epoch   int32                 // session epoch
	full    bool                  // the response lists all partitions

	parts     []fetchPartition // in read order
	bytes     int              // total size of the batches read
	urgent    bool             // a partition requires an immediate response
	completed bool             // the fetch ran to completion
	reserved  int64            // bytes reserved from Front.fetchMemory
	hints     leaderHints
	notify    notify.Signal // signals partitions with new records
	loaded    notify.Signal // signals a finished download of remote data
	loading   bool          // the latest pass has skipped a partition whose records are being downloaded

	// Buffers for encoding the response. They are reused by the next fetch, as are parts and notify.
	cuts   []cut
	pieces net.Buffers
}

// fetchPartition is one partition of a fetch.
type fetchPartition struct {
	member      *fetchsession.Member // nil without a session
	name        string               // topic name; id is used since version 13
	id          image.UUID
	sessionName string // the topic name that the session recorded for id
	reported    Code   // the error that the session last reported, unless the client has requested the partition again

	partition partition
	copies    *access.Copies // authorizes single records; nil: allow all
	number    int32
	from      message.Offset
	epoch     int32 // the client's current leader epoch; -1 if unknown
	last      int32 // leader epoch of the client's last batch; -1 if not given
	max       int

	err         error
	found       rocketcore.ReadResult
	messageSets []byte         // the batches down-converted to message sets, for versions below 4
	start, end  message.Offset // the queue's bounds; -1 on error
	stable      message.Offset // last stable offset
	diverged    *divergence
	leader      int32 // leader hint for a client that reached the wrong node; -1 if none
	leadEpoch   int32
	preferred   int32 // preferred read replica (fetch_follower.go); -1 for this node

	records, bytes int // totals of found

	omitted bool // omitted from the response

	// State of a waiting fetch.
	watch   rocketcore.Watch
	watched bool           // watch is registered
	seen    message.Offset // records from this offset on are new
	stored  int64          // the queue's size in bytes at the first read
	gained  int64          // bytes appended since the first read
}

// divergence is the epoch and end offset up to which the client's log matches this one (KIP-595).
type divergence struct {
	epoch int32
	end   message.Offset
}

func (f *Front) fetch(r *kafka.Request) kafka.Reply {
	checker := f.accessCheckerFor(r)
	budget := f.budgetOf(r)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		req := r.Body.(*kmsg.FetchRequest)
		r.Body = nil // the fetch copies the fields it needs; the request is larger, and the wait may be long
		x, err := f.newFetch(r, req)
		if err != nil {
			resp := kmsg.NewPtrFetchResponse()
			resp.ErrorCode = codeOf(err)
			return resp, nil
		}
		x.access, x.budget = checker, budget
		if err := x.run(ctx, r.Interrupted()); err != nil {
			x.Release()
			return nil, err
		}
		r.RequestedWait = x.waited
		x.delivered()
		x.completed = true
		return x, nil
	})
}

// delivered records the response's records and bytes in the statistics.
func (x *fetch) delivered() {
	for i := range x.parts {
		p := &x.parts[i]
		if p.records > 0 {
			x.front.read.Add(int64(p.records))
			p.partition.store.Stats().CountDelivery(p.partition.queue, "", p.records, p.bytes)
		}
		x.front.followerReads.count(p)
	}
}

func count(batches []rocketcore.Found) (records, bytes int) {
	for i := range batches {
		records += batches[i].Batch.Count()
		bytes += len(batches[i].Batch)
	}
	return records, bytes
}

// newFetch builds a fetch from a request and updates its session, if any.
func (f *Front) newFetch(r *kafka.Request, req *kmsg.FetchRequest) (*fetch, error) {
	x := f.fetches.Get().(*fetch)
	wait := min(time.Duration(req.MaxWaitMillis)*time.Millisecond, f.options().MaxFetchWait)
	*x = fetch{
		front: f, version: req.Version, listener: r.Conn.Listener(), rack: req.Rack,
		maxBytes: min(int(req.MaxBytes), f.options().MaxFetchBytes), minBytes: int(req.MinBytes),
		deadline: r.Received.Add(wait), isolation: isolationOf(req.IsolationLevel), full: true, parts: x.parts[:0],
		notify: x.notify, loaded: x.loaded, conn: r.Conn, clientID: deref(r.ClientID),
		cuts: x.cuts, pieces: x.pieces,
	}
	if req.Version >= sessionsSince {
		var err error
		if x.session, x.epoch, x.full, err = f.sessions.Open(f.svc.Now(), sessionRequest(req)); err != nil {
			x.Release()
			return nil, err
		}
	}
	if x.session != nil {
		x.takeMembers()
	} else {
		x.takeTopics(req)
	}
	return x, nil
}

// isolationOf converts a request's isolation level.
func isolationOf(level int8) rocketcore.Isolation {
	if level == 1 {
		return rocketcore.ReadCommitted
	}
	return rocketcore.ReadUncommitted
}

// takeTopics copies the requested partitions out of the request.
func (x *fetch) takeTopics(req *kmsg.FetchRequest) {
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			x.parts = append(x.parts, fetchPartition{
				name: t.Topic, id: t.TopicID, number: p.Partition, from: message.Offset(p.FetchOffset),
				epoch: p.CurrentLeaderEpoch, last: p.LastFetchedEpoch, max: int(p.PartitionMaxBytes),
			})
		}
	}
	x.parts = distinctPartitions(x.parts)
}

// pass reads every partition once, discarding the results of an earlier pass.
func (x *fetch) pass(ctx context.Context) {
	x.drop()
	x.budget.Settle(0)
	x.lookedUp = false
	x.withheld = false
	x.loading = false
	x.bytes = 0
	x.urgent = false
	x.credit = x.budget.Available()
	img := x.front.svc.Image()
	x.hints = leaderHints{img: img, listener: x.listener}
	var topic *image.Topic
	var err error
	for i := range x.parts {
		p := &x.parts[i]
		if i == 0 || err != nil || !p.sameTopic(&x.parts[i-1]) {
			topic, err = x.topicOf(img, p)
			err = x.authorizeRead(img, topic, p, err)
		}
		p.reset(err)
		if err == nil {
			p.err = x.readPartition(ctx, img, topic, p)
			x.budget.Settle(x.bytes)
			if p.member != nil && x.version >= 13 {
				p.sessionName = p.partition.name
			}
		}
		if p.err != nil {
			x.fail(p)
		}
	}
	x.urgent = x.urgent || x.onlyMissing()
}

func (p *fetchPartition) sameTopic(other *fetchPartition) bool {
	return p.id == other.id && p.name == other.name
}

// topicOf resolves a partition's topic. If the session has recorded a name for an id that is now unknown, the error is
// UNKNOWN_TOPIC_OR_PARTITION for a deleted topic and INCONSISTENT_TOPIC_ID for a recreated one.
func (x *fetch) topicOf(img *image.Image, p *fetchPartition) (*image.Topic, error) {
	topic, err := x.front.topicOf(img, p.name, p.id, x.version >= 13)
	if err == nil || p.sessionName == "" {
		return topic, err
	}
	now := route.ResolveKafka(img, p.sessionName).Topic
	if now != nil && p.number >= 0 && int(p.number) < len(now.Queues) {
		return nil, faultf(inconsistentTopicID, "topic %q has id %s, not %s", p.sessionName, image.FormatUUID(now.ID),
			image.FormatUUID(p.id))
	}
	return nil, faultf(unknownTopicOrPartition, "partition %d of topic %q was deleted", p.number, p.sessionName)
}

func (p *fetchPartition) reset(err error) {
	p.err = err
	p.messageSets = nil
	p.diverged = nil
	p.records, p.bytes = 0, 0
	p.start = -1
	p.end = -1
	p.stable = -1
	p.leader = -1
	p.leadEpoch = -1
	p.preferred = -1
}

// fail records a partition error and adds a leader hint if the client reached the wrong node or has a stale epoch.
func (x *fetch) fail(p *fetchPartition) {
	x.urgent = x.urgent || !p.missing() && p.isNew()
	if code := readCode(p.err); x.version >= 12 && (code == notLeaderOrFollower || code == fencedLeaderEpoch) {
		p.leader, p.leadEpoch = x.hints.of(&p.partition)
	}
}

// zstdSince is the first Fetch version that supports zstd (KIP-110).
const zstdSince = 10

// readPartition resolves a partition and reads it within the remaining limits.
func (x *fetch) readPartition(
	ctx context.Context, img *image.Image, topic *image.Topic, p *fetchPartition,
) (err error) {
	if p.partition, err = x.readablePartition(img, topic, p.number); err != nil {
		return err
	}
	if err := p.partition.checkEpoch(p.epoch); err != nil {
		return err
	}
	if p.partition.groups != nil {
		return x.readGroups(ctx, p)
	}
	if x.version < zstdSince && x.front.svc.Router.SettingsOf(topic).Compression == message.CodecZstd.String() {
		return faultf(unsupportedCompression,
			"topic %q is stored with zstd compression, which Fetch version %d does not support", p.partition.name,
			x.version)
	}
	if p.partition.followed {
		if wait, err := p.await(); wait || err != nil {
			return err
		}
	}
	if p.diverged, err = p.verifiedDivergence(ctx); err != nil || p.diverged != nil {
		x.urgent = x.urgent || p.diverged != nil
		return err
	}
	if sent, err := x.selectReadReplica(img, p); sent || err != nil {
		x.urgent = x.urgent || sent
		return err
	}
	known, err := x.findFilter(ctx, img, topic.ID, p.partition.name)
	if err != nil {
		return err
	}
	want, first := x.room(p)
	if !known {
		want = 0
		first = false
		x.withheld = true
	}
	limit := x.reserve(ctx, want, first)
	first = first && (limit > 0 || want == 0) // without memory, return only the bounds and no batch
	got, err := x.front.ahead.read(ctx, aheadKey{p.partition.store, p.partition.queue, p.from, x.isolation}, limit,
		first, x.loaded)
	p.start = got.Start
	p.end = got.End
	p.stable = got.Stable
	p.stored = got.Bytes
	if errors.Is(err, rocketcore.ErrLoading) {
		x.loading, err = true, nil
	}
	if err != nil {
		x.unreserve(limit)
		if !errors.Is(err, rocketcore.ErrOffsetOutOfRange) {
			p.start = -1
			p.end = -1
			p.stable = -1
		}
		return err
	}
	if !first && len(got.Batches) == 0 {
		got.Next = p.from // only a read that may exceed its limit proves that there is no batch; see stamp
	}
	p.copies = x.access.copies(topic)
	if (x.recordFilter != nil || p.copies != nil && x.version >= batchesSince) && len(got.Batches) > 0 {
		if got.Batches, err = x.filter(ctx, p, got.Batches); err != nil {
			got.Release()
			x.unreserve(limit)
			return err
		}
	}
	x.admit(&got, p.from)
	p.records, p.bytes = count(got.Batches)
	read := 0
	if x.version < batchesSince {
		read, err = x.convert(ctx, p, got.Batches, limit)
		next := got.Next
		got.Release()
		if read == 0 && err == nil && first && p.bytes > 0 {
			read, err = x.convertNext(ctx, p, next, limit)
		}
	} else {
		p.found = got
		read = p.stamp(x.front.svc.Env)
	}
	x.bytes += read
	x.unreserve(limit - read)
	return err
}

// room returns the bytes that a partition may add to the response, and whether its first batch may exceed them.
func (x *fetch) room(p *fetchPartition) (bytes int, first bool) {
	return max(min(p.max, min(x.maxBytes, x.credit)-x.bytes), 0), x.bytes == 0 && x.credit > 0
}

// stamp converts the batches to the form that consumers receive, with base offset and leader epoch, and returns their
// total size.
func (p *fetchPartition) stamp(e *env.Env) (bytes int) {
	if f := &p.found; len(f.Batches) == 0 && f.Next > p.from {
		// Compaction has removed every batch up to the last readable offset. Consumers advance only by the batches
		// that they receive, so they get an empty one, like the one that Kafka's cleaner retains.
		empty := message.Blank(message.BatchHeaderBytes, 0, -1)
		empty.SetBaseOffset(f.Next - 1)
		empty.SetLeaderEpoch(p.partition.Epoch())
		f.Batches = append(f.Batches, rocketcore.Found{BaseOffset: f.Next - 1, Count: 1, Batch: empty})
		return len(empty)
	}
	for i := range p.found.Batches {
		b := &p.found.Batches[i]
		b.Batch = delivery.KafkaBatch(e, b)
		b.Batch.SetBaseOffset(b.BaseOffset)
		b.Batch.SetLeaderEpoch(p.partition.EpochOf(b))
		bytes += len(b.Batch)
	}
	return bytes
}

// verifiedDivergence compares the client's log with this one, using the last fetched epoch (v12). The newest epoch
// cannot diverge, because only its leader wrote it. A client resets its position on divergence, so this replica first
// runs a barrier to make sure that it is not merely lagging.
func (p *fetchPartition) verifiedDivergence(ctx context.Context) (*divergence, error) {
	if p.last < 0 || p.last == p.partition.Epoch() {
		return nil, nil
	}
	if found, err := p.divergence(ctx); found == nil && err == nil {
		return nil, nil
	}
	if err := p.partition.store.Barrier(ctx); err != nil {
		return nil, err
	}
	return p.divergence(ctx)
}

func (p *fetchPartition) divergence(ctx context.Context) (*divergence, error) {
	if newest := p.partition.newestEpoch(); p.last > newest {
		return nil, faultf(offsetOutOfRange, "last fetched epoch %d is newer than the latest known leader epoch %d",
			p.last, newest)
	}
	epoch, end, err := p.partition.endOfEpoch(ctx, p.last)
	if err != nil || epoch == p.last && end >= p.from {
		return nil, err
	}
	return &divergence{epoch, end}, nil
}

// reserve takes up to want bytes from the memory budget that all fetches share. Only a fetch that has read nothing yet
// waits for memory.
func (x *fetch) reserve(ctx context.Context, want int, wait bool) int {
	if want <= 0 {
		return 0
	}
	granted := x.front.fetchMemory.take(int64(want))
	if granted == 0 && wait {
		ctx, cancel := context.WithDeadline(ctx, x.deadline)
		defer cancel()
		granted = x.front.fetchMemory.await(ctx, int64(want))
	}
	x.reserved += granted
	return int(granted)
}

// unreserve returns memory that a read did not use. A first batch above the limit is not charged: there is only one per
// fetch.
func (x *fetch) unreserve(bytes int) {
	if bytes > 0 {
		x.front.fetchMemory.give(int64(bytes))
		x.reserved -= int64(bytes)
	}
}

// drop releases the read results and their memory.
func (x *fetch) drop() {
	for i := range x.parts {
		x.parts[i].found.Release()
		x.parts[i].found, x.parts[i].messageSets = rocketcore.ReadResult{}, nil
	}
	x.front.fetchMemory.give(x.reserved)
	x.reserved = 0
}

// Release ends the fetch after its response has been written or abandoned.
func (x *fetch) Release() {
	if x.completed {
		x.readAhead()
	}
	x.drop()
	fetches := x.front.fetches
	clear(x.parts)
	clear(x.cuts)
	clear(x.pieces)
	if cap(x.parts) > maxPooledParts || cap(x.cuts) > maxPooledParts {
		x.parts = nil
		x.cuts = nil
		x.pieces = nil
	}
	*x = fetch{parts: x.parts[:0], notify: x.notify, loaded: x.loaded, cuts: x.cuts[:0], pieces: x.pieces[:0]}
	fetches.Put(x)
}

// maxPooledParts limits the slice capacity that a pooled fetch retains.
const maxPooledParts = 4096

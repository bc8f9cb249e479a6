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
)

// Fetch, v0-v18: what is committed in the asked partitions, from the asked offsets on.
//
// v1 throttle time; v2 message sets of format 1, before that of format 0 (fetch_old.go); v3 a limit for the whole answer; v4
// record batches, isolation level; v5 log start offset; v7 sessions; v9 current leader epoch; v10 zstd; v11 rack; v12 flexible, last
// fetched epoch; v13 topic ids; v15 replica state as a tag; v16 addresses of leaders (KIP-951); v17, v18 replicas only.
//
// A fetch of a session (KIP-227, package fetchsession) reads all partitions of the session and is answered with those that
// changed. Partitions are read in the order of the request, or of the session. The first batch found is returned whole
// whatever the limits say, so that a client always gets on; an offset inside of a batch gets that whole batch. Below MinBytes
// the answer waits, see fetch_wait.go.

// fetch is one request being answered. It is taken from Front.fetches and goes back there when its answer has left.
type fetch struct {
	throttled int32 // ms that the client is to wait for, by its quotas
	front     *Front
	version   int16
	listener  string
	rack      string // of the consumer; "" if it does not say
	maxBytes  int
	minBytes  int
	until     time.Time // the answer must leave then
	waited    time.Duration
	isolation rocketcore.Isolation
	wants     Filter // nil: every record

	rights *rights // what the client may read; nil: everything

	session *fetchsession.Session // nil if it has none
	epoch   int32                 // of the session
	full    bool                  // all partitions are answered

	parts    []fetching // in the order in which they are read
	bytes    int        // of the batches found
	urgent   bool       // a partition has something to tell at once
	answered bool       // it has run to its end
	reserved int64      // bytes taken from Front.fetchMemory
	hints    leaderHints
	notify   notify.Signal // partitions with new records

	// What the answer is put together from. It stays when the fetch ends, for the next one, and so do parts and notify.
	cuts   []cut
	pieces net.Buffers
}

// fetching is one partition of a fetch.
type fetching struct {
	member *fetchsession.Member // nil without a session
	name   string               // of the topic, or its id from version 13 on
	id     image.UUID
	known  string // the name of the topic with that id, as the session remembers it
	told   Code   // the error that the session has told, unless the client has asked anew since

	place  partition
	number int32
	from   message.Offset
	epoch  int32 // of the leader, as the client knows it; -1 = not
	last   int32 // leader epoch of the last batch that the client has; -1 = it does not say
	max    int

	err        error
	found      rocketcore.ReadResult
	old        []byte         // the batches as message sets, for versions below 4
	start, end message.Offset // the queue's bounds; -1 with an error
	stable     message.Offset // its last stable offset
	diverged   *divergence
	leader     int32 // for a client that came to the wrong node; -1 = not said
	leadEpoch  int32
	preferred  int32 // node where the client shall read on, see fetch_follower.go; -1 = this one

	records, bytes int // in what was found

	silent bool // the answer leaves it out

	// While the fetch waits.
	watch   rocketcore.Watch
	watched bool           // watch was set
	seen    message.Offset // what lies behind it is new
	stored  int64          // the queue's bytes when it was read first
	gained  int64          // since
}

// divergence says up to where a client's log and ours are one (KIP-595).
type divergence struct {
	epoch int32
	end   message.Offset
}

func (f *Front) fetch(r *kafka.Request) kafka.Reply {
	rights := f.rightsOf(r.Conn)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		req := r.Body.(*kmsg.FetchRequest)
		r.Body = nil // what was asked is copied out of it; it is larger, and the fetch may wait long
		x, err := f.newFetch(r, req)
		if err != nil {
			resp := kmsg.NewPtrFetchResponse()
			resp.ErrorCode = codeOf(err)
			return resp, nil
		}
		x.rights = rights
		if err := x.run(ctx, r.Conn.Draining()); err != nil {
			x.Release()
			return nil, err
		}
		r.Asked = x.waited
		x.delivered()
		x.answered = true
		return x, nil
	})
}

// delivered counts what the answer brings its client.
func (x *fetch) delivered() {
	for i := range x.parts {
		p := &x.parts[i]
		if p.records > 0 {
			x.front.read.Add(int64(p.records))
			p.place.store.Delivered(p.place.queue, "", p.records, p.bytes)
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

// newFetch takes a request in, and brings its session up to date if it has one.
func (f *Front) newFetch(r *kafka.Request, req *kmsg.FetchRequest) (*fetch, error) {
	x := f.fetches.Get().(*fetch)
	wait := min(time.Duration(req.MaxWaitMillis)*time.Millisecond, f.options().MaxFetchWait)
	*x = fetch{
		front: f, version: req.Version, listener: r.Conn.Listener(), rack: req.Rack,
		maxBytes: min(int(req.MaxBytes), f.options().MaxFetchBytes), minBytes: int(req.MinBytes),
		until: r.Received.Add(wait), isolation: isolationOf(req.IsolationLevel), full: true, parts: x.parts[:0], notify: x.notify,
		cuts: x.cuts, pieces: x.pieces,
	}
	if req.Version >= batchesSince { // older clients would never get on where they get nothing
		var err error
		if x.wants, err = f.filterOf(f.node.Image(), r.ClientID); err != nil {
			x.Release()
			return nil, err
		}
	}
	if req.Version >= sessionsSince {
		var err error
		if x.session, x.epoch, x.full, err = f.sessions.Open(f.options().Now(), sessionRequest(req)); err != nil {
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

// isolationOf is what a request's isolation level means.
func isolationOf(level int8) rocketcore.Isolation {
	if level == 1 {
		return rocketcore.ReadCommitted
	}
	return rocketcore.ReadUncommitted
}

// takeTopics copies what was asked out of the request.
func (x *fetch) takeTopics(req *kmsg.FetchRequest) {
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			x.parts = append(x.parts, fetching{
				name: t.Topic, id: t.TopicID, number: p.Partition, from: message.Offset(p.FetchOffset),
				epoch: p.CurrentLeaderEpoch, last: p.LastFetchedEpoch, max: int(p.PartitionMaxBytes),
			})
		}
	}
}

// pass reads every partition once, from the start. What an earlier pass found is dropped.
func (x *fetch) pass(ctx context.Context) {
	x.drop()
	x.bytes, x.urgent = 0, false
	img := x.front.node.Image()
	x.hints = leaderHints{img: img, listener: x.listener}
	var topic *image.Topic
	var err error
	for i := range x.parts {
		p := &x.parts[i]
		if i == 0 || err != nil || !p.sameTopic(&x.parts[i-1]) {
			topic, err = x.topicOf(img, p)
			err = x.mayRead(img, topic, p, err)
		}
		p.reset(err)
		if err == nil {
			if p.member != nil && x.version >= 13 {
				p.known = topic.Name
			}
			p.err = x.readPartition(ctx, img, topic, p)
		}
		if p.err != nil {
			x.fail(p)
		}
	}
	x.urgent = x.urgent || x.onlyMissing()
}

func (p *fetching) sameTopic(other *fetching) bool { return p.id == other.id && p.name == other.name }

// topicOf finds the topic of a partition. A session remembers which name an id had, and an id that it knew gets other codes than one
// that nobody ever knew: UNKNOWN_TOPIC_OR_PARTITION once the topic was deleted, INCONSISTENT_TOPIC_ID once it was made again.
func (x *fetch) topicOf(img *image.Image, p *fetching) (*image.Topic, error) {
	topic, err := x.front.topicOf(img, p.name, p.id, x.version >= 13)
	if err == nil || p.known == "" {
		return topic, err
	}
	if now, ok := img.Topic(p.known); ok && p.number >= 0 && int(p.number) < len(now.Queues) {
		return nil, faultf(inconsistentTopicID, "topic %q has the id %s, not %s any more", p.known, image.FormatUUID(now.ID), image.FormatUUID(p.id))
	}
	return nil, faultf(unknownTopicOrPartition, "partition %d of topic %q was deleted", p.number, p.known)
}

func (p *fetching) reset(err error) {
	p.err, p.old, p.diverged = err, nil, nil
	p.records, p.bytes = 0, 0
	p.start, p.end, p.stable, p.leader, p.leadEpoch, p.preferred = -1, -1, -1, -1, -1, -1
}

// fail notes an error and, for a client that came to the wrong node or knows an old leader, who leads now.
func (x *fetch) fail(p *fetching) {
	x.urgent = x.urgent || !p.missing() && p.isNew()
	if code := readCode(p.err); x.version >= 12 && (code == notLeaderOrFollower || code == fencedLeaderEpoch) {
		p.leader, p.leadEpoch = x.hints.of(&p.place)
	}
}

// zstdSince is the first version of Fetch whose clients know zstd (KIP-110).
const zstdSince = 10

// readPartition finds the partition and reads it within what is left of the limits.
func (x *fetch) readPartition(ctx context.Context, img *image.Image, topic *image.Topic, p *fetching) (err error) {
	if p.place, err = x.place(img, topic, p.number); err != nil {
		return err
	}
	if err := p.place.checkEpoch(p.epoch); err != nil {
		return err
	}
	if p.place.groups != nil {
		return x.readGroups(ctx, p)
	}
	if x.version < zstdSince && topic.Settings(x.front.options().Topics).Compression == message.CodecZstd.String() {
		return faultf(unsupportedCompression, "topic %q is kept in zstd, which Fetch version %d does not know", p.place.name, x.version)
	}
	if p.place.followed {
		if wait, err := p.await(); wait || err != nil {
			return err
		}
	}
	if p.diverged, err = p.verifiedDivergence(ctx); err != nil || p.diverged != nil {
		x.urgent = x.urgent || p.diverged != nil
		return err
	}
	if sent, err := x.nearer(img, p); sent || err != nil {
		x.urgent = x.urgent || sent
		return err
	}
	first := x.bytes == 0
	want := max(min(p.max, x.maxBytes-x.bytes), 0)
	limit := x.reserve(ctx, want, first)
	first = first && (limit > 0 || want == 0) // without memory not even one batch; the bounds are still to be told
	got, err := x.front.ahead.read(ctx, aheadKey{p.place.store, p.place.queue, p.from, x.isolation}, limit, first)
	p.start, p.end, p.stable, p.stored = got.Start, got.End, got.Stable, got.Bytes
	if err != nil {
		x.unreserve(limit)
		if !errors.Is(err, rocketcore.ErrOffsetOutOfRange) {
			p.start, p.end, p.stable = -1, -1, -1
		}
		return err
	}
	if x.wants != nil && len(got.Batches) > 0 {
		if got.Batches, err = x.filter(ctx, p, got.Batches); err != nil {
			got.Release()
			x.unreserve(limit)
			return err
		}
	}
	p.records, p.bytes = count(got.Batches)
	read := 0
	if x.version < batchesSince {
		read, err = x.convert(ctx, p, got.Batches, limit)
		got.Release()
	} else {
		p.found = got
		read = p.stamp()
	}
	x.bytes += read
	x.unreserve(limit - read)
	return err
}

// stamp completes the headers of the batches and returns their bytes.
func (p *fetching) stamp() (bytes int) {
	for i := range p.found.Batches {
		b := &p.found.Batches[i]
		b.Batch.SetBaseOffset(b.BaseOffset)
		b.Batch.SetLeaderEpoch(p.place.home.LeaderEpoch(int64(b.Term)))
		bytes += len(b.Batch)
	}
	return bytes
}

// verifiedDivergence compares the client's log with ours, where it says what it has last (v12). Within the newest epoch there is
// nothing to compare: only its leader wrote it. A client that hears of a difference gives up its place, so this replica makes sure by a
// barrier that it does not just lack what the others have.
func (p *fetching) verifiedDivergence(ctx context.Context) (*divergence, error) {
	if p.last < 0 || p.last == p.place.epoch() {
		return nil, nil
	}
	if found, err := p.divergence(); found == nil && err == nil {
		return nil, nil
	}
	if err := p.place.store.Barrier(ctx); err != nil {
		return nil, err
	}
	return p.divergence()
}

func (p *fetching) divergence() (*divergence, error) {
	if newest := p.place.newestEpoch(); p.last > newest {
		return nil, faultf(offsetOutOfRange, "what the client has last is of leader epoch %d, which is not known here yet; it is %d", p.last, newest)
	}
	epoch, end, err := p.place.endOfEpoch(p.last)
	if err != nil || epoch == p.last && end >= p.from {
		return nil, err
	}
	return &divergence{epoch, end}, nil
}

// reserve takes memory for a read from what all fetches share, at most as much as is asked for. Only a fetch that has
// found nothing yet waits for it.
func (x *fetch) reserve(ctx context.Context, want int, wait bool) int {
	if want <= 0 {
		return 0
	}
	granted := x.front.fetchMemory.take(int64(want))
	if granted == 0 && wait {
		ctx, cancel := context.WithDeadline(ctx, x.until)
		defer cancel()
		granted = x.front.fetchMemory.await(ctx, int64(want))
	}
	x.reserved += granted
	return int(granted)
}

// unreserve gives back what a read did not need. A first batch above the limit is not charged: it is one per fetch.
func (x *fetch) unreserve(bytes int) {
	if bytes > 0 {
		x.front.fetchMemory.give(int64(bytes))
		x.reserved -= int64(bytes)
	}
}

// drop gives the memory of what was read back.
func (x *fetch) drop() {
	for i := range x.parts {
		x.parts[i].found.Release()
		x.parts[i].found, x.parts[i].old = rocketcore.ReadResult{}, nil
	}
	x.front.fetchMemory.give(x.reserved)
	x.reserved = 0
}

// Release ends the fetch: its answer has left, or never will.
func (x *fetch) Release() {
	if x.answered {
		x.readAhead()
	}
	x.drop()
	fetches := x.front.fetches
	clear(x.parts)
	clear(x.cuts)
	clear(x.pieces)
	if cap(x.parts) > keptParts || cap(x.cuts) > keptParts {
		x.parts, x.cuts, x.pieces = nil, nil, nil
	}
	*x = fetch{parts: x.parts[:0], notify: x.notify, cuts: x.cuts[:0], pieces: x.pieces[:0]}
	fetches.Put(x)
}

// keptParts bounds what a fetch that waits for its next use keeps.
const keptParts = 4096

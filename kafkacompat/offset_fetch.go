package kafkacompat

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	groupoffsets "github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/route"
)

// OffsetFetch, v0-v10: a group's committed offsets, from consumers of either protocol.
//
// v2 all topics (null), a top-level error; v5 leader epochs; v6 flexible; v7 UNSTABLE_OFFSET_COMMIT for a partition
// with a pending transactional offset (KIP-447); v8 batched groups (KIP-709); v9 member id and epoch of consumer groups
// (KIP-848); v10 topic ids. v1, v3 and v4 change nothing here. Version 0, which Kafka served from ZooKeeper, reports a
// missing offset as UNKNOWN_TOPIC_OR_PARTITION.
//
// Every response includes all commits submitted before the request, acknowledged or not, as Kafka does for requests
// that require stable offsets.
//
// A partition that was added after the group began to consume its topic has an offset before the first commit: its
// start offset.
//
// Tools compute lag from a list of all offsets, so such a list raises offsets whose records were deleted to the start
// offset. Consumers name their partitions and get the committed offset, so that their reset policy applies.

func (f *Front) offsetFetch(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.OffsetFetchRequest)
	groups := req.Groups
	if req.Version < 8 {
		groups = []kmsg.OffsetFetchRequestGroup{requestGroup(req)}
	}
	x := offsetLookup{front: f, version: req.Version, stable: req.RequireStable, barriers: map[*group.Host]error{}}
	hosts, errs := make([]*group.Host, len(groups)), make([]error, len(groups))
	for i := range groups {
		hosts[i], errs[i] = f.svc.Coordinators.GroupHost(groups[i].Group)
	}
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		resp := kmsg.NewPtrOffsetFetchResponse()
		x.img = f.svc.Image()
		resp.Groups = make([]kmsg.OffsetFetchResponseGroup, len(groups))
		for i := range groups {
			if errs[i] == nil {
				errs[i] = x.barrier(ctx, hosts[i])
			}
			if errs[i] == nil && req.Version >= 9 {
				errs[i] = hosts[i].CheckFetch(groups[i].Group, deref(groups[i].MemberID), groups[i].MemberEpoch)
			}
			resp.Groups[i] = x.group(ctx, hosts[i], errs[i], &groups[i])
		}
		query := lagQueryOf(req)
		if query.Describe {
			x.addReport(ctx, &resp.Groups[0])
		}
		if query.Lag {
			x.addLag(ctx, resp)
		} else {
			x.passDeleted(ctx, groups, resp)
		}
		if req.Version < 8 {
			resp = oneGroup(req, resp.Groups[0])
		}
		return resp, ctx.Err()
	})
}

// requestGroup converts a request below version 8 to the batched form.
func requestGroup(req *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	g := kmsg.OffsetFetchRequestGroup{Group: req.Group}
	if req.Topics != nil || req.Version < 2 {
		g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(req.Topics)) // non-nil, because null means all topics
	}
	for i, t := range req.Topics {
		g.Topics[i] = kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions}
	}
	return g
}

// oneGroup converts a response to the form of versions below 8. Below version 2, each partition carries the error.
func oneGroup(req *kmsg.OffsetFetchRequest, g kmsg.OffsetFetchResponseGroup) *kmsg.OffsetFetchResponse {
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.ErrorCode = g.ErrorCode
	if req.Version < 2 && g.ErrorCode != none {
		for _, t := range req.Topics {
			topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
			for _, n := range t.Partitions {
				topic.Partitions = append(topic.Partitions, noOffset(n, g.ErrorCode))
			}
			g.Topics = append(g.Topics, topic)
		}
	}
	for _, t := range g.Topics {
		topic := kmsg.OffsetFetchResponseTopic{
			Topic: t.Topic, Partitions: make([]kmsg.OffsetFetchResponseTopicPartition, len(t.Partitions)),
		}
		for i, p := range t.Partitions {
			topic.Partitions[i] = kmsg.OffsetFetchResponseTopicPartition(p)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// offsetLookup is the state of one offset fetch request.
type offsetLookup struct {
	front    *Front
	img      *image.Image
	version  int16
	stable   bool                  // reject offsets with a pending transactional commit
	barriers map[*group.Host]error // barrier result per coordinator
	pending  map[string]map[message.Queue]bool
	// added has the entries for the current group's added partitions, which still need their start offsets.
	added     []addedEntry
	refreshed bool // the request has waited for current metadata
}

// unstable returns a group's partitions with a pending transactional commit. It collects them once per request, which
// can repeat the group.
func (x *offsetLookup) unstable(host *group.Host, name string) (queues map[message.Queue]bool, err error) {
	queues = x.pending[name]
	if queues != nil {
		return queues, nil
	}
	if queues, err = host.Unstable(name); queues != nil {
		if x.pending == nil {
			x.pending = map[string]map[message.Queue]bool{}
		}
		x.pending[name] = queues
	}
	return queues, err
}

// barrier waits until a coordinator's offsets are current, once for all groups of the request.
func (x *offsetLookup) barrier(ctx context.Context, host *group.Host) error {
	err, ok := x.barriers[host]
	if !ok {
		ctx, cancel := context.WithTimeout(ctx, x.front.options().RequestTimeout)
		err = host.Barrier(ctx)
		cancel()
		x.barriers[host] = err
	}
	return err
}

func (x *offsetLookup) group(
	ctx context.Context, host *group.Host, err error, requested *kmsg.OffsetFetchRequestGroup,
) kmsg.OffsetFetchResponseGroup {
	out := kmsg.NewOffsetFetchResponseGroup()
	out.Group, out.ErrorCode = requested.Group, coordinatorCode(err)
	var unstable map[message.Queue]bool
	if err == nil && x.stable {
		unstable, err = x.unstable(host, requested.Group) // must precede reading the offsets
		out.ErrorCode = coordinatorCode(err)
	}
	switch {
	case err != nil:
	case requested.Topics == nil:
		out.Topics = allOffsets(x.img, x.front.svc.Coordinators.Positions(x.img, host, requested.Group), unstable)
	default:
		out.Topics = make([]kmsg.OffsetFetchResponseGroupTopic, len(requested.Topics))
		for i := range requested.Topics {
			x.topic(ctx, &out.Topics[i], host, requested.Group, &requested.Topics[i], unstable)
		}
		if !x.startAdded(ctx) {
			out.Topics, out.ErrorCode = nil, coordinatorLoading // clients retry, and apply no reset policy meanwhile
		}
	}
	if now, _ := x.front.svc.Coordinators.GroupHost(requested.Group); err == nil && now != host {
		out.Topics, out.ErrorCode = nil, notCoordinator // a move may have deleted the offsets since the barrier
	}
	return out
}

// topic looks up the partitions of one topic. An unknown topic has no offsets; that is an error only if it was
// requested by id.
func (x *offsetLookup) topic(
	ctx context.Context, out *kmsg.OffsetFetchResponseGroupTopic, host *group.Host, name string,
	requested *kmsg.OffsetFetchRequestGroupTopic, unstable map[message.Queue]bool,
) {
	out.Topic, out.TopicID = requested.Topic, requested.TopicID
	out.Partitions = make([]kmsg.OffsetFetchResponseGroupTopicPartition, len(requested.Partitions))
	topic, err := x.front.topicOf(x.img, requested.Topic, requested.TopicID, x.version >= 10)
	absent := none
	switch {
	case x.version == 0:
		absent = unknownTopicOrPartition
	case err != nil && x.version >= 10:
		absent = codeOf(err)
	}
	if err == nil {
		if called, _ := kafkaTopic(x.img, topic.ID); host.Subscribes(name, cmp.Or(requested.Topic, called)) {
			x.front.svc.Offsets.NoteConsumer(ctx, name, topic.ID)
		}
	}
	for i, number := range requested.Partitions {
		out.Partitions[i] = noOffset(number, absent)
		if err != nil {
			continue
		}
		q := message.Queue{Topic: topic.ID, Number: number}
		if unstable[q] {
			out.Partitions[i] = noOffset(number, unstableOffsetCommit)
			continue
		}
		switch p, ok := x.front.svc.Coordinators.Position(host, name, q); {
		case ok && groupoffsets.IsAdded(p.Offset, p.Metadata):
			x.added = append(x.added, addedEntry{q, &out.Partitions[i]})
		case ok:
			out.Partitions[i] = offsetOf(p)
		}
	}
}

// addedEntry is the response for a partition that is new to a group. The partition may not exist.
type addedEntry struct {
	queue message.Queue
	out   *kmsg.OffsetFetchResponseGroupTopicPartition
}

// startAdded gives the added partitions their start offsets, and reports whether it could. A consumer that got an
// offset below the start would apply its reset policy.
func (x *offsetLookup) startAdded(ctx context.Context) bool {
	svc, entries := x.front.svc, x.added
	x.added = nil
	if len(entries) == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, x.front.options().RequestTimeout)
	defer cancel()
	unknown := func(e addedEntry) bool {
		_, ok := route.Locate(svc.Image(), e.queue)
		return !ok
	}
	if !x.refreshed && slices.ContainsFunc(entries, unknown) { // another node may have told the client of the partition
		if svc.Barrier(ctx) != nil {
			return false
		}
		x.refreshed = true
	}
	entries = slices.DeleteFunc(entries, unknown)
	queues := make([]message.Queue, len(entries))
	for i, e := range entries {
		queues[i] = e.queue
	}
	bounds, err := svc.Offsets.Bounds(ctx, queues)
	if err != nil && controller.Baselines(svc.Image()) { // otherwise the nodes may be too old to answer, and 0 must do
		return false
	}
	for _, e := range entries {
		*e.out = offsetOf(group.Progress{Queue: e.queue, Offset: bounds[e.queue].Start, LeaderEpoch: -1})
	}
	return true
}

// boundsWait limits how long a list of offsets waits for the start offsets of other shards.
const boundsWait = time.Second

// passDeleted raises the offsets in lists of all offsets to the start offsets of their partitions. If a shard does not
// respond, the lists keep the committed offsets.
func (x *offsetLookup) passDeleted(
	ctx context.Context, requested []kmsg.OffsetFetchRequestGroup, resp *kmsg.OffsetFetchResponse,
) {
	listed := map[message.Queue][]*kmsg.OffsetFetchResponseGroupTopicPartition{}
	for i, g := range resp.Groups {
		if requested[i].Topics != nil {
			continue
		}
		for _, t := range g.Topics {
			for j, p := range t.Partitions {
				q := message.Queue{Topic: t.TopicID, Number: p.Partition}
				if _, exists := route.Locate(x.img, q); exists && p.Offset >= 0 {
					listed[q] = append(listed[q], &t.Partitions[j])
				}
			}
		}
	}
	if len(listed) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, boundsWait)
	defer cancel()
	bounds, err := x.front.svc.Offsets.Bounds(ctx, slices.Collect(maps.Keys(listed)))
	if err != nil {
		return
	}
	for q, entries := range listed {
		start := int64(bounds[q].Start)
		for _, p := range entries {
			if p.Offset < start {
				p.Offset = start
				p.LeaderEpoch = -1
			}
		}
	}
}

func noOffset(partition int32, code Code) kmsg.OffsetFetchResponseGroupTopicPartition {
	return kmsg.OffsetFetchResponseGroupTopicPartition{
		Partition: partition, Offset: -1, LeaderEpoch: -1, Metadata: new(string), ErrorCode: code,
	}
}

func offsetOf(p group.Progress) kmsg.OffsetFetchResponseGroupTopicPartition {
	if groupoffsets.IsAdded(p.Offset, p.Metadata) {
		p.Metadata = "" // clients parse the metadata as their own
	}
	return kmsg.OffsetFetchResponseGroupTopicPartition{
		Partition: p.Queue.Number, Offset: int64(p.Offset), LeaderEpoch: p.LeaderEpoch, Metadata: &p.Metadata,
	}
}

// allOffsets lists a group's offsets by topic, omitting topics that are deleted or have no Kafka name.
func allOffsets(
	img *image.Image, progress []group.Progress, unstable map[message.Queue]bool,
) []kmsg.OffsetFetchResponseGroupTopic {
	topics := []kmsg.OffsetFetchResponseGroupTopic{}
	for i := range progress {
		id := progress[i].Queue.Topic
		name, known := kafkaTopic(img, id)
		if !known {
			continue
		}
		if i == 0 || id != progress[i-1].Queue.Topic {
			topics = append(topics, kmsg.OffsetFetchResponseGroupTopic{Topic: name, TopicID: id})
		}
		last := &topics[len(topics)-1]
		out := offsetOf(progress[i])
		if unstable[progress[i].Queue] {
			out = noOffset(out.Partition, unstableOffsetCommit)
		}
		last.Partitions = append(last.Partitions, out)
	}
	return topics
}

// kafkaTopic returns a topic's Kafka name.
func kafkaTopic(img *image.Image, id message.TopicID) (string, bool) {
	name := route.ResolveID(img, image.UUID(id)).Name
	return name, name != ""
}

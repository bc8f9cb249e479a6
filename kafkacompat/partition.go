package kafkacompat

import (
	"context"
	"errors"

	"github.com/duolog/duolog/kafkacompat/grouplog"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// partition is a resolved partition with its shard and store. This node normally leads it.
type partition struct {
	route.Partition
	topic *image.Topic
	name  string // the topic's Kafka name
	queue message.Queue
	store *rocketcore.Store

	groups *grouplog.Log // set only for __consumer_offsets

	followed bool // this node serves fetches as a follower; see fetch_follower.go
}

// located returns the partition in the service layer's terms.
func (p *partition) located() route.Queue {
	return route.Queue{Topic: p.topic, Shard: p.Shard, Store: p.store, Queue: p.queue}
}

// newestEpoch returns Epoch, or a newer epoch that the local replica has learned before the metadata.
func (p *partition) newestEpoch() int32 {
	_, term := p.store.Log().Leader()
	return max(p.Epoch(), p.EpochAt(int64(term)))
}

// maxRequestPartitions limits the partitions in one request, because a response is dozens of times larger than its
// request and costs even more work.
const maxRequestPartitions = 100_000

// tooManyPartitions returns an error if a request has too many partitions. The caller closes the connection.
func tooManyPartitions[T any](topics []T, partitions func(*T) int) error {
	n := 0
	for i := range topics {
		n += partitions(&topics[i])
	}
	return checkCount(n, maxRequestPartitions, "partitions")
}

// topicNamed finds a topic by its Kafka name: its own name or, for RocketMQ's %RETRY% and %DLQ% topics, its alias.
func (f *Front) topicNamed(img *image.Image, name string) (*image.Topic, error) {
	return f.topicFor(nil, img, name)
}

// topicFor is topicNamed for a known caller, whose error can suggest a similar name when authorization is enabled.
func (f *Front) topicFor(c *route.Caller, img *image.Image, name string) (*image.Topic, error) {
	if t := route.ResolveKafka(img, name).Topic; t != nil {
		return t, nil
	}
	err := f.svc.Router.UnknownTopic(c, img, name)
	if f.options().NoAutoCreate {
		return nil, autoCreateDisabledError{err}
	}
	return nil, err
}

// topicToDescribe is topicFor with a distinct error for a name that no topic can have.
func (f *Front) topicToDescribe(c *route.Caller, img *image.Image, name string) (*image.Topic, error) {
	topic, err := f.topicFor(c, img, name)
	if err == nil {
		return topic, nil
	}
	if invalid := controller.CheckTopicName(name, image.ByKafka, false); errors.Is(invalid,
		controller.ErrInvalidTopicName) {
		return nil, invalid
	}
	return nil, err
}

// autoCreateDisabledError annotates an unknown topic error when auto-creation is disabled.
type autoCreateDisabledError struct{ error }

func (n autoCreateDisabledError) Error() string {
	return n.error.Error() + "; auto-create is off (auto.create.topics.enable)"
}

func (n autoCreateDisabledError) Unwrap() error { return n.error }

// topicWithID finds a topic by id.
func topicWithID(img *image.Image, id image.UUID) (*image.Topic, error) {
	if t := route.ResolveID(img, id).Topic; t != nil {
		return t, nil
	}
	return nil, faultf(unknownTopicID, "unknown topic id %s", image.FormatUUID(id))
}

// topicOf finds a topic by name or by id, depending on the request version.
func (f *Front) topicOf(img *image.Image, name string, id image.UUID, byID bool) (*image.Topic, error) {
	if byID {
		return topicWithID(img, id)
	}
	return f.topicNamed(img, name)
}

// partitionOf finds a partition that this node leads.
//
// The error is UNKNOWN_TOPIC_OR_PARTITION or NOT_LEADER_OR_FOLLOWER. With the latter, the partition is still filled in
// as far as it is known, so that the response can name the leader.
func (f *Front) partitionOf(img *image.Image, topic *image.Topic, number int32) (partition, error) {
	name, _ := topic.KafkaName()
	p := partition{topic: topic, name: name, queue: message.Queue{Topic: topic.ID, Number: number}}
	var ok bool
	if p.Partition, ok = route.PartitionOf(img, topic, number); !ok {
		return p, noPartition(topic, number, notLeaderOrFollower)
	}
	shard := p.Shard
	if shard.Leader != f.svc.ID() && shard.Leader != image.NoNode {
		return p, faultf(notLeaderOrFollower, "partition %d of %q is led by node %d; refresh metadata (epoch %d)",
			number, name, shard.Leader, p.Epoch())
	}
	if p.store, ok = f.svc.Store(shard.ID); !ok {
		return p, faultf(notLeaderOrFollower, "partition %d of %q is not open on this node", number, name)
	}
	if topic.Internal && topic.Name == offsetsTopic {
		f.groupLogs.attach(&p)
	}
	return p, nil
}

func hasPartition(topic *image.Topic, number int32) bool {
	return number >= 0 && int(number) < len(topic.Queues)
}

// partitionCode returns the error code for a partition that does not exist. err is that of the topic's lookup.
func partitionCode(topic *image.Topic, err error, number int32) Code {
	if err == nil && !hasPartition(topic, number) {
		return unknownTopicOrPartition
	}
	return codeOf(err)
}

// noPartition returns the error for a partition that cannot be located. noShard is its code if the partition exists.
func noPartition(topic *image.Topic, number int32, noShard Code) error {
	name, _ := topic.KafkaName()
	if !hasPartition(topic, number) {
		return faultf(unknownTopicOrPartition, "topic %q has %d partitions, partition %d does not exist", name,
			len(topic.Queues), number)
	}
	return faultf(noShard, "partition %d of %q has no shard", number, name)
}

// checkEpoch validates the client's current leader epoch (KIP-320); -1 means that the client has none.
func (p *partition) checkEpoch(known int32) error {
	switch current := p.Epoch(); {
	case known < 0 || known == current:
		return nil
	case known < current:
		return faultf(fencedLeaderEpoch, "leader epoch %d is older than the current epoch %d", known, current)
	default:
		return faultf(unknownLeaderEpoch, "leader epoch %d is newer than the current epoch %d", known, current)
	}
}

// endOfEpoch returns the greatest leader epoch at or below the given one that has records, and its end offset. If the
// retained log starts later, the epoch ends at the log start offset, as in Kafka (LeaderEpochFileCache.endOffsetFor).
// The same holds for an epoch of a deleted topic with the same name: its consumers continue at the start of the new
// topic. The epochs of a mirrored partition begin with those of its source.
func (p *partition) endOfEpoch(ctx context.Context, epoch int32) (int32, message.Offset, error) {
	copied, mirrored := p.store.Search().MirroredEpoch(p.queue, epoch)
	if mirrored && (copied.Epoch == epoch || copied.End < copied.Until) {
		return copied.Epoch, copied.End, nil
	}
	own, end, err := p.endOfOwnEpoch(ctx, epoch)
	if mirrored {
		return max(own, copied.Epoch), max(end, copied.Until), err
	}
	return own, end, err
}

func (p *partition) endOfOwnEpoch(ctx context.Context, epoch int32) (int32, message.Offset, error) {
	bounds, err := p.store.Bounds(p.queue)
	if requested, ok := p.TermOf(epoch); ok && err == nil {
		// The shard has terms from before the partition's first record, which are not epochs of the partition.
		term, end, ok, err := atTerm(ctx, p.store.Search().OffsetAtTerm, p.queue, requested)
		if err != nil || ok && end > bounds.Start {
			return p.EpochAt(term), end, err
		}
	}
	return epoch, bounds.Start, err
}

// atTerm calls Search.OffsetAtTerm with integers, because the term type belongs to a package below rocketcore.
func atTerm[T ~uint64](
	ctx context.Context, find func(context.Context, message.Queue, T) (T, message.Offset, bool, error),
	q message.Queue, term int64,
) (int64, message.Offset, bool, error) {
	known, end, ok, err := find(ctx, q, T(term))
	return int64(known), end, ok, err
}

// endpoint returns a node's address on the client's listener, or false if the node is not reachable there.
func endpoint(img *image.Image, node image.NodeID, listener string) (image.Listener, bool) {
	n, ok := img.Node(node)
	if !ok || n.Fenced {
		return image.Listener{}, false
	}
	return n.Listener(listener)
}

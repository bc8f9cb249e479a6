package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
)

// Topic describes a topic.
type Topic struct {
	Name       string      `json:"name"`
	ID         string      `json:"id"`
	Internal   bool        `json:"internal"`
	Partitions []Partition `json:"partitions"`
	// Lacks is the error that prevented the offsets of some partitions from being listed.
	Lacks string `json:"lacks,omitempty"`
}

// Partition describes a partition. The offsets Start and End are -1 if they are unknown or were not requested.
type Partition struct {
	Number      int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas"`
	InSync      []int32 `json:"inSync"`
	Start       int64   `json:"start"`
	End         int64   `json:"end"`
	Bytes       int64   `json:"bytes,omitempty"` // on the leader
	// Compaction is the compaction progress on the leader, or nil if the topic is not compacted.
	Compaction *kafka.Compaction `json:"compaction,omitempty"`
	// Tiers is the local and remote extent, or nil without tiered storage. Bytes covers both tiers.
	Tiers *kafka.Tiers `json:"tiers,omitempty"`

	// movingWithMajority is set while the partition is reassigned and a majority of its previous replicas is available.
	movingWithMajority bool
	sized              bool // the leader has reported Bytes
}

// Writable reports whether enough replicas are in sync to acknowledge writes.
func (p *Partition) Writable() bool {
	return len(p.InSync) > len(p.Replicas)/2 || p.movingWithMajority
}

// Size returns the topic's bytes on its leaders, or -1 if a leader has not reported them.
func (t *Topic) Size() (bytes int64) {
	for i := range t.Partitions {
		if !t.Partitions[i].sized {
			return -1
		}
		bytes += t.Partitions[i].Bytes
	}
	return bytes
}

// NewTopic specifies a topic to create.
type NewTopic struct {
	Name       string
	Partitions int32 // 0: the broker's default
	Configs    map[string]string
}

// CreateTopic creates a topic. If it already exists, the error wraps kerr.TopicAlreadyExists.
func (c *Client) CreateTopic(ctx context.Context, t NewTopic) error {
	configs := map[string]*string{}
	for name, value := range t.Configs {
		configs[name] = &value
	}
	response, err := c.admin.CreateTopic(ctx, cmp.Or(t.Partitions, -1), -1, configs, t.Name)
	return responseError(err, response.ErrMessage)
}

// GrowTopic increases a topic's partition count to partitions.
func (c *Client) GrowTopic(ctx context.Context, name string, partitions int32) error {
	responses, err := c.admin.UpdatePartitions(ctx, int(partitions), name)
	if err != nil {
		return err
	}
	return responseError(responses[name].Err, responses[name].ErrMessage)
}

// ChangeTopic changes configs, grows the topic unless partitions is 0, and describes it. Configs are changed first
// because they may be rejected, and added partitions cannot be removed.
func (c *Client) ChangeTopic(
	ctx context.Context, name string, partitions int32, changes []ConfigChange,
) (Topic, error) {
	if len(changes) > 0 {
		if err := c.AlterTopic(ctx, name, changes...); err != nil {
			return Topic{}, err
		}
	}
	if partitions != 0 {
		if err := c.GrowTopic(ctx, name, partitions); err != nil {
			return Topic{}, err
		}
	}
	return c.Describe(ctx, name)
}

// DeleteTopic deletes a topic and its records.
func (c *Client) DeleteTopic(ctx context.Context, name string) error {
	response, err := c.admin.DeleteTopic(ctx, name)
	return responseError(err, response.ErrMessage)
}

// Topics returns all topics sorted by name, without offsets.
func (c *Client) Topics(ctx context.Context) ([]Topic, error) {
	known, err := c.admin.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	var topics []Topic
	for _, t := range known.Topics.Sorted() {
		topics = append(topics, topicOf(&t))
	}
	c.addMoves(ctx, topics...)
	return topics, nil
}

func topicOf(t *kadm.TopicDetail) Topic {
	topic := Topic{Name: t.Topic, ID: hex.EncodeToString(t.ID[:]), Internal: t.IsInternal}
	for _, p := range t.Partitions.Sorted() {
		topic.Partitions = append(topic.Partitions, Partition{
			Number: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, InSync: p.ISR,
			Start: -1, End: -1,
		})
	}
	return topic
}

// errNoTopic means that the metadata has no such topic. Unlike the same code from a lagging leader, it is not retried.
var errNoTopic = responseError(kerr.UnknownTopicOrPartition, "")

// topic returns a topic's metadata. It does not auto-create the topic.
func (c *Client) topic(ctx context.Context, name string) (kadm.TopicDetail, error) {
	known, err := c.admin.Metadata(ctx, name)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	if errors.Is(known.Topics[name].Err, kerr.UnknownTopicOrPartition) {
		// Any node may have responded, and may lag behind the one at which the topic was just created.
		if own, err := c.metadata(ctx, name); err == nil && len(own.Topics) == 1 && own.Topics[0].ErrorCode == 0 {
			return kadm.TopicDetail{}, kerr.LeaderNotAvailable
		}
		return kadm.TopicDetail{}, errNoTopic
	}
	return known.Topics[name], responseError(known.Topics[name].Err, "")
}

// Describe returns a topic with the offsets of all partitions whose leaders respond.
func (c *Client) Describe(ctx context.Context, name string) (topic Topic, err error) {
	err = retryOnLeaderChange(ctx, electionTimeout, func() error {
		found, err := c.topic(ctx, name)
		if err != nil {
			return err
		}
		topic = topicOf(&found)
		return c.addOffsets(ctx, topic)
	})
	if err == nil {
		c.addSizes(ctx, topic)
		c.addMoves(ctx, topic)
	}
	if leaderless(err) && topic.Partitions != nil {
		topic.Lacks, err = err.Error(), nil
	}
	return topic, err
}

// AddUsage sets the offsets and sizes of the topics' partitions, as far as their leaders respond and the user is
// authorized. The number of requests does not depend on the number of topics.
func (c *Client) AddUsage(ctx context.Context, topics []Topic) {
	if len(topics) == 0 {
		return
	}
	var sizes sync.WaitGroup
	sizes.Go(func() { c.addSizes(ctx, topics...) })
	_ = c.addOffsets(ctx, topics...) // unknown offsets stay -1
	sizes.Wait()
}

// addOffsets sets the start and end offset of each partition whose leader responds.
func (c *Client) addOffsets(ctx context.Context, topics ...Topic) error {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout) // a hung leader never responds
	defer cancel()
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	starts, errStarts := c.admin.ListStartOffsets(ctx, names...)
	ends, errEnds := c.admin.ListEndOffsets(ctx, names...)
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			p.Start = offsetIn(starts, t.Name, p.Number)
			p.End = offsetIn(ends, t.Name, p.Number)
		}
	}
	return cmp.Or(errStarts, errEnds, starts.Error(), ends.Error())
}

// addSizes sets each partition's size and compaction progress on its leader. Failures are ignored.
func (c *Client) addSizes(ctx context.Context, topics ...Topic) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	type replica struct {
		topic           string
		partition, node int32
	}
	leaders := map[replica]*Partition{}
	r := kmsg.NewPtrDescribeLogDirsRequest()
	for _, t := range topics {
		wanted := kmsg.DescribeLogDirsRequestTopic{Topic: t.Name}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			wanted.Partitions, leaders[replica{t.Name, p.Number, p.Leader}] = append(wanted.Partitions, p.Number), p
		}
		r.Topics = append(r.Topics, wanted)
	}
	for _, shard := range c.kafka.RequestSharded(ctx, r) {
		response, ok := shard.Resp.(*kmsg.DescribeLogDirsResponse)
		if shard.Err != nil || !ok {
			continue
		}
		for _, dir := range response.Dirs {
			for _, t := range dir.Topics {
				for _, reported := range t.Partitions {
					if p := leaders[replica{t.Topic, reported.Partition, shard.Meta.NodeID}]; p != nil {
						p.Bytes = reported.Size
						p.Compaction = kafka.CompactionIn(&reported.UnknownTags)
						p.sized = true
						p.Tiers = kafka.TiersIn(&reported.UnknownTags)
						if p.Tiers != nil {
							p.Bytes = p.Tiers.Bytes
						}
					}
				}
			}
		}
	}
}

// Special timestamps for the end and the start of a partition.
const (
	Latest   int64 = -1
	Earliest int64 = -2
)

// OffsetsAt returns, for each partition of a topic, the offset of the first record at or after the timestamp at
// (milliseconds, Earliest or Latest). If there is no such record, it returns the partition's end offset.
func (c *Client) OffsetsAt(ctx context.Context, topic string, at int64) (map[int32]int64, error) {
	if _, err := c.topic(ctx, topic); err == errNoTopic {
		return nil, err
	}
	offsets := map[int32]int64{}
	err := retryOnLeaderChange(ctx, changeTimeout, func() error {
		var listed kadm.ListedOffsets
		var err error
		switch at {
		case Earliest:
			listed, err = c.admin.ListStartOffsets(ctx, topic)
		case Latest:
			listed, err = c.admin.ListEndOffsets(ctx, topic)
		default:
			listed, err = c.admin.ListOffsetsAfterMilli(ctx, at, topic)
		}
		for _, p := range listed[topic] {
			offsets[p.Partition] = p.Offset
		}
		return cmp.Or(err, responseError(listed.Error(), ""))
	})
	return offsets, err
}

// AllPartitions is the partition number that selects all partitions.
const AllPartitions int32 = -1

// PurgeTopic deletes the records below an offset, or all current records if before is Latest. The topic and its end
// offsets are kept.
func (c *Client) PurgeTopic(ctx context.Context, name string, partition int32, before int64) error {
	if before != Latest && (partition == AllPartitions || before < 0) {
		return fmt.Errorf("%w: a purge offset requires a partition and must not be negative", ErrUsage)
	}
	var partitions []int32
	if partition != AllPartitions {
		partitions = []int32{partition}
	}
	return c.deleteRecords(ctx, name, partitions, before)
}

// TrimTopic deletes the records below an offset in the given partitions, or in all if there are none, and returns the
// partitions. It deletes nothing if the offset is beyond the end of any of them.
func (c *Client) TrimTopic(ctx context.Context, name string, partitions []int32, before int64) ([]int32, error) {
	ends, err := c.OffsetsAt(ctx, name, Latest)
	if err != nil {
		return nil, err
	}
	partitions = slices.Compact(slices.Sorted(slices.Values(partitions)))
	if len(partitions) == 0 {
		partitions = slices.Sorted(maps.Keys(ends))
	}
	for _, p := range partitions {
		if end, ok := ends[p]; ok && before > end {
			return nil, conflict("offset %d is beyond the end of partition %d, which is %d", before, p, end)
		}
	}
	return partitions, c.deleteRecords(ctx, name, partitions, before)
}

func (c *Client) deleteRecords(ctx context.Context, name string, partitions []int32, before int64) error {
	return retryOnLeaderChange(ctx, changeTimeout, func() error {
		topic, err := c.topic(ctx, name)
		if err != nil {
			return err
		}
		if len(partitions) == 0 {
			partitions = topic.Partitions.Numbers()
		}
		var all kadm.Offsets
		for _, p := range partitions {
			if _, ok := topic.Partitions[p]; !ok {
				return notFound("partition %d does not exist", p)
			}
			all.AddOffset(name, p, before, -1)
		}
		purged, err := c.admin.DeleteRecords(ctx, all)
		err = cmp.Or(err, purged.Error())
		if errors.Is(err, kerr.PolicyViolation) { // the response has no message
			return responseError(err, "records cannot be deleted from a topic with cleanup.policy=compact, or from "+
				"the copy of a mirror that is not promoted")
		}
		return err
	})
}

// Write produces a record batch to a partition. It does not retry, and returns the broker's error message.
func (c *Client) Write(ctx context.Context, topic string, partition int32, batch []byte, timeout time.Duration) error {
	known, err := c.topic(ctx, topic)
	if err != nil {
		return err
	}
	p, ok := known.Partitions[partition]
	if !ok {
		return fmt.Errorf("topic %q has no partition %d", topic, partition)
	}
	r := kmsg.NewPtrProduceRequest()
	r.Acks, r.TimeoutMillis = -1, int32(timeout.Milliseconds())
	r.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: known.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}
	response, err := r.RequestWith(ctx, c.kafka.Broker(int(p.Leader)))
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			return responseCodeError(p.ErrorCode, p.ErrorMessage)
		}
	}
	return fmt.Errorf("%w: produce response contains no partition", ErrProtocol)
}

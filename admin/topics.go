package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
)

// Topic is what a broker says about one topic.
type Topic struct {
	Name       string      `json:"name"`
	ID         string      `json:"id"`
	Internal   bool        `json:"internal"`
	Partitions []Partition `json:"partitions"`
	// Lacks says why offsets of some partitions are not known, although they were asked for.
	Lacks string `json:"lacks,omitempty"`
}

// Partition is what a broker says about one partition. Start and End are offsets, -1 where they are not known, or were not asked for.
type Partition struct {
	Number      int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas"`
	InSync      []int32 `json:"inSync"`
	Start       int64   `json:"start"`
	End         int64   `json:"end"`
	Bytes       int64   `json:"bytes,omitempty"` // on the leader
	// Compaction is how far the partition's leader has compacted it; nil if the topic is not compacted.
	Compaction *kafka.Compaction `json:"compaction,omitempty"`

	// movingWithMajority is set while the partition is reassigned and a majority of its previous replicas is available.
	movingWithMajority bool
}

// TakesWrites says that enough replicas are in sync for what is written to be acknowledged.
func (p *Partition) TakesWrites() bool {
	return len(p.InSync) > len(p.Replicas)/2 || p.movingWithMajority
}

// NewTopic says what to create.
type NewTopic struct {
	Name       string
	Partitions int32 // 0: the broker's default
	Configs    map[string]string
}

// CreateTopic creates a topic. If there is one of that name the error wraps kerr.TopicAlreadyExists.
func (c *Client) CreateTopic(ctx context.Context, t NewTopic) error {
	configs := map[string]*string{}
	for name, value := range t.Configs {
		configs[name] = &value
	}
	answer, err := c.admin.CreateTopic(ctx, cmp.Or(t.Partitions, -1), -1, configs, t.Name)
	return refused(err, answer.ErrMessage)
}

// GrowTopic gives a topic so many partitions in all.
func (c *Client) GrowTopic(ctx context.Context, name string, partitions int32) error {
	answers, err := c.admin.UpdatePartitions(ctx, int(partitions), name)
	if err != nil {
		return err
	}
	return refused(answers[name].Err, answers[name].ErrMessage)
}

// ChangeTopic changes configs, grows the topic unless partitions is 0, and describes it. Configs come first: they are refused as a whole, while
// partitions can't be taken back.
func (c *Client) ChangeTopic(ctx context.Context, name string, partitions int32, changes []ConfigChange) (Topic, error) {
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

// DeleteTopic deletes a topic and what is in it.
func (c *Client) DeleteTopic(ctx context.Context, name string) error {
	answer, err := c.admin.DeleteTopic(ctx, name)
	return refused(err, answer.ErrMessage)
}

// Topics returns all topics by name, without offsets.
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
			Number: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, InSync: p.ISR, Start: -1, End: -1,
		})
	}
	return topic
}

// errNoTopic is what the metadata say. Unlike the same code from a leader that lags, it is not worth asking again.
var errNoTopic = refused(kerr.UnknownTopicOrPartition, "")

// topic returns one topic as the cluster knows it. An unknown one is not created.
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
	return known.Topics[name], refused(known.Topics[name].Err, "")
}

// Describe returns one topic with the offsets of its partitions, as far as their leaders answer.
func (c *Client) Describe(ctx context.Context, name string) (topic Topic, err error) {
	err = whileLeadersChange(ctx, electionTimeout, func() error {
		found, err := c.topic(ctx, name)
		if err != nil {
			return err
		}
		topic = topicOf(&found)
		return c.addOffsets(ctx, &topic)
	})
	if err == nil {
		c.addSizes(ctx, &topic)
		c.addMoves(ctx, topic)
	}
	if leaderless(err) && topic.Partitions != nil {
		topic.Lacks, err = err.Error(), nil
	}
	return topic, err
}

// addOffsets adds the first and the next offset of each partition whose leader answers.
func (c *Client) addOffsets(ctx context.Context, topic *Topic) error {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout) // a leader that hangs answers never
	defer cancel()
	starts, errStarts := c.admin.ListStartOffsets(ctx, topic.Name)
	ends, errEnds := c.admin.ListEndOffsets(ctx, topic.Name)
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		if start, ok := starts.Lookup(topic.Name, p.Number); ok && start.Err == nil {
			p.Start = start.Offset
		}
		if end, ok := ends.Lookup(topic.Name, p.Number); ok && end.Err == nil {
			p.End = end.Offset
		}
	}
	return cmp.Or(errStarts, errEnds, starts.Error(), ends.Error())
}

// addSizes adds how large each partition is on its leader, and how far it is compacted. Where that can't be learned, it is left out.
func (c *Client) addSizes(ctx context.Context, topic *Topic) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	r := kmsg.NewPtrDescribeLogDirsRequest()
	r.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: topic.Name}}
	for _, p := range topic.Partitions {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, p.Number)
	}
	for _, shard := range c.kafka.RequestSharded(ctx, r) {
		answer, ok := shard.Resp.(*kmsg.DescribeLogDirsResponse)
		if shard.Err != nil || !ok {
			continue
		}
		for _, dir := range answer.Dirs {
			for _, t := range dir.Topics {
				for i := range t.Partitions {
					topic.noteSize(shard.Meta.NodeID, &t.Partitions[i])
				}
			}
		}
	}
}

// noteSize notes what a node says of a partition, if it leads that.
func (t *Topic) noteSize(node int32, said *kmsg.DescribeLogDirsResponseDirTopicPartition) {
	for i := range t.Partitions {
		if p := &t.Partitions[i]; p.Number == said.Partition && p.Leader == node {
			p.Bytes, p.Compaction = said.Size, kafka.CompactionIn(&said.UnknownTags)
		}
	}
}

// Times that stand for an end of a partition.
const (
	Latest   int64 = -1
	Earliest int64 = -2
)

// OffsetsAt returns, for each partition of a topic, the offset of the first record at or after a time in ms, or an end of the
// partition; where no record is so new, the partition's end.
func (c *Client) OffsetsAt(ctx context.Context, topic string, at int64) (map[int32]int64, error) {
	if _, err := c.topic(ctx, topic); err == errNoTopic {
		return nil, err
	}
	offsets := map[int32]int64{}
	err := whileLeadersChange(ctx, changeTimeout, func() error {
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
		return cmp.Or(err, refused(listed.Error(), ""))
	})
	return offsets, err
}

// AllPartitions stands in for a partition's number.
const AllPartitions int32 = -1

// PurgeTopic deletes the records below an offset, or with Latest all that there are now. The topic stays, and so do its offsets.
func (c *Client) PurgeTopic(ctx context.Context, name string, partition int32, before int64) error {
	if before != Latest && (partition == AllPartitions || before < 0) {
		return fmt.Errorf("%w: an offset to purge to needs a partition, and can't be negative", ErrUsage)
	}
	return whileLeadersChange(ctx, changeTimeout, func() error {
		topic, err := c.topic(ctx, name)
		if err != nil {
			return err
		}
		var all kadm.Offsets
		for number := range topic.Partitions {
			if partition == AllPartitions || partition == number {
				all.AddOffset(name, number, before, -1)
			}
		}
		if len(all) == 0 {
			return notFound("there is no partition %d", partition)
		}
		purged, err := c.admin.DeleteRecords(ctx, all)
		return cmp.Or(err, purged.Error())
	})
}

// Write stores a record batch in a partition. It tries once, and its error is the broker's own sentence.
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
		Topic: topic, TopicID: known.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}
	answer, err := r.RequestWith(ctx, c.kafka.Broker(int(p.Leader)))
	if err != nil {
		return err
	}
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			return refusedCode(p.ErrorCode, p.ErrorMessage)
		}
	}
	return fmt.Errorf("%w: it says nothing of what was written", ErrProtocol)
}

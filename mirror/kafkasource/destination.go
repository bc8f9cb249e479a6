package kafkasource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore/message"
)

// Destination implements source.Destination and source.BatchWriter.
type Destination struct {
	*Source
	config source.Config
	routes sync.Map // topic name → *route; a failed request removes it
}

// route is the cached metadata of a topic.
type route struct {
	id            image.UUID
	leaders       map[int32]int32
	maxBatchBytes int
}

// NewDestination returns a destination, which connects on first use.
func NewDestination(c source.Config) (*Destination, error) {
	s, err := New(c)
	if err != nil {
		return nil, err
	}
	return &Destination{Source: s, config: c}, nil
}

// needs names the right that a denied request lacks. It returns other errors unchanged.
func needs(err error, right string) error {
	if denied(err) || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) {
		return errors.New(lacks(right))
	}
	return err
}

func lacks(right string) string { return "the source's user lacks " + right }

func onTopic(operation, topic string) string { return fmt.Sprintf("%s on topic %q", operation, topic) }

// Layout implements source.Destination.
func (d *Destination) Layout(ctx context.Context, topics []string) (*source.Layout, error) {
	layout := &source.Layout{Topics: map[string][]source.Partition{}}
	if len(topics) == 0 {
		return layout, nil
	}
	known, err := d.metadata(ctx, topics...)
	if err != nil {
		return nil, err
	}
	wanted := map[string][]int32{}
	for _, t := range known.Topics {
		err := kerr.ErrorForCode(t.ErrorCode)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			continue
		}
		if err != nil {
			return nil, needs(fmt.Errorf("topic %q: %w", *t.Topic, err), onTopic("Describe", *t.Topic))
		}
		for number := range int32(len(t.Partitions)) {
			wanted[*t.Topic] = append(wanted[*t.Topic], number)
		}
	}
	if len(wanted) == 0 {
		return layout, nil
	}
	starts := d.listOffsets(ctx, wanted, earliest)
	ends := d.listOffsets(ctx, wanted, latest)
	for name, numbers := range wanted {
		for _, number := range numbers {
			end, ok := ends[partition{name, number}]
			if !ok {
				return nil, fmt.Errorf("partition %d of topic %q is unavailable", number, name)
			}
			layout.Topics[name] = append(layout.Topics[name],
				source.Partition{Queue: source.Queue{Number: number}, Start: starts[partition{name, number}], End: end})
		}
	}
	return layout, nil
}

// denies reports whether a bit field of authorized operations is set and lacks an operation.
func denies(authorized int32, operation kmsg.ACLOperation) bool {
	return authorized >= 0 && authorized&(1<<operation) == 0
}

// MissingRights implements source.Destination.
func (d *Destination) MissingRights(ctx context.Context, topics, groups []string) (missing []string, _ error) {
	if len(topics) > 0 {
		r := kmsg.NewPtrMetadataRequest()
		r.IncludeTopicAuthorizedOperations = true
		for _, name := range topics {
			r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
		known, err := r.RequestWith(ctx, d.client)
		if err != nil {
			return nil, err
		}
		for _, t := range known.Topics {
			if t.Topic != nil && t.ErrorCode == 0 && denies(t.AuthorizedOperations, kmsg.ACLOperationWrite) {
				missing = append(missing, lacks(onTopic("Write", *t.Topic)))
			}
		}
	}
	if len(groups) == 0 {
		return missing, nil
	}
	r := kmsg.NewPtrDescribeGroupsRequest()
	r.Groups, r.IncludeAuthorizedOperations = groups, true
	for _, shard := range d.client.RequestSharded(ctx, r) {
		if shard.Err != nil {
			continue // a commit reports the right
		}
		for _, g := range shard.Resp.(*kmsg.DescribeGroupsResponse).Groups {
			hidden := g.ErrorCode == kerr.GroupAuthorizationFailed.Code
			unreadable := g.ErrorCode == 0 && denies(g.AuthorizedOperations, kmsg.ACLOperationRead)
			if hidden || unreadable {
				missing = append(missing, lacks(fmt.Sprintf("Read on group %q", g.Group)))
			}
		}
	}
	return missing, nil
}

// Grow implements source.Destination.
func (d *Destination) Grow(ctx context.Context, topic string, queues []source.Queue, s *image.Settings) error {
	count := int32(0)
	for _, q := range queues {
		count = max(count, q.Number+1)
	}
	known, err := d.metadata(ctx, topic)
	if err != nil {
		return err
	}
	if len(known.Topics) == 0 || len(known.Topics[0].Partitions) == 0 {
		_, err := d.admin.CreateTopic(ctx, count, -1, topicConfigs(s), topic)
		return needs(err, onTopic("Create", topic))
	}
	if len(known.Topics[0].Partitions) >= int(count) {
		return nil
	}
	grown, err := d.admin.UpdatePartitions(ctx, int(count), topic)
	if err == nil {
		err = grown.Error()
	}
	return needs(err, onTopic("Alter", topic))
}

// topicConfigs returns the configs that decide which records a topic accepts and keeps.
func topicConfigs(s *image.Settings) map[string]*string {
	var policy []string
	if s.Compact {
		policy = append(policy, "compact")
	}
	retentionMs, retentionBytes := s.RetentionMs, s.RetentionBytes
	if s.KeepAll && !s.Compact { // older brokers reject an empty policy
		retentionMs, retentionBytes = -1, -1
	}
	if !s.KeepAll || !s.Compact {
		policy = append(policy, "delete")
	}
	return map[string]*string{
		"cleanup.policy":    new(strings.Join(policy, ",")),
		"retention.ms":      new(fmt.Sprint(retentionMs)),
		"retention.bytes":   new(fmt.Sprint(retentionBytes)),
		"max.message.bytes": new(fmt.Sprint(s.MaxMessageBytes)),
	}
}

// locate returns the metadata of a partition's topic, and its leader.
func (d *Destination) locate(ctx context.Context, at source.Address) (*route, *kgo.Broker, error) {
	cached, ok := d.routes.Load(at.Topic)
	if !ok {
		loaded, err := d.loadRoute(ctx, at.Topic)
		if err != nil {
			return nil, nil, err
		}
		d.routes.Store(at.Topic, loaded)
		cached = loaded
	}
	r := cached.(*route)
	if at.TopicID != (image.UUID{}) && at.TopicID != r.id {
		return nil, nil, source.ErrRecreated
	}
	leader, ok := r.leaders[at.Queue.Number]
	if !ok || leader < 0 {
		return nil, nil, errors.New("the partition does not exist at the source, or has no leader")
	}
	return r, d.client.Broker(int(leader)), nil
}

func (d *Destination) loadRoute(ctx context.Context, topic string) (*route, error) {
	known, err := d.metadata(ctx, topic)
	if err != nil {
		return nil, err
	}
	if len(known.Topics) == 0 {
		return nil, kerr.UnknownTopicOrPartition
	}
	t := &known.Topics[0]
	if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
		return nil, needs(err, onTopic("Describe", topic))
	}
	r := &route{id: t.TopicID, leaders: map[int32]int32{}}
	for _, p := range t.Partitions {
		r.leaders[p.Partition] = p.Leader
	}
	configs, err := d.configsOf(ctx, topic)
	if err != nil {
		return nil, err
	}
	r.maxBatchBytes, err = strconv.Atoi(configs["max.message.bytes"])
	if err != nil {
		return nil, fmt.Errorf("the topic's max.message.bytes: %w", err)
	}
	return r, nil
}

func (d *Destination) configsOf(ctx context.Context, topic string) (map[string]string, error) {
	described, err := d.admin.DescribeTopicConfigs(ctx, topic)
	configs := map[string]string{}
	for _, resource := range described {
		err = errors.Join(err, resource.Err)
		for _, c := range resource.Configs {
			configs[c.Key] = c.MaybeValue()
		}
	}
	return configs, needs(err, onTopic("DescribeConfigs", topic))
}

// forgetOn removes the cached metadata of a topic if a request has failed.
func (d *Destination) forgetOn(err *error, at source.Address) {
	if *err != nil {
		d.routes.Delete(at.Topic)
	}
}

var errNoPartition = errors.New("the source's response lacks the partition")

// Scan implements source.Destination.
func (d *Destination) Scan(ctx context.Context, at source.Address, from int64) (_ *source.Page, err error) {
	defer d.forgetOn(&err, at)
	route, leader, err := d.locate(ctx, at)
	if err != nil {
		return nil, err
	}
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = at.Queue.Number
	wanted.FetchOffset = from
	wanted.PartitionMaxBytes = partitionBytes
	r := kmsg.NewPtrFetchRequest()
	r.ReplicaID = -1
	r.MaxBytes = partitionBytes
	r.SessionEpoch = -1
	r.Topics = []kmsg.FetchRequestTopic{
		{Topic: at.Topic, TopicID: route.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}},
	}
	response, err := r.RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil, errors.Join(errNoPartition, kerr.ErrorForCode(response.ErrorCode))
	}
	chunk := chunkOf(&source.Cursor{Offset: from}, &response.Topics[0].Partitions[0])
	if errors.Is(chunk.Err, kerr.OffsetOutOfRange) {
		return d.bounds(ctx, at, from)
	}
	if chunk.Err != nil {
		return nil, needs(chunk.Err, onTopic("Read", at.Topic))
	}
	page := &source.Page{Batches: chunk.Batches, Next: from, Start: chunk.Start, End: chunk.End}
	if n := len(page.Batches); n > 0 {
		page.Next = int64(page.Batches[n-1].Base) + int64(page.Batches[n-1].Batch.Span())
	}
	return page, nil
}

// bounds returns the page at an offset that is out of range.
func (d *Destination) bounds(ctx context.Context, at source.Address, from int64) (*source.Page, error) {
	wanted, key := map[string][]int32{at.Topic: {at.Queue.Number}}, partition{at.Topic, at.Queue.Number}
	start, hasStart := d.listOffsets(ctx, wanted, earliest)[key]
	end, hasEnd := d.listOffsets(ctx, wanted, latest)[key]
	if !hasStart || !hasEnd {
		return nil, errors.New("the partition is unavailable at the source")
	}
	return &source.Page{Next: from, Start: start, End: end}, nil
}

// NewProducerID implements source.BatchWriter.
func (d *Destination) NewProducerID(ctx context.Context) (int64, error) {
	response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, d.client)
	if err != nil {
		return 0, err
	}
	return response.ProducerID, needs(kerr.ErrorForCode(response.ErrorCode),
		"Write on the topics or, before Kafka 2.8, IdempotentWrite on the cluster")
}

// MaxBatchBytes implements source.BatchWriter.
func (d *Destination) MaxBatchBytes(ctx context.Context, at source.Address) (_ int, err error) {
	defer d.forgetOn(&err, at)
	route, _, err := d.locate(ctx, at)
	if err != nil {
		return 0, err
	}
	return route.maxBatchBytes, nil
}

// rejections are the errors after which a batch must be built again, or sent in another producer epoch.
var rejections = []error{
	kerr.OutOfOrderSequenceNumber, kerr.DuplicateSequenceNumber, kerr.UnknownProducerID, kerr.InvalidProducerEpoch,
	kerr.MessageTooLarge, kerr.RecordListTooLarge,
}

// Append implements source.BatchWriter.
func (d *Destination) Append(ctx context.Context, at source.Address, b message.Batch) (_ int64, err error) {
	defer d.forgetOn(&err, at)
	route, leader, err := d.locate(ctx, at)
	if err != nil {
		return 0, err
	}
	r := kmsg.NewPtrProduceRequest()
	r.Acks = -1
	r.Topics = []kmsg.ProduceRequestTopic{{
		Topic: at.Topic, TopicID: route.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: at.Queue.Number, Records: b}},
	}}
	response, err := r.RequestWith(ctx, leader)
	if err != nil {
		return 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, errNoPartition
	}
	p := &response.Topics[0].Partitions[0]
	err = kerr.ErrorForCode(p.ErrorCode)
	switch {
	case errors.Is(err, kerr.MessageTooLarge):
		return 0, fmt.Errorf("%w: the batch has %d bytes; raise the topic's max.message.bytes at the source",
			source.ErrRejected, len(b))
	case slices.Contains(rejections, err):
		return 0, fmt.Errorf("%w: %w", source.ErrRejected, err)
	case err != nil && p.ErrorMessage != nil:
		err = fmt.Errorf("%w (%s)", err, *p.ErrorMessage)
	}
	return p.BaseOffset, needs(err, onTopic("Write", at.Topic))
}

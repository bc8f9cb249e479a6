package deadletter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// A group can configure a dead-letter topic, as Kafka's share groups do (KIP-1191). Each dead letter is a record whose
// headers identify the original, and includes the original's key and value if the group enables copying. If the topic
// does not exist or does not accept dead letters, they go to the group's default dead-letter topic.

// Headers of records in a configured dead-letter topic, besides delivery.ErrorsTopic.
const (
	deadPartition     = "__dlq.errors.partition"
	deadOffset        = "__dlq.errors.offset"
	deadGroup         = "__dlq.errors.group"
	deadDeliveryCount = "__dlq.errors.delivery.count"
	deadReason        = "__dlq.errors.message"
)

// deadLetterTopicOf returns a group's configured dead-letter topic, or false if there is none that accepts dead
// letters.
func (d *Service) deadLetterTopicOf(img *image.Image, group string) (*image.Topic, bool) {
	name := route.GroupConfigs(img, group)[controller.DeadLetterTopic]
	if name == "" {
		return nil, false
	}
	t := d.router.Resolve(img, name).Topic
	return t, t != nil && t.Configs[controller.TakesDeadLetters] == "true"
}

// moveToNamed stores a record as a dead letter in its group's configured dead-letter topic.
func (d *Service) moveToNamed(
	ctx context.Context, img *image.Image, t *image.Topic, q *Source, s *rocketcore.ExhaustedRecord,
) error {
	record, source := message.Record{}, q.Topic.Name
	if route.GroupConfigs(img, q.Group)[controller.DeadLetterCopy] == "true" {
		original, from, err := recordAt(ctx, img, q, s.Offset)
		if err != nil {
			return err
		}
		record.Key = original.Key
		record.Value = original.Value
		source = cmp.Or(from, source)
	}
	kafkaName, _ := q.Topic.KafkaName()
	reason := "Offset delivery count exceeded the threshold." // both texts are Apache Kafka's
	if s.Rejected {
		reason = "Offset rejected by client."
	}
	for _, h := range [...][2]string{
		{delivery.ErrorsTopic, kafkaName}, {deadPartition, strconv.Itoa(int(q.Queue.Queue.Number))},
		{deadOffset, strconv.FormatInt(int64(s.Offset), 10)}, {deadGroup, q.Group},
		{deadDeliveryCount, strconv.Itoa(s.DeliveryCount)}, {deadReason, reason},
	} {
		record.Headers = append(record.Headers, message.Header{Key: h[0], Value: []byte(h[1])})
	}
	if source != kafkaName {
		record.Headers = append(record.Headers, message.Header{Key: delivery.SourceTopic, Value: []byte(source)})
	}
	t, err := topics.Grow(ctx, d.router, img, t, 1, "") // the record and its dead letter must be on the same shard
	if err == nil {
		t, err = topics.EnsureOnShard(ctx, d.router, t, q.Shard)
	}
	if err != nil {
		return err
	}
	partitions := t.OnShard(q.Shard.ID)
	if len(partitions) == 0 {
		return fmt.Errorf("topic %q has no partition on broker %q", t.Name, q.Shard.Name)
	}
	to := partitions[0]
	if n := q.Queue.Queue.Number % int32(len(t.Queues)); slices.Contains(partitions, n) {
		to = n // the partition that Kafka would choose
	}
	record.Timestamp = q.Store.Now()
	_, err = q.Store.Leases().Move(ctx, q.Group, q.Queue.Queue, s.Offset, &rocketcore.Append{
		Queue:         message.Queue{Topic: message.TopicID(t.ID), Number: to},
		Batch:         message.Build([]message.Record{record}, message.BuildOptions{}),
		LogAppendTime: d.router.SettingsOf(t).LogAppendTime,
	})
	if err == nil {
		d.dead.Inc()
	}
	return err
}

// recordAt reads one record of a queue, and returns its source if it is a copy.
func recordAt(
	ctx context.Context, img *image.Image, q *Source, at message.Offset,
) (record message.Record, source string, err error) {
	got, err := q.Store.Read(ctx, q.Queue.Queue, at, rocketcore.ReadOptions{MinOne: true, MaxBatches: 1, Records: true})
	if err != nil {
		return record, source, err
	}
	defer got.Release()
	err = rocketcore.ErrNotFound
	for i := range got.Batches {
		found := &got.Batches[i]
		failed := q.Store.Decoder().EachRecord(ctx, found, at, func(r *message.Record, _ bool) bool {
			if found.BaseOffset+message.Offset(r.OffsetDelta) == at {
				record = r.Clone()
				source = delivery.SourceOf(img, q.Topic, found, r)
				err = nil
			}
			return false
		})
		err = errors.Join(failed, err)
	}
	return record, source, err
}

package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// DeleteRecords, v0-v2 (KIP-107): deletes each partition's records below an offset; -1 deletes all of them. The
// response is sent after the deletion is stored, and records below the low watermark are not served afterwards.
//
// v2 flexible. v1 changes only throttling.

func (f *Front) deleteRecords(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.DeleteRecordsRequest)
	if err := tooManyPartitions(req.Topics, func(t *kmsg.DeleteRecordsRequestTopic) int {
		return len(t.Partitions)
	}); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, f.timeout(req.TimeoutMillis))
	defer cancel()
	resp := kmsg.NewPtrDeleteRecordsResponse()
	resp.Topics = make([]kmsg.DeleteRecordsResponseTopic, len(req.Topics))
	trims := map[*rocketcore.Store]*trims{}
	img := f.svc.Image()
	for i := range req.Topics {
		requested, out := &req.Topics[i], &resp.Topics[i]
		out.Topic = requested.Topic
		out.Partitions = make([]kmsg.DeleteRecordsResponseTopicPartition, len(requested.Partitions))
		topic, err := f.topicNamed(img, requested.Topic)
		for j := range requested.Partitions {
			out.Partitions[j].Partition = requested.Partitions[j].Partition
			f.planTrim(img, topic, err, &requested.Partitions[j], &out.Partitions[j], trims)
		}
	}
	for store, t := range trims {
		t.run(ctx, store.Queues())
	}
	return resp, nil
}

// trims holds a request's trims for one shard.
type trims struct {
	requests []rocketcore.TrimRequest
	results  []*kmsg.DeleteRecordsResponseTopicPartition
}

// planTrim adds a partition's trim to its shard's batch, or sets the partition's error in the response.
func (f *Front) planTrim(img *image.Image, topic *image.Topic, err error,
	requested *kmsg.DeleteRecordsRequestTopicPartition,
	out *kmsg.DeleteRecordsResponseTopicPartition, all map[*rocketcore.Store]*trims) {
	var p partition
	if err == nil {
		err = f.checkRecordsDeletable(topic)
	}
	if err == nil {
		p, err = f.partitionOf(img, topic, requested.Partition)
	}
	to := requested.Offset
	if err == nil && to == -1 {
		var bounds rocketcore.Bounds
		bounds, err = p.store.Bounds(p.queue)
		to = int64(bounds.End)
	}
	if err != nil {
		setTrimResult(out, rocketcore.TrimResult{Err: err})
		return
	}
	t := all[p.store]
	if t == nil {
		t = &trims{}
		all[p.store] = t
	}
	t.requests = append(t.requests, rocketcore.TrimRequest{Queue: p.queue, To: message.Offset(to)})
	t.results = append(t.results, out)
}

func (t *trims) run(ctx context.Context, queues *rocketcore.Queues) {
	for i, trimmed := range queues.TrimAll(ctx, t.requests) {
		setTrimResult(t.results[i], trimmed)
	}
}

func setTrimResult(out *kmsg.DeleteRecordsResponseTopicPartition, t rocketcore.TrimResult) {
	out.ErrorCode = codeOf(t.Err)
	if t.Err != nil {
		out.LowWatermark = -1
		return
	}
	out.LowWatermark = int64(t.Start)
}

// checkRecordsDeletable rejects topics whose records clients may not delete (ReplicaManager.deleteRecords,
// Partition.deleteRecordsOnLeader).
func (f *Front) checkRecordsDeletable(topic *image.Topic) error {
	if topic.Name == offsetsTopic {
		return faultf(invalidTopic, "cannot delete records of internal topic %q", topic.Name)
	}
	if f.svc.Image().IsReadOnlyMirror(topic) {
		return rocketcore.ErrReadOnly
	}
	if s := f.svc.Router.SettingsOf(topic); s.Compact && s.KeepAll {
		return faultf(policyViolation, "cannot delete records of compacted topic %q (%s=%s); write a newer record or "+
			"a tombstone for the key instead",
			topic.Name, image.CleanupPolicy, image.CompactPolicy)
	}
	return nil
}

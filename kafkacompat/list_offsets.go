package kafkacompat

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// ListOffsets, v0-v11: offsets by timestamp, exact to the record. Special timestamps: -1 latest; -2 earliest; -3 max
// timestamp (v7); -4 earliest local (v8); -5 latest tiered (v9), the last uploaded offset; -6 earliest pending upload
// (v11). The last two are -1 without tiered storage.
//
// v0 lists segment base offsets (list_offsets_old.go). v2 isolation level: read_committed hides offsets from the last
// stable offset on; v4 leader epochs in request and response; v6 flexible; v10 timeout. Every lookup except the
// earliest offset first runs a barrier, so that the result is never older than one that another node has returned.

const (
	latestOffset       = -1
	earliestOffset     = -2
	maxTimestampOffset = -3
	earliestLocal      = -4
	latestTiered       = -5
	earliestPending    = -6
)

// sinceVersion maps each special timestamp to the first version that supports it.
var sinceVersion = map[int64]int16{
	latestOffset: 0, earliestOffset: 0, maxTimestampOffset: 7, earliestLocal: 8, latestTiered: 9, earliestPending: 11,
}

func (f *Front) listOffsets(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.ListOffsetsRequest)
	ctx, cancel := context.WithTimeout(ctx, f.timeout(req.TimeoutMillis))
	defer cancel()
	img := f.svc.Image()
	resp := kmsg.NewPtrListOffsetsResponse()
	barriers := barriers{ctx: ctx}
	twice := duplicatePartitions(req)
	for i := range req.Topics {
		requested := &req.Topics[i]
		topic, topicErr := f.topicNamed(img, requested.Topic)
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic = requested.Topic
		for j := range requested.Partitions {
			p := &requested.Partitions[j]
			part := kmsg.NewListOffsetsResponseTopicPartition()
			part.Partition = p.Partition
			part.Offset = -1
			part.Timestamp = -1
			part.LeaderEpoch = -1
			err := topicErr
			if err == nil && twice[topicPartition{requested.Topic, p.Partition}] {
				err = faultf(invalidRequest, "duplicate partition %d of %q in request", p.Partition, requested.Topic)
			}
			if err == nil {
				err = f.listOffset(ctx, img, topic, req, p, &part, &barriers)
			}
			part.ErrorCode = readCode(err)
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp, nil
}

type topicPartition struct {
	topic string
	part  int32
}

func duplicatePartitions(req *kmsg.ListOffsetsRequest) map[topicPartition]bool {
	keys, twice := seen[topicPartition]{}, map[topicPartition]bool{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if key := (topicPartition{t.Topic, p.Partition}); keys.repeated(key) {
				twice[key] = true
			}
		}
	}
	return twice
}

// listOffset looks up the offset of one partition.
func (f *Front) listOffset(ctx context.Context, img *image.Image, topic *image.Topic, req *kmsg.ListOffsetsRequest,
	requested *kmsg.ListOffsetsRequestTopicPartition,
	out *kmsg.ListOffsetsResponseTopicPartition, b *barriers) error {
	version := req.Version
	if since, special := sinceVersion[requested.Timestamp]; requested.Timestamp < 0 && (!special || version < since) {
		return faultf(unsupportedVersion, "ListOffsets version %d does not support timestamp %d", version,
			requested.Timestamp)
	}
	p, err := f.partitionOf(img, topic, requested.Partition)
	if err != nil {
		return err
	}
	if err := p.checkEpoch(requested.CurrentLeaderEpoch); err != nil {
		return err
	}
	if requested.Timestamp != earliestOffset && requested.Timestamp != earliestLocal {
		if err := b.pass(&p); err != nil {
			return err
		}
	}
	if version == 0 {
		out.OldStyleOffsets, err = p.offsetsBefore(ctx, requested.Timestamp, int(requested.MaxNumOffsets))
		return err
	}
	offset, timestamp, err := p.offsetFor(ctx, requested.Timestamp, isolationOf(req.IsolationLevel))
	if err != nil || offset < 0 {
		return err
	}
	out.Offset, out.Timestamp = int64(offset), timestamp
	out.LeaderEpoch = p.Epoch()
	if requested.Timestamp != latestOffset {
		out.LeaderEpoch = p.epochOf(ctx, offset)
	}
	return nil
}

// offsetFor returns the offset and record time for a regular or special timestamp, or -1 if there is none.
func (p *partition) offsetFor(
	ctx context.Context, timestamp int64, i rocketcore.Isolation,
) (message.Offset, int64, error) {
	if p.groups != nil {
		offset, at := offsetInGroups(p.groups, timestamp)
		return message.Offset(offset), at, nil
	}
	var offset message.Offset
	var at int64
	var ok bool
	var err error
	switch timestamp {
	case latestOffset, earliestOffset:
		b, err := p.store.Bounds(p.queue)
		switch {
		case timestamp != latestOffset:
			return b.Start, -1, err
		case i == rocketcore.ReadCommitted:
			return b.Stable, -1, err
		}
		return b.End, -1, err
	case earliestLocal, latestTiered, earliestPending:
		offset, err = p.tierOffset(timestamp)
		return offset, -1, err
	case maxTimestampOffset:
		offset, at, ok, err = p.store.Search().OffsetOfMaxTime(ctx, p.queue)
	default:
		offset, at, ok, err = p.store.Search().OffsetAt(ctx, p.queue, timestamp)
	}
	if err != nil || !ok {
		return -1, -1, err
	}
	if i == rocketcore.ReadCommitted {
		if b, err := p.store.Bounds(p.queue); err != nil || offset >= b.Stable {
			return -1, -1, err
		}
	}
	return offset, at, nil
}

// tierOffset returns the offset for one of the special timestamps of tiered storage, or -1 if there is none.
func (p *partition) tierOffset(timestamp int64) (message.Offset, error) {
	t, err := p.store.Tiers().Extent(p.queue)
	switch {
	case timestamp == earliestLocal:
		return t.LocalStart, err
	case timestamp == latestTiered:
		return t.RemoteEnd - 1, err
	case !t.Enabled:
		return -1, err
	}
	return max(t.RemoteEnd, t.LocalStart), err
}

// epochOf returns the leader epoch of the record at offset, or the current epoch if there is no such record.
func (p *partition) epochOf(ctx context.Context, offset message.Offset) int32 {
	// Monitoring tools ask often, so read no object.
	if term, remote := p.store.Search().RemoteTerm(p.queue, offset); remote {
		if term == 0 {
			return -1
		}
		return p.EpochAt(int64(term))
	}
	got, err := p.store.Read(ctx, p.queue, offset, rocketcore.ReadOptions{MinOne: true, MaxBatches: 1})
	if err != nil || len(got.Batches) == 0 {
		return p.Epoch()
	}
	return p.EpochOf(&got.Batches[0])
}

// barriers runs each shard's barrier at most once per request.
type barriers struct {
	ctx    context.Context
	passed map[image.ShardID]error
}

func (b *barriers) pass(p *partition) error {
	err, done := b.passed[p.Shard.ID]
	if !done {
		if err = p.store.Barrier(b.ctx); err != nil {
			err = fmt.Errorf("shard %d: %w", p.Shard.ID, err)
		}
		if b.passed == nil {
			b.passed = map[image.ShardID]error{}
		}
		b.passed[p.Shard.ID] = err
	}
	return err
}

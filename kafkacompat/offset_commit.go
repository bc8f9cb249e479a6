package kafkacompat

import (
	"cmp"
	"context"
	"math"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// OffsetCommit, v0-v10: stores a group's offsets, which RocketMQ consumers of the same group share.
//
// v1 generation, member id and a commit timestamp, which is ignored; v2-v4 retention time (removed by KIP-211); v6
// leader epochs; v7 static members (KIP-345); v8 flexible; v9 GROUP_ID_NOT_FOUND (KIP-848); v10 topic ids. v3 to v5 and
// v9 change nothing else for classic groups. Version 0, which Kafka stored in ZooKeeper, is treated as a commit without
// a member. Negative offsets are stored like any other, as in Kafka: kafkajs resets a group by committing -1 or -2,
// which it later resolves with ListOffsets.

func (f *Front) offsetCommit(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.OffsetCommitRequest)
	c := f.newOffsetCommitBatch(req)
	if len(c.offsets) == 0 {
		return kafka.Now(c.response(nil))
	}
	host, err := f.svc.Coordinators.GroupHost(req.Group)
	if err != nil {
		return kafka.Now(c.response(err))
	}
	commit := &group.Commit{
		Group: req.Group, Member: req.MemberID, Instance: deref(req.InstanceID), Generation: req.Generation,
		KnowsUnknownGroup: req.Version >= 9,
	}
	if req.Version == 0 {
		commit.Generation = -1
	}
	future := host.Commit(commit, c.offsets)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		err, ok := future.Wait(ctx, nil)
		if !ok {
			err = ctx.Err()
		}
		return c.response(err), nil
	})
}

// offsetCommitBatch holds one request's valid offsets and the errors of the invalid ones.
type offsetCommitBatch struct {
	req     *kmsg.OffsetCommitRequest
	offsets []group.Progress
	codes   [][]Code // by topic and partition; none if the partition has an entry in offsets
}

func (f *Front) newOffsetCommitBatch(req *kmsg.OffsetCommitRequest) *offsetCommitBatch {
	c := &offsetCommitBatch{req: req, codes: make([][]Code, len(req.Topics))}
	img, expires := f.svc.Image(), int64(group.ByGroup)
	if req.Version >= 2 && req.Version <= 4 && req.RetentionTimeMillis >= 0 {
		expires = f.svc.Now().
			Add(time.Duration(min(req.RetentionTimeMillis, maxRetentionMillis)) * time.Millisecond).UnixMilli()
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		topic, err := f.topicOf(img, t.Topic, t.TopicID, req.Version >= 10)
		c.codes[i] = make([]Code, len(t.Partitions))
		for n := range t.Partitions {
			c.codes[i][n] = f.checkCommit(topic, err, &t.Partitions[n])
			if c.codes[i][n] == none {
				c.offsets = append(c.offsets, progressOf(topic, &t.Partitions[n], req.Version, expires))
			}
		}
	}
	return c
}

// maxRetentionMillis caps client-supplied durations at 100 years to avoid overflow.
const maxRetentionMillis = 100 * 365 * 24 * 3600 * 1000

func (f *Front) checkCommit(topic *image.Topic, err error, p *kmsg.OffsetCommitRequestTopicPartition) Code {
	code := partitionCode(topic, err, p.Partition)
	if code == none && p.Metadata != nil && !fitsOffset(*p.Metadata, f.options().MaxOffsetMetadata) {
		return offsetMetadataTooLarge
	}
	return code
}

// maxStoredMetadata is the storage limit of an offset's metadata, in bytes.
const maxStoredMetadata = math.MaxUint16

// fitsOffset checks the length of an offset's metadata in UTF-16 code units, like Java's String.length. Despite its
// name, Apache Kafka's offset.metadata.max.bytes counts those.
func fitsOffset(metadata string, limit int) bool {
	if len(metadata) > maxStoredMetadata {
		return false
	}
	units := 0
	for _, r := range metadata {
		units += utf16.RuneLen(r)
	}
	return units <= limit
}

func progressOf(
	topic *image.Topic, p *kmsg.OffsetCommitRequestTopicPartition, version int16, expires int64,
) group.Progress {
	out := group.Progress{
		Queue: message.Queue{Topic: topic.ID, Number: p.Partition}, Offset: message.Offset(p.Offset), LeaderEpoch: -1,
		Metadata: deref(p.Metadata), Expires: expires,
	}
	if version >= 6 {
		out.LeaderEpoch = p.LeaderEpoch
	}
	return out
}

// response builds the response. err is the result for the partitions that passed validation.
func (c *offsetCommitBatch) response(err error) *kmsg.OffsetCommitResponse {
	resp := kmsg.NewPtrOffsetCommitResponse()
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(c.req.Topics))
	code := coordinatorCode(err)
	for i := range c.req.Topics {
		t := &c.req.Topics[i]
		out := &resp.Topics[i]
		out.Topic, out.TopicID = t.Topic, t.TopicID
		out.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		for n := range t.Partitions {
			out.Partitions[n].Partition = t.Partitions[n].Partition
			out.Partitions[n].ErrorCode = cmp.Or(c.codes[i][n], code)
		}
	}
	return resp
}

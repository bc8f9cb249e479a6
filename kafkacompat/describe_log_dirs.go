package kafkacompat

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// DescribeLogDirs, v0-v5 (KIP-113): this node's log directories and the size of each local partition.
//
// v2 flexible; v3 a top-level error; v4 total and usable bytes of the disk (KIP-827); v5 cordoned directories
// (KIP-1066).
//
// A partition is in its shard's directory. Its size is the size of its retained records in the shard's log. The log
// files hold the records of many partitions and, for a while, deleted records.

// LogDir is a directory for shard replicas.
type LogDir struct {
	Path        string
	Free, Total int64 // bytes of its disk; -1 if unknown
	Offline     bool
	Shards      []image.ShardID
}

func (f *Front) describeLogDirs(r *kafka.Request) kafka.Reply {
	req, img := r.Body.(*kmsg.DescribeLogDirsRequest), f.svc.Image()
	resp, requested := kmsg.NewPtrDescribeLogDirsResponse(), f.requestedPartitions(img, req)
	for _, d := range f.node.LogDirs() {
		dir := kmsg.NewDescribeLogDirsResponseDir()
		dir.Dir = d.Path
		dir.UsableBytes = d.Free
		dir.TotalBytes = d.Total
		if d.Offline {
			dir.ErrorCode = storageError
		}
		if req.Topics == nil {
			for topic := range img.Topics() {
				f.addSizes(img, &dir, d.Shards, topic, nil)
			}
		}
		for topic, wanted := range requested {
			f.addSizes(img, &dir, d.Shards, topic, wanted)
		}
		resp.Dirs = append(resp.Dirs, dir)
	}
	return kafka.Now(resp)
}

// requestedPartitions returns the requested partitions by topic. Unknown ones are omitted, as in Kafka.
func (f *Front) requestedPartitions(img *image.Image, req *kmsg.DescribeLogDirsRequest) map[*image.Topic][]bool {
	requested := map[*image.Topic][]bool{}
	for i := range req.Topics {
		topic, err := f.topicNamed(img, req.Topics[i].Topic)
		if err != nil {
			continue
		}
		if requested[topic] == nil {
			requested[topic] = make([]bool, len(topic.Queues))
		}
		for _, number := range req.Topics[i].Partitions {
			if number >= 0 && int(number) < len(topic.Queues) {
				requested[topic][number] = true
			}
		}
	}
	return requested
}

// addSizes adds a topic's wanted partitions (nil: all) that are in the shards of a directory.
func (f *Front) addSizes(
	img *image.Image, dir *kmsg.DescribeLogDirsResponseDir, shards []image.ShardID, topic *image.Topic, wanted []bool,
) {
	name, ok := topic.KafkaName()
	if !ok {
		return
	}
	out, compacted := kmsg.DescribeLogDirsResponseDirTopic{Topic: name}, f.svc.Router.SettingsOf(topic).Compact
	for number := range int32(len(topic.Queues)) {
		at, ok := route.PartitionOf(img, topic, number)
		if !ok || wanted != nil && !wanted[number] || !slices.Contains(shards, at.Shard.ID) {
			continue
		}
		store, here := f.svc.Store(at.Shard.ID)
		if !here {
			continue
		}
		bounds, err := store.Bounds(message.Queue{Topic: topic.ID, Number: number})
		if err != nil {
			continue
		}
		p := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: number, Size: bounds.Bytes}
		if t, _ := store.Tiers().Extent(message.Queue{Topic: topic.ID, Number: number}); t.Enabled {
			p.Size = t.LocalBytes // as in Kafka
			(&kafka.Tiers{
				LocalStart: int64(t.LocalStart), RemoteEnd: int64(t.RemoteEnd), LocalBytes: t.LocalBytes,
				RemoteBytes: t.RemoteBytes, Bytes: bounds.Bytes,
			}).AddTo(&p.UnknownTags)
		}
		if compacted {
			addCompaction(&p, store.Compactor(), message.Queue{Topic: topic.ID, Number: number})
		}
		out.Partitions = append(out.Partitions, p)
	}
	if len(out.Partitions) > 0 {
		dir.Topics = append(dir.Topics, out)
	}
}

// addCompaction adds the partition's local compaction progress as a tagged field, for the duolog CLI.
func addCompaction(p *kmsg.DescribeLogDirsResponseDirTopicPartition, compactor *rocketcore.Compactor, q message.Queue) {
	c, err := compactor.Progress(q)
	if err != nil {
		return // the partition is being deleted
	}
	(&kafka.Compaction{Until: int64(c.Until), BytesBefore: c.Written, BytesAfter: c.Left, Dirty: c.Dirty,
		LastRound: c.Last, Failed: c.Failed}).AddTo(&p.UnknownTags)
}

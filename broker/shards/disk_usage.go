package shards

import (
	"cmp"
	"context"
	"slices"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/image"
)

// Kinds of data, classified by how the data is removed. They are the values of the label "kind" of
// duolog_disk_topic_bytes.
const (
	UsageCompacted = "compacted" // newer records of the same keys, and tombstones
	UsageRetention = "retention" // retention.ms or retention.bytes
	UsageUnlimited = "unlimited" // never removed
	UsageDelayed   = "delayed"   // delivery or recall
)

// DiskAdvicePercent is the distance below log.disk.high.watermark at which a node starts reporting disk usage by topic.
const DiskAdvicePercent = 10

// largestTopics bounds the rows of duolog_disk_topic_bytes.
const largestTopics = 10

var (
	diskData = &metrics.Family{Name: "duolog_disk_data_bytes",
		Help: "Bytes of the shards' data on this node. Reported while the disk is nearly full."}
	diskTopic = &metrics.Family{Name: "duolog_disk_topic_bytes", Labels: []string{"topic", "kind"},
		Help: "Bytes of the ten largest topics on this node, by cleanup mechanism. " +
			"Reported while the disk is nearly full."}
)

type topicUsage struct {
	topic, kind string
	bytes       int64
}

// reportUsage reports disk usage by topic. Unlike other topic metrics, it includes follower replicas.
func (s *Set) reportUsage(show metrics.Show) {
	disk := s.dirs.Fullest().Disk.Monitor.State()
	if disk.Level == diskspace.Normal && disk.UsedPercent < disk.HighPercent-DiskAdvicePercent {
		return
	}
	var data int64
	for id, store := range s.Stores() {
		if s.dirs.Of(id) == s.dirs.Fullest() {
			data += store.Space().DiskBytes()
		}
	}
	show(diskData, float64(data))
	usage := s.usage(s.ctx)
	for _, u := range usage[:min(len(usage), largestTopics, max(s.now().Monitoring.MetricsTopics, 0))] {
		show(diskTopic, float64(u.bytes), u.topic, u.kind)
	}
}

// usage lists the topics that have data on this node, largest first.
func (s *Set) usage(ctx context.Context) (all []topicUsage) {
	type sizes struct{ kept, delayed int64 }
	topics := map[image.UUID]sizes{}
	for _, store := range s.Stores() {
		for _, u := range store.Space().Usage(ctx) {
			sum := topics[image.UUID(u.Queue.Topic)]
			topics[image.UUID(u.Queue.Topic)] = sizes{sum.kept + u.Kept, sum.delayed + u.Delayed}
		}
	}
	img := s.meta.Image()
	defaults := s.now().TopicDefaults()
	for id, sum := range topics {
		topic, ok := img.TopicByID(id)
		if !ok {
			continue
		}
		kind := UsageUnlimited
		if p := config.RetentionPolicy(topic.Settings(defaults)); p.Compact != nil {
			kind = UsageCompacted
		} else if p.MaxAge > 0 || p.MaxBytes > 0 || p.KeepNothing {
			kind = UsageRetention
		}
		all = append(all, topicUsage{topic.Name, kind, sum.kept}, topicUsage{topic.Name, UsageDelayed, sum.delayed})
	}
	all = slices.DeleteFunc(all, func(u topicUsage) bool { return u.bytes == 0 })
	slices.SortFunc(all, func(a, b topicUsage) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.topic, b.topic))
	})
	return all
}

// relieve runs one round of reclaiming in a disk's shards that need it; see logdirs.Disk.Relieve. Shards take turns,
// because they share the reserve.
func (s *Set) relieve(ctx context.Context, d *logdirs.Disk) (dropped int64, more bool) {
	for id, store := range s.Stores() {
		if s.dirs.Of(id).Disk != d || d.Monitor.State().Level == diskspace.Normal && !store.Log().FollowerStarved() {
			continue
		}
		again, err := store.Space().Relieve(ctx)
		if err != nil && ctx.Err() == nil {
			d.WarnReliefFailed(id, err)
		}
		dropped += store.Space().Dropped()
		more = more || again
	}
	return dropped, more
}

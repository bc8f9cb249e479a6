package config

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// MaxRetentionMs is the maximum time.Duration, about 290 years.
const MaxRetentionMs = (1<<63 - 1) / int64(time.Millisecond)

// TopicDefaults returns the default topic settings.
func (o Options) TopicDefaults() image.Settings {
	s := image.DefaultSettings()
	s.RetentionMs = -1
	if o.Topics.RetentionTime >= 0 {
		s.RetentionMs = o.Topics.RetentionTime.Milliseconds()
	}
	s.KeepAll, s.RetentionBytes = o.Topics.KeepAll, o.Topics.RetentionBytes
	s.Compact, s.Compaction = o.Topics.Compact, o.Topics.Compaction
	s.SegmentBytes, s.SegmentMs = o.Storage.SegmentBytes, o.Topics.SegmentMs
	s.MaxMessageBytes = int32(o.Topics.MaxMessageBytes)
	s.Compression, s.Levels = o.Topics.Compression, o.Topics.CompressionLevels
	s.LogAppendTime = o.Topics.LogAppendTime
	s.TimestampBeforeMaxMs = o.Topics.TimestampBeforeMs
	s.TimestampAfterMaxMs = o.Topics.TimestampAfterMs
	return s
}

// policyField is the cleanup policy: a list, which may be empty.
var policyField = field{controller.TypeList, func(o *Options) string {
	var policies []string
	if o.Topics.Compact {
		policies = append(policies, image.CompactPolicy)
	}
	if !o.Topics.KeepAll {
		policies = append(policies, image.DeletePolicy)
	}
	return strings.Join(policies, ",")
}, func(o *Options, text string) error {
	compacts, deletes := image.ParseCleanupPolicy(text)
	o.Topics.Compact, o.Topics.KeepAll = compacts, !deletes
	return nil
}}

// partitionsField also sets the maximum number of queues of a topic that a RocketMQ producer creates.
var partitionsField = field{controller.TypeLong, func(o *Options) string {
	return fmt.Sprint(o.Topics.Partitions)
}, func(o *Options, text string) error {
	n, err := strconv.ParseInt(text, 10, 32)
	o.Topics.Partitions, o.Topics.Queues = int32(n), int32(n)
	return err
}}

// StoreOptions returns the storage options of shards. The memory budget limits proposals, the log tail and caches.
func (o *Options) StoreOptions() rocketcore.Options {
	s := rocketcore.Options{}.With(o.ShardLimits())
	s.Log.CommandBytes, s.ProducerExpiry = o.commandBytes(), o.Kafka.ProducerExpiry
	s.EraseDelay = o.Storage.EraseDelay
	s.Log.Now, s.Log.HashInterval = o.Now, o.Storage.HashInterval
	s.Log.ProposalBytes = o.proposalBytes(runtime.GOMAXPROCS(0))
	s.Log.TailBytes = o.memoryShare(64, 2<<20, 8<<20)
	s.Log.ApplyBytes = o.memoryShare(64, 2<<20, 32<<20)
	s.IndexCacheBytes = o.memoryShare(64, 2<<20, 32<<20)
	s.DecodeCacheBytes = o.memoryShare(64, 2<<20, 16<<20)
	s.DecodeBytes = o.memoryShare(64, 2<<20, 64<<20)
	return s
}

// ShardLimits returns the options that can change on an open shard.
func (o *Options) ShardLimits() rocketcore.Limits {
	l := rocketcore.Limits{
		MaxDelay: o.RocketMQ.MaxDelay, MaxPrepared: o.RocketMQ.Transactions.Pending,
		MetadataBytes:     o.Kafka.MaxOffsetMetadata,
		RetentionInterval: o.Storage.RetentionInterval,
		Log: raftlog.Live{
			Flush: raftlog.FlushSync, SegmentBytes: o.Storage.SegmentBytes,
			SnapshotBytesPerSecond: o.Placement.MoveBytesPerSecond,
			NoReadAhead:            o.Storage.NoReadAhead, NoDirect: o.Storage.NoDirectWrites,
		},
	}
	if o.Storage.AsyncFlush {
		l.Log.Flush = raftlog.FlushAsync
	}
	return l
}

// diskWarning is the default distance, in percent, of the low watermark from the high one.
const diskWarning = 5

// LowWatermark returns the disk usage, in percent, at which retention runs immediately.
func (o *Options) LowWatermark() int {
	if o.Storage.DiskCleaning > 0 {
		return min(o.Storage.DiskCleaning, o.Storage.DiskWatermark)
	}
	return o.Storage.DiskWatermark - diskWarning
}

// cleaningField is the low watermark. Unless it is set, it follows the high watermark.
var cleaningField = field{controller.TypeInt, func(o *Options) string {
	return strconv.Itoa(max(o.LowWatermark(), 1))
}, func(o *Options, text string) (err error) {
	o.Storage.DiskCleaning, err = strconv.Atoi(text)
	return err
}}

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
	if o.RetentionTime >= 0 {
		s.RetentionMs = o.RetentionTime.Milliseconds()
	}
	s.KeepAll, s.RetentionBytes = o.KeepAll, o.RetentionBytes
	s.Compact, s.Compaction = o.Compact, o.Compaction
	s.SegmentBytes, s.SegmentMs = o.SegmentBytes, o.SegmentMs
	s.MaxMessageBytes = int32(o.MaxMessageBytes)
	s.Compression, s.Levels = o.Compression, o.CompressionLevels
	s.LogAppendTime = o.LogAppendTime
	s.TimestampBeforeMaxMs = o.TimestampBeforeMs
	s.TimestampAfterMaxMs = o.TimestampAfterMs
	return s
}

// policyField is the cleanup policy: a list, which may be empty.
var policyField = field{controller.TypeList, func(o *Options) string {
	var policies []string
	if o.Compact {
		policies = append(policies, image.CompactPolicy)
	}
	if !o.KeepAll {
		policies = append(policies, image.DeletePolicy)
	}
	return strings.Join(policies, ",")
}, func(o *Options, text string) error {
	compacts, deletes := image.ParseCleanupPolicy(text)
	o.Compact, o.KeepAll = compacts, !deletes
	return nil
}}

// partitionsField also sets the maximum number of queues of a topic that a RocketMQ producer creates.
var partitionsField = field{controller.TypeLong, func(o *Options) string {
	return fmt.Sprint(o.Partitions)
}, func(o *Options, text string) error {
	n, err := strconv.ParseInt(text, 10, 32)
	o.Partitions, o.Queues = int32(n), int32(n)
	return err
}}

// StoreOptions returns the storage options of shards. The memory budget limits proposals, the log tail and caches.
func (o *Options) StoreOptions() rocketcore.Options {
	s := rocketcore.Options{}.With(o.ShardLimits())
	s.Log.CommandBytes, s.ProducerExpiry = o.commandBytes(), o.ProducerExpiry
	s.EraseDelay = o.EraseDelay
	s.Log.Now, s.Log.HashInterval = o.Now, o.HashInterval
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
		MaxDelay: o.MaxDelay, MaxPrepared: o.Transactions.Pending, MetadataBytes: o.MaxOffsetMetadata,
		RetentionInterval: o.RetentionInterval,
		Log: raftlog.Live{
			Flush: raftlog.FlushSync, SegmentBytes: o.SegmentBytes, SnapshotBytesPerSecond: o.MoveBytesPerSecond,
			NoReadAhead: o.NoReadAhead, NoDirect: o.NoDirectWrites,
		},
	}
	if o.AsyncFlush {
		l.Log.Flush = raftlog.FlushAsync
	}
	return l
}

// diskWarning is the default distance, in percent, of the low watermark from the high one.
const diskWarning = 5

// LowWatermark returns the disk usage, in percent, at which retention runs immediately.
func (o *Options) LowWatermark() int {
	if o.DiskCleaning > 0 {
		return min(o.DiskCleaning, o.DiskWatermark)
	}
	return o.DiskWatermark - diskWarning
}

// cleaningField is the low watermark. Unless it is set, it follows the high watermark.
var cleaningField = field{controller.TypeInt, func(o *Options) string {
	return strconv.Itoa(max(o.LowWatermark(), 1))
}, func(o *Options, text string) (err error) {
	o.DiskCleaning, err = strconv.Atoi(text)
	return err
}}

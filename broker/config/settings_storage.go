package config

import (
	"math"
	"time"

	"github.com/duolog/duolog/kraft/image"
)

var topicSection = Section{"Topics", []Setting{{
	Name: "auto.create.topics.enable", field: negated(func(o *Options) *bool { return &o.Kafka.NoAutoCreate }),
	Doc: "Create a topic automatically when a Kafka client requests one that does not exist.",
}, {
	Name:  "rocketmq.default.cluster.alias.enable",
	field: negated(func(o *Options) *bool { return &o.RocketMQ.NoClusterAlias }),
	Doc: "Accept DefaultCluster as a second name of a cluster named duolog. Apache's mqadmin then finds messages " +
		"by key only with that name or without one.",
}, {
	Name:    "rocketmq.auto.create.topics.enable",
	field:   negated(func(o *Options) *bool { return &o.RocketMQ.NoAutoCreate }),
	Doc:     "Create a topic automatically when a RocketMQ producer sends to one that does not exist.",
	Aliases: []Alias{{Name: "autoCreateTopicEnable"}},
}, {
	Name:  "rocketmq.auto.create.groups.enable",
	field: negated(func(o *Options) *bool { return &o.RocketMQ.NoAutoGroups }),
	Doc: "Accept RocketMQ consumers whose group was not created beforehand (duolog group alter, mqadmin " +
		"updateSubGroup). Existing groups are always served.",
	Aliases: []Alias{{Name: "autoCreateSubscriptionGroup"}},
}, {
	Name: "delete.topic.enable", field: negated(func(o *Options) *bool { return &o.Kafka.NoDeleteTopics }),
	Doc: "Allow Kafka clients to delete topics.",
}, {
	Name: "num.partitions", Min: 1, Max: 100_000, field: partitionsField,
	Doc: "The default number of partitions of a new topic. RocketMQ producers request their own number, " +
		"which is capped at this value, or at 8 if it is not set.",
	Aliases: []Alias{{Name: "defaultTopicQueueNums"}},
}, {
	Name: "message.max.bytes", Unit: "bytes", Min: 1 << 10, Max: LargestMessage, Capped: true,
	field: number(func(o *Options) *int { return &o.Topics.MaxMessageBytes }),
	Doc: "The maximum size of a record batch or message. A topic's max.message.bytes can lower or raise it. " +
		"Values above 32 MiB require all nodes to run 0.1.0 or later.",
	Aliases: []Alias{{Name: "maxMessageSize"}},
}, {
	Name:    "compression.type",
	Choices: []string{image.ProducerCompression, image.Uncompressed, "gzip", "snappy", "lz4", "zstd"},
	field:   text(func(o *Options) *string { return &o.Topics.Compression }),
	Doc: "The default compression of stored batches: producer keeps the producer's compression, and any other " +
		"value recompresses to that codec. Topics can override it.",
}, {
	Name: "compression.gzip.level", Min: -1, Max: 9,
	field: number(func(o *Options) *int32 { return &o.Topics.CompressionLevels.Gzip }),
	Doc:   "The compression level used when compression.type=gzip recompresses a batch. -1 is gzip's default.",
}, {
	Name: "compression.lz4.level", Min: 1, Max: 17,
	field: number(func(o *Options) *int32 { return &o.Topics.CompressionLevels.LZ4 }),
	Doc:   "The compression level used when compression.type=lz4 recompresses a batch.",
}, {
	Name: "compression.zstd.level", Min: -131072, Max: 22,
	field: number(func(o *Options) *int32 { return &o.Topics.CompressionLevels.Zstd }),
	Doc:   "The compression level used when compression.type=zstd recompresses a batch.",
}, {
	Name: "log.cleanup.policy", Choices: []string{"delete", "compact", "compact,delete", ""}, field: policyField,
	Doc: "The default cleanup.policy of topics. delete removes records that exceed the retention time or size, " +
		"compact keeps the latest record of each key, and an empty value keeps all records. Topics that the node " +
		"creates for itself, such as dead-letter topics, are not compacted.",
}, {
	Name: "log.retention.ms", Unit: "ms", Min: -1, AllowUnlimited: true, Max: math.MaxInt64,
	field: millis(func(o *Options) *time.Duration { return &o.Topics.RetentionTime }),
	Doc: "How long records are retained after they were stored. -1 means forever. A topic's retention.ms " +
		"overrides it.",
	Aliases: []Alias{{Name: "log.retention.minutes", Scale: minuteMs, Yields: []string{"log.retention.ms"}},
		{Name: "log.retention.hours", Scale: hourMs, Yields: []string{"log.retention.ms", "log.retention.minutes"}},
		{Name: "fileReservedTime", Scale: hourMs}},
}, {
	Name: "log.retention.bytes", Unit: "bytes", Min: -1, AllowUnlimited: true, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Topics.RetentionBytes }),
	Doc: "The maximum retained size of each partition. 0 retains nothing, and -1 means no limit. A topic's " +
		"retention.bytes overrides it.",
}, {
	Name: "log.roll.ms", Unit: "ms", Min: 1, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Topics.SegmentMs }),
	Doc: "When retention uses the timestamps set by Kafka producers, records within this time span expire " +
		"together. A topic's segment.ms overrides it.",
	Aliases: []Alias{{Name: "log.roll.hours", Scale: hourMs, Yields: []string{"log.roll.ms"}}},
}, {
	Name: "log.retention.check.interval.ms", Unit: "ms", Min: 1, Max: MaxRetentionMs, Capped: true,
	field: millis(func(o *Options) *time.Duration { return &o.Storage.RetentionInterval }),
	Doc:   "How often the node checks for expired records.",
}, {
	Name: "log.erase.delay.ms", Static: true, Unit: "ms", Min: 1000, Max: MaxRetentionMs, AllowUnlimited: true,
	field: millis(func(o *Options) *time.Duration { return &o.Storage.EraseDelay }),
	Doc: "The time within which deleted, trimmed and expired records are erased from the disks and the object " +
		"store, even if they share files with retained records. A shorter time causes more copying. With -1, they " +
		"stay until their space is worth freeing. Set it on all nodes.",
}, {
	Name: "log.message.timestamp.type", Choices: []string{image.CreateTime, image.LogAppendTime},
	field: choice(image.CreateTime, image.LogAppendTime, func(o *Options) *bool { return &o.Topics.LogAppendTime }),
	Doc: "Whether a record's timestamp is the producer's time or the append time. A topic's " +
		"message.timestamp.type overrides it.",
}, {
	Name: "log.message.timestamp.before.max.ms", Unit: "ms", Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Topics.TimestampBeforeMs }),
	Doc: "The maximum time by which a record's timestamp can be earlier than the node's clock. Topics can " +
		"override it.",
}, {
	Name: "log.message.timestamp.after.max.ms", Unit: "ms", Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Topics.TimestampAfterMs }),
	Doc: "The maximum time by which a record's timestamp can be later than the node's clock. Topics can " +
		"override it.",
}, {
	Name: "rocketmq.order.routes.enable", field: negated(func(o *Options) *bool { return &o.RocketMQ.NoOrderRoutes }),
	Doc: "Include the order configuration set by mqadmin updateOrderConf in a topic's route. Producers then " +
		"use only those queues.",
	Aliases: []Alias{{Name: "orderMessageEnable"}},
}, {
	Name: "rocketmq.trace.topic.enable", field: negated(func(o *Options) *bool { return &o.RocketMQ.NoTraceTopic }),
	Doc:     "Create the RocketMQ message trace topic when a client first looks it up.",
	Aliases: []Alias{{Name: "traceTopicEnable"}},
}, {
	Name: "rocketmq.trace.enable", field: negated(func(o *Options) *bool { return &o.RocketMQ.NoTraces }),
	Doc:     "Allow RocketMQ producers to trace messages. If false, responses instruct clients not to trace.",
	Aliases: []Alias{{Name: "traceOn"}},
}}}

var compactionSection = Section{"Compaction", []Setting{{
	Name:  "log.cleaner.min.cleanable.ratio",
	field: fraction(func(o *Options) *float64 { return &o.Topics.Compaction.DirtyRatio }),
	Doc: "The fraction of uncompacted bytes at which a partition is compacted. A topic's " +
		"min.cleanable.dirty.ratio overrides it.",
}, {
	Name: "log.cleaner.max.compaction.lag.ms", Unit: "ms", Min: 1, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Topics.Compaction.MaxLagMs }),
	Doc: "A partition is compacted, regardless of its dirty ratio, when it has an uncompacted record that was " +
		"stored this long ago. A topic's max.compaction.lag.ms overrides it.",
}, {
	Name: "log.cleaner.min.compaction.lag.ms", Unit: "ms", Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Topics.Compaction.MinLagMs }),
	Doc:   "The minimum age at which a record can be compacted. A topic's min.compaction.lag.ms overrides it.",
}, {
	Name: "log.cleaner.delete.retention.ms", Unit: "ms", Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Topics.Compaction.DeleteRetentionMs }),
	Doc: "How long a tombstone is retained after its first compaction. A topic's delete.retention.ms overrides " +
		"it.",
}, {
	Name: "log.cleaner.threads", Min: 1, Max: 64, Capped: true,
	field:   number(func(o *Options) *int { return &o.Storage.Cleaner.Threads }),
	Doc:     "The number of partitions that the node compacts concurrently.",
	Aliases: []Alias{{Name: "compactionThreadNum"}},
}, {
	Name: "log.cleaner.dedupe.buffer.size", Unit: "bytes", Min: 1 << 20, Max: 1 << 40, Capped: true,
	field: number(func(o *Options) *int64 { return &o.Storage.Cleaner.Memory }),
	Doc: "The total memory for keys during compaction. Keys that do not fit are sorted on disk. The value is " +
		"lowered on nodes with little memory.",
	Aliases: []Alias{{Name: "maxOffsetMapSize"}},
}, {
	Name: "log.cleaner.io.max.bytes.per.second", Unit: "bytes", Min: 1, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Storage.Cleaner.BytesPerSecond }),
	Doc:   "The maximum total rate at which compaction reads and writes.",
}, {
	Name: "log.cleaner.backoff.ms", Unit: "ms", Min: 1, Max: MaxRetentionMs, Capped: true,
	field:   millis(func(o *Options) *time.Duration { return &o.Storage.Cleaner.Backoff }),
	Doc:     "How long the node waits before checking again when there are no partitions to compact.",
	Aliases: []Alias{{Name: "compactionScheduleInternal"}},
}}}

var storageSection = Section{"Storage", []Setting{{
	Name: "flush", Choices: []string{"sync", "async"},
	field: choice("sync", "async", func(o *Options) *bool { return &o.Storage.AsyncFlush }),
	Doc: "sync: a write is flushed to disk before it is acknowledged. async: a write is acknowledged once " +
		"written, and flushed to disk within 200 ms.",
	Aliases: []Alias{
		{Name: "flushDiskType", ChoiceNames: map[string]string{"SYNC_FLUSH": "sync", "ASYNC_FLUSH": "async"}},
	},
}, {
	Name: "log.segment.bytes", Unit: "bytes", Min: 1 << 20, Max: 1 << 30, Capped: true,
	field: number(func(o *Options) *int64 { return &o.Storage.SegmentBytes }),
	Doc: "The size of a commitlog segment file, which holds records of many topics. A change applies from the " +
		"next segment.",
}, {
	Name: "log.read.ahead.enable", field: negated(func(o *Options) *bool { return &o.Storage.NoReadAhead }),
	Doc:     "Use read-ahead on commitlog segments. Disable it if consumers read few, scattered old messages.",
	Aliases: []Alias{{Name: "dataReadAheadEnable"}},
}, {
	Name: "log.direct.write.enable", field: negated(func(o *Options) *bool { return &o.Storage.NoDirectWrites }),
	Doc: "Bypass the Linux page cache (on ext4 and XFS) while the commitlog grows by more than 100 MB/s and no " +
		"reader lags. Disable it if such records are read in bulk soon after they are written.",
}, {
	Name: "log.scrub.enable", field: negated(func(o *Options) *bool { return &o.Storage.Scrub.Disabled }),
	Doc: "Verify the checksums of all stored files in the background, so that corruption is repaired while " +
		"intact replicas exist.",
}, {
	Name: "log.scrub.interval.ms", Unit: "ms", Min: 100, Max: MaxRetentionMs, Capped: true,
	field: millis(func(o *Options) *time.Duration { return &o.Storage.Scrub.Interval }),
	Doc: "The interval between the starts of two scrubber passes. The first pass starts within a minute of " +
		"startup.",
}, {
	Name: "log.scrub.bytes.per.second", Unit: "bytes", Min: 64 << 10, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Storage.Scrub.BytesPerSecond }),
	Doc:   "The maximum rate at which the scrubber reads, across all logs of the node.",
}, {
	Name: "shards.per.node", Static: true, Min: 1, Max: 64,
	field: number(func(o *Options) *int { return &o.Placement.ShardsPerNode }),
	Doc: "The number of shards (commitlogs written in parallel) that each node leads. It must be the same on all " +
		"nodes. It can be raised with a restart; new topics then use the new shards. A single node has one " +
		"for each log directory by default.",
}, {
	Name: "shard.replication.factor", Min: 3, Max: 5, field: replicationField,
	Doc: "The number of replicas of each shard, once the cluster has enough nodes: 3 or 5. Raising it adds " +
		"replicas to existing shards; lowering it removes replicas only when a drain leaves too few nodes. Use " +
		"the same value on all nodes.",
	Aliases: []Alias{{Name: kafkaReplicationFactor, read: readReplicationFactor}},
}, {
	Name: "balancer.enable", field: negated(func(o *Options) *bool { return &o.Placement.NoBalancer }),
	Doc: "Move shards, one at a time, to spread them across racks and to balance replicas and preferred leaders. " +
		"Use the same value on all nodes.",
}, {
	Name: "balancer.partitions.enable", field: negated(func(o *Options) *bool {
		return &o.Placement.NoPartitionBalancer
	}),
	Doc: "Let the balancer also move single partitions between shards, to balance their number, traffic and size, " +
		"and to retire surplus shards. Use the same value on all nodes.",
}, {
	Name: "balancer.interval.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Placement.BalancerInterval }),
	Doc:   "How long all nodes must be up and all replicas in sync before each balancer move.",
}, {
	Name: "follower.replication.throttled.rate", Unit: "bytes", Min: 1, Max: math.MaxInt64,
	field:   number(func(o *Options) *int64 { return &o.Placement.MoveBytesPerSecond }),
	Doc:     "The maximum rate per shard at which moved or lost replicas, and moved partitions, are copied to this node.",
	Aliases: []Alias{{Name: "leader.replication.throttled.rate"}},
}, {
	Name: "log.disk.high.watermark", Unit: "%", Min: 1, Max: 100,
	field:   number(func(o *Options) *int { return &o.Storage.DiskWatermark }),
	Doc:     "Reject writes when the usage of the data directory's disk exceeds this percentage.",
	Aliases: []Alias{{Name: "diskSpaceWarningLevelRatio"}},
}, {
	Name: "log.disk.low.watermark", Unit: "%", Min: 1, Max: 100, field: cleaningField,
	Doc: "When disk usage exceeds this percentage, run retention and compaction immediately and log a " +
		"warning. The default is log.disk.high.watermark minus 5.",
	Aliases: []Alias{{Name: "diskMaxUsedSpaceRatio"}},
}, {
	Name: "log.disk.reserve.bytes", Unit: "bytes", Max: 1 << 50,
	field: number(func(o *Options) *int64 { return &o.Storage.DiskReserve }),
	Doc: "Reject writes when the data directory's disk has less free space than this. The reserve is for " +
		"compaction, tombstones, offset commits and metadata. 0 selects 5 % of the disk, at most 2 GiB, and at " +
		"least the smaller of 16 MiB and an eighth of the disk.",
}, {
	Name: "auto.leader.rebalance.enable", field: negated(func(o *Options) *bool { return &o.Placement.KeepLeaders }),
	Doc: "Transfer leadership back to a shard's preferred leader after it returns.",
}}}

var delaySection = Section{"Delayed messages", []Setting{{
	Name: "timer.max.delay.ms", Unit: "ms", Min: 1, Max: MaxRetentionMs,
	field:   millis(func(o *Options) *time.Duration { return &o.RocketMQ.MaxDelay }),
	Doc:     "The maximum delay of a message.",
	Aliases: []Alias{{Name: "timerMaxDelaySec", Scale: secondMs}},
}, {
	Name: "timer.delay.levels", field: text(func(o *Options) *string { return &o.RocketMQ.DelayLevels }),
	Doc:     "The delays of RocketMQ's delay levels, starting with level 1. Units: s, m, h and d.",
	Aliases: []Alias{{Name: "messageDelayLevel"}},
}}}

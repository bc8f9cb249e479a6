package controller

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// Reasons for rejecting values of Kafka's configs.
const (
	noFlush      = "flushing is a node setting (flush) that applies to all topics of a shard"
	noRemote     = "tiered storage " + NeedsHigherLevel
	noCompacting = "compaction " + NeedsHigherLevel
	removed      = "removed in Kafka 4"
)

// Description suffixes, mostly for configs that are accepted because tools send them (Streams, MirrorMaker) but have no
// effect.
const (
	noFiles = " Accepted and stored, but has no effect: a topic has no files of its own, because its queues " +
		"share their shard's log."
	allThrottled = " Accepted and stored, but has no effect: follower.replication.throttled.rate applies to every " +
		"moving replica."
	onlyChanged = " Batches that the producer has already compressed with this codec are stored unchanged."
	flushed     = " Accepted and stored, but has no effect: an append is flushed before it is acknowledged, or " +
		"within 200 ms with flush=async."
)

// Topic configs for RocketMQ clients (class TopicConfig). Each can be overridden per broker; see OnBroker.
const (
	Perm        = "rocketmq.perm"
	Order       = "rocketmq.order"
	ReadQueues  = image.ReadQueues
	WriteQueues = image.WriteQueues
)

// TakesDeadLetters controls whether groups can use a topic for their dead letters; see DeadLetterTopic.
const TakesDeadLetters = image.TakesDeadLetters

// topicConfigs holds every topic config of Kafka 4 (TopicConfig), and duolog's own. An unsupported config accepts only
// its default, unless tools send it routinely and accepting it breaks no guarantee; its description then says so.
var topicConfigs = newConfigTable(append([]ConfigDef{
	{
		Name: image.RetentionMs, Type: TypeLong, Default: "604800000", Synonym: "log.retention.ms",
		check: intAtLeast(64, -1),
		Doc: "Records expire this many milliseconds after they were stored; -1 retains them forever. If Kafka " +
			"producers set older timestamps, records expire by those, one segment at a time (segment.bytes, " +
			"segment.ms).",
	}, {
		Name: image.RetentionBytes, Type: TypeLong, Default: "-1", Synonym: "log.retention.bytes",
		check: since(configsLevel, intAtLeast(64, math.MinInt64), intAtLeast(64, -1)),
		Doc: "The oldest records of a partition expire when it holds more than this many bytes. 0 retains nothing, " +
			"and -1 or less means no limit.",
	}, {
		Name: image.MaxMessageBytes, Type: TypeInt, Default: "1048588", Synonym: "message.max.bytes",
		check: checkMaxMessageBytes,
		Doc: "The maximum stored size of a record batch, in bytes. It can exceed the node's message.max.bytes, up to " +
			"the node's capacity: 63 MiB, or less on nodes with under 2 GiB of memory.",
	}, {
		Name: image.TimestampType, Type: TypeString, Default: image.CreateTime, Synonym: "log.message.timestamp.type",
		check: oneOf(image.CreateTime, image.LogAppendTime),
		Doc:   "Whether a record's timestamp is the producer's time (CreateTime) or the append time (LogAppendTime).",
	}, {
		Name: image.TimestampBeforeMaxMs, Type: TypeLong, Default: "9223372036854775807",
		Synonym: "log.message.timestamp.before.max.ms", check: intAtLeast(64, 0),
		Doc: "With CreateTime, the maximum number of milliseconds by which a record's timestamp can be earlier than " +
			"the broker's clock.",
	}, {
		Name: image.TimestampAfterMaxMs, Type: TypeLong, Default: "3600000",
		Synonym: "log.message.timestamp.after.max.ms", check: intAtLeast(64, 0),
		Doc: "With CreateTime, the maximum number of milliseconds by which a record's timestamp can be later than " +
			"the broker's clock.",
	}, {
		Name: image.MessageType, Type: TypeString, Default: image.NormalMessages,
		check: since(prioritiesLevel, oneOf(append(messageTypes, image.UnspecifiedMessages, image.PriorityMessages)...),
			since(configsLevel, oneOf(append(messageTypes, image.UnspecifiedMessages)...), oneOf(messageTypes...))),
		Doc: "The type of RocketMQ messages that the topic accepts. If the topic explicitly sets NORMAL, Kafka " +
			"record headers are plain data and do not delay delivery. With PRIORITY, POP consumers receive higher " +
			"priorities first.",
	}, {
		Name: image.OrderingPartitions, Type: TypeInt, Default: "-1", Level: orderingLevel, check: checkOrdering,
		Doc: "The number of partitions over which MQTT topic names and the message groups of gRPC clients are " +
			"distributed; -1 means all. It is set when partitions are added to a topic with such messages, so that " +
			"they stay in order. Change it only when consumers have caught up.",
	}, {
		Name: image.Alias, Type: TypeString, optional: true, check: checkAlias,
		Doc: "The name that RocketMQ clients use for a topic whose name is not legal in RocketMQ.",
	}, {
		Name: image.CleanupPolicy, Type: TypeList, Default: "delete", Synonym: "log.cleanup.policy",
		check: since(configsLevel, checkCleanup, only("delete", noCompacting)),
		Doc: "The cleanup policy for old records. delete removes them according to retention.ms and " +
			"retention.bytes, compact keeps the latest record of each key, and compact,delete does both. An empty " +
			"value keeps all records.",
	}, {
		Name: image.CompressionType, Type: TypeString, Default: image.ProducerCompression, Synonym: "compression.type",
		check: oneOf(image.ProducerCompression, image.Uncompressed, "gzip", "snappy", "lz4", "zstd"),
		Doc: "The compression of stored batches: producer keeps the producer's compression, and any other value " +
			"recompresses to that codec.",
	}, {
		Name: image.GzipLevel, Type: TypeInt, Default: "-1", check: checkGzipLevel,
		Doc: "The compression level used when compression.type=gzip recompresses a batch: 1 to 9, or -1 for gzip's " +
			"default." + onlyChanged,
	}, {
		Name: image.LZ4Level, Type: TypeInt, Default: "9", check: between(1, 17),
		Doc: "The compression level used when compression.type=lz4 recompresses a batch. 9 selects the fast mode; " +
			"the other levels from 1 to 17 compress more as the level rises." + onlyChanged,
	}, {
		Name: image.ZstdLevel, Type: TypeInt, Default: "3", check: between(-131072, 22),
		Doc: "The compression level used when compression.type=zstd recompresses a batch: -131072 to 22, mapped to " +
			"four encoder levels that start at the minimum, 3, 6 and 10." + onlyChanged,
	}, {
		Name: "min.insync.replicas", Type: TypeInt, Default: "1", Synonym: "min.insync.replicas", check: checkMinInsync,
		Doc: "An append is acknowledged when a majority of the shard's replicas have it. This config cannot require " +
			"more than a majority.",
	}, {
		Name: "unclean.leader.election.enable", Type: TypeBoolean, Default: "false",
		Synonym: "unclean.leader.election.enable",
		check: since(configsLevel, checkBool,
			only("false", "a shard's leader is elected by a majority and has all acknowledged records")),
		Doc: "Whether a replica that lacks acknowledged records can become leader. Accepted and stored, but has no " +
			"effect: a shard's leader is elected by a majority and has all acknowledged records.",
	},
	{
		Name: Perm, perBroker: true, Type: TypeInt, Default: "6", check: oneOf("0", "2", "4", "6"),
		Doc: "The permission of RocketMQ clients on the topic: 4 read, 2 write, 6 both.",
	}, {
		Name: Order, perBroker: true, Type: TypeBoolean, Default: "false", check: oneOf("true", "false"),
		Doc: "Whether RocketMQ's tools show the topic as an ordered topic.",
	}, {
		Name: ReadQueues, perBroker: true, Type: TypeInt, Default: "-1", check: intAtLeast(32, -1),
		Doc: "The number of the topic's queues per broker that RocketMQ consumers read from. -1 means all.",
	}, {
		Name: WriteQueues, perBroker: true, Type: TypeInt, Default: "-1", check: intAtLeast(32, -1),
		Doc: "The number of the topic's queues per broker that RocketMQ producers write to. -1 means all.",
	}, {
		Name: image.RocketMQMoves, Type: TypeBoolean, Default: "false", Level: partitionMovesLevel, check: checkBool,
		Doc: "Deprecated and without effect: a partition keeps its RocketMQ broker name and queue id when it moves.",
	}, {
		Name: image.SegmentBytes, Type: TypeInt, Default: "1073741824", Synonym: "log.segment.bytes",
		check: intAtLeast(32, 14),
		Doc: "The size in bytes of a partition's logical segment. The newest segment is not compacted, and when " +
			"retention.ms uses producer timestamps, the records of a segment expire together. The files on disk " +
			"belong to the shard (log.segment.bytes).",
	}, {
		Name: image.SegmentMs, Type: TypeLong, Default: "604800000", Synonym: "log.roll.ms", check: intAtLeast(64, 1),
		Doc: "The maximum time span, in milliseconds, of the record timestamps in one logical segment (segment.bytes).",
	}, {
		Name: "segment.jitter.ms", Type: TypeLong, Default: "0", check: intAtLeast(64, 0),
		Doc: "The maximum random jitter subtracted from segment.ms." + noFiles,
	}, {
		Name: "segment.index.bytes", Type: TypeInt, Default: "10485760", check: intAtLeast(32, 4),
		Doc: "The size of a segment's index." + noFiles,
	}, {
		Name: "index.interval.bytes", Type: TypeInt, Default: "4096", check: intAtLeast(32, 0),
		Doc: "The number of bytes between two index entries; duolog indexes every batch." + noFiles,
	}, {
		Name: "file.delete.delay.ms", Type: TypeLong, Default: "60000", check: intAtLeast(64, 0),
		Doc: "The delay before a file is deleted." + noFiles,
	}, {
		Name: "preallocate", Type: TypeBoolean, Default: "false", check: oneOf("true", "false"),
		Doc: "Whether segment files are preallocated; commitlog segments always are." + noFiles,
	}, {
		Name: "leader.replication.throttled.replicas", Type: TypeList, check: checkThrottled,
		Doc: "The replicas that are throttled on the leader during a reassignment." + allThrottled,
	}, {
		Name: "follower.replication.throttled.replicas", Type: TypeList, check: checkThrottled,
		Doc: "The replicas that are throttled on the follower during a reassignment." + allThrottled,
	}, {
		Name: image.DeleteRetentionMs, Type: TypeLong, Default: "86400000", Synonym: "log.cleaner.delete.retention.ms",
		check: intAtLeast(64, 0),
		Doc:   "How many milliseconds a tombstone in a compacted topic is retained after its first compaction.",
	}, {
		Name: image.DirtyRatio, Type: TypeDouble, Default: "0.5", Synonym: "log.cleaner.min.cleanable.ratio",
		check: ratio,
		Doc:   "The fraction of uncompacted bytes at which a partition of a compacted topic is compacted.",
	}, {
		Name: image.MinCompactionLagMs, Type: TypeLong, Default: "0", Synonym: "log.cleaner.min.compaction.lag.ms",
		check: intAtLeast(64, 0),
		Doc:   "The minimum time, in milliseconds, before a record of a compacted topic can be compacted.",
	}, {
		Name: image.MaxCompactionLagMs, Type: TypeLong, Default: "9223372036854775807",
		Synonym: "log.cleaner.max.compaction.lag.ms", check: intAtLeast(64, 1),
		Doc: "A partition of a compacted topic is compacted, regardless of its dirty ratio, when it has an " +
			"uncompacted record this many milliseconds old.",
	},
	gatedConfig("flush.messages", TypeLong, "9223372036854775807", intAtLeast(64, 1), noFlush,
		"The number of messages after which the log is flushed."+flushed),
	gatedConfig("flush.ms", TypeLong, "9223372036854775807", intAtLeast(64, 0), noFlush,
		"The time in milliseconds after which the log is flushed."+flushed),
	{
		Name: TakesDeadLetters, Type: TypeBoolean, Default: "false",
		check: since(leasesLevel, checkBool, only("false", "a share group "+NeedsHigherLevel)),
		Doc:   "Whether groups can use the topic as their dead-letter topic (" + DeadLetterTopic + ").",
	}, {
		Name: image.KeySchemaValidation, Type: TypeBoolean, Default: "false", Level: schemasLevel, check: checkBool,
		Doc: "Whether a record is rejected unless its key is null or has the id of a schema of the subject TOPIC-key.",
	}, {
		Name: image.ValueSchemaValidation, Type: TypeBoolean, Default: "false", Level: schemasLevel, check: checkBool,
		Doc: "Whether a record is rejected unless its value is null or has the id of a schema of the subject " +
			"TOPIC-value.",
	},
	subjectStrategyConfig(image.KeySubjectStrategy, "key"),
	subjectStrategyConfig(image.ValueSubjectStrategy, "value"),
}, tierConfigs...), map[string]string{
	"message.format.version":        removed,
	"message.downconversion.enable": removed,
	"internal.segment.bytes":        "used only by Kafka's own tests; a topic has no segment files of its own",
	"message.timestamp.difference.max.ms": removed + "; use " + image.TimestampBeforeMaxMs + " and " +
		image.TimestampAfterMaxMs,
}).withoutDefaults()

var messageTypes = []string{
	image.NormalMessages, image.FIFOMessages, image.DelayMessages, image.TransactionMessages, image.MixedMessages,
}

// checkCleanup accepts a list of cleanup policies in any order. An empty list keeps all records.
func checkCleanup(value string, c *configCheck) string {
	if value == "" {
		return ""
	}
	seen := map[string]bool{}
	for policy := range strings.SplitSeq(value, ",") {
		policy = strings.TrimSpace(policy)
		switch {
		case policy != image.DeletePolicy && policy != image.CompactPolicy:
			return "must be delete, compact, both, or empty"
		case seen[policy]:
			return policy + " is listed twice"
		case policy == image.CompactPolicy && c.img.FeatureLevel() < compactionLevel:
			return noCompacting
		}
		seen[policy] = true
	}
	return ""
}

// compactionLags rejects a minimum compaction lag above the maximum, if either has changed.
func (c *configCheck) compactionLags(before, configs map[string]string) error {
	shortest, longest := configs[image.MinCompactionLagMs], configs[image.MaxCompactionLagMs]
	if c.img.FeatureLevel() < configsLevel ||
		shortest == before[image.MinCompactionLagMs] && longest == before[image.MaxCompactionLagMs] {
		return nil
	}
	minLag, minErr := strconv.ParseInt(shortest, 10, 64)
	maxLag, maxErr := strconv.ParseInt(longest, 10, 64)
	if minErr != nil || maxErr != nil || minLag <= maxLag {
		return nil
	}
	return c.reject(image.MinCompactionLagMs+"="+shortest,
		fmt.Sprintf("cannot exceed %s, which is %s", image.MaxCompactionLagMs, longest))
}

// gatedConfig is a Kafka config that accepts any valid value from configsLevel on. Below that level it accepts only its
// default, and rejects other values with reason.
func gatedConfig(
	name string, kind ConfigType, value string, check func(string, *configCheck) string, reason, doc string,
) ConfigDef {
	return ConfigDef{
		Name: name, Type: kind, Default: value, check: since(configsLevel, check, only(value, reason)), Doc: doc,
	}
}

// subjectStrategyConfig selects the subjects against which the key or the value of a record is validated.
func subjectStrategyConfig(name, part string) ConfigDef {
	return ConfigDef{
		Name: name, Type: TypeString, Default: image.TopicNameStrategy, Level: schemaSyncLevel,
		check: oneOf(image.TopicNameStrategy, image.TopicRecordNameStrategy, image.RecordNameStrategy),
		Doc: "The subjects in which validation looks for the schema of a " + part + ": TOPIC-" + part +
			" (TopicNameStrategy), those that begin with TOPIC- (TopicRecordNameStrategy), or all " +
			"(RecordNameStrategy). The value is the full class name.",
	}
}

// checkThrottled accepts Kafka's syntax: * or a list of partition:node.
func checkThrottled(value string, c *configCheck) string {
	if value != "" && c.img.FeatureLevel() < movesLevel {
		return NeedsHigherLevel
	}
	if value == "" || value == "*" {
		return ""
	}
	for item := range strings.SplitSeq(value, ",") {
		partition, node, _ := strings.Cut(strings.TrimSpace(item), ":")
		_, wrong := strconv.ParseUint(partition, 10, 31)
		if _, also := strconv.ParseUint(node, 10, 31); wrong != nil || also != nil {
			return "must be * or a list of partition:node"
		}
	}
	return ""
}

func checkMaxMessageBytes(value string, c *configCheck) string {
	if wrong := intAtLeast(32, 0)(value, c); wrong != "" {
		return wrong
	}
	n, _ := strconv.ParseInt(value, 10, 32)
	if limit := c.defaults.MaxMessageBytes; limit > 0 && n > int64(limit) {
		return fmt.Sprintf("the node accepts batches of at most %d bytes", limit)
	}
	return ""
}

func checkOrdering(value string, c *configCheck) string {
	if value == "-1" || between(1, image.MaxQueues)(value, c) == "" {
		return ""
	}
	return fmt.Sprintf("must be -1 or in 1..%d", image.MaxQueues)
}

func checkGzipLevel(value string, c *configCheck) string {
	if value == "-1" || between(1, 9)(value, c) == "" {
		return ""
	}
	return "must be -1 or in 1..9"
}

// checkMinInsync accepts the values that a majority always satisfies.
func checkMinInsync(value string, c *configCheck) string {
	if wrong := intAtLeast(32, 1)(value, c); wrong != "" {
		return wrong
	}
	n, _ := strconv.Atoi(value)
	for s := range c.img.Shards() {
		if majority := len(s.Replicas)/2 + 1; n > majority {
			return fmt.Sprintf(
				"an append is acknowledged when %d of a shard's %d replicas have it; a higher value is not supported",
				majority, len(s.Replicas))
		}
	}
	return ""
}

// checkAlias validates an alias's syntax. Conflicts are checked when it is assigned.
func checkAlias(value string, c *configCheck) string {
	switch {
	case image.RocketMQLegal(c.topic):
		return "the topic's name is already legal in RocketMQ, so it needs no alias"
	case !image.RocketMQLegal(value) || !image.KafkaLegal(value):
		return `an alias must be 1 to 127 letters, digits, "_" or "-"`
	case Reserved(value):
		return "the name is reserved for internal use"
	}
	return ""
}

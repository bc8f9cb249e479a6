package controller

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// Why values of Kafka's configs are refused.
const (
	noFlush      = "when a write is synced is a setting of the node (flush), the same for all topics of a shard"
	noRemote     = "remote storage is not served"
	noCompacting = "topics are compacted when all nodes of the cluster are upgraded"
	removed      = "Kafka 4 has removed it"
)

// What is said of configs that are taken because tools send them (Streams, MirrorMaker), and have nothing to act on.
const (
	noFiles      = " Taken and kept, and nothing depends on it: a topic has no files of its own, its queues share their shard's log."
	allThrottled = " Taken and kept, and nothing depends on it: follower.replication.throttled.rate holds for every replica that moves."
	onlyChanged  = " What a producer has compressed in that codec already is stored as it came."
	noTiers      = " It is about topics with remote storage and does nothing for others, in Kafka no less; remote storage is not served."
	flushed      = " Taken and kept, and nothing depends on it: an append is synced before it is acknowledged, and with flush=async within 200 ms."
)

// Configs of a topic that act on RocketMQ clients (class TopicConfig). Each may be set for one broker alone; see OnBroker.
const (
	Perm        = "rocketmq.perm"
	Order       = "rocketmq.order"
	ReadQueues  = "rocketmq.read.queues"
	WriteQueues = "rocketmq.write.queues"
)

// TakesDeadLetters says whether groups may have their dead letters written to a topic; see DeadLetterTopic.
const TakesDeadLetters = "errors.deadletterqueue.group.enable"

// topicConfigs holds every topic config of Kafka 4 (TopicConfig), and ours. Those that can't act take their default alone,
// unless tools send them as a matter of course and nothing is promised that is not kept; their documentation says so.
var topicConfigs = newConfigTable([]ConfigDef{
	{
		Name: image.RetentionMs, Type: TypeLong, Default: "604800000", Synonym: "log.retention.ms", check: whole(64, -1),
		Doc: "Records are no longer served so many milliseconds after they were stored; -1 keeps them for ever. Where Kafka producers gave " +
			"them older times, they go by those, a segment at a time (segment.bytes, segment.ms).",
	}, {
		Name: image.RetentionBytes, Type: TypeLong, Default: "-1", Synonym: "log.retention.bytes",
		check: since(configsLevel, whole(64, math.MinInt64), whole(64, -1)),
		Doc:   "The oldest records of a partition are no longer served when it holds more bytes than this; 0 keeps none, -1 or less is no limit.",
	}, {
		Name: image.MaxMessageBytes, Type: TypeInt, Default: "1048588", Synonym: "message.max.bytes", check: checkMaxMessageBytes,
		Doc: "The largest record batch, as it is stored, in bytes. It may be above the node's message.max.bytes, up to what the node can store: " +
			"63 MiB, and less where it has less than 2 GiB of memory.",
	}, {
		Name: image.TimestampType, Type: TypeString, Default: image.CreateTime, Synonym: "log.message.timestamp.type",
		check: oneOf(image.CreateTime, image.LogAppendTime),
		Doc:   "Whether a record's time is the producer's (CreateTime) or that of its append (LogAppendTime).",
	}, {
		Name: image.TimestampBeforeMaxMs, Type: TypeLong, Default: "9223372036854775807",
		Synonym: "log.message.timestamp.before.max.ms", check: whole(64, 0),
		Doc: "With CreateTime, how many milliseconds a record's time may lie before the broker's.",
	}, {
		Name: image.TimestampAfterMaxMs, Type: TypeLong, Default: "3600000",
		Synonym: "log.message.timestamp.after.max.ms", check: whole(64, 0),
		Doc: "With CreateTime, how many milliseconds a record's time may lie after the broker's.",
	}, {
		Name: image.MessageType, Type: TypeString, Default: image.NormalMessages,
		check: since(prioritiesLevel, oneOf(append(messageTypes, image.UnspecifiedMessages, image.PriorityMessages)...),
			since(configsLevel, oneOf(append(messageTypes, image.UnspecifiedMessages)...), oneOf(messageTypes...))),
		Doc: "The kind of RocketMQ messages that the topic takes. Where a topic itself says NORMAL, headers of Kafka records are data and delay " +
			"nothing. With PRIORITY, consumers that pop get higher priorities first.",
	}, {
		Name: image.Alias, Type: TypeString, optional: true, check: checkAlias,
		Doc: "The name RocketMQ clients use for a topic whose own name they can't spell.",
	}, {
		Name: image.CleanupPolicy, Type: TypeList, Default: "delete", Synonym: "log.cleanup.policy",
		check: since(configsLevel, checkCleanup, only("delete", noCompacting)),
		Doc: "What becomes of old records: delete lets them go by retention.ms and retention.bytes, compact keeps the newest one of each key, " +
			"compact,delete does both. Where it is empty, they stay.",
	}, {
		Name: image.CompressionType, Type: TypeString, Default: image.ProducerCompression, Synonym: "compression.type",
		check: oneOf(image.ProducerCompression, image.Uncompressed, "gzip", "snappy", "lz4", "zstd"),
		Doc:   "How batches are stored: as the producer compressed them (producer), or recompressed with the codec that is named.",
	}, {
		Name: image.GzipLevel, Type: TypeInt, Default: "-1", check: checkGzipLevel,
		Doc: "How hard gzip tries where compression.type=gzip changes a batch: 1 to 9, or -1 for its default." + onlyChanged,
	}, {
		Name: image.LZ4Level, Type: TypeInt, Default: "9", check: between(1, 17),
		Doc: "How hard lz4 tries where compression.type=lz4 changes a batch: 9 is its fast way, all others, 1 to 17, try harder the " +
			"higher they are." + onlyChanged,
	}, {
		Name: image.ZstdLevel, Type: TypeInt, Default: "3", check: between(-131072, 22),
		Doc: "How hard zstd tries where compression.type=zstd changes a batch: -131072 to 22, in four steps that begin at the lowest, 3, 6 " +
			"and 10." + onlyChanged,
	}, {
		Name: "min.insync.replicas", Type: TypeInt, Default: "1", Synonym: "min.insync.replicas", check: checkMinInsync,
		Doc: "An append is answered when a majority of the shard's replicas has it; this can't ask for more.",
	}, {
		Name: "unclean.leader.election.enable", Type: TypeBoolean, Default: "false", Synonym: "unclean.leader.election.enable",
		check: since(configsLevel, truth, only("false", "a shard's leader is elected by a majority and has all that was acknowledged")),
		Doc: "Whether a replica may lead that lacks acknowledged records. Taken and kept, and no topic needs it: a shard's leader is elected by a " +
			"majority and has all that was acknowledged.",
	},
	{
		Name: Perm, perBroker: true, Type: TypeInt, Default: "6", check: oneOf("0", "2", "4", "6"),
		Doc: "What RocketMQ clients may do with the topic: 4 read, 2 write, 6 both.",
	}, {
		Name: Order, perBroker: true, Type: TypeBoolean, Default: "false", check: oneOf("true", "false"),
		Doc: "Whether RocketMQ's tools call it an order topic.",
	}, {
		Name: ReadQueues, perBroker: true, Type: TypeInt, Default: "-1", check: whole(32, -1),
		Doc: "How many of the topic's queues on a broker RocketMQ consumers share; -1: all.",
	}, {
		Name: WriteQueues, perBroker: true, Type: TypeInt, Default: "-1", check: whole(32, -1),
		Doc: "How many of the topic's queues on a broker RocketMQ producers choose from; -1: all.",
	}, {
		Name: image.SegmentBytes, Type: TypeInt, Default: "1073741824", Synonym: "log.segment.bytes", check: whole(32, 14),
		Doc: "How many bytes of a partition belong to one segment. The newest one is not compacted, and where retention.ms goes by the times that " +
			"producers gave their records, those of one segment go together. Files are the shard's (log.segment.bytes).",
	}, {
		Name: image.SegmentMs, Type: TypeLong, Default: "604800000", Synonym: "log.roll.ms", check: whole(64, 1),
		Doc: "How many milliseconds the times of records of one segment may be apart (segment.bytes).",
	}, {
		Name: "segment.jitter.ms", Type: TypeLong, Default: "0", check: whole(64, 0),
		Doc: "What is taken off segment.ms at random, at most." + noFiles,
	}, {
		Name: "segment.index.bytes", Type: TypeInt, Default: "10485760", check: whole(32, 4),
		Doc: "The size of a segment's index." + noFiles,
	}, {
		Name: "index.interval.bytes", Type: TypeInt, Default: "4096", check: whole(32, 0),
		Doc: "How many bytes lie between two entries of the index; here every batch has one." + noFiles,
	}, {
		Name: "file.delete.delay.ms", Type: TypeLong, Default: "60000", check: whole(64, 0),
		Doc: "How long a deleted file is kept." + noFiles,
	}, {
		Name: "preallocate", Type: TypeBoolean, Default: "false", check: oneOf("true", "false"),
		Doc: "Whether a segment takes its whole size at once; the commitlog's do." + noFiles,
	}, {
		Name: "leader.replication.throttled.replicas", Type: TypeList, check: checkThrottled,
		Doc: "Which replicas are sent slowly while partitions move." + allThrottled,
	}, {
		Name: "follower.replication.throttled.replicas", Type: TypeList, check: checkThrottled,
		Doc: "Which replicas are copied slowly while partitions move." + allThrottled,
	}, {
		Name: image.DeleteRetentionMs, Type: TypeLong, Default: "86400000", Synonym: "log.cleaner.delete.retention.ms", check: whole(64, 0),
		Doc: "How many milliseconds a record that deletes a key of a compacted topic stays after it was first compacted.",
	}, {
		Name: image.DirtyRatio, Type: TypeDouble, Default: "0.5", Synonym: "log.cleaner.min.cleanable.ratio", check: ratio,
		Doc: "A partition of a compacted topic is compacted when this part of its bytes never was.",
	}, {
		Name: image.MinCompactionLagMs, Type: TypeLong, Default: "0", Synonym: "log.cleaner.min.compaction.lag.ms", check: whole(64, 0),
		Doc: "How many milliseconds a record of a compacted topic stays as it was written.",
	}, {
		Name: image.MaxCompactionLagMs, Type: TypeLong, Default: "9223372036854775807", Synonym: "log.cleaner.max.compaction.lag.ms", check: whole(64, 1),
		Doc: "A partition of a compacted topic is compacted in any case when a record that never was is so many milliseconds old.",
	},
	idle("flush.messages", TypeLong, "9223372036854775807", whole(64, 1), noFlush, "After how many messages they are synced."+flushed),
	idle("flush.ms", TypeLong, "9223372036854775807", whole(64, 0), noFlush, "After how many milliseconds messages are synced."+flushed),
	fixed("remote.storage.enable", TypeBoolean, "false", noRemote),
	idle("local.retention.ms", TypeLong, "-2", whole(64, -2), noRemote, "How long the node itself keeps records."+noTiers),
	idle("local.retention.bytes", TypeLong, "-2", whole(64, -2), noRemote, "How many bytes the node itself keeps."+noTiers),
	idle("remote.log.copy.disable", TypeBoolean, "false", truth, noRemote, "Whether no more is copied to remote storage."+noTiers),
	idle("remote.log.delete.on.disable", TypeBoolean, "false", truth, noRemote, "Whether remote storage is emptied when the topic leaves it."+noTiers),
	idle("remote.copy.lag.ms", TypeLong, "0", whole(64, -1), noRemote, "How old records are when they are copied to remote storage."+noTiers),
	idle("remote.copy.lag.bytes", TypeLong, "-1", whole(64, -1), noRemote, "How many bytes may not be copied to remote storage yet."+noTiers),
	{
		Name: TakesDeadLetters, Type: TypeBoolean, Default: "false", check: since(leasesLevel, truth, only("false", "not all nodes of the cluster know share groups yet")),
		Doc: "Whether groups may have their dead letters written to the topic (" + DeadLetterTopic + ").",
	},
}, map[string]string{
	"message.format.version":              removed,
	"message.downconversion.enable":       removed,
	"internal.segment.bytes":              "it is for Kafka's own tests; a topic has no segments of its own",
	"message.timestamp.difference.max.ms": removed + "; use " + image.TimestampBeforeMaxMs + " and " + image.TimestampAfterMaxMs,
}).short()

var messageTypes = []string{image.NormalMessages, image.FIFOMessages, image.DelayMessages, image.TransactionMessages, image.MixedMessages}

// checkCleanup takes a list of what is done with old records, in any order. With an empty one they stay.
func checkCleanup(value string, c *configCheck) string {
	if value == "" {
		return ""
	}
	seen := map[string]bool{}
	for policy := range strings.SplitSeq(value, ",") {
		policy = strings.TrimSpace(policy)
		switch {
		case policy != image.DeletePolicy && policy != image.CompactPolicy:
			return "it must be delete, compact, both, or empty"
		case seen[policy]:
			return policy + " stands twice in it"
		case policy == image.CompactPolicy && c.img.FeatureLevel() < compactionLevel:
			return noCompacting
		}
		seen[policy] = true
	}
	return ""
}

// lags refuses two bounds of compaction that can't both hold, if one of them is new.
func (c *configCheck) lags(before, configs map[string]string) error {
	shortest, longest := configs[image.MinCompactionLagMs], configs[image.MaxCompactionLagMs]
	if c.img.FeatureLevel() < configsLevel || shortest == before[image.MinCompactionLagMs] && longest == before[image.MaxCompactionLagMs] {
		return nil
	}
	least, noLeast := strconv.ParseInt(shortest, 10, 64)
	most, noMost := strconv.ParseInt(longest, 10, 64)
	if noLeast != nil || noMost != nil || least <= most {
		return nil
	}
	return c.refuse(image.MinCompactionLagMs+"="+shortest, fmt.Sprintf("it can't be more than %s, which is %s", image.MaxCompactionLagMs, longest))
}

// idle is a config of Kafka's that has nothing to act on and promises nothing that is not kept. Before configsLevel only its default was
// taken, because of why.
func idle(name string, kind ConfigType, value string, check func(string, *configCheck) string, why, doc string) ConfigDef {
	return ConfigDef{Name: name, Type: kind, Default: value, check: since(configsLevel, check, only(value, why)), Doc: doc}
}

// fixed is a config of Kafka's that can't act. Its default is taken, because tools copy whole sets of configs.
func fixed(name string, kind ConfigType, value, why string) ConfigDef {
	said := value
	if said == "" {
		said = "empty"
	}
	return ConfigDef{Name: name, Type: kind, Default: value, check: only(value, why), Doc: "Always " + said + ": " + why + "."}
}

// checkThrottled takes what Kafka does: * or a list of partition:node.
func checkThrottled(value string, c *configCheck) string {
	if value != "" && c.img.FeatureLevel() < movesLevel {
		return "not all nodes of the cluster know it yet"
	}
	if value == "" || value == "*" {
		return ""
	}
	for item := range strings.SplitSeq(value, ",") {
		partition, node, _ := strings.Cut(strings.TrimSpace(item), ":")
		_, wrong := strconv.ParseUint(partition, 10, 31)
		if _, also := strconv.ParseUint(node, 10, 31); wrong != nil || also != nil {
			return "* or a list of partition:node is wanted"
		}
	}
	return ""
}

func checkMaxMessageBytes(value string, c *configCheck) string {
	if wrong := whole(32, 0)(value, c); wrong != "" {
		return wrong
	}
	n, _ := strconv.ParseInt(value, 10, 32)
	if limit := c.defaults.MaxMessageBytes; limit > 0 && n > int64(limit) {
		return fmt.Sprintf("the node takes batches of at most %d bytes", limit)
	}
	return ""
}

func checkGzipLevel(value string, c *configCheck) string {
	if value == "-1" || between(1, 9)(value, c) == "" {
		return ""
	}
	return "it must be -1 or lie in 1..9"
}

// checkMinInsync accepts what a majority gives in any case.
func checkMinInsync(value string, c *configCheck) string {
	if wrong := whole(32, 1)(value, c); wrong != "" {
		return wrong
	}
	n, _ := strconv.Atoi(value)
	for s := range c.img.Shards() {
		if majority := len(s.Replicas)/2 + 1; n > majority {
			return fmt.Sprintf("an append is answered when %d of a shard's %d replicas have it, more can't be asked for",
				majority, len(s.Replicas))
		}
	}
	return ""
}

// checkAlias judges an alias in itself; whether it is free is seen when the topic gets it.
func checkAlias(value string, c *configCheck) string {
	switch {
	case image.RocketMQLegal(c.topic):
		return "RocketMQ clients can spell the topic's own name"
	case !image.RocketMQLegal(value) || !image.KafkaLegal(value):
		return `an alias has 1 to 127 letters, digits, "_" or "-"`
	case Reserved(value):
		return "the broker keeps this name for itself"
	}
	return ""
}

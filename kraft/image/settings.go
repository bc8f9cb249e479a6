package image

import (
	"math"
	"strconv"
	"strings"
)

// Names of the topic configs that Settings reads. All but message.type (RocketMQ's TopicAttributes) and rocketmq.alias
// are Kafka's (TopicConfig).
const (
	RetentionMs          = "retention.ms"
	RetentionBytes       = "retention.bytes"
	SegmentBytes         = "segment.bytes"
	SegmentMs            = "segment.ms"
	MaxMessageBytes      = "max.message.bytes"
	TimestampType        = "message.timestamp.type"
	TimestampBeforeMaxMs = "message.timestamp.before.max.ms"
	TimestampAfterMaxMs  = "message.timestamp.after.max.ms"
	CompressionType      = "compression.type"
	GzipLevel            = "compression.gzip.level"
	LZ4Level             = "compression.lz4.level"
	ZstdLevel            = "compression.zstd.level"
	MessageType          = "message.type"
	CleanupPolicy        = "cleanup.policy"
	DirtyRatio           = "min.cleanable.dirty.ratio"
	MinCompactionLagMs   = "min.compaction.lag.ms"
	MaxCompactionLagMs   = "max.compaction.lag.ms"
	DeleteRetentionMs    = "delete.retention.ms"
	Alias                = "rocketmq.alias"
)

// Topic configs that require records to have registered schemas, named as in Confluent Server.
const (
	KeySchemaValidation   = "confluent.key.schema.validation"
	ValueSchemaValidation = "confluent.value.schema.validation"
	KeySubjectStrategy    = "confluent.key.subject.name.strategy"
	ValueSubjectStrategy  = "confluent.value.subject.name.strategy"
)

// Values of the subject name strategies, which are the names of classes in Confluent's serializers.
const (
	TopicNameStrategy       = "io.confluent.kafka.serializers.subject.TopicNameStrategy"
	RecordNameStrategy      = "io.confluent.kafka.serializers.subject.RecordNameStrategy"
	TopicRecordNameStrategy = "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy"
)

// Items of the cleanup.policy list. An empty list keeps all records.
const (
	DeletePolicy  = "delete"
	CompactPolicy = "compact"
)

// Values of message.timestamp.type.
const (
	CreateTime    = "CreateTime"
	LogAppendTime = "LogAppendTime"
)

// Values of compression.type besides the names of codecs.
const (
	ProducerCompression = "producer" // keep the producer's compression
	Uncompressed        = "uncompressed"
)

// Values of message.type.
const (
	NormalMessages      = "NORMAL"
	FIFOMessages        = "FIFO"
	DelayMessages       = "DELAY"
	TransactionMessages = "TRANSACTION"
	PriorityMessages    = "PRIORITY"
	MixedMessages       = "MIXED"
	UnspecifiedMessages = "UNSPECIFIED" // no type was specified
)

// Settings holds a topic's effective configs as typed values.
type Settings struct {
	KeepAll              bool  // cleanup.policy lacks delete, so the retention limits do not apply
	RetentionMs          int64 // -1: forever
	RetentionBytes       int64 // per queue; -1: no limit
	SegmentBytes         int64 // size of a logical segment, the unit of expiry for records with old timestamps
	SegmentMs            int64 // time span of a logical segment
	MaxMessageBytes      int32 // maximum stored size of a record batch
	LogAppendTime        bool  // false: use the producer's timestamp
	TimestampBeforeMaxMs int64
	TimestampAfterMaxMs  int64
	Compression          string // compression.type
	Levels               CompressionLevels
	MessageType          string
	// cleanup.policy includes compact: the latest record of each key is kept, and keys are required
	Compact    bool
	Compaction Compaction
}

// Compaction configures when a topic's queues are compacted, and how long tombstones are retained.
type Compaction struct {
	DirtyRatio        float64 // uncompacted fraction of a queue that triggers compaction
	MinLagMs          int64
	MaxLagMs          int64
	DeleteRetentionMs int64
}

// CompressionLevels are the compression levels of each codec, in Kafka's scale (KIP-390). 0 also selects a codec's
// default.
type CompressionLevels struct{ Gzip, LZ4, Zstd int32 }

// CompressionLevel returns the level of the codec used for stored batches.
func (s *Settings) CompressionLevel() int {
	switch s.Compression {
	case "gzip":
		return int(s.Levels.Gzip)
	case "lz4":
		return int(s.Levels.LZ4)
	case "zstd":
		return int(s.Levels.Zstd)
	}
	return 0
}

// DefaultSettings are Kafka's defaults, with NORMAL messages.
func DefaultSettings() Settings {
	return Settings{
		RetentionMs:          604_800_000,
		RetentionBytes:       -1,
		SegmentBytes:         1 << 30,
		SegmentMs:            604_800_000,
		MaxMessageBytes:      1_048_588,
		TimestampBeforeMaxMs: math.MaxInt64,
		TimestampAfterMaxMs:  3_600_000,
		Compression:          ProducerCompression,
		Levels:               CompressionLevels{Gzip: -1, LZ4: 9, Zstd: 3},
		MessageType:          NormalMessages,
		Compaction:           Compaction{DirtyRatio: 0.5, MaxLagMs: math.MaxInt64, DeleteRetentionMs: 86_400_000},
	}
}

// Settings returns the topic's effective settings: its own configs over the node's defaults. It is cheap enough to call
// on every request.
func (t *Topic) Settings(defaults Settings) Settings {
	s, o := defaults, &t.overrides
	pick(&s.RetentionMs, o.RetentionMs, o.set, hasRetentionMs)
	pick(&s.RetentionBytes, o.RetentionBytes, o.set, hasRetentionBytes)
	pick(&s.SegmentBytes, o.SegmentBytes, o.set, hasSegmentBytes)
	pick(&s.SegmentMs, o.SegmentMs, o.set, hasSegmentMs)
	pick(&s.MaxMessageBytes, o.MaxMessageBytes, o.set, hasMaxMessageBytes)
	pick(&s.LogAppendTime, o.LogAppendTime, o.set, hasTimestampType)
	pick(&s.TimestampBeforeMaxMs, o.TimestampBeforeMaxMs, o.set, hasTimestampBefore)
	pick(&s.TimestampAfterMaxMs, o.TimestampAfterMaxMs, o.set, hasTimestampAfter)
	pick(&s.Compression, o.Compression, o.set, hasCompression)
	pick(&s.Levels.Gzip, o.Levels.Gzip, o.set, hasGzipLevel)
	pick(&s.Levels.LZ4, o.Levels.LZ4, o.set, hasLZ4Level)
	pick(&s.Levels.Zstd, o.Levels.Zstd, o.set, hasZstdLevel)
	pick(&s.MessageType, o.MessageType, o.set, hasMessageType)
	if t.Internal && s.Compact {
		// the node's default is for user topics: retries and dead letters may lack keys, and all must be kept
		s.Compact, s.KeepAll = false, false
	}
	pick(&s.Compact, o.Compact, o.set, hasCleanupPolicy)
	pick(&s.KeepAll, o.KeepAll, o.set, hasCleanupPolicy)
	pick(&s.Compaction.DirtyRatio, o.Compaction.DirtyRatio, o.set, hasDirtyRatio)
	pick(&s.Compaction.MinLagMs, o.Compaction.MinLagMs, o.set, hasMinCompactionLag)
	pick(&s.Compaction.MaxLagMs, o.Compaction.MaxLagMs, o.set, hasMaxCompactionLag)
	pick(&s.Compaction.DeleteRetentionMs, o.Compaction.DeleteRetentionMs, o.set, hasDeleteRetention)
	return s
}

// HeadersAreData reports whether Kafka record headers cannot delay delivery. That requires an explicit
// message.type=NORMAL, although NORMAL is also the default.
func (t *Topic) HeadersAreData() bool {
	return t.overrides.set&hasMessageType != 0 && t.overrides.MessageType == NormalMessages
}

// ValidatesSchemas reports whether the keys and the values of the topic's records must have registered schemas.
func (t *Topic) ValidatesSchemas() (keys, values bool) {
	return t.overrides.set&hasKeyValidation != 0, t.overrides.set&hasValueValidation != 0
}

// overrides is a topic's own configs, parsed once when it enters an image.
type overrides struct {
	Settings
	set uint32
}

const (
	hasRetentionMs = 1 << iota
	hasRetentionBytes
	hasMaxMessageBytes
	hasTimestampType
	hasTimestampBefore
	hasTimestampAfter
	hasMessageType
	hasCompression
	hasGzipLevel
	hasLZ4Level
	hasZstdLevel
	hasSegmentBytes
	hasSegmentMs
	hasCleanupPolicy
	hasDirtyRatio
	hasMinCompactionLag
	hasMaxCompactionLag
	hasDeleteRetention
	hasKeyValidation
	hasValueValidation
)

func pick[T any](into *T, own T, set, bit uint32) {
	if set&bit != 0 {
		*into = own
	}
}

// parseOverrides ignores values that do not parse. The controller rejects those, so they can only come from a later
// version; the default then applies.
func parseOverrides(configs map[string]string) (o overrides) {
	number := func(name string, bit uint32, bits int) int64 {
		text, ok := configs[name]
		if !ok {
			return 0
		}
		v, err := strconv.ParseInt(text, 10, bits)
		if err == nil {
			o.set |= bit
		}
		return v
	}
	o.RetentionMs = number(RetentionMs, hasRetentionMs, 64)
	o.RetentionBytes = number(RetentionBytes, hasRetentionBytes, 64)
	o.SegmentBytes = number(SegmentBytes, hasSegmentBytes, 32)
	o.SegmentMs = number(SegmentMs, hasSegmentMs, 64)
	o.MaxMessageBytes = int32(number(MaxMessageBytes, hasMaxMessageBytes, 32))
	o.TimestampBeforeMaxMs = number(TimestampBeforeMaxMs, hasTimestampBefore, 64)
	o.TimestampAfterMaxMs = number(TimestampAfterMaxMs, hasTimestampAfter, 64)
	o.Levels.Gzip = int32(number(GzipLevel, hasGzipLevel, 32))
	o.Levels.LZ4 = int32(number(LZ4Level, hasLZ4Level, 32))
	o.Levels.Zstd = int32(number(ZstdLevel, hasZstdLevel, 32))
	o.Compaction.MinLagMs = number(MinCompactionLagMs, hasMinCompactionLag, 64)
	o.Compaction.MaxLagMs = number(MaxCompactionLagMs, hasMaxCompactionLag, 64)
	o.Compaction.DeleteRetentionMs = number(DeleteRetentionMs, hasDeleteRetention, 64)
	if ratio, err := strconv.ParseFloat(configs[DirtyRatio], 64); err == nil {
		o.Compaction.DirtyRatio = ratio
		o.set |= hasDirtyRatio
	}
	if policy, ok := configs[CleanupPolicy]; ok {
		var deletes bool
		o.Compact, deletes = ParseCleanupPolicy(policy)
		o.KeepAll = !deletes
		o.set |= hasCleanupPolicy
	}
	if text, ok := configs[TimestampType]; ok {
		o.LogAppendTime = text == LogAppendTime
		o.set |= hasTimestampType
	}
	if text, ok := configs[CompressionType]; ok {
		o.Compression = text
		o.set |= hasCompression
	}
	if text, ok := configs[MessageType]; ok {
		o.MessageType = text
		o.set |= hasMessageType
	}
	if configs[KeySchemaValidation] == "true" {
		o.set |= hasKeyValidation
	}
	if configs[ValueSchemaValidation] == "true" {
		o.set |= hasValueValidation
	}
	return o
}

// ParseCleanupPolicy reports whether a cleanup.policy compacts and whether it deletes.
func ParseCleanupPolicy(policy string) (compacts, deletes bool) {
	for item := range strings.SplitSeq(policy, ",") {
		switch strings.TrimSpace(item) {
		case CompactPolicy:
			compacts = true
		case DeletePolicy:
			deletes = true
		}
	}
	return compacts, deletes
}

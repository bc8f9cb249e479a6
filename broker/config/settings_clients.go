package config

import (
	"math"
	"time"

	"github.com/duolog/duolog/rocketcore/group"
)

var consumerGroupSection = Section{"Kafka consumer groups", []Setting{{
	Name: "group.min.session.timeout.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.MinSessionTimeout }),
	Doc:   "The minimum session timeout that a member can request.",
}, {
	Name: "group.max.session.timeout.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.MaxSessionTimeout }),
	Doc:   "The maximum session timeout that a member can request.",
}, {
	Name: "group.initial.rebalance.delay.ms", Unit: "ms", Max: maxSetting,
	field: orNone(millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.InitialRebalanceDelay })),
	Doc:   "How long the first rebalance of an empty group waits for more members.",
}, {
	Name: "group.max.size", Min: 1, Max: maxSetting,
	field: number(func(o *Options) *int { return &o.Kafka.Groups.MaxMembers }),
	Doc:   "The maximum number of members of a classic group.",
}, {
	Name: "group.consumer.session.timeout.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.ConsumerSession }),
	Doc: "A member of a consumer-protocol group (KIP-848) is removed after this time without a heartbeat. A " +
		"group's consumer.session.timeout.ms overrides it.",
}, {
	Name: "group.consumer.min.session.timeout.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.MinConsumerSession }),
	Doc:   "The minimum session timeout of a consumer-protocol group.",
}, {
	Name: "group.consumer.max.session.timeout.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.MaxConsumerSession }),
	Doc:   "The maximum session timeout of a consumer-protocol group.",
}, {
	Name: "group.consumer.heartbeat.interval.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.ConsumerInterval }),
	Doc: "The heartbeat interval of consumer-protocol groups, which also determines how fast a rebalance can " +
		"complete. A group's consumer.heartbeat.interval.ms overrides it.",
}, {
	Name: "group.consumer.min.heartbeat.interval.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.MinConsumerInterval }),
	Doc:   "The minimum heartbeat interval of a consumer-protocol group.",
}, {
	Name: "group.consumer.max.heartbeat.interval.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.MaxConsumerInterval }),
	Doc:   "The maximum heartbeat interval of a consumer-protocol group.",
}, {
	Name: "group.consumer.assignment.interval.ms", Unit: "ms", Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.AssignmentInterval }),
	Doc: "The minimum time between two partition assignments in a consumer-protocol group. A group's " +
		"consumer.assignment.interval.ms overrides it.",
}, {
	Name: "group.consumer.min.assignment.interval.ms", Unit: "ms", Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.MinAssignmentInterval }),
	Doc:   "The minimum assignment interval that a group can set.",
}, {
	Name: "group.consumer.max.assignment.interval.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.MaxAssignmentInterval }),
	Doc:   "The maximum assignment interval that a group can set.",
}, {
	Name: "group.consumer.max.size", Min: 1, Max: maxSetting,
	field: number(func(o *Options) *int { return &o.Kafka.Groups.MaxConsumers }),
	Doc:   "The maximum number of members of a consumer-protocol group.",
}, {
	Name: "group.consumer.assignors", Choices: []string{"uniform,range", "range,uniform", "uniform", "range"},
	field: text(func(o *Options) *string { return &o.Kafka.Groups.Assignors }),
	Doc: "The server-side assignors available to consumer-protocol groups. The first is used unless the members " +
		"prefer another.",
}, {
	Name:    "group.consumer.migration.policy",
	Choices: []string{group.MigrateBoth, group.MigrateUp, group.MigrateDown, group.MigrateNone},
	field:   text(func(o *Options) *string { return &o.Kafka.Groups.Migration }),
	Doc: "The allowed online protocol migrations of a group: upgrade to the consumer protocol, downgrade to " +
		"the classic protocol, or both.",
}, {
	// about 250 years, which fits in a time.Duration
	Name: "offsets.retention.minutes", Unit: "min", Min: 1, Max: 1 << 27, Capped: true,
	field: duration(time.Minute, func(o *Options) *time.Duration { return &o.Kafka.Groups.OffsetRetention }),
	Doc:   "How long the committed offsets of an empty group are retained.",
}, {
	Name: "offsets.retention.check.interval.ms", Unit: "ms", Min: 1, Max: MaxRetentionMs, Capped: true,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Groups.RetentionInterval }),
	Doc:   "How often the node checks for expired offsets.",
}, {
	Name: "offset.metadata.max.bytes", Unit: "characters", Min: 1, Max: math.MaxUint16, Capped: true,
	field: number(func(o *Options) *int { return &o.Kafka.MaxOffsetMetadata }),
	Doc: "The maximum length of the metadata of a committed offset. Despite the name, both Kafka and duolog " +
		"count characters; a character above U+FFFF counts as two.",
}, {
	Name: "max.incremental.fetch.session.cache.slots", Max: 1 << 20, Capped: true,
	field: orNone(number(func(o *Options) *int { return &o.Kafka.FetchSessions })),
	Doc:   "The maximum number of fetch sessions. Consumers beyond this limit send full fetch requests.",
}, {
	Name: "fetch.max.bytes", Unit: "bytes", Min: 1 << 10, Max: maxFetchBytes, Capped: true, field: fetchField,
	Doc: "The maximum size of the records in a fetch response. The value is lowered on nodes with little memory.",
}, {
	Name: "producer.id.expiration.ms", Unit: "ms", Static: true, Min: 1, Max: MaxRetentionMs, Capped: true,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.ProducerExpiry }),
	Doc: "How long the state of an idle idempotent producer is retained. A batch that the producer retries " +
		"after that is stored twice.",
}}}

var kafkaTransactionSection = Section{"Kafka transactions", []Setting{{
	Name: "transaction.max.timeout.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Transactions.MaxTimeout }),
	Doc:   "The maximum transaction.timeout.ms that a producer can request.",
}, {
	Name: "transactional.id.expiration.ms", Unit: "ms", Min: 1, Max: MaxRetentionMs, Capped: true,
	field: millis(func(o *Options) *time.Duration { return &o.Kafka.Transactions.Expiration }),
	Doc:   "How long an unused transactional id is retained.",
}}}

var rocketMQSection = Section{"RocketMQ consumers and transactions", []Setting{{
	Name: "rocketmq.pull.max.messages", Min: 1, Max: 1024,
	field:   number(func(o *Options) *int { return &o.RocketMQ.PullMessages }),
	Doc:     "The maximum number of messages in a response to a consumer, regardless of its pullBatchSize.",
	Aliases: []Alias{{Name: "maxTransferCountOnMessageInMemory"}},
}, {
	Name: "rocketmq.cold.read.limit.enable", field: boolean(func(o *Options) *bool {
		return &o.RocketMQ.ColdReads.Enable
	}),
	Doc:     "Throttle RocketMQ consumers that pull more cold data than the thresholds allow.",
	Aliases: []Alias{{Name: "coldDataFlowControlEnable"}},
}, {
	Name: "rocketmq.cold.read.distance.bytes", Unit: "bytes", Min: 1, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.RocketMQ.ColdReads.HotBytes }),
	Doc:   "Messages are cold if they are further than this from the end of their shard's commitlog.",
}, {
	Name: "rocketmq.cold.read.group.threshold", Unit: "bytes", Min: 1, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.RocketMQ.ColdReads.GroupThreshold }),
	Doc: "The amount of cold data that a group can pull from a broker in five seconds. A group's " +
		"consume.cold.read.threshold overrides it.",
	Aliases: []Alias{{Name: "cgColdReadThreshold"}},
}, {
	Name: "rocketmq.cold.read.threshold", Unit: "bytes", Min: 1, Max: math.MaxInt64,
	field:   number(func(o *Options) *int64 { return &o.RocketMQ.ColdReads.Threshold }),
	Doc:     "The total amount of cold data that all groups can pull from a broker in five seconds.",
	Aliases: []Alias{{Name: "globalColdReadThreshold"}},
}, {
	Name: "rocketmq.pop.pending.max", Min: 1, Max: 1 << 24,
	field: number(func(o *Options) *int { return &o.RocketMQ.PopPending }),
	Doc: "The maximum number of in-flight (popped but unacknowledged) messages per group and queue. Above this " +
		"limit, consumers receive no new messages.",
}, {
	Name: "rocketmq.lock.expiry.ms", Unit: "ms", Min: 1000, Max: MaxRetentionMs,
	field: millis(func(o *Options) *time.Duration { return &o.RocketMQ.LockExpiry }),
	Doc: "How long an orderly consumer's queue lock lasts without renewal. Clients renew the lock every 20 s, " +
		"and keep consuming for 30 s without a response.",
}, {
	Name: "rocketmq.transaction.timeout.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field:   millis(func(o *Options) *time.Duration { return &o.RocketMQ.Transactions.Timeout }),
	Doc:     "The age of a transactional message at which its producer receives the first status check.",
	Aliases: []Alias{{Name: "transactionTimeOut"}},
}, {
	Name: "rocketmq.transaction.check.interval.ms", Unit: "ms", Min: 1, Max: maxSetting,
	field:   millis(func(o *Options) *time.Duration { return &o.RocketMQ.Transactions.Interval }),
	Doc:     "The interval between status checks of a transactional message.",
	Aliases: []Alias{{Name: "transactionCheckInterval"}},
}, {
	Name: "rocketmq.transaction.check.max", Min: 1, Max: 1 << 20, Capped: true,
	field: number(func(o *Options) *int { return &o.RocketMQ.Transactions.Checks }),
	Doc: "The number of status checks after which a transactional message is moved to " +
		"TRANS_CHECK_MAX_TIME_TOPIC.",
	Aliases: []Alias{{Name: "transactionCheckMax"}},
}, {
	Name: "rocketmq.transaction.pending.max", Min: 1, Max: 1 << 24,
	field: number(func(o *Options) *int { return &o.RocketMQ.Transactions.Pending }),
	Doc:   "The maximum number of unresolved transactional messages per shard.",
}, {
	Name: "rocketmq.transaction.reject", field: boolean(func(o *Options) *bool {
		return &o.RocketMQ.Transactions.Reject
	}),
	Doc: "Reject transactional messages.", Aliases: []Alias{{Name: "rejectTransactionMessage"}},
}}}

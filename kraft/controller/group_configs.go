package controller

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// Group configs for RocketMQ consumers (class SubscriptionGroupConfig).
const (
	// ConsumeEnable controls whether the group can consume (consumeEnable).
	ConsumeEnable = "consume.enable"
	// BroadcastEnable controls whether the group can consume in broadcast mode (consumeBroadcastEnable).
	BroadcastEnable = "consume.broadcast.enable"
	// OrderlyEnable controls whether POP consumers receive a queue's messages in order (consumeMessageOrderly).
	OrderlyEnable = "consume.orderly.enable"
	// FromMinEnable controls whether the group starts at the beginning of recent queues (consumeFromMinEnable).
	FromMinEnable = "consume.from.min.enable"
	// ForbiddenTopics lists the topics that the group cannot consume (request UPDATE_AND_GET_GROUP_FORBIDDEN).
	ForbiddenTopics = "consume.forbidden.topics"
	// PopTopics lists the topics that the group consumes with POP (request SET_MESSAGE_REQUEST_MODE); see PopTopic.
	PopTopics = "consume.pop.topics"
	// ColdReadThreshold is the bytes of cold data that the group can pull in five seconds (request
	// UPDATE_COLD_DATA_FLOW_CTR_CONFIG).
	ColdReadThreshold = "consume.cold.read.threshold"
	// MembersNotify controls whether members are notified of membership changes (notifyConsumerIdsChangedEnable).
	MembersNotify = "members.notify.enable"
	// RetryMax is the number of failed retries after which a message becomes a dead letter (retryMaxTimes).
	RetryMax = "retry.max"
	// RetryQueues is the number of queues of the retry topic per broker; 0 drops failed messages (retryQueueNums).
	RetryQueues = "retry.queues"
	// RetryPolicy sets the backoff of failed messages (groupRetryPolicy); see ParseRetryPolicy.
	RetryPolicy = "retry.policy"
)

// Configs of share groups (KIP-932).
const (
	// ShareLock is the record lock duration in ms, ShareDeliveries the delivery count limit, and ShareLocks the limit
	// of in-flight records per partition.
	ShareLock       = "share.record.lock.duration.ms"
	ShareDeliveries = "share.delivery.count.limit"
	ShareLocks      = "share.partition.max.record.locks"
	// ShareReset is the group's start position; see ParseOffsetReset.
	ShareReset = "share.auto.offset.reset"
	// ShareIsolation controls whether the group receives uncommitted records.
	ShareIsolation = "share.isolation.level"
	// ShareRenew controls whether members can renew record locks.
	ShareRenew = "share.renew.acknowledge.enable"
	// DeadLetterTopic is the group's dead-letter topic (KIP-1191), and DeadLetterCopy controls whether dead letters
	// include the record's key and value.
	DeadLetterTopic = "errors.deadletterqueue.topic.name"
	DeadLetterCopy  = "errors.deadletterqueue.copy.record.enable"
)

// ConsumerFilter is an SQL92 expression that selects the records for the group's Kafka consumers. The fronts parse it.
const ConsumerFilter = "consumer.filter"

// MaxRetryQueues bounds RetryQueues.
const MaxRetryQueues = 128

// groupConfigs holds the configs of consumer groups.
var groupConfigs = newConfigTable([]ConfigDef{
	{
		Name: ConsumeEnable, perBroker: true, Type: TypeBoolean, Default: "true", check: oneOf("true", "false"),
		Doc: "Whether the group's RocketMQ consumers can consume.",
	}, {
		Name: BroadcastEnable, perBroker: true, Type: TypeBoolean, Default: "true", check: oneOf("true", "false"),
		Doc: "Whether the group's RocketMQ consumers can consume in broadcast mode, in which each receives all " +
			"messages.",
	}, {
		Name: OrderlyEnable, perBroker: true, Type: TypeBoolean, Default: "false", check: oneOf("true", "false"),
		Doc: "Whether the group's gRPC consumers receive a queue's messages in order: the next messages are " +
			"delivered only after the previous ones are acknowledged.",
	}, {
		Name: FromMinEnable, perBroker: true, Type: TypeBoolean, Default: "true", check: oneOf("true", "false"),
		Doc: "Whether a new RocketMQ consumer group starts at the beginning of a recent queue, regardless of the " +
			"clients' start position.",
	}, {
		Name: ForbiddenTopics, perBroker: true, Type: TypeList, check: anyValue,
		Doc: "Topics that the group's RocketMQ consumers cannot consume.",
	}, {
		Name: PopTopics, Type: TypeList, check: since(leasesLevel, checkPopTopics, requiresUpgrade),
		Doc: "Topics that the group's RocketMQ consumers receive with POP, if they use broker-side rebalancing. With " +
			"TOPIC:2, each consumer shares its queues with the next two consumers; otherwise all consumers share all " +
			"queues.",
	}, {
		Name: ColdReadThreshold, perBroker: true, Type: TypeLong, optional: true,
		check: since(coldReadsLevel, intAtLeast(64, 0), requiresUpgrade),
		Doc: "The bytes of cold data that the group's RocketMQ consumers can pull from a broker in five seconds. " +
			"Overrides rocketmq.cold.read.group.threshold.",
	}, {
		Name: MembersNotify, perBroker: true, Type: TypeBoolean, Default: "true", check: oneOf("true", "false"),
		Doc: "Whether RocketMQ consumers are notified immediately when members join or leave their group.",
	}, {
		Name: RetryMax, perBroker: true, Type: TypeInt, Default: "16", check: intAtLeast(32, 0),
		Doc: "The number of times a message is redelivered after a RocketMQ consumer fails to consume it, before it " +
			"becomes a dead letter.",
	}, {
		Name: RetryQueues, perBroker: true, Type: TypeInt, Default: "1", check: between(0, MaxRetryQueues),
		Doc: "The number of queues of the group's retry topic on each broker. 0 drops failed messages.",
	}, {
		Name: RetryPolicy, perBroker: true, Type: TypeString, Default: LevelPolicy, check: checkRetryPolicy,
		Doc: "The retry backoff of a failed message: levels, customized:ms,ms,… or exponential:initial,max,multiplier.",
	},
	{
		Name: ConsumerFilter, Type: TypeString, optional: true,
		check: since(filtersLevel, anyValue, requiresUpgrade),
		Doc: "An SQL92 expression over headers, key (KEYS) and tag (TAGS). The group's Kafka consumers receive " +
			"only matching records. It applies to clients whose client.id is the group's name or the Java consumer's " +
			"default (consumer-GROUP-1).",
	},
	consumerTime("consumer.session.timeout.ms", "45000", 1,
		"A member of a consumer-protocol group (KIP-848) is removed after this time without a heartbeat."),
	consumerTime("consumer.heartbeat.interval.ms", "5000", 1,
		"The heartbeat interval of a consumer-protocol group (KIP-848)."),
	consumerTime("consumer.assignment.interval.ms", "0", 0,
		"The minimum time between two partition assignments in a consumer-protocol group (KIP-848)."),
	shareConfig("share.session.timeout.ms", "45000",
		"A member of a share group is removed after this time without a heartbeat."),
	shareConfig("share.heartbeat.interval.ms", "5000", "The heartbeat interval of a share group."),
	shareConfig(ShareLock, "30000", "How long a share group member holds an acquired record. An unacknowledged "+
		"record then becomes available to other members."),
	shareConfig(ShareDeliveries, "5", "The maximum number of delivery attempts of a record to a share group."),
	shareConfig(ShareLocks, "2000", "The maximum number of records per partition that a share group can have in "+
		"flight or awaiting redelivery. At this limit it receives no new records."),
	{
		Name: ShareReset, Type: TypeString, Default: "latest",
		check: since(leasesLevel, checkOffsetReset, requiresUpgrade),
		Doc: "The start position of a new share group: latest, earliest, or by_duration:PT1H for records no older " +
			"than that duration.",
	}, {
		Name: ShareIsolation, Type: TypeString, Default: "read_uncommitted",
		check: since(leasesLevel, oneOf("read_committed", "read_uncommitted"), requiresUpgrade),
		Doc:   "Whether a share group also receives records of open and aborted transactions.",
	}, {
		Name: ShareRenew, Type: TypeBoolean, Default: "true",
		check: since(leasesLevel, oneOf("true", "false"), requiresUpgrade),
		Doc:   "Whether members of a share group can extend a record lock with the RENEW acknowledgement.",
	}, {
		Name: DeadLetterTopic, Type: TypeString, optional: true, check: since(leasesLevel, anyValue, requiresUpgrade),
		Doc: "The topic for records that cannot be delivered to a share group or POP group. The topic must have " +
			TakesDeadLetters + "=true. If not set, such records go to the " +
			"group's default dead-letter topic.",
	}, {
		Name: DeadLetterCopy, Type: TypeBoolean, Default: "false",
		check: since(leasesLevel, oneOf("true", "false"), requiresUpgrade),
		Doc: "Whether records in the dead-letter topic include the original key and value, or only a reference to " +
			"the original record.",
	},
}, nil)

func shareConfig(name, value, doc string) ConfigDef {
	return ConfigDef{
		Name: name, Type: TypeInt, Default: value, Synonym: "group." + name, Doc: doc,
		check: since(leasesLevel, intAtLeast(32, 1), requiresUpgrade),
	}
}

func consumerTime(name, value string, low int64, doc string) ConfigDef {
	return ConfigDef{
		Name: name, Type: TypeInt, Default: value, Synonym: "group." + name, Doc: doc,
		check: since(consumerGroupsLevel, intAtLeast(32, low), requiresUpgrade),
	}
}

func requiresUpgrade(string, *configCheck) string {
	return NeedsHigherLevel
}

// PopTopic is one item of PopTopics: a topic, and the number of following members with which each member shares its
// queues. 0 means that all members share all queues.
type PopTopic struct {
	Name  string
	Share int32
}

// String formats the item as in the config.
func (t PopTopic) String() string {
	if t.Share <= 0 {
		return t.Name
	}
	return t.Name + ":" + strconv.Itoa(int(t.Share))
}

// ParsePopTopics parses the config. Topic names cannot contain a colon.
func ParsePopTopics(value string) (topics []PopTopic, err error) {
	for _, item := range splitList(value) {
		name, share, shared := strings.Cut(item, ":")
		t := PopTopic{Name: name}
		if shared {
			n, err := strconv.ParseInt(share, 10, 32)
			if err != nil || n < 0 {
				return nil, fmt.Errorf("%s has no valid number after the colon", quoted(item))
			}
			t.Share = int32(n)
		}
		topics = append(topics, t)
	}
	return topics, nil
}

func checkPopTopics(value string, _ *configCheck) string {
	if _, err := ParsePopTopics(value); err != nil {
		return err.Error()
	}
	return ""
}

// GroupSettings are a group's effective configs, including defaults.
type GroupSettings struct {
	Consume, Broadcast, FromMin, Notify bool
	Ordered                             bool
	Forbidden                           []string // topics
	RetryMax, RetryQueues               int32
	Retry                               Policy
}

// SettingsOfGroup returns the effective settings for a group's stored configs on a broker, or without per-broker
// overrides if broker is "". configs may be nil.
func SettingsOfGroup(configs map[string]string, broker string) GroupSettings {
	text := func(name string) string {
		value, _ := ConfigOn(configs, name, broker)
		return value
	}
	number := func(name string, otherwise int32) int32 {
		if n, err := strconv.ParseInt(text(name), 10, 32); err == nil {
			return int32(n)
		}
		return otherwise
	}
	policy, err := ParseRetryPolicy(text(RetryPolicy))
	if err != nil { // unreachable: the value was validated when it was set
		policy = Policy{}
	}
	return GroupSettings{
		Consume: text(ConsumeEnable) != "false", Broadcast: text(BroadcastEnable) != "false",
		Ordered: text(OrderlyEnable) == "true", FromMin: text(FromMinEnable) != "false",
		Notify:    text(MembersNotify) != "false",
		Forbidden: splitList(text(ForbiddenTopics)),
		RetryMax:  number(RetryMax, 16), RetryQueues: number(RetryQueues, 1), Retry: policy,
	}
}

// toolConfigCount is the number of configs that RocketMQ's tools set: all consumer configs except ForbiddenTopics.
const toolConfigCount = 7

// resetFromMin deletes consume.from.min.enable=false from groups that RocketMQ's tools created. The tools send that
// value by default, and Apache RocketMQ's broker ignores it, but duolog stored it at lower feature levels. The tools
// always set all configs at once, which distinguishes their groups from those where an operator set only this one.
func resetFromMin(d *draft) {
	var changed []image.Record
	for g := range d.img.Groups() {
		if g.Configs[FromMinEnable] != "false" || len(g.Configs) < toolConfigCount {
			continue
		}
		configs := maps.Clone(g.Configs)
		delete(configs, FromMinEnable)
		changed = append(changed, &image.Group{Name: g.Name, Configs: configs})
	}
	d.put(changed...)
}

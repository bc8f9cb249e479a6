package controller

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// Configs of a group that act on its RocketMQ consumers (class SubscriptionGroupConfig).
const (
	// ConsumeEnable says whether the group may read (consumeEnable).
	ConsumeEnable = "consume.enable"
	// BroadcastEnable says whether it may read as a broadcasting group (consumeBroadcastEnable).
	BroadcastEnable = "consume.broadcast.enable"
	// OrderlyEnable says whether those that pop get the messages of a queue one after the other (consumeMessageOrderly).
	OrderlyEnable = "consume.orderly.enable"
	// FromMinEnable says whether it starts at the beginning of young queues (consumeFromMinEnable).
	FromMinEnable = "consume.from.min.enable"
	// ForbiddenTopics are those that it may not read (request UPDATE_AND_GET_GROUP_FORBIDDEN).
	ForbiddenTopics = "consume.forbidden.topics"
	// PopTopics are those whose messages it gets by POP (request SET_MESSAGE_REQUEST_MODE); see PopTopic.
	PopTopics = "consume.pop.topics"
	// ColdReadThreshold is how many bytes of cold data it may pull in five seconds (request UPDATE_COLD_DATA_FLOW_CTR_CONFIG).
	ColdReadThreshold = "consume.cold.read.threshold"
	// MembersNotify says whether members are told when others come and go (notifyConsumerIdsChangedEnable).
	MembersNotify = "members.notify.enable"
	// RetryMax is after how many failed retries a message is a dead letter (retryMaxTimes).
	RetryMax = "retry.max"
	// RetryQueues is the number of queues of the retry topic per broker; 0 drops failed messages (retryQueueNums).
	RetryQueues = "retry.queues"
	// RetryPolicy says how long a failed message waits (groupRetryPolicy); see ParseRetryPolicy.
	RetryPolicy = "retry.policy"
)

// Configs of share groups (KIP-932).
const (
	// ShareLock is how long a member has records (ms), ShareDeliveries how often one is delivered, and ShareLocks how many the group may have or wait for in a
	// partition.
	ShareLock       = "share.record.lock.duration.ms"
	ShareDeliveries = "share.delivery.count.limit"
	ShareLocks      = "share.partition.max.record.locks"
	// ShareReset is where the group begins; see ParseOffsetReset.
	ShareReset = "share.auto.offset.reset"
	// ShareIsolation says whether it gets records that were not committed.
	ShareIsolation = "share.isolation.level"
	// ShareRenew says whether members may keep records longer.
	ShareRenew = "share.renew.acknowledge.enable"
	// DeadLetterTopic is where the group's dead letters go (KIP-1191), and DeadLetterCopy says whether they have the record's key and value.
	DeadLetterTopic = "errors.deadletterqueue.topic.name"
	DeadLetterCopy  = "errors.deadletterqueue.copy.record.enable"
)

// ConsumerFilter is an expression of SQL92 that says which records the group's Kafka consumers get. The fronts know the grammar.
const ConsumerFilter = "consumer.filter"

// MaxRetryQueues bounds RetryQueues.
const MaxRetryQueues = 128

// groupConfigs holds the configs of consumer groups.
var groupConfigs = newConfigTable([]ConfigDef{
	{
		Name: ConsumeEnable, perBroker: true, Type: TypeBoolean, Default: "true", check: oneOf("true", "false"),
		Doc: "Whether the group's RocketMQ consumers may read.",
	}, {
		Name: BroadcastEnable, perBroker: true, Type: TypeBoolean, Default: "true", check: oneOf("true", "false"),
		Doc: "Whether the group's RocketMQ consumers may read as broadcasters, each of them everything.",
	}, {
		Name: OrderlyEnable, perBroker: true, Type: TypeBoolean, Default: "false", check: oneOf("true", "false"),
		Doc: "Whether the group's gRPC consumers get the messages of a queue in order: the next ones when those before are acknowledged.",
	}, {
		Name: FromMinEnable, perBroker: true, Type: TypeBoolean, Default: "true", check: oneOf("true", "false"),
		Doc: "Whether a new group of RocketMQ consumers starts at the beginning of a young queue, whatever its clients prefer.",
	}, {
		Name: ForbiddenTopics, perBroker: true, Type: TypeList, check: anyValue,
		Doc: "Topics that the group's RocketMQ consumers may not read.",
	}, {
		Name: PopTopics, Type: TypeList, check: since(leasesLevel, checkPopTopics, notKnownYet),
		Doc: "Topics whose messages the group's RocketMQ consumers get by POP, if they let the broker share them out. With TOPIC:2 each consumer shares its queues " +
			"with the next two, else all share all.",
	}, {
		Name: ColdReadThreshold, perBroker: true, Type: TypeLong, optional: true, check: since(coldReadsLevel, whole(64, 0), notKnownYet),
		Doc: "How many bytes of cold data the group's RocketMQ consumers may pull from a broker in five seconds, in place of rocketmq.cold.read.group.threshold.",
	}, {
		Name: MembersNotify, perBroker: true, Type: TypeBoolean, Default: "true", check: oneOf("true", "false"),
		Doc: "Whether RocketMQ consumers are told at once when members of their group come and go.",
	}, {
		Name: RetryMax, perBroker: true, Type: TypeInt, Default: "16", check: whole(32, 0),
		Doc: "How often a message that a RocketMQ consumer fails to consume is delivered again, before it goes to the dead letters.",
	}, {
		Name: RetryQueues, perBroker: true, Type: TypeInt, Default: "1", check: between(0, MaxRetryQueues),
		Doc: "The number of queues of the group's retry topic on each broker; 0 drops what fails.",
	}, {
		Name: RetryPolicy, perBroker: true, Type: TypeString, Default: LevelPolicy, check: checkRetryPolicy,
		Doc: "How long a failed message waits: levels, customized:ms,ms,… or exponential:initial,max,multiplier.",
	},
	{
		Name: ConsumerFilter, Type: TypeString, optional: true,
		check: since(filtersLevel, anyValue, func(string, *configCheck) string { return "not all nodes of the cluster know it yet" }),
		Doc: "An SQL92 expression over headers, key (KEYS) and tag (TAGS): the group's Kafka consumers get the records that match. It holds for clients " +
			"whose client.id is the group's name, or what Java's consumers choose by themselves (consumer-GROUP-1).",
	},
	consumerTime("consumer.session.timeout.ms", "45000", 1, "After how long without a heartbeat a member is removed, in groups of the consumer protocol (KIP-848)."),
	consumerTime("consumer.heartbeat.interval.ms", "5000", 1, "How often members send heartbeats, in groups of the consumer protocol (KIP-848)."),
	consumerTime("consumer.assignment.interval.ms", "0", 0, "The shortest time between two assignments of partitions, in groups of the consumer protocol (KIP-848)."),
	shareConfig("share.session.timeout.ms", "45000", "After how long without a heartbeat a member is removed from a share group."),
	shareConfig("share.heartbeat.interval.ms", "5000", "How often members of a share group send heartbeats."),
	shareConfig(ShareLock, "30000", "How long a member of a share group has a record. Others get it then, unless it has acknowledged it."),
	shareConfig(ShareDeliveries, "5", "How often a record is delivered to a share group, before it is given up."),
	shareConfig(ShareLocks, "2000", "How many records of a partition a share group may have or wait for, before it gets new ones."),
	{
		Name: ShareReset, Type: TypeString, Default: "latest", check: since(leasesLevel, checkOffsetReset, notKnownYet),
		Doc: "Where a new share group begins: latest, earliest, or by_duration:PT1H for what is not older than that.",
	}, {
		Name: ShareIsolation, Type: TypeString, Default: "read_uncommitted", check: since(leasesLevel, oneOf("read_committed", "read_uncommitted"), notKnownYet),
		Doc: "Whether a share group gets records of transactions that are open or were aborted, too.",
	}, {
		Name: ShareRenew, Type: TypeBoolean, Default: "true", check: since(leasesLevel, oneOf("true", "false"), notKnownYet),
		Doc: "Whether members of a share group may keep records longer, by the acknowledgement RENEW.",
	}, {
		Name: DeadLetterTopic, Type: TypeString, optional: true, check: since(leasesLevel, anyValue, notKnownYet),
		Doc: "A topic for what can't be delivered to a share group or a group that pops. The topic must have " + TakesDeadLetters + "=true. Without one, these records are the " +
			"group's dead letters as any other's.",
	}, {
		Name: DeadLetterCopy, Type: TypeBoolean, Default: "false", check: since(leasesLevel, oneOf("true", "false"), notKnownYet),
		Doc: "Whether records in that topic have the key and the value of the original, or only say where it is.",
	},
}, nil)

func shareConfig(name, value, doc string) ConfigDef {
	return ConfigDef{Name: name, Type: TypeInt, Default: value, Synonym: "group." + name, Doc: doc, check: since(leasesLevel, whole(32, 1), notKnownYet)}
}

func consumerTime(name, value string, least int64, doc string) ConfigDef {
	return ConfigDef{
		Name: name, Type: TypeInt, Default: value, Synonym: "group." + name, Doc: doc,
		check: since(consumerGroupsLevel, whole(32, least), notKnownYet),
	}
}

func notKnownYet(string, *configCheck) string { return "not all nodes of the cluster know it yet" }

// PopTopic is one item of PopTopics: a topic, and with how many of the next members each member shares its queues; 0: all share all.
type PopTopic struct {
	Name  string
	Share int32
}

// String is the item as the config has it.
func (t PopTopic) String() string {
	if t.Share <= 0 {
		return t.Name
	}
	return t.Name + ":" + strconv.Itoa(int(t.Share))
}

// ParsePopTopics reads the config. No topic's name has a colon.
func ParsePopTopics(value string) (topics []PopTopic, err error) {
	for _, item := range splitList(value) {
		name, share, shared := strings.Cut(item, ":")
		t := PopTopic{Name: name}
		if shared {
			n, err := strconv.ParseInt(share, 10, 32)
			if err != nil || n < 0 {
				return nil, fmt.Errorf("%s has no number behind the colon", quoted(item))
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

// GroupSettings are a group's configs, defaults where nothing is set.
type GroupSettings struct {
	Consume, Broadcast, FromMin, Notify bool
	Ordered                             bool
	Forbidden                           []string // topics
	RetryMax, RetryQueues               int32
	Retry                               Policy
}

// SettingsOfGroup reads configs as they stand in an image, as they hold on a broker or, if that is "", where nothing else is said of one. nil
// means nothing is set.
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
	if err != nil { // nobody could set it so
		policy = Policy{}
	}
	return GroupSettings{
		Consume: text(ConsumeEnable) != "false", Broadcast: text(BroadcastEnable) != "false",
		Ordered: text(OrderlyEnable) == "true", FromMin: text(FromMinEnable) != "false", Notify: text(MembersNotify) != "false",
		Forbidden: splitList(text(ForbiddenTopics)),
		RetryMax:  number(RetryMax, 16), RetryQueues: number(RetryQueues, 1), Retry: policy,
	}
}

// saidByTools is how many configs RocketMQ's tools set: all that act on its consumers but ForbiddenTopics.
const saidByTools = 7

// forgetFromMin makes groups start at the beginning of young queues again that RocketMQ's tools have set up. They say consumeFromMinEnable=false
// when nobody has asked for it, and no broker of Apache's reads it; here it was stored until all nodes knew better. Tools have always said
// everything at once, which tells their groups from those where somebody has set this alone.
func forgetFromMin(d *draft) {
	var changed []image.Record
	for g := range d.img.Groups() {
		if g.Configs[FromMinEnable] != "false" || len(g.Configs) < saidByTools {
			continue
		}
		configs := maps.Clone(g.Configs)
		delete(configs, FromMinEnable)
		changed = append(changed, &image.Group{Name: g.Name, Configs: configs})
	}
	d.put(changed...)
}

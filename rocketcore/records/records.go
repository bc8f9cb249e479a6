// Package records declares the kinds of coordinator records: the values that services and fronts store by key in a
// shard. A key begins with the prefix of its kind, and the kind's scope decides whether the record moves with a
// coordinator slot, moves with a partition, or stays. docs/format/coordinate.md specifies the keys and values.
//
// To add a kind, add its prefix and a row in Kinds. A key with an undeclared prefix is stored like any other and stays
// in its shard, because another release may have written it.
package records

import "strings"

// The key prefixes. Each ends with its only slash. The comments give the rest of the key.
const (
	KafkaGroup       = "kafka.group/"       // GROUP
	KafkaMember      = "kafka.member/"      // LENGTH/GROUP/MEMBER, with the length of GROUP
	KafkaPending     = "kafka.pending/"     // PRODUCER/GROUP: the offsets of an open transaction
	KafkaTransaction = "kafka.transaction/" // TRANSACTIONAL_ID

	RocketMQKV          = "rocketmq.kv/"     // NAMESPACE, a zero byte, KEY
	RocketMQClosed      = "rocketmq.closed/" // BROKER, which has no write permission
	RocketMQLocks       = "rocketmq.locked/" // SHARD/GROUP: the queue locks of an orderly group
	RocketMQLegacyLocks = "rocketmq.locks/"  // GROUP: the same below feature level 4, in the shard of the queues
	RocketMQFailed      = "rocketmq.failed/" // GROUP/HASH: the idempotency key of a retry or dead letter

	MQTTSession       = "mqtt.session/"       // CLIENT
	MQTTSubscriptions = "mqtt.subscriptions/" // CLIENT
	MQTTProgress      = "mqtt.progress/"      // CLIENT
	MQTTRetained      = "mqtt.retained/"      // NAME
	MQTTOnce          = "mqtt.once/"          // SESSION/PACKET/CLIENT: the idempotency key of a QoS 2 message
	MQTTShare         = "mqtt.share/"         // GROUP: the first offsets of a shared subscription
	MQTTStart         = "mqtt.start/"         // TOPIC:PARTITION/GROUP: the same for a partition that has just arrived
	MQTTMember        = "mqtt.member/"        // SESSION/LENGTH/CLIENTGROUP, with the length of CLIENT

	MirrorLate   = "mirror.late/"    // TOPIC/PARTITION, and /OFFSET for an idempotency key
	MirrorLedger = "mirror.reverse/" // MIRROR/TOPIC/PARTITION

	// Staged holds the records of an arriving partition until it is activated.
	Staged = "move/" // TOPIC/PARTITION/KEY
)

// MQTT begins all prefixes of the MQTT front.
const MQTT = "mqtt."

// KVSlot is the name whose slot holds the state of RocketMQ's name server.
const KVSlot = "rocketmq.kv"

// Scope is the unit that a record moves with.
type Scope uint8

// The scopes.
const (
	// Shard records never move.
	Shard Scope = iota
	// Slot records move with the coordinator slot of a name in their key; see [SlotName].
	Slot
	// Partition records move with a partition, or are copied if other partitions need them too; see [Attached].
	Partition
)

// Kind describes the records with one prefix.
type Kind struct {
	Prefix string
	Scope  Scope

	// name finds the name of a Slot record in the key after the prefix.
	name func(rest string) (string, bool)
	// attach adds a Partition record to a move if it belongs to the moving partition.
	attach func(m *Move, r Record)
}

// Kinds lists all kinds, and must not be modified. Replicas apply commands by the Slot rows, so adding or changing one
// needs a feature level. Attached visits the Partition rows in this order.
var Kinds = [...]Kind{
	{Prefix: KafkaGroup, Scope: Slot, name: wholeName},
	{Prefix: KafkaMember, Scope: Slot, name: nameWithLength},
	{Prefix: KafkaPending, Scope: Slot, name: nameAfterNumber},
	{Prefix: KafkaTransaction, Scope: Slot, name: wholeName},

	{Prefix: RocketMQKV, Scope: Slot, name: nameServer},
	{Prefix: RocketMQClosed, Scope: Slot, name: nameServer},
	{Prefix: RocketMQLocks, Scope: Slot, name: nameAfterNumber},
	{Prefix: RocketMQLegacyLocks, Scope: Shard},
	{Prefix: RocketMQFailed, Scope: Shard},

	{Prefix: MQTTSession, Scope: Slot, name: wholeName},
	{Prefix: MQTTSubscriptions, Scope: Slot, name: wholeName},
	{Prefix: MQTTProgress, Scope: Slot, name: wholeName},
	{Prefix: MQTTOnce, Scope: Partition, attach: attachOnce},
	{Prefix: MQTTRetained, Scope: Partition, attach: attachRetained},
	{Prefix: MQTTShare, Scope: Partition, attach: attachShare},
	{Prefix: MQTTStart, Scope: Partition, attach: attachStart},   // after MQTTShare, whose start it replaces
	{Prefix: MQTTMember, Scope: Partition, attach: attachMember}, // after both, which find its group

	{Prefix: MirrorLate, Scope: Shard},
	{Prefix: MirrorLedger, Scope: Shard},

	{Prefix: Staged, Scope: Shard},
}

// Undeclared is the result of KindOf for a key of no kind.
const Undeclared = len(Kinds)

// kindIndex maps each prefix, without its slash, to its index in Kinds.
var kindIndex = func() map[string]int {
	index := map[string]int{}
	for i, kind := range Kinds {
		index[strings.TrimSuffix(kind.Prefix, "/")] = i
	}
	return index
}()

// KindOf returns the index of a key's kind in Kinds, or Undeclared. The part before the first slash decides, which is
// the whole key if it has no slash.
func KindOf(key string) int {
	first, _, _ := strings.Cut(key, "/")
	if i, ok := kindIndex[first]; ok {
		return i
	}
	return Undeclared
}

// PassesFreeze reports whether a frozen queue accepts an append with this idempotency key. Replicas apply commands by
// it, so its result must never change.
func PassesFreeze(key string) bool { return strings.HasPrefix(key, MirrorLate) }

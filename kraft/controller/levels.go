package controller

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// The cluster's feature level is stored in its image. All nodes support it, so that all decide identically. It is
// raised when an upgrade is finalized. Until then, commands of a higher level are rejected, and changed rules keep
// their previous behavior, so that the previous release can still open the data.
const (
	// Departing replicas retire first, and nodes can be drained. Racks, roles and replica throttling. A topic's new
	// queues go to the shards where it has the fewest.
	movesLevel = 2
	// New queues start with leader epochs above those of deleted topics.
	epochsLevel = 3
	// Topics and groups can have per-broker configs for RocketMQ.
	brokersLevel = 3
	// Topic configs that match the node's fixed behavior are accepted, cleanup.policy can be empty, a topic's message
	// limit can exceed the node's, and a name that only one protocol reserves is available to the other's clients.
	configsLevel = 3
	// Replicas can install snapshots with multi-segment packs.
	packsLevel = 3
	// Shard checkpoints contain the sequence numbers of group changes.
	numbersLevel = 3
	// Leaders report the in-sync replicas.
	inSyncLevel = 3
	// Described config values can be written back unchanged.
	writeBackLevel = 3
	// Topics can be compacted. Nodes of lower levels cannot read the resulting files.
	compactionLevel = 3
	// A node can replace its metadata log and keep its shards.
	forksLevel = 3
	// Shards support Kafka transactions.
	transactionsLevel = 4

	// Coordinators store consumer-protocol groups (KIP-848), whose records older nodes cannot read.
	consumerGroupsLevel = 4

	// Group coordinators store queue locks. At lower levels the queues' shards store them.
	locksLevel = 4

	// The metadata stores users.
	usersLevel = 5

	// Shards store the leases of group members.
	leasesLevel = 6

	// The metadata stores ACLs.
	permissionsLevel = 7

	// The metadata stores encrypted passwords for request signing, and users can be disabled.
	signaturesLevel = 8

	// Kafka consumer groups can have filters.
	filtersLevel = 8

	// The metadata stores quotas.
	quotasLevel = 8

	// Groups can have cold read limits.
	coldReadsLevel = 8

	// Topics can have message.type=PRIORITY.
	prioritiesLevel = 8

	// The controller drains nodes and balances shards; explicit assignments pin a shard.
	placementLevel = 9

	// Group coordinators answer lookups of their members, and keep incompatible consumers off one topic.
	memberLookupsLevel = 10

	// Deleting a disabled user leaves a tombstone.
	tombstonesLevel = 10

	// Dead-letter topics and POP retry topics have names that no two groups share.
	groupTopicsLevel = 10

	// Shards keep records in an object store.
	tiersLevel = 12

	// The metadata stores schemas, and topics can validate them.
	schemasLevel = 11

	// Mirrors copy schema registries, and versions record their origin. The registry has further settings, and holds
	// schemas that earlier releases cannot parse.
	schemaSyncLevel = 15

	// The metadata stores mirrors, and shards store mirrored queues.
	mirrorsLevel = 12

	// The metadata stores the reversals of mirrors, and shards freeze queues.
	reversalsLevel = 15

	// Joining nodes report their security settings.
	joinSecurityLevel = 10

	// The filters of Kafka consumer groups can have quoted property names.
	quotedNamesLevel = 10
	// Shard leaders store MQTT sessions and retained messages.
	mqttLevel = 11

	// Partitions move between shards, and surplus shards are retired.
	partitionMovesLevel = 13
	// RecordSendsLevel: every node accepts record batches from duolog's tools over the remoting protocol.
	RecordSendsLevel = 11

	// Single partitions can be unpinned, also while they move.
	unpinLevel = 15

	// Coordinator slots move between shards.
	slotMovesLevel = 13

	// FinalizationLevel: nodes take part in the finalization of an upgrade, and record the level in their directories.
	FinalizationLevel = 14
	// Shards store the number of partitions that a topic had when a group began to consume it.
	baselinesLevel = 14
	// Topics can keep MQTT topic names and message groups in their first partitions.
	orderingLevel = 14

	// Mirrors store accepted findings, the group offsets of their source, and a choice of RocketMQ clusters.
	verificationLevel = 15

	// The metadata stores the identity of the object store.
	storeLevel = 15
	// Shards replace the ranges of tiered objects.
	rewritesLevel = 15

	// FeatureLevel is the highest level that this version supports.
	FeatureLevel = 15
)

// levels lists the commands that require more than the first feature level.
var levels = []struct {
	kind        Kind
	version     uint8 // this and later versions
	level       int32
	description string
}{
	{KindRegisterNode, 2, movesLevel, "a node with a rack or a single role (broker.rack, process.roles)"},
	{KindPlaceReplicas, 1, movesLevel, "moving replicas"}, // completion of a move cannot be reported below this level
	{KindCreateTopics, 3, brokersLevel, "creating a topic on one broker"},
	{KindGrowTopics, 3, brokersLevel, "adding queues on one broker"},
	{KindDeleteTopics, 2, brokersLevel, "deleting a topic on one broker"},
	{KindAlterTopicConfigs, 2, brokersLevel, "changing a topic on one broker"},
	{KindAlterGroupConfigs, 2, brokersLevel, "changing a group on one broker"},
	{KindAdmitNode, 2, forksLevel, "replacing a node's metadata log"},
	{KindReportInSync, 1, inSyncLevel, "reporting in-sync replicas"},
	{KindAlterUsers, 1, usersLevel, "changing users"},
	{KindAlterUsers, 2, signaturesLevel, "storing a password for request signing"},
	{KindDisableUser, 1, signaturesLevel, "disabling a user"},
	{KindAlterQuotas, 1, quotasLevel, "setting a quota"},
	{KindCreateACLs, 1, permissionsLevel, "creating ACLs"},
	{KindDeleteACLs, 1, permissionsLevel, "deleting ACLs"},
	{KindDrainNode, 1, placementLevel, "draining a node"},
	{KindMoveReplicas, 1, placementLevel, "balancing shards"},
	{KindUnpinShards, 1, placementLevel, "unpinning shards"},
	{KindBeginHistory, 1, tiersLevel, "tiered storage"},
	{KindBindStore, 1, storeLevel, "binding the cluster to an object store"},
	{KindPutReversal, 1, reversalsLevel, "reversing a mirror"},
	{KindReplaceWithMirror, 1, reversalsLevel, "swapping the roles of two clusters"},
	{KindPutMirror, 1, mirrorsLevel, "creating a mirror"},
	{KindMirrorTopics, 1, mirrorsLevel, "mirroring a topic"},
	{KindControlMirror, 1, mirrorsLevel, "changing a mirror"},
	{KindReportMirror, 1, mirrorsLevel, "reporting the state of a mirror"},
	{KindOwnMirrorRules, 1, mirrorsLevel, "mirroring ACLs and quotas"},
	{KindPutMirror, 2, verificationLevel, "choosing the cluster of a mirror's source"},
	{KindAmendMirror, 1, verificationLevel, "changing the selection of a mirror"},
	{KindMovePartitions, 1, partitionMovesLevel, "moving a partition to another shard"},
	{KindAdvanceMove, 1, partitionMovesLevel, "moving a partition to another shard"},
	{KindExpireDepartures, 1, partitionMovesLevel, "moving a partition to another shard"},
	{KindMarkRocketMQ, 1, partitionMovesLevel, "recording the protocols of a topic's clients"},
	{KindRetireShard, 1, partitionMovesLevel, "retiring a shard"},
	{KindUnpinPartitions, 1, unpinLevel, "unpinning a partition, or moving it without a pin,"},
	{KindMoveSlots, 1, slotMovesLevel, "moving a coordinator"},
	{KindAdvanceSlots, 1, slotMovesLevel, "moving a coordinator"},
	{KindRegisterSchema, 1, schemasLevel, "registering a schema"},
	{KindDeleteSchemas, 1, schemasLevel, "deleting a schema"},
	{KindConfigureSubject, 1, schemasLevel, "configuring the schema registry"},
	{KindRegisterSchema, 2, schemaSyncLevel, "replacing a version of a subject"},
	{KindPutMirrorRegistry, 1, schemaSyncLevel, "mirroring a schema registry"},
}

// Balances reports whether all nodes support the commands that drain nodes and balance shards.
func Balances(img *image.Image) bool { return img.FeatureLevel() >= placementLevel }

// MovesPartitions reports whether all nodes support moving partitions between shards.
func MovesPartitions(img *image.Image) bool { return img.FeatureLevel() >= partitionMovesLevel }

// MovesSlots reports whether all nodes support moving coordinator slots between shards.
func MovesSlots(img *image.Image) bool { return img.FeatureLevel() >= slotMovesLevel }

// SyncsSchemas reports whether all nodes support the copying of registries, and the registry's features of that level.
func SyncsSchemas(img *image.Image) bool { return img.FeatureLevel() >= schemaSyncLevel }

// UserTombstones reports whether all nodes keep a tombstone of a removed user.
func UserTombstones(img *image.Image) bool { return img.FeatureLevel() >= tombstonesLevel }

// LargeMessages reports whether all nodes accept replicated messages that exceed their own size limit.
func LargeMessages(img *image.Image) bool { return img.FeatureLevel() >= configsLevel }

// ComparesSecurity reports whether all nodes report their security settings when they join.
func ComparesSecurity(img *image.Image) bool { return img.FeatureLevel() >= joinSecurityLevel }

// Compacts reports whether all nodes support compacted queues.
func Compacts(img *image.Image) bool { return img.FeatureLevel() >= compactionLevel }

// Transactions reports whether all nodes support the commands of Kafka transactions.
func Transactions(img *image.Image) bool { return img.FeatureLevel() >= transactionsLevel }

// ConsumerGroups reports whether all nodes support consumer-protocol groups (KIP-848).
func ConsumerGroups(img *image.Image) bool { return img.FeatureLevel() >= consumerGroupsLevel }

// Leases reports whether all nodes support the commands that lease records to group members.
func Leases(img *image.Image) bool { return img.FeatureLevel() >= leasesLevel }

// Baselines reports whether all nodes support the baselines of groups; see rocketcore.Baseline.
func Baselines(img *image.Image) bool { return img.FeatureLevel() >= baselinesLevel }

// KeepsOrder reports whether all nodes follow the topic config image.OrderingPartitions.
func KeepsOrder(img *image.Image) bool { return img.FeatureLevel() >= orderingLevel }

// Verifies reports whether all nodes support AmendMirror.
func Verifies(img *image.Image) bool { return img.FeatureLevel() >= verificationLevel }

// MemberLookups reports whether all group coordinators answer lookups and claims about their members.
func MemberLookups(img *image.Image) bool { return img.FeatureLevel() >= memberLookupsLevel }

// CoordinatedLocks reports whether all nodes request the queue locks of orderly groups from the group coordinators.
func CoordinatedLocks(img *image.Image) bool { return img.FeatureLevel() >= locksLevel }

// MergedPacks reports whether all nodes can install a shard with multi-segment packs.
func MergedPacks(img *image.Image) bool { return img.FeatureLevel() >= packsLevel }

// NumberedChanges reports whether all nodes support checkpoints with the sequence numbers of group changes.
func NumberedChanges(img *image.Image) bool { return img.FeatureLevel() >= numbersLevel }

// QuotedFilterNames reports whether all nodes can parse a group filter with quoted property names.
func QuotedFilterNames(img *image.Image) bool { return img.FeatureLevel() >= quotedNamesLevel }

// MQTT reports whether all nodes serve the state of MQTT clients for the shards that they lead.
func MQTT(img *image.Image) bool { return img.FeatureLevel() >= mqttLevel }

const (
	// FinalizeAdvice belongs in every error for a request that needs a higher feature level.
	FinalizeAdvice = "upgrade all nodes and run duolog upgrade finalize"
	// NeedsHigherLevel follows the name of a feature in such an error.
	NeedsHigherLevel = "requires a higher feature level: " + FinalizeAdvice
)

// Allowed returns an error if the cluster's feature level is too low for a command.
func Allowed(img *image.Image, kind, version uint8) error {
	for _, l := range levels {
		if uint8(l.kind) == kind && version >= l.version && img.FeatureLevel() < l.level {
			return reject(ErrFeatureLevel, "%s requires feature level %d, but the cluster has %d: %s",
				l.description, l.level, img.FeatureLevel(), FinalizeAdvice)
		}
	}
	return nil
}

// RaiseLevel records that all nodes support a feature level. The level is never lowered. Its result is nil.
type RaiseLevel struct{ Level int32 }

// Kind implements Command.
func (*RaiseLevel) Kind() Kind { return KindRaiseLevel }

func (c *RaiseLevel) fields(e *enc.Codec) { enc.Int(e, &c.Level) }

func (c *RaiseLevel) decide(d *draft) any {
	if cluster, _ := d.img.Cluster(); cluster.FeatureLevel < c.Level {
		next := *cluster
		next.FeatureLevel = c.Level
		if cluster.FeatureLevel < epochsLevel && c.Level >= epochsLevel {
			// until now, no leader epoch has exceeded its shard's term
			next.EpochFloor = max(next.EpochFloor, highestTerm(d.img)+1)
		}
		d.put(&next)
		if cluster.FeatureLevel < brokersLevel && c.Level >= brokersLevel {
			resetFromMin(d)
		}
		if cluster.FeatureLevel < placementLevel && c.Level >= placementLevel {
			migrateDrained(d)
		}
		if cluster.FeatureLevel < partitionMovesLevel && c.Level >= partitionMovesLevel {
			d.markRocketMQTopics()
		}
	}
	return nil
}

package controller

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// The cluster's feature level stands in its image. While nodes of several versions run, it is what all of them know, so that all decide
// alike; the quorum's leader raises it when the last one has been upgraded. What a command of a higher level asks for waits for that,
// and where the controller has learned to decide otherwise, it does as before until then.
const (
	// Replicas that leave retire first, and nodes are drained; racks, roles; which replicas are throttled; a topic's further queues go
	// where it has the fewest.
	movesLevel = 2
	// New queues begin with leader epochs above those of deleted topics.
	epochsLevel = 3
	// Topics and groups may be otherwise on one of RocketMQ's brokers than on the others.
	brokersLevel = 3
	// Topic configs are taken that a node keeps to in any case, cleanup.policy may be empty, a topic's messages may be larger than a node's
	// setting says, and a name that only one protocol reserves is free for the other's clients.
	configsLevel = 3
	// Replicas take in packs of several segments with a snapshot.
	packsLevel = 3
	// Checkpoints of shards have the numbers of changes that groups made.
	numbersLevel = 3
	// Leaders tell which replicas are in sync.
	inSyncLevel = 3
	// What configs are said to be can be written back.
	writeBackLevel = 3
	// Topics are compacted. Nodes of lower levels can't read the files that come of it.
	compactionLevel = 3
	// A node begins its metadata log anew and keeps its shards.
	forksLevel = 3
	// Shards know Kafka's transactions.
	transactionsLevel = 4

	// Coordinators keep groups of the consumer protocol (KIP-848), whose records older nodes can't read.
	consumerGroupsLevel = 4

	// Coordinators of groups keep the locks of queues, which are in the queues' shards before.
	locksLevel = 4

	// The metadata has users.
	usersLevel = 5

	// Shards know what members of groups were lent.
	leasesLevel = 6

	// The metadata has rules about who may do what.
	permissionsLevel = 7

	// The metadata keeps passwords, encrypted, for those who sign requests, and knows users who are disabled.
	signaturesLevel = 8

	// Groups of Kafka's consumers have filters.
	filtersLevel = 8

	// The metadata has quotas.
	quotasLevel = 8

	// Groups have limits of cold reads.
	coldReadsLevel = 8

	// Topics may be of message.type=PRIORITY.
	prioritiesLevel = 8

	// The controller drains nodes and balances shards; explicit assignments pin a shard.
	placementLevel = 9

	// FeatureLevel is the highest that this version knows.
	FeatureLevel = 9
)

// levels are those of commands that the first level does not have.
var levels = []struct {
	kind    Kind
	version uint8 // and later ones
	level   int32
	what    string
}{
	{KindRegisterNode, 2, movesLevel, "a node with a rack or a single role (broker.rack, process.roles)"},
	{KindPlaceReplicas, 1, movesLevel, "moving replicas"}, // that they have arrived can't be told without what the level brings
	{KindCreateTopics, 3, brokersLevel, "creating a topic on one broker"},
	{KindGrowTopics, 3, brokersLevel, "adding queues on one broker"},
	{KindDeleteTopics, 2, brokersLevel, "deleting a topic on one broker"},
	{KindAlterTopicConfigs, 2, brokersLevel, "changing a topic on one broker"},
	{KindAlterGroupConfigs, 2, brokersLevel, "changing a group on one broker"},
	{KindAdmitNode, 2, forksLevel, "to begin a node's metadata log anew"},
	{KindReportInSync, 1, inSyncLevel, "telling which replicas are in sync"},
	{KindAlterUsers, 1, usersLevel, "a change of users"},
	{KindAlterUsers, 2, signaturesLevel, "to keep a password for signatures"},
	{KindDisableUser, 1, signaturesLevel, "to disable a user"},
	{KindAlterQuotas, 1, quotasLevel, "a quota"},
	{KindCreateACLs, 1, permissionsLevel, "a rule about who may do what"},
	{KindDeleteACLs, 1, permissionsLevel, "to delete rules about who may do what"},
	{KindDrainNode, 1, placementLevel, "draining a node"},
	{KindMoveReplicas, 1, placementLevel, "balancing shards"},
	{KindUnpinShards, 1, placementLevel, "unpinning shards"},
}

// Balances says whether every node knows the commands that drain nodes and balance shards.
func Balances(img *image.Image) bool { return img.FeatureLevel() >= placementLevel }

// LargeMessages says whether every node takes messages from the others that are larger than its own setting allows.
func LargeMessages(img *image.Image) bool { return img.FeatureLevel() >= configsLevel }

// Compacts says whether every node knows compacted queues.
func Compacts(img *image.Image) bool { return img.FeatureLevel() >= compactionLevel }

// Transactions says whether every node knows the commands of Kafka's transactions.
func Transactions(img *image.Image) bool { return img.FeatureLevel() >= transactionsLevel }

// ConsumerGroups says whether every node knows groups of the consumer protocol (KIP-848).
func ConsumerGroups(img *image.Image) bool { return img.FeatureLevel() >= consumerGroupsLevel }

// Leases says whether every node knows the commands by which records are lent to members of groups.
func Leases(img *image.Image) bool { return img.FeatureLevel() >= leasesLevel }

// CoordinatedLocks says whether every node finds the queue locks of orderly groups with their coordinators.
func CoordinatedLocks(img *image.Image) bool { return img.FeatureLevel() >= locksLevel }

// MergedPacks says whether every node takes in a shard whose packs have several segments.
func MergedPacks(img *image.Image) bool { return img.FeatureLevel() >= packsLevel }

// NumberedChanges says whether every node knows checkpoints with the numbers of groups' changes.
func NumberedChanges(img *image.Image) bool { return img.FeatureLevel() >= numbersLevel }

// Allowed says why a command can't be proposed in this cluster yet, nil if it can.
func Allowed(img *image.Image, kind, version uint8) error {
	for _, l := range levels {
		if uint8(l.kind) == kind && version >= l.version && img.FeatureLevel() < l.level {
			return refuse(ErrFeatureLevel, "%s needs feature level %d, the cluster has %d: upgrade all nodes, and remove those that are gone",
				l.what, l.level, img.FeatureLevel())
		}
	}
	return nil
}

// RaiseLevel says that all nodes know a feature level. It is never lowered. Its result is nil.
type RaiseLevel struct{ Level int32 }

// Kind is the command's number.
func (*RaiseLevel) Kind() Kind { return KindRaiseLevel }

func (c *RaiseLevel) encode(w *enc.Writer) { w.Int(int64(c.Level)) }
func (c *RaiseLevel) decode(r *enc.Reader) { c.Level = r.Int32() }

func (c *RaiseLevel) decide(d *draft) any {
	if cluster, _ := d.img.Cluster(); cluster.FeatureLevel < c.Level {
		next := *cluster
		next.FeatureLevel = c.Level
		if cluster.FeatureLevel < epochsLevel && c.Level >= epochsLevel {
			next.EpochFloor = max(next.EpochFloor, highestTerm(d.img)+1) // no topic was shown with more than a term until now
		}
		d.put(&next)
		if cluster.FeatureLevel < brokersLevel && c.Level >= brokersLevel {
			forgetFromMin(d)
		}
		if cluster.FeatureLevel < placementLevel && c.Level >= placementLevel {
			migrateDrained(d)
		}
	}
	return nil
}

package image

import (
	"iter"

	"github.com/duolog/duolog/kraft/internal/ordered"
)

// Image is the metadata of the whole cluster as of one entry of the metadata log. It is immutable and safe for
// concurrent reads. The zero Image is the cluster before its first record.
type Image struct {
	version uint64
	hash    uint64
	records int
	queues  int

	cluster       *Cluster
	topics        ordered.Map[ordered.String, *Topic]
	ids           ordered.Map[ordered.UUID, *Topic]
	aliases       ordered.Map[ordered.String, *Topic]
	collapsed     ordered.Map[ordered.String, *Topic]
	nodes         ordered.Map[ordered.Int, *Node]
	shards        ordered.Map[ordered.Int, *Shard]
	queuesByShard ordered.Map[ordered.Int, int]     // number of queues per shard
	moving        ordered.Map[ordered.UUID, *Topic] // see Topic.HasMoves
	moveEpochs    uint64                            // the sum of Topic.MoveEpoch
	reversals     ordered.Map[ordered.String, *Reversal]
	retirements   ordered.Map[ordered.Int, *Retirement]
	slots         []*Slot // by number; nil if unassigned
	slotEpochs    uint64
	groups        ordered.Map[ordered.String, *Group]
	producers     *ProducerIDs
	settings      ordered.Map[ordered.Int, *NodeSettings]
	quorum        *Quorum
	users         ordered.Map[ordered.String, *User]
	rules         ordered.Map[ordered.String, *RuleSet]
	quotas        ordered.Map[ordered.String, *Quota]
	schemas       *Schemas // nil until the registry is used

	mirrors      ordered.Map[ordered.String, *Mirror]
	mirrorTopics ordered.Map[ordered.String, *MirrorTopic]
}

// Version is the index of the last metadata log entry that changed the image, or 0.
func (i *Image) Version() uint64 { return i.version }

// At returns the same image with another version.
func (i *Image) At(version uint64) *Image {
	next := *i
	next.version = version
	return &next
}

// Hash returns a hash of all live records. Images with the same records have the same hash, regardless of their history
// and version.
func (i *Image) Hash() uint64 {
	sum := i.hash
	for s := range i.RuleSets() {
		sum += s.hash()
	}
	return sum
}

// Len is the number of live records.
func (i *Image) Len() int { return i.records }

// ClusterID is the cluster's id, "" before bootstrap.
func (i *Image) ClusterID() string {
	if i.cluster == nil {
		return ""
	}
	return i.cluster.ID
}

// Cluster returns the cluster record, or false before bootstrap.
func (i *Image) Cluster() (*Cluster, bool) { return i.cluster, i.cluster != nil }

// FeatureLevel is the level that all nodes support, or 0 before bootstrap.
func (i *Image) FeatureLevel() int32 {
	if i.cluster == nil {
		return 0
	}
	return i.cluster.FeatureLevel
}

// Topic finds a topic by name, ignoring aliases.
func (i *Image) Topic(name string) (*Topic, bool) { return i.topics.Get(ordered.String(name)) }

// TopicByID finds a topic by its id.
func (i *Image) TopicByID(id UUID) (*Topic, bool) { return i.ids.Get(ordered.UUID(id)) }

// Resolve finds a topic by name or alias. Names and aliases never conflict.
func (i *Image) Resolve(name string) (*Topic, bool) {
	if t, ok := i.Topic(name); ok {
		return t, true
	}
	return i.aliases.Get(ordered.String(name))
}

// AliasOwner returns the topic that has this alias.
func (i *Image) AliasOwner(alias string) (*Topic, bool) { return i.aliases.Get(ordered.String(alias)) }

// Collision returns the topic whose name equals this one after replacing "." with "_".
func (i *Image) Collision(name string) (*Topic, bool) {
	return i.collapsed.Get(ordered.String(Collapse(name)))
}

// Topics yields every topic, by name.
func (i *Image) Topics() iter.Seq[*Topic] { return i.topics.Values() }

// TopicChanges yields the old and new state of each topic that differs from an earlier image, in id order. The old
// state is nil for a created topic, and the new one for a deleted topic. The cost is proportional to the number of
// changes.
func (i *Image) TopicChanges(since *Image) iter.Seq2[*Topic, *Topic] {
	return ordered.Changes(since.ids, i.ids)
}

// TopicCount is the number of topics.
func (i *Image) TopicCount() int { return i.topics.Len() }

// QueueCount is the number of queues of all topics.
func (i *Image) QueueCount() int { return i.queues }

// QueuesOn is the number of queues that a shard has.
func (i *Image) QueuesOn(shard ShardID) int {
	n, _ := i.queuesByShard.Get(ordered.Int(shard))
	return n
}

// Node finds a registered node.
func (i *Image) Node(id NodeID) (*Node, bool) { return i.nodes.Get(ordered.Int(id)) }

// Removed reports whether a node is neither registered nor a member of the metadata quorum.
func (i *Image) Removed(id NodeID) bool {
	if _, registered := i.Node(id); registered || i.quorum == nil {
		return false
	}
	_, member := i.quorum.Member(id)
	return !member
}

// Nodes yields every registered node, fenced ones too, by id.
func (i *Image) Nodes() iter.Seq[*Node] { return i.nodes.Values() }

// NodeCount is the number of registered nodes, fenced ones included.
func (i *Image) NodeCount() int { return i.nodes.Len() }

// Shard finds a shard.
func (i *Image) Shard(id ShardID) (*Shard, bool) { return i.shards.Get(ordered.Int(id)) }

// ShardByName finds a shard by the name that RocketMQ clients know as brokerName.
func (i *Image) ShardByName(name string) (*Shard, bool) {
	for s := range i.Shards() {
		if s.Name == name {
			return s, true
		}
	}
	return nil, false
}

// InSync returns the nodes with an in-sync replica of a shard: those that are neither lagging nor fenced.
func (i *Image) InSync(s *Shard) (nodes []NodeID) {
	for _, r := range s.Replicas {
		if n, ok := i.Node(r.Node); ok && !n.Fenced && !s.Lags(r) {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// Shards yields every shard, by id.
func (i *Image) Shards() iter.Seq[*Shard] { return i.shards.Values() }

// ShardCount is the number of shards.
func (i *Image) ShardCount() int { return i.shards.Len() }

// Group returns a group's configs; false if none was ever set.
func (i *Image) Group(name string) (*Group, bool) { return i.groups.Get(ordered.String(name)) }

// Groups yields the groups that have configs, by name.
func (i *Image) Groups() iter.Seq[*Group] { return i.groups.Values() }

// NodeSettings returns the dynamic settings of a node, or the cluster-wide ones for NoNode. It is nil if there are
// none.
func (i *Image) NodeSettings(id NodeID) map[string]string {
	if s, ok := i.settings.Get(ordered.Int(id)); ok {
		return s.Configs
	}
	return nil
}

// Quorum returns the desired members of the metadata quorum, or false if they were never recorded.
func (i *Image) Quorum() (*Quorum, bool) { return i.quorum, i.quorum != nil }

// NextProducerID is the lowest unallocated producer id.
func (i *Image) NextProducerID() int64 {
	if i.producers == nil {
		return 0
	}
	return i.producers.Next
}

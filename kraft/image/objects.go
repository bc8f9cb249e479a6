package image

import (
	"slices"
	"strconv"
	"strings"
)

// NodeID identifies a node in the cluster, like Kafka's node.id.
type NodeID int32

// ShardID identifies a shard. Ids start at 0.
type ShardID int32

// Absent ids.
const (
	NoNode  NodeID  = -1
	NoShard ShardID = -1
)

// Cluster holds the cluster-wide metadata. It is a single record, created at bootstrap.
type Cluster struct {
	ID string // as in Kafka: usually 22 characters of base64
	// FeatureLevel determines which commands can be proposed and which rules the controller applies.
	FeatureLevel int32
	// Slots is the number of coordinator slots; it never changes.
	Slots   int32
	Created int64 // log time, ms
	// EpochFloor is the minimum initial leader epoch of new queues, above every epoch of a deleted topic. It is 0 if no
	// topic was deleted since the feature level introduced the floor.
	EpochFloor int32
	// Histories lists ids in the object store of tiered storage, separated by spaces: the one under which the cluster
	// writes, and those of the clusters that it was restored from. It is empty until a node has such a store.
	Histories string
	// Store is the identity of the object store that the cluster is bound to, or empty if there is none yet.
	Store string
}

// Role is a node's role, Kafka's process.roles. Every node replicates the metadata.
type Role uint8

// The roles. Their numbers are stored in records.
const (
	BothRoles      Role = 0 // the default: a broker that can vote in the metadata quorum
	BrokerRole     Role = 1 // hosts shards and serves clients, and never votes
	ControllerRole Role = 2 // can vote, hosts no shards and serves no clients
)

// String formats the role as in process.roles.
func (r Role) String() string {
	switch r {
	case BrokerRole:
		return "broker"
	case ControllerRole:
		return "controller"
	default:
		return "broker,controller"
	}
}

// Node is a registered process.
type Node struct {
	ID NodeID
	// Incarnation is new at each start of the process.
	Incarnation UUID
	// Directory is the id of the data directory, which is fixed for the node's lifetime.
	Directory UUID
	Listeners []Listener
	// Fenced nodes are hidden from clients: they are not ready yet, or their session has expired.
	Fenced     bool
	Registered int64  // log time of this incarnation's registration, ms
	Rack       string // broker.rack, for rack-aware consumers; "" if not set
	Role       Role
	// Drained nodes are being decommissioned: their replicas are moved away, and they receive no new ones. Below
	// feature level 9 the flag marks a node whose last preferred leadership an operator has moved away.
	Drained bool
}

// TakesReplicas reports whether replicas may be placed on the node.
func (n *Node) TakesReplicas() bool { return !n.Drained && n.Role != ControllerRole }

// Listener is an advertised address of a node.
type Listener struct {
	Name     string // INTERNAL, PLAINTEXT, ROCKETMQ, …
	Protocol string // PLAINTEXT, SSL, ROCKETMQ, NAMESRV, HTTP, …
	Host     string
	Port     int
}

// Listener finds an address of the node by the listener's name.
func (n *Node) Listener(name string) (Listener, bool) {
	for _, l := range n.Listeners {
		if l.Name == name {
			return l, true
		}
	}
	if name == APIListener && n.Role != ControllerRole {
		return n.apiListener(), true
	}
	return Listener{}, false
}

// APIListener is the listener through which the HTTP API reaches the fronts. It exists only in memory, on every node
// that serves clients, and is not registered. Its host is APIHost followed by the node's id.
const (
	APIListener = "HTTP API"
	APIHost     = "node-"
)

// apiListener uses the port of the RocketMQ listener, because offset message ids contain it.
func (n *Node) apiListener() Listener {
	api := Listener{Name: APIListener, Protocol: "PLAINTEXT", Host: APIHost + strconv.Itoa(int(n.ID)), Port: 1}
	if i := slices.IndexFunc(n.Listeners, func(l Listener) bool { return l.Protocol == "ROCKETMQ" }); i >= 0 {
		api.Port = n.Listeners[i].Port
	}
	return api
}

// shardMark separates a listener's name from the shard id in a per-shard listener name.
const shardMark = "/"

// ShardListener returns the name of a node's RocketMQ listener for one shard. Old clients identify a broker by its
// address, so each shard has its own. Shard 0 uses the listener itself.
func ShardListener(name string, shard ShardID) string {
	if shard == 0 {
		return name
	}
	return name + shardMark + strconv.Itoa(int(shard))
}

// VIPListener returns the name of the address advertised to RocketMQ Java clients up to 4.5.0, if it differs from the
// listener's. These clients connect to the advertised port minus two.
func VIPListener(name string) string { return name + shardMark + "vip" }

// ListenerShard returns the shard that a RocketMQ listener, or its VIP channel, serves.
func ListenerShard(name string) ShardID {
	_, suffix, _ := strings.Cut(name, shardMark)
	number, _, _ := strings.Cut(suffix, shardMark)
	id, _ := strconv.Atoi(number) // 0 for the listener itself
	return ShardID(id)
}

// BaseListener returns the parent of a per-shard listener, or name itself.
func BaseListener(name string) string {
	base, _, _ := strings.Cut(name, shardMark)
	return base
}

// Shard is a replicated commitlog with one leader and many queues.
type Shard struct {
	ID   ShardID
	UID  UUID   // seeds the frame checksums of its log
	Name string // the brokerName that RocketMQ clients see
	// Replicas are the desired replicas, and Version counts their changes. The shard's raft configuration holds the
	// actual ones.
	Replicas []Replica
	Version  uint64
	// Founders is the number of initial replicas: replicas 1..Founders bootstrap the log, and all later ones start
	// empty, as learners.
	Founders uint64
	// NextReplica is the next replica id to issue; ids are never reused.
	NextReplica uint64
	// Leader and Term are the report with the highest term, or NoNode and 0 before the first report.
	Leader NodeID
	Term   int64
	// Settled is the latest Version that the shard's raft configuration has reached. Replicas that are no longer
	// desired have been removed by then, and their data can be deleted. 0 means the initial version.
	Settled uint64
	// Retiring are replicas that are no longer desired, but may still be in the shard's raft configuration. Their nodes
	// keep them until the shard has settled.
	Retiring []Replica
	// Before lists the replicas' nodes before the current move, with the preferred leader first. It is nil if no move
	// is in progress.
	Before []NodeID
	// Behind holds the raft ids of the desired replicas that the leader last reported as lagging. All others are in
	// sync while their nodes are alive.
	Behind []uint64
	// Pinned shards were assigned to their nodes by an operator. The balancer does not move them.
	Pinned bool
}

// Moving reports whether the shard's raft configuration has yet to reach the desired replicas.
func (s *Shard) Moving() bool { return s.Version > max(s.Settled, 1) }

// Replica is a copy of a shard on a node. ID is its raft id.
type Replica struct {
	Node NodeID
	ID   uint64
}

// ReplicaOn finds the replica that a node should hold.
func (s *Shard) ReplicaOn(node NodeID) (Replica, bool) { return on(node, s.Replicas) }

// KeptOn finds the replica that a node must currently keep: a desired or a retiring one.
func (s *Shard) KeptOn(node NodeID) (Replica, bool) {
	if r, ok := on(node, s.Replicas); ok {
		return r, true
	}
	return on(node, s.Retiring)
}

// Nodes returns the nodes of the desired replicas, with the preferred leader first.
func (s *Shard) Nodes() []NodeID {
	nodes := make([]NodeID, len(s.Replicas))
	for i, r := range s.Replicas {
		nodes[i] = r.Node
	}
	return nodes
}

// Lags reports whether the shard's leader last reported a replica as lagging.
func (s *Shard) Lags(r Replica) bool { return slices.Contains(s.Behind, r.ID) }

func on(node NodeID, replicas []Replica) (Replica, bool) {
	i := slices.IndexFunc(replicas, func(r Replica) bool { return r.Node == node })
	if i < 0 {
		return Replica{}, false
	}
	return replicas[i], true
}

// Group holds a consumer group's configs.
type Group struct {
	Name    string
	Configs map[string]string
}

// NodeSettings holds the dynamic settings of a node, or the cluster-wide ones for NoNode. They override the startup
// configuration.
type NodeSettings struct {
	Node    NodeID
	Configs map[string]string
}

// ProducerIDs is the counter of producer ids.
type ProducerIDs struct {
	Next int64 // the lowest unallocated id
}

// Quorum is the desired membership of the metadata log; the raft configuration converges on it. A cluster that never
// had more than one node may lack this record.
type Quorum struct {
	Next    uint64 // the next replica id to issue; ids are never reused
	Members []Member
}

// Member is a replica of the metadata log. It is identified by its directory: a node whose disk was wiped is a
// different member.
type Member struct {
	Replica   uint64
	Node      NodeID
	Directory UUID
	Address   string // the node's address until it registers; "" for founders, whose addresses are configured
	Voter     bool   // false: an observer
}

// Member finds a node's replica.
func (q *Quorum) Member(node NodeID) (Member, bool) {
	for _, m := range q.Members {
		if m.Node == node {
			return m, true
		}
	}
	return Member{}, false
}

package image

import (
	"slices"
	"strconv"
	"strings"
)

// NodeID names a process of the cluster, as Kafka's node.id does.
type NodeID int32

// ShardID numbers a shard, from 0.
type ShardID int32

// Absent ids.
const (
	NoNode  NodeID  = -1
	NoShard ShardID = -1
)

// Cluster is what holds for the whole cluster. There is one record of it, made at bootstrap.
type Cluster struct {
	ID string // as in Kafka: usually 22 characters of base64
	// FeatureLevel bounds the commands that may be proposed, and says by which rules the controller decides.
	FeatureLevel int32
	// Slots is the number of coordinator slots; it never changes.
	Slots   int32
	Created int64 // log time, ms
	// EpochFloor is the lowest leader epoch with which new queues begin: above what clients were shown of deleted topics. 0: none was
	// deleted since there is such a floor.
	EpochFloor int32
}

// Role is what a node takes part in; Kafka calls it process.roles. Every node follows the metadata.
type Role uint8

// The roles. Their numbers stand in records.
const (
	BothRoles      Role = 0 // what nodes do as a rule: a broker that may vote in the metadata quorum
	BrokerRole     Role = 1 // holds shards and serves clients, and never votes
	ControllerRole Role = 2 // may vote, holds no shards and serves no clients
)

// String writes the role as process.roles has it.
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
	// Directory is the id of the data directory; it stays for the node's life.
	Directory UUID
	Listeners []Listener
	// Fenced nodes are not shown to clients: not ready yet, or not heard of.
	Fenced     bool
	Registered int64  // log time of this incarnation's registration, ms
	Rack       string // where it stands, for consumers that read nearby; "" if that was not said
	Role       Role
	// Drained nodes are being decommissioned: their replicas are moved away, and they receive no new ones. Below feature
	// level 9 the flag marks a node whose last preferred leadership an operator has moved away.
	Drained bool
}

// TakesReplicas reports whether replicas may be placed on the node.
func (n *Node) TakesReplicas() bool { return !n.Drained && n.Role != ControllerRole }

// Listener is an address at which a node is reached, as it is advertised.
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

// APIListener names the listener by which the HTTP API reaches the fronts. It exists in memory only, on every node that serves clients, and is
// not registered. Its host is APIHost and the node's id.
const (
	APIListener = "HTTP API"
	APIHost     = "node-"
)

// apiListener has the port of RocketMQ's clients, because offset message ids contain it.
func (n *Node) apiListener() Listener {
	api := Listener{Name: APIListener, Protocol: "PLAINTEXT", Host: APIHost + strconv.Itoa(int(n.ID)), Port: 1}
	if i := slices.IndexFunc(n.Listeners, func(l Listener) bool { return l.Protocol == "ROCKETMQ" }); i >= 0 {
		api.Port = n.Listeners[i].Port
	}
	return api
}

// shardMark stands between a listener's name and the number of the shard that its port is for.
const shardMark = "/"

// ShardListener names the listener of a node's RocketMQ clients for one shard: old clients take an address for a broker, so
// that each shard has its own. That of shard 0 is the listener itself.
func ShardListener(name string, shard ShardID) string {
	if shard == 0 {
		return name
	}
	return name + shardMark + strconv.Itoa(int(shard))
}

// VIPListener names where RocketMQ's Java clients up to 4.5.0 are led that would be led to a listener, if that is another port: they
// connect to the one two below it.
func VIPListener(name string) string { return name + shardMark + "vip" }

// BaseListener is the listener that a shard's listener belongs to, or the listener itself.
func BaseListener(name string) string {
	base, _, _ := strings.Cut(name, shardMark)
	return base
}

// Shard is a replicated commitlog with one leader and many queues.
type Shard struct {
	ID   ShardID
	UID  UUID   // seeds the frames of its log
	Name string // what RocketMQ clients know as brokerName
	// Replicas are the desired ones; Version counts their changes. The shard's own raft configuration holds the real ones.
	Replicas []Replica
	Version  uint64
	// Founders is the highest replica id of the creation: replicas 1..Founders bootstrap the log, all later ones start
	// empty, as learners.
	Founders uint64
	// NextReplica is the next replica id to issue; ids are never reused.
	NextReplica uint64
	// Leader and Term are observed, newest term first; NoNode and 0 when nothing was reported yet.
	Leader NodeID
	Term   int64
	// Settled is the newest Version that the shard's own raft configuration has reached: replicas that are not desired are
	// given up by then, and their data may go. 0: the one of the creation.
	Settled uint64
	// Retiring are replicas that are not desired any more, while the shard's raft configuration may still count on them: their
	// nodes keep them until the shard has settled.
	Retiring []Replica
	// Before is where the replicas were when they began to move, the preferred leader first; nil while none does.
	Before []NodeID
	// Behind are the raft ids of desired replicas that lack what is committed, as the leader told last: all others are in sync, as
	// long as their nodes live.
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

// KeptOn finds the replica that a node has to keep for now: the one that it should hold, or one that retires.
func (s *Shard) KeptOn(node NodeID) (Replica, bool) {
	if r, ok := on(node, s.Replicas); ok {
		return r, true
	}
	return on(node, s.Retiring)
}

// Nodes are those of the desired replicas, the preferred leader first.
func (s *Shard) Nodes() []NodeID {
	nodes := make([]NodeID, len(s.Replicas))
	for i, r := range s.Replicas {
		nodes[i] = r.Node
	}
	return nodes
}

// Lags says that a replica is behind, as the shard's leader told last.
func (s *Shard) Lags(r Replica) bool { return slices.Contains(s.Behind, r.ID) }

func on(node NodeID, replicas []Replica) (Replica, bool) {
	i := slices.IndexFunc(replicas, func(r Replica) bool { return r.Node == node })
	if i < 0 {
		return Replica{}, false
	}
	return replicas[i], true
}

// Slot assigns a coordinator slot to the shard that keeps its groups' progress.
type Slot struct {
	Number int32
	Shard  ShardID
}

// Group holds what was set on a consumer group.
type Group struct {
	Name    string
	Configs map[string]string
}

// NodeSettings holds what was set on a running node, over what it was started with; or, for NoNode, on all nodes.
type NodeSettings struct {
	Node    NodeID
	Configs map[string]string
}

// ProducerIDs is the counter of producer ids.
type ProducerIDs struct {
	Next int64 // the lowest that was never handed out
}

// Quorum is who has a replica of the metadata log, as it should be; the log's own membership follows it. A cluster that never had
// more than one node may be without.
type Quorum struct {
	Next    uint64 // the next replica id to issue; ids are never reused
	Members []Member
}

// Member is a replica of the metadata log. What counts is the directory: a node whose disk was wiped is another member.
type Member struct {
	Replica   uint64
	Node      NodeID
	Directory UUID
	Address   string // where the others reach it until it is registered; "" for founders, whom everybody is told of
	Voter     bool   // the others follow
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

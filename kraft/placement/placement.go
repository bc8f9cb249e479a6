// Package placement is the policy that decides which nodes hold the replicas of each shard. [Plan] is a pure function,
// and every path that places replicas without an operator's explicit assignment uses it: bootstrapping, adding,
// draining and removing nodes, raising the replication factor, and balancing.
//
// The criteria, in order of priority:
//
//  1. Racks: a shard's replicas are spread over the racks as evenly as possible.
//  2. Replica count: nodes hold the same number of replicas, as far as the racks allow.
//  3. Leader count: nodes are the preferred leader of the same number of shards.
//  4. Bytes: of equally good moves, the one that evens out the stored bytes is chosen. Bytes alone never cause a move,
//     so growing shards cannot make the plan oscillate.
//
// The policy runs outside the metadata state machine; only its results are replicated. It can therefore change without
// a new feature level.
package placement

import (
	"iter"
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// Cluster is the input of the policy.
type Cluster struct {
	// Nodes are the nodes that may keep replicas, in ascending order. Replicas on any other node are moved away.
	Nodes  []Node
	Shards []Shard
	// MinShards is the minimum number of shards in the cluster.
	MinShards int
	// ReplicationFactor is the configured number of replicas; see [Replicas]. With 0, every shard keeps its number.
	ReplicationFactor int
}

// Node is a node that may keep replicas.
type Node struct {
	ID   image.NodeID
	Rack string // a node without a rack shares a rack with no other node
	Down bool   // it keeps its replicas and receives no new ones
	Free int64  // bytes available for new replicas, or Unlimited
}

// Unlimited is the free space of a node whose disk usage is unknown.
const Unlimited = math.MaxInt64

// Shard is the desired placement of one shard.
type Shard struct {
	ID     image.ShardID
	Nodes  []image.NodeID // the preferred leader first
	Bytes  int64
	Pinned bool           // assigned by an operator: only required moves change it
	Avoid  []image.NodeID // nodes that must not hold a replica of this shard
}

// Reason is why a shard is moved.
type Reason string

// The reasons. The first three are required moves; the others only improve the balance.
const (
	Create    Reason = "create"    // a new shard
	Evacuate  Reason = "evacuate"  // a replica is on a drained or removed node
	Replicate Reason = "replicate" // the shard has too few replicas

	SpreadRacks     Reason = "racks"
	BalanceReplicas Reason = "replicas"
	BalanceLeaders  Reason = "leaders"
)

// MoveReasons are the reasons for which an existing shard is moved.
var MoveReasons = []Reason{Evacuate, Replicate, SpreadRacks, BalanceReplicas, BalanceLeaders}

// Required reports whether the move is made even if the balancer is disabled or paused.
func (r Reason) Required() bool { return r == Create || r == Evacuate || r == Replicate }

// Move gives a shard other nodes, or the same nodes with another preferred leader.
type Move struct {
	Shard    image.ShardID // image.NoShard for Create
	From, To []image.NodeID
	Reason   Reason
}

// Replicas is the number of replicas of a shard in a cluster of the given number of nodes: the largest of 1, 3 and 5
// that exceeds neither the nodes nor the configured replication factor.
func Replicas(factor, nodes int) int {
	n := max(min(factor, nodes), 1)
	return n - 1 + n%2
}

// Plan yields the moves that lead from c to a balanced placement. The required moves come first, at most one for each
// shard, and may run concurrently. Each later move assumes that all earlier ones are complete, and changes one replica
// or the preferred leader. Planning again after any move never leads back to an earlier placement.
func Plan(c Cluster) iter.Seq[Move] {
	return func(yield func(Move) bool) {
		l := newLayout(c)
		for _, m := range l.require(c.MinShards, c.ReplicationFactor) {
			if !yield(m) {
				return
			}
		}
		for {
			step, reason := l.improve(unpinned)
			if step == nil {
				return
			}
			m := Move{Shard: step.shard.ID, From: slices.Clone(step.shard.Nodes), Reason: reason}
			l.apply(step)
			m.To = slices.Clone(step.shard.Nodes)
			if !yield(m) {
				return
			}
		}
	}
}

// RackViolations lists the shards, pinned ones included, that could be spread over the racks more evenly.
func RackViolations(c Cluster) (shards []image.ShardID) {
	l := newLayout(c)
	for _, s := range l.shards {
		if l.violatesRacks(s) {
			shards = append(shards, s.ID)
		}
	}
	return shards
}

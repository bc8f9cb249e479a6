package placement

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// Request and Report are the placement API between duolog's tools and any node. They travel as JSON, in a tagged field
// of Kafka's reassignment requests.

// Operation is the change that a Request makes.
type Operation string

// The operations.
const (
	Drain       Operation = "drain"
	CancelDrain Operation = "cancel-drain"
	Rebalance   Operation = "rebalance" // start the next optional move, if the cluster is stable
	Unpin       Operation = "unpin"     // let the balancer move all shards and partitions again

	MovePartitions Operation = "move-partitions" // to Shard or, if that is empty, to a shard that Node leads
	CancelMoves    Operation = "cancel-moves"
	// MoveUnpinned is MovePartitions and UnpinPartitions. It is not an option of the former, which older nodes would
	// ignore.
	MoveUnpinned    Operation = "move-unpinned"
	UnpinPartitions Operation = "unpin-partitions"

	// MoveCoordinators moves the coordinator slots of Request.Groups to Request.Shard.
	MoveCoordinators Operation = "move-coordinators"
)

// Request specifies an operation. The Response reports the resulting state.
type Request struct {
	Operation Operation    `json:"operation"`
	Node      image.NodeID `json:"node"`
	Groups    []string     `json:"groups,omitempty"`
	Shard     string       `json:"shard,omitempty"`
	// Unpinned plans as if no shard were pinned. It is for reports only.
	Unpinned bool `json:"unpinned,omitempty"`

	// Topic is the topic whose partitions are moved, and reported in Response.Topic.
	Topic      string  `json:"topic,omitempty"`
	Partitions []int32 `json:"partitions,omitempty"`
	// Confirmed is read only by nodes of version 0.2, whose moves change RocketMQ addresses.
	Confirmed bool `json:"confirmed,omitempty"`
}

// MaxReportedMoves bounds Report.Moves.
const MaxReportedMoves = 200

// Report is the placement of a cluster and the moves that would improve it.
type Report struct {
	Balancer bool          `json:"balancer"` // whether the moves are made automatically
	Paused   string        `json:"paused"`   // why no optional move can start now; empty if one can
	Nodes    []NodeReport  `json:"nodes"`
	Shards   []ShardReport `json:"shards"`
	Moves    []MoveReport  `json:"moves"`
	// ReplicaSkew and LeaderSkew are the differences between the most and the least loaded node.
	ReplicaSkew int `json:"replicaSkew"`
	LeaderSkew  int `json:"leaderSkew"`

	// Moving are the partition moves in progress, and PartitionMoves those that the balancer would start next.
	Moving           []PartitionMoveReport `json:"moving"`
	PartitionMoves   []PartitionMoveReport `json:"partitionMoves"`
	PartitionSkew    int                   `json:"partitionSkew"`
	ExcessShards     int                   `json:"excessShards"` // more than the nodes need, not counting pinned ones
	PinnedPartitions int                   `json:"pinnedPartitions"`
	// PartitionBalancer is whether partition moves are made automatically.
	PartitionBalancer bool `json:"partitionBalancer"`

	// Slots are the coordinator slots, by number.
	Slots     []SlotReport     `json:"slots"`
	SlotMoves []SlotMoveReport `json:"slotMoves"`
}

// Response is the response to a Request.
type Response struct {
	*Report
	// Topic is nil unless the request names a topic that exists.
	Topic *TopicReport `json:"topic,omitempty"`
}

// OmitTopics removes the topics that hidden selects.
func (r *Response) OmitTopics(hidden func(name string) bool) {
	ofHidden := func(m PartitionMoveReport) bool { return hidden(m.Topic) }
	r.Moving = slices.DeleteFunc(r.Moving, ofHidden)
	r.PartitionMoves = slices.DeleteFunc(r.PartitionMoves, ofHidden)
	if r.Topic != nil && hidden(r.Topic.Name) {
		r.Topic = nil
	}
}

// TopicReport is the placement of a topic's partitions.
type TopicReport struct {
	Name       string            `json:"name"`
	Partitions []PartitionReport `json:"partitions"`
}

// PartitionReport is the placement of a partition.
type PartitionReport struct {
	Partition int32          `json:"partition"`
	Shard     string         `json:"shard"`
	Broker    string         `json:"broker"` // with QueueID, the RocketMQ address
	QueueID   int32          `json:"queueId"`
	Replicas  []image.NodeID `json:"replicas"`
	Pinned    bool           `json:"pinned"`
}

// ReportTopic returns the placement of a topic, or nil if it does not exist.
func ReportTopic(img *image.Image, name string) *TopicReport {
	t, ok := img.Resolve(name)
	if !ok {
		return nil
	}
	r := &TopicReport{Name: t.Name}
	for number, p := range t.Queues {
		s, _ := img.Shard(p.Shard)
		home, _ := img.Shard(p.Home())
		r.Partitions = append(r.Partitions, PartitionReport{
			Partition: int32(number), Shard: s.Name, Broker: home.Name, QueueID: p.LocalID, Replicas: s.Nodes(),
			Pinned: p.Pinned,
		})
	}
	return r
}

// SlotReport is the placement of a coordinator slot.
type SlotReport struct {
	Shard  string `json:"shard"`
	Moving bool   `json:"moving,omitempty"`
}

// SlotMoveReport is a planned move of coordinator slots between two shards.
type SlotMoveReport struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Slots int    `json:"slots"`
}

// NodeReport is the load of a node.
type NodeReport struct {
	ID         image.NodeID `json:"id"`
	Rack       string       `json:"rack"`
	Replicas   int          `json:"replicas"`
	Leaders    int          `json:"leaders"`    // shards of which it is the preferred leader
	Partitions int          `json:"partitions"` // in those shards
	Slots      int          `json:"slots"`      // coordinator slots of those shards
	Bytes      int64        `json:"bytes"`
	Drained    bool         `json:"drained"`
	// CanStop is true when the cluster and its clients no longer depend on this drained node. Until then, Waiting
	// describes what the drain is waiting for, and Blocked means that the operator must intervene.
	CanStop bool   `json:"canStop"`
	Waiting string `json:"waiting,omitempty"`
	Blocked bool   `json:"blocked,omitempty"`
}

// ShardReport is the placement of a shard.
type ShardReport struct {
	Name          string         `json:"name"`
	Replicas      []image.NodeID `json:"replicas"`
	Leaving       []image.NodeID `json:"leaving"` // nodes that keep a replica until the move is complete
	Partitions    int            `json:"partitions"`
	Slots         int            `json:"slots"` // coordinator slots
	Bytes         int64          `json:"bytes"`
	Moving        bool           `json:"moving"`
	Pinned        bool           `json:"pinned"`
	RackViolation bool           `json:"rackViolation"`
	Surplus       bool           `json:"surplus"` // the balancer empties and retires it
	Closing       bool           `json:"closing"` // it is surplus, and only internal topics and slots are left
	Blocked       int            `json:"blocked"` // partitions that the balancer may not move
	// Addresses is the number of partitions that RocketMQ clients address by the shard's name, wherever they are
	// stored. A shard with such addresses is not retired.
	Addresses int `json:"addresses"`
}

// MoveReport is a planned move.
type MoveReport struct {
	Shard  string         `json:"shard"` // empty for a new shard
	From   []image.NodeID `json:"from"`
	To     []image.NodeID `json:"to"`
	Reason Reason         `json:"reason"`
	Bytes  int64          `json:"bytes"` // to be copied
}

// PartitionMoveReport is the move of a partition between two shards.
type PartitionMoveReport struct {
	Topic     string           `json:"topic"`
	Partition int32            `json:"partition"`
	From      string           `json:"from"`
	To        string           `json:"to"`
	Reason    image.MoveReason `json:"reason"`
	Started   int64            `json:"started,omitempty"` // ms
	Progress
}

// Progress is how far a partition move has come.
type Progress struct {
	State  MoveState `json:"state"`
	Bytes  int64     `json:"bytes"`            // the partition's size
	Copied int64     `json:"copied"`           // bytes
	Lag    int64     `json:"lag"`              // offsets that are not copied yet
	Detail string    `json:"detail,omitempty"` // what the move waits for, or its last error
}

// MoveState is the state of a partition move.
type MoveState string

// The states.
const (
	Planned   MoveState = "planned"
	Queued    MoveState = "queued" // the target has no leader, or is busy with other moves
	Copying   MoveState = "copying"
	Waiting   MoveState = "waiting" // for RocketMQ clients, or for another move
	Switching MoveState = "switching"
)

// Skew is the difference between the most and the least loaded node, in replicas and in preferred leaderships.
func Skew(c Cluster) (replicaSkew, leaderSkew int) {
	l := newLayout(c)
	return l.skew(replicas), l.skew(leaders)
}

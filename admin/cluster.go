package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Cluster asks and changes who belongs to a cluster. Any node answers.
type Cluster struct{ kmsg.Requestor }

// Quorum is how the metadata quorum stands.
type Quorum struct {
	Leader    int32        `json:"leader"`
	Epoch     int32        `json:"epoch"`
	Committed int64        `json:"committed"`
	Voters    []QuorumNode `json:"voters"`
	Observers []QuorumNode `json:"observers"`
}

// QuorumNode is a replica of the metadata log.
type QuorumNode struct {
	ID     int32 `json:"id"`
	LogEnd int64 `json:"log_end"`
	Lag    int64 `json:"lag"`
	Active bool  `json:"active"` // heard of lately
	// Rejoining is set for a voter that has a new data directory. It copies the metadata log and cannot vote yet.
	Rejoining bool `json:"rejoining,omitempty"`
}

// Node is a node that is registered.
type Node struct {
	ID     int32    `json:"id"`
	Roles  []string `json:"roles"` // broker, controller: what it does now; none while the metadata quorum does not say who votes
	Rack   string   `json:"rack"`
	Host   string   `json:"host"` // where Kafka clients reach it; "" of a controller, which has none
	Port   int32    `json:"port"`
	Hidden bool     `json:"hidden"` // from clients: it is not heard of, or starts, or stops
}

// Members is who answers, and who belongs to its cluster.
type Members struct {
	ClusterID string
	Brokers   []Broker
}

// Broker is a node and the address by which clients who came in as this one did are told to reach it.
type Broker struct {
	ID      int32
	Address string
}

// Members describes the cluster as its clients see it.
func (c Cluster) Members(ctx context.Context) (Members, error) {
	known, err := c.metadata(ctx)
	if err != nil {
		return Members{}, err
	}
	var m Members
	if known.ClusterID != nil {
		m.ClusterID = *known.ClusterID
	}
	for _, b := range known.Brokers {
		m.Brokers = append(m.Brokers, Broker{b.NodeID, addressOf(b.Host, b.Port)})
	}
	return m, nil
}

// metadata asks for the named topics; if none is named, for the nodes alone.
func (c Cluster) metadata(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	r := kmsg.NewPtrMetadataRequest()
	r.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	for _, name := range topics {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		r.Topics = append(r.Topics, topic)
	}
	return r.RequestWith(ctx, c)
}

// Quorum asks how the metadata quorum stands, and again while it elects a leader. Where it has none, the error says so and the result has the
// voters, with those that the node reaches.
func (c Cluster) Quorum(ctx context.Context) (q Quorum, err error) {
	err = whileLeadersChange(ctx, electionTimeout, func() error {
		q, err = c.quorum(ctx)
		return err
	})
	return q, err
}

func (c Cluster) quorum(ctx context.Context) (Quorum, error) {
	const topic = "__cluster_metadata"
	r := kmsg.NewPtrDescribeQuorumRequest()
	r.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	answer, err := r.RequestWith(ctx, c)
	if err == nil {
		err = refusedCode(answer.ErrorCode, answer.ErrorMessage)
	}
	if err != nil {
		return Quorum{}, err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return Quorum{}, errors.New("the node says nothing of its metadata quorum")
	}
	p := &answer.Topics[0].Partitions[0]
	nodes := func(from []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) []QuorumNode {
		all := []QuorumNode{}
		for _, r := range from {
			all = append(all, QuorumNode{ID: r.ReplicaID, LogEnd: r.LogEndOffset, Lag: max(p.HighWatermark-r.LogEndOffset, 0), Active: r.LastFetchTimestamp > 0})
		}
		return all
	}
	q := Quorum{Leader: p.LeaderID, Epoch: p.LeaderEpoch, Committed: p.HighWatermark, Voters: nodes(p.CurrentVoters), Observers: nodes(p.Observers)}
	q.mergeRejoining()
	return q, refusedCode(p.ErrorCode, p.ErrorMessage)
}

// mergeRejoining lists a node once that DescribeQuorum lists twice: its lost replica as a voter, the new one as an observer.
func (q *Quorum) mergeRejoining() {
	for i, v := range q.Voters {
		if at := slices.IndexFunc(q.Observers, func(o QuorumNode) bool { return o.ID == v.ID }); at >= 0 {
			q.Voters[i] = q.Observers[at]
			q.Voters[i].Rejoining, q.Observers = true, slices.Delete(q.Observers, at, at+1)
		}
	}
}

// SetVoter makes a node a voter of the metadata quorum, or one that follows.
func (c Cluster) SetVoter(ctx context.Context, id int32, voter bool) error {
	if voter {
		r := kmsg.NewPtrAddRaftVoterRequest()
		r.VoterID = id
		answer, err := r.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		return refusedCode(answer.ErrorCode, answer.ErrorMessage)
	}
	r := kmsg.NewPtrRemoveRaftVoterRequest()
	r.VoterID = id
	answer, err := r.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	return refusedCode(answer.ErrorCode, answer.ErrorMessage)
}

// Nodes lists the nodes of the cluster, hidden ones and controllers too.
func (c Cluster) Nodes(ctx context.Context) ([]Node, error) {
	r := kmsg.NewPtrDescribeClusterRequest()
	r.EndpointType, r.IncludeFencedBrokers = 1, true
	answer, err := r.RequestWith(ctx, c)
	if err == nil {
		err = refusedCode(answer.ErrorCode, answer.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	nodes := []Node{}
	for _, b := range answer.Brokers {
		n := Node{ID: b.NodeID, Host: b.Host, Port: b.Port, Hidden: b.IsFenced}
		if b.Rack != nil {
			n.Rack = *b.Rack
		}
		nodes = append(nodes, n)
	}
	if quorum, _ := c.quorum(ctx); len(quorum.Voters) > 0 { // also where it has no leader
		nodes = withRoles(nodes, &quorum)
	}
	return nodes, nil
}

// withRoles says of nodes that serve clients whether they vote, too, and adds those that only vote.
func withRoles(nodes []Node, q *Quorum) []Node {
	for i := range nodes {
		nodes[i].Roles = []string{"broker"}
	}
	for _, v := range q.Voters {
		i := slices.IndexFunc(nodes, func(n Node) bool { return n.ID == v.ID })
		if i < 0 {
			i = len(nodes)
			nodes = append(nodes, Node{ID: v.ID, Hidden: !v.Active})
		}
		nodes[i].Roles = append(nodes[i].Roles, "controller")
	}
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	return nodes
}

// RemoveNode has the cluster forget a node that has stopped for good.
func (c Cluster) RemoveNode(ctx context.Context, id int32) error {
	r := kmsg.NewPtrUnregisterBrokerRequest()
	r.BrokerID = id
	answer, err := r.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	return refusedCode(answer.ErrorCode, answer.ErrorMessage)
}

// ErrNowhereToGo says that no other node could take a replica.
var ErrNowhereToGo = errors.New("there is no other node that could take its replicas")

// Drain asks for the replicas of a node to go to others, and returns of how many partitions it had one. What is on its way
// is told by Moving.
func (c Cluster) Drain(ctx context.Context, id int32) (partitions int, err error) {
	// The node that answers may have just started, and not know yet what it missed. Now it waits for that.
	if _, err := c.moving(ctx); err != nil {
		return 0, err
	}
	if err := c.completeOffsetsTopic(ctx); err != nil {
		return 0, err
	}
	all := kmsg.NewPtrMetadataRequest()
	known, err := all.RequestWith(ctx, c)
	if err != nil {
		return 0, err
	}
	var nodes []int32
	for _, b := range known.Brokers {
		if b.NodeID != id {
			nodes = append(nodes, b.NodeID)
		}
	}
	slices.Sort(nodes)
	var moves reassignment
	for _, t := range known.Topics {
		if t.Topic == nil {
			continue
		}
		for _, p := range t.Partitions {
			replicas, err := without(p.Replicas, id, nodes)
			if err != nil {
				return 0, err
			}
			if replicas != nil {
				moves.add(*t.Topic, p.Partition, replicas)
			}
		}
	}
	return moves.partitions, c.reassign(ctx, &moves)
}

// completeOffsetsTopic has the node give __consumer_offsets a partition on every shard, which it does when it is asked for that topic. So a
// shard without other partitions moves, too: a node that has just joined leads one, and others can't do without it.
func (c Cluster) completeOffsetsTopic(ctx context.Context) error {
	ask := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr("__consumer_offsets")
	ask.Topics = append(ask.Topics, topic)
	_, err := ask.RequestWith(ctx, c)
	return err
}

// without gives a node's place among replicas to another one: always the same for the same replicas, because partitions of one
// shard move together. Nil: it has none.
func without(replicas []int32, gone int32, nodes []int32) ([]int32, error) {
	at := slices.Index(replicas, gone)
	if at < 0 {
		return nil, nil
	}
	for _, n := range nodes {
		if !slices.Contains(replicas, n) {
			next := slices.Clone(replicas)
			next[at] = n
			return next, nil
		}
	}
	return nil, ErrNowhereToGo
}

// Moving is the number of partitions whose replicas are on their way.
func (c Cluster) Moving(ctx context.Context) (n int, err error) {
	topics, err := c.moving(ctx)
	for _, t := range topics {
		n += len(t.Partitions)
	}
	return n, err
}

func (c Cluster) moving(ctx context.Context) ([]kmsg.ListPartitionReassignmentsResponseTopic, error) {
	answer, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	return answer.Topics, refusedCode(answer.ErrorCode, answer.ErrorMessage)
}

// CallBack has the replicas stay that are leaving a node, and returns of how many partitions there were some.
func (c Cluster) CallBack(ctx context.Context, id int32) (partitions int, err error) {
	topics, err := c.moving(ctx)
	if err != nil {
		return 0, err
	}
	var moves reassignment
	for _, t := range topics {
		for _, p := range t.Partitions {
			if slices.Contains(p.RemovingReplicas, id) {
				moves.add(t.Topic, p.Partition, nil)
			}
		}
	}
	return moves.partitions, c.reassign(ctx, &moves)
}

// reassignment collects where replicas are to go.
type reassignment struct {
	topics     []kmsg.AlterPartitionAssignmentsRequestTopic
	partitions int
}

// add names a partition's replicas; nil: those that it had before what is under way. Partitions of a topic come one after the other.
func (r *reassignment) add(topic string, partition int32, replicas []int32) {
	if last := len(r.topics) - 1; last < 0 || r.topics[last].Topic != topic {
		r.topics = append(r.topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic})
	}
	t := &r.topics[len(r.topics)-1]
	t.Partitions = append(t.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: partition, Replicas: replicas})
	r.partitions++
}

func (c Cluster) reassign(ctx context.Context, moves *reassignment) error {
	if moves.partitions == 0 {
		return nil
	}
	r := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	r.TimeoutMillis, r.Topics = int32(changeTimeout.Milliseconds()), moves.topics
	answer, err := r.RequestWith(ctx, c)
	if err == nil {
		err = refusedCode(answer.ErrorCode, answer.ErrorMessage)
	}
	if err != nil {
		return err
	}
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if err := refusedCode(p.ErrorCode, p.ErrorMessage); err != nil {
				return fmt.Errorf("partition %d of %s: %w", p.Partition, t.Topic, err)
			}
		}
	}
	return nil
}

package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Cluster queries and changes cluster membership. Any node can serve its requests.
type Cluster struct{ kmsg.Requestor }

// Quorum is the state of the metadata quorum.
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
	Active bool  `json:"active"` // recently in contact with the leader
	// Rejoining is set for a voter that has a new data directory. It copies the metadata log and cannot vote yet.
	Rejoining bool `json:"rejoining,omitempty"`
}

// Node is a registered node.
type Node struct {
	ID     int32    `json:"id"`
	Roles  []string `json:"roles"` // current roles (broker, controller); empty if the voters are unknown
	Rack   string   `json:"rack"`
	Host   string   `json:"host"` // advertised Kafka host; empty for a controller
	Port   int32    `json:"port"`
	Hidden bool     `json:"hidden"` // fenced: unreachable, starting or stopping
}

// Members lists the cluster id and the brokers.
type Members struct {
	ClusterID string
	Brokers   []Broker
}

// Broker is a node and its advertised address on the listener that this client uses.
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

// metadata requests metadata for the given topics, or only for the nodes if there are none.
func (c Cluster) metadata(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	r := kmsg.NewPtrMetadataRequest()
	r.Topics = []kmsg.MetadataRequestTopic{} // nil would request all topics
	for _, name := range topics {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		r.Topics = append(r.Topics, topic)
	}
	return r.RequestWith(ctx, c)
}

// Quorum describes the metadata quorum, retrying during an election. If the quorum has no leader, it returns an error
// together with the voters and their reachability from this node.
func (c Cluster) Quorum(ctx context.Context) (q Quorum, err error) {
	err = retryOnLeaderChange(ctx, electionTimeout, func() error {
		q, err = c.quorum(ctx)
		return err
	})
	return q, err
}

func (c Cluster) quorum(ctx context.Context) (Quorum, error) {
	const topic = "__cluster_metadata"
	r := kmsg.NewPtrDescribeQuorumRequest()
	r.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}
	response, err := r.RequestWith(ctx, c)
	if err == nil {
		err = responseCodeError(response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		return Quorum{}, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return Quorum{}, errors.New("response contains no metadata quorum")
	}
	p := &response.Topics[0].Partitions[0]
	nodes := func(from []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) []QuorumNode {
		all := []QuorumNode{}
		for _, r := range from {
			all = append(all, QuorumNode{
				ID: r.ReplicaID, LogEnd: r.LogEndOffset, Lag: max(p.HighWatermark-r.LogEndOffset, 0),
				Active: r.LastFetchTimestamp > 0,
			})
		}
		return all
	}
	q := Quorum{
		Leader: p.LeaderID, Epoch: p.LeaderEpoch, Committed: p.HighWatermark, Voters: nodes(p.CurrentVoters),
		Observers: nodes(p.Observers),
	}
	q.mergeRejoining()
	return q, responseCodeError(p.ErrorCode, p.ErrorMessage)
}

// mergeRejoining merges the two DescribeQuorum entries of a rejoining node: its lost replica (a voter) and its new
// replica (an observer).
func (q *Quorum) mergeRejoining() {
	for i, v := range q.Voters {
		if at := slices.IndexFunc(q.Observers, func(o QuorumNode) bool { return o.ID == v.ID }); at >= 0 {
			q.Voters[i] = q.Observers[at]
			q.Voters[i].Rejoining, q.Observers = true, slices.Delete(q.Observers, at, at+1)
		}
	}
}

// SetVoter makes a node a voter of the metadata quorum, or an observer. It succeeds if the node has that role already,
// because a drain or a removal may have handed a vote over.
func (c Cluster) SetVoter(ctx context.Context, id int32, voter bool) error {
	if voter {
		r := kmsg.NewPtrAddRaftVoterRequest()
		r.VoterID = id
		resp, err := r.RequestWith(ctx, c)
		if err != nil || resp.ErrorCode == kerr.DuplicateVoter.Code {
			return err
		}
		return responseCodeError(resp.ErrorCode, resp.ErrorMessage)
	}
	r := kmsg.NewPtrRemoveRaftVoterRequest()
	r.VoterID = id
	resp, err := r.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	if resp.ErrorCode == kerr.VoterNotFound.Code {
		q, _ := c.quorum(ctx) // on error, the rejection is returned below
		if slices.ContainsFunc(slices.Concat(q.Voters, q.Observers), func(n QuorumNode) bool { return n.ID == id }) {
			return nil
		}
	}
	return responseCodeError(resp.ErrorCode, resp.ErrorMessage)
}

// Nodes lists all nodes, including fenced nodes and controllers.
func (c Cluster) Nodes(ctx context.Context) ([]Node, error) {
	r := kmsg.NewPtrDescribeClusterRequest()
	r.EndpointType, r.IncludeFencedBrokers = 1, true
	response, err := r.RequestWith(ctx, c)
	if err == nil {
		err = responseCodeError(response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	nodes := []Node{}
	for _, b := range response.Brokers {
		n := Node{ID: b.NodeID, Host: b.Host, Port: b.Port, Hidden: b.IsFenced}
		if b.Rack != nil {
			n.Rack = *b.Rack
		}
		nodes = append(nodes, n)
	}
	if quorum, _ := c.quorum(ctx); len(quorum.Voters) > 0 { // voters are known even without a leader
		nodes = withRoles(nodes, &quorum)
	}
	return nodes, nil
}

// withRoles sets the roles of the brokers and appends the controller-only nodes.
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

// RemoveNode unregisters a node that has been stopped permanently.
func (c Cluster) RemoveNode(ctx context.Context, id int32) error {
	r := kmsg.NewPtrUnregisterBrokerRequest()
	r.BrokerID = id
	response, err := r.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	return responseCodeError(response.ErrorCode, response.ErrorMessage)
}

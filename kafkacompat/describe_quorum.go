package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// DescribeQuorum, v0-v2: the metadata quorum, described in KRaft's terms (KIP-595, KIP-836).
//
// v1 last fetch times; v2 directory ids, addresses and error messages (KIP-853). Offsets are indexes of the metadata
// log; the end offset is the last index plus one. Addresses are those of the listener that the client connected to.

const metadataTopic = "__cluster_metadata"

// Quorum is one node's view of the metadata quorum.
type Quorum struct {
	Leader        image.NodeID // image.NoNode if unknown
	Epoch         int32
	HighWatermark int64 // last committed index plus one
	Voters        []QuorumMember
	Observers     []QuorumMember
}

// QuorumMember is the leader's view of a metadata quorum member. Times are in ms; -1 means unknown.
type QuorumMember struct {
	Node         image.NodeID
	LogEnd       int64 // last index plus one
	LastFetch    int64
	LastCaughtUp int64
}

func (f *Front) describeQuorum(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.DescribeQuorumRequest)
	quorum := f.node.Quorum()
	img := f.svc.Image()
	resp, requested := kmsg.NewPtrDescribeQuorumResponse(), seen[topicPartition]{}
	for i := range req.Topics {
		out := kmsg.NewDescribeQuorumResponseTopic()
		out.Topic = req.Topics[i].Topic
		for _, p := range req.Topics[i].Partitions {
			if !requested.repeated(topicPartition{out.Topic, p.Partition}) { // each would list all nodes
				out.Partitions = append(out.Partitions, quorumPartition(img, &quorum, out.Topic, p.Partition))
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
	for _, members := range [][]QuorumMember{quorum.Voters, quorum.Observers} {
		for _, m := range members {
			resp.Nodes = append(resp.Nodes, quorumNode(img, m.Node, r.Conn.Listener()))
		}
	}
	err := f.describeUpgrade(ctx, &req.UnknownTags, &resp.UnknownTags)
	resp.ErrorCode = codeOf(err)
	resp.ErrorMessage = errorMessage(err)
	return resp, nil
}

func quorumPartition(
	img *image.Image, q *Quorum, topic string, number int32,
) kmsg.DescribeQuorumResponseTopicPartition {
	out := kmsg.NewDescribeQuorumResponseTopicPartition()
	out.Partition = number
	out.LeaderID = -1
	out.LeaderEpoch = -1
	out.HighWatermark = -1
	var err error
	switch {
	case topic != metadataTopic || number != 0:
		err = faultf(unknownTopicOrPartition, "the metadata quorum is partition 0 of %s", metadataTopic)
	case q.Leader == image.NoNode:
		err = faultf(notLeaderOrFollower, "this node knows no leader of the metadata quorum")
		out.CurrentVoters = quorumStates(img, q.Voters) // lets operators see which voters are missing
	default:
		out.LeaderID = int32(q.Leader)
		out.LeaderEpoch = q.Epoch
		out.HighWatermark = q.HighWatermark
		out.CurrentVoters = quorumStates(img, q.Voters)
		out.Observers = quorumStates(img, q.Observers)
	}
	out.ErrorCode = codeOf(err)
	out.ErrorMessage = errorMessage(err)
	return out
}

func quorumStates(img *image.Image, members []QuorumMember) []kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	out := make([]kmsg.DescribeQuorumResponseTopicPartitionReplicaState, len(members))
	for i, m := range members {
		out[i] = kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			ReplicaID: int32(m.Node), LogEndOffset: m.LogEnd, LastFetchTimestamp: m.LastFetch,
			LastCaughtUpTimestamp: m.LastCaughtUp,
		}
		if n, ok := img.Node(m.Node); ok {
			out[i].ReplicaDirectoryID = n.Directory
		}
	}
	return out
}

func quorumNode(img *image.Image, id image.NodeID, listener string) kmsg.DescribeQuorumResponseNode {
	out := kmsg.DescribeQuorumResponseNode{NodeID: int32(id), Listeners: []kmsg.DescribeQuorumResponseNodeListener{}}
	if n, ok := img.Node(id); ok {
		for _, a := range n.Listeners {
			// A controller-only node has no client listener, so report its inter-node address.
			if a.Name == listener || n.Role == image.ControllerRole && a.Protocol == "CONTROLLER" {
				out.Listeners = append(out.Listeners,
					kmsg.DescribeQuorumResponseNodeListener{Name: a.Name, Host: a.Host, Port: uint16(a.Port)})
			}
		}
	}
	return out
}

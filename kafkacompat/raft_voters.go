package kafkacompat

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// AddRaftVoter, v0-v1 (KIP-853): promotes an observer of the metadata quorum to voter. The promotion takes effect once
// the node has caught up; the response does not wait for that. The node's registered addresses are used. A non-zero
// directory id must match the node's.
func (f *Front) addRaftVoter(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.AddRaftVoterRequest)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(max(req.TimeoutMillis, 1))*time.Millisecond)
	defer cancel()
	err := f.changeVoter(ctx, req.ClusterID, req.VoterID, req.VoterDirectoryID, true)
	resp := kmsg.NewPtrAddRaftVoterResponse()
	resp.ErrorCode = codeOf(err)
	resp.ErrorMessage = errorMessage(err)
	return resp, nil
}

// removeTimeout is how long RemoveRaftVoter and UnregisterBroker, which carry no timeout, wait for the quorum.
const removeTimeout = 15 * time.Second

// RemoveRaftVoter, v0 (KIP-853): demotes a voter to observer.
func (f *Front) removeRaftVoter(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.RemoveRaftVoterRequest)
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	err := f.changeVoter(ctx, req.ClusterID, req.VoterID, req.VoterDirectoryID, false)
	resp := kmsg.NewPtrRemoveRaftVoterResponse()
	resp.ErrorCode = codeOf(err)
	resp.ErrorMessage = errorMessage(err)
	return resp, nil
}

func (f *Front) changeVoter(ctx context.Context, cluster *string, id int32, directory image.UUID, voter bool) error {
	img, node := f.svc.Image(), image.NodeID(id)
	if cluster != nil && *cluster != img.ClusterID() {
		return faultf(inconsistentClusterID, "this is cluster %q, not %.100q", img.ClusterID(), *cluster)
	}
	if quorum, ok := img.Quorum(); ok {
		member, follows := quorum.Member(node)
		switch {
		case follows && directory != image.UUID{} && directory != member.Directory:
			return faultf(invalidVoterKey, "node %d has data directory %s, not %s", id,
				image.FormatUUID(member.Directory), image.FormatUUID(directory))
		case voter && member.Voter:
			return faultf(duplicateVoter, "node %d is already a voter", id)
		case !voter && !member.Voter:
			return faultf(voterNotFound, "node %d is not a voter", id)
		}
	}
	_, err := f.svc.Propose(ctx, &controller.SetVoter{Node: node, Voter: voter})
	if errors.Is(err, controller.ErrUnknownNode) {
		return faultf(voterNotFound, "%v", err)
	}
	return err
}

// UnregisterBroker, v0: removes a permanently stopped node. Its replicas move to other nodes, if there are enough.
func (f *Front) unregisterBroker(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.UnregisterBrokerRequest)
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	_, err := f.svc.Propose(ctx, &controller.RemoveNode{Node: image.NodeID(req.BrokerID)})
	resp := kmsg.NewPtrUnregisterBrokerResponse()
	resp.ErrorCode = codeOf(err)
	resp.ErrorMessage = errorMessage(err)
	return resp, nil
}

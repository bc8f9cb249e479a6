package kafkacompat

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
)

// ShareGroupHeartbeat, v1 (KIP-932): a share group member joins, stays alive, receives its assignment and leaves.
//
// Members share partitions, so an assignment takes effect immediately. The response carries the assignment only if it
// has changed or the request lists topics.

func (f *Front) shareGroupHeartbeat(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ShareGroupHeartbeatRequest)
	host, err := f.shareCoordinator(req)
	if err != nil {
		if !coordinatorChanged(err) {
			f.clientErrors.warn(r.Conn, "share group heartbeat rejected", "group", req.GroupID, "err", err)
		}
		return kafka.Now(shareHeartbeatResponse(group.HeartbeatResult{Err: err}))
	}
	return awaitHeartbeat(r, host, &group.ConsumerHeartbeat{
		Share: true, Group: req.GroupID, Member: req.MemberID, Epoch: req.MemberEpoch, Rack: deref(req.RackID),
		Topics: req.SubscribedTopicNames,
		Owned:  group.Owned{Known: true},
	}, shareHeartbeatResponse)
}

// noSharesYet is the error message for share group requests below their feature level.
const noSharesYet = "a share group (KIP-932) " + controller.NeedsHigherLevel

func (f *Front) shareCoordinator(req *kmsg.ShareGroupHeartbeatRequest) (*group.Host, error) {
	if !controller.Leases(f.svc.Image()) {
		return nil, faultf(unsupportedVersion, noSharesYet)
	}
	reason := "" // Kafka's wording
	switch {
	case req.MemberID == "":
		reason = "MemberId can't be empty."
	case req.GroupID == "":
		reason = "GroupId can't be empty."
	case req.RackID != nil && *req.RackID == "":
		reason = "RackId can't be empty."
	case req.MemberEpoch == 0 && len(req.SubscribedTopicNames) == 0:
		reason = "SubscribedTopicNames must be set in first request."
	case req.MemberEpoch < -1:
		reason = "MemberEpoch is invalid."
	default:
		return f.svc.Coordinators.GroupHost(req.GroupID)
	}
	return nil, faultf(invalidRequest, "%s", reason)
}

// shareHeartbeatResponse converts a heartbeat result to the share group response type.
func shareHeartbeatResponse(h group.HeartbeatResult) *kmsg.ShareGroupHeartbeatResponse {
	from, resp := consumerHeartbeatResponse(h), kmsg.NewPtrShareGroupHeartbeatResponse()
	resp.ErrorCode, resp.ErrorMessage = from.ErrorCode, from.ErrorMessage
	resp.MemberID = from.MemberID
	resp.MemberEpoch = from.MemberEpoch
	resp.HeartbeatIntervalMillis = from.HeartbeatIntervalMillis
	if from.Assignment != nil {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range from.Assignment.Topics {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition(t))
		}
	}
	return resp
}

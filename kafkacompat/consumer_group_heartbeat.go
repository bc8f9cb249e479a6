package kafkacompat

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// ConsumerGroupHeartbeat, v0-v1 (KIP-848): a consumer group member joins, stays alive, receives its assignment and
// leaves.
//
// v1 members generate their own ids and may subscribe by regular expression. The response carries the assignment only
// if it has changed or the request is a full one.
//
// While the cluster has older nodes that cannot read the stored state of such groups, the response is
// UNSUPPORTED_VERSION, as from Apache Kafka with the protocol disabled. franz-go then falls back to the classic
// protocol.

func (f *Front) consumerGroupHeartbeat(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ConsumerGroupHeartbeatRequest)
	completeRejoin(req)
	host, err := f.consumerCoordinator(req)
	if err != nil {
		if !coordinatorChanged(err) {
			f.clientErrors.warn(r.Conn, "consumer heartbeat rejected", "group", req.Group, "err", err)
		}
		return kafka.Now(consumerHeartbeatResponse(group.HeartbeatResult{Err: err}))
	}
	beat := consumerHeartbeatOf(req)
	if a := f.accessCheckerFor(r); a != nil {
		beat.Viewer = viewer{f.svc, a.caller.AuthClient()}
	}
	return awaitHeartbeat(r, host, beat, consumerHeartbeatResponse)
}

// awaitHeartbeat passes a consumer group or share group heartbeat to the coordinator and responds with the result.
func awaitHeartbeat[R kafka.Response](
	r *kafka.Request, host *group.Host, h *group.ConsumerHeartbeat, respond func(group.HeartbeatResult) R,
) kafka.Reply {
	h.ClientID = deref(r.ClientID)
	h.ClientHost = clientHost(r.Conn)
	h.Subscribes = h.Topics != nil
	future := host.ConsumerHeartbeat(h)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		result, ok := future.Wait(ctx, r.Conn.Draining())
		if !ok {
			result = group.HeartbeatResult{Err: group.ErrUnavailable}
		}
		return respond(result), ctx.Err()
	})
}

// defaultRebalanceTimeout is the default of max.poll.interval.ms in librdkafka and the Java client.
const defaultRebalanceTimeout = 5 * time.Minute

// completeRejoin fills in a join that carries only a subscription. librdkafka sends one when it unsubscribes during a
// revocation and then subscribes again. Apache Kafka rejects it, which is fatal for the consumer. The consumer has left
// the group and owns no partitions, so it can safely join.
func completeRejoin(req *kmsg.ConsumerGroupHeartbeatRequest) {
	subscribes := req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil
	if req.MemberEpoch == 0 && subscribes && req.RebalanceTimeoutMillis == -1 && req.Topics == nil {
		req.RebalanceTimeoutMillis, req.Topics = int32(defaultRebalanceTimeout.Milliseconds()),
			[]kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
}

func (f *Front) consumerCoordinator(req *kmsg.ConsumerGroupHeartbeatRequest) (*group.Host, error) {
	if !controller.ConsumerGroups(f.svc.Image()) {
		return nil, faultf(unsupportedVersion, "the consumer group protocol (KIP-848) %s, or set "+
			"group.protocol=classic in the client", controller.NeedsHigherLevel)
	}
	if reason := validateHeartbeat(req); reason != "" {
		return nil, faultf(invalidRequest, "%s", reason)
	}
	return f.svc.Coordinators.GroupHost(req.Group)
}

// validateHeartbeat returns Kafka's error message for an invalid request, or "" for a valid one.
func validateHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) string {
	empty := func(s *string) bool { return s != nil && *s == "" }
	switch epoch := req.MemberEpoch; {
	case req.Group == "":
		return "GroupId can't be empty."
	case empty(req.InstanceID):
		return "InstanceId can't be empty."
	case empty(req.RackID):
		return "RackId can't be empty."
	case req.MemberID == "" && (req.Version >= 1 || epoch != 0):
		return "MemberId can't be empty."
	case epoch < -2:
		return "MemberEpoch is invalid."
	case epoch == -2 && req.InstanceID == nil:
		return "InstanceId can't be null."
	case epoch != 0:
		return ""
	case req.RebalanceTimeoutMillis == -1:
		return "RebalanceTimeoutMs must be provided in first request."
	case req.Topics == nil || len(req.Topics) > 0:
		return "TopicPartitions must be empty when (re-)joining."
	case req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
	}
	return ""
}

func consumerHeartbeatOf(req *kmsg.ConsumerGroupHeartbeatRequest) *group.ConsumerHeartbeat {
	h := &group.ConsumerHeartbeat{
		Group: req.Group, Member: req.MemberID, Instance: deref(req.InstanceID), Epoch: req.MemberEpoch,
		Rack: deref(req.RackID), Assignor: deref(req.ServerAssignor),
		Rebalance: time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond, Topics: req.SubscribedTopicNames,
		Regex: req.SubscribedTopicRegex, Owned: group.Owned{Known: req.Topics != nil},
	}
	for _, t := range req.Topics {
		for _, n := range t.Partitions {
			h.Owned.Queues = append(h.Owned.Queues, message.Queue{Topic: t.TopicID, Number: n})
		}
	}
	slices.SortFunc(h.Owned.Queues, message.Queue.Compare)
	return h
}

func consumerHeartbeatResponse(h group.HeartbeatResult) *kmsg.ConsumerGroupHeartbeatResponse {
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	if h.Err != nil {
		resp.ErrorCode = coordinatorCode(h.Err)
		resp.ErrorMessage = errorMessage(h.Err)
		return resp
	}
	resp.MemberID = &h.Member
	resp.MemberEpoch = h.Epoch
	resp.HeartbeatIntervalMillis = int32(h.Interval.Milliseconds())
	if !h.Assigned {
		return resp
	}
	resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{
		Topics: []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{},
	}
	for i, q := range h.Queues {
		if i == 0 || q.Topic != h.Queues[i-1].Topic {
			resp.Assignment.Topics = append(resp.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: q.Topic})
		}
		last := &resp.Assignment.Topics[len(resp.Assignment.Topics)-1]
		last.Partitions = append(last.Partitions, q.Number)
	}
	return resp
}

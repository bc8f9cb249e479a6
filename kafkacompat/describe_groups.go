package kafkacompat

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
)

// DescribeGroups, v0-v6: groups and their members.
//
// v3 authorized operations; v4 instance ids; v5 flexible; v6 GROUP_ID_NOT_FOUND with an error message, where older
// versions report an unknown group as Dead. v1 and v2 change only throttling. Protocol and metadata are returned while
// the group is stable.
//
// RocketMQ members are listed with their subscriptions. They assign partitions on the client side, so only orderly
// consumers show partitions: those that they have locked. A group with only RocketMQ members is Stable and has no
// protocol type, which Kafka's tools treat as a consumer group.

// groupOperations is the set of authorized group operations when authorization is disabled: READ, DELETE, DESCRIBE,
// DESCRIBE_CONFIGS and ALTER_CONFIGS.
const groupOperations = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11

func (f *Front) describeGroups(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.DescribeGroupsRequest)
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(req.Groups))
	for i, name := range req.Groups {
		resp.Groups[i] = f.describeGroup(name, req)
	}
	return kafka.Now(resp)
}

func (f *Front) describeGroup(name string, req *kmsg.DescribeGroupsRequest) kmsg.DescribeGroupsResponseGroup {
	out := kmsg.NewDescribeGroupsResponseGroup()
	out.Group = name
	d, err := f.lookUpGroup(name)
	reason := "Group " + name + " not found." // Kafka's wording: its tools print it, then try ConsumerGroupDescribe
	if err == nil && (d.Consumer || d.Share) {
		err, reason = group.ErrUnknownGroup, "Group "+name+" is not a classic group."
	}
	switch {
	case errors.Is(err, group.ErrUnknownGroup):
		out.State = group.Dead.String()
		if req.Version >= 6 {
			out.ErrorCode = coordinatorCode(err)
			out.ErrorMessage = &reason
		}
		return out
	case err != nil:
		out.ErrorCode = coordinatorCode(err)
		out.ErrorMessage = errorMessage(err)
		return out
	}
	out.State = d.State.String()
	out.ProtocolType = d.ProtocolType
	out.Protocol = d.Protocol
	if req.IncludeAuthorizedOperations {
		out.AuthorizedOperations = groupOperations
	}
	out.Members = make([]kmsg.DescribeGroupsResponseGroupMember, len(d.Members))
	img := f.svc.Image()
	for i, m := range d.Members {
		out.Members[i] = kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.ID, InstanceID: orNull(m.Instance), ClientID: m.ClientID, ClientHost: m.ClientHost,
			ProtocolMetadata: m.Metadata, MemberAssignment: m.Assignment,
		}
	}
	for _, n := range d.Consumers {
		out.Members = append(out.Members, kmsg.DescribeGroupsResponseGroupMember{
			MemberID: n.ID, ClientID: n.ID, ClientHost: "/" + n.Host, ProtocolMetadata: subscription(&n),
			MemberAssignment: lockedAssignment(&n, img),
		})
	}
	return out
}

// lookUpGroup describes a group that this node coordinates.
func (f *Front) lookUpGroup(name string) (group.Described, error) {
	host, err := f.svc.Coordinators.GroupHost(name)
	if err != nil {
		return group.Described{}, err
	}
	return host.Describe(name)
}

package kafkacompat

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// authorizeShareGroup checks that the client may be a member of a share group. The handlers call it, because a
// session's partitions are not in the request.
func (a *rights) mayShare(group *string) error {
	if a == nil || a.may(image.Read, image.GroupResource, deref(group)) {
		return nil
	}
	return faultf(groupRefused, "group %.100q: %s", deref(group), notAllowed)
}

// authorizeShareTopic is topicWithID plus a check that the client may read the topic.
func (a *rights) mayShareFrom(img *image.Image, id image.UUID) (*image.Topic, error) {
	topic, err := topicWithID(img, id)
	if a == nil || err != nil {
		return topic, err
	}
	if a.img = img; !a.may(image.Read, image.TopicResource, topic.Name) {
		return nil, faultf(topicRefused, "topic %.100q: %s", topic.Name, notAllowed)
	}
	return topic, nil
}

func guardShareHeartbeat(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.ShareGroupHeartbeatRequest)
	return a.subscribes(req, req.GroupID, req.SubscribedTopicNames)
}

// guardShareGroupDescribe denies a group that has topics which the client may not describe.
func guardShareGroupDescribe(a *rights, r *kafka.Request) ruling {
	return all("", onEach("", "GroupIDs", groupRefused, named(image.DescribeOp, image.GroupResource)).ask, func(a *rights, r *kafka.Request) ruling {
		tells := r.Body.(*kmsg.ShareGroupDescribeRequest).IncludeAuthorizedOperations
		return ruling{amends: func(answer kafka.Response) {
			resp := answer.(*kmsg.ShareGroupDescribeResponse)
			for i := range resp.Groups {
				g := &resp.Groups[i]
				hidden := func(m kmsg.ShareGroupDescribeResponseGroupMember) bool {
					return slices.ContainsFunc(m.Assignment.TopicPartitions, func(t kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition) bool {
						return !a.seesTopic(t.Topic)
					})
				}
				if g.ErrorCode == none && slices.ContainsFunc(g.Members, hidden) {
					name := g.GroupID
					*g = kmsg.NewShareGroupDescribeResponseGroup()
					g.GroupID, g.ErrorCode, g.ErrorMessage, g.Members = name, topicRefused, new(hasHiddenTopics), []kmsg.ShareGroupDescribeResponseGroupMember{}
				}
				if tells && g.ErrorCode == none {
					g.AuthorizedOperations = a.operations(image.GroupResource, g.GroupID)
				}
			}
		}}
	}).ask(a, r)
}

// guardShareOffsets omits unauthorized topics from the response if the request names no topics.
func guardShareOffsets(a *rights, r *kafka.Request) ruling {
	return all("", onEach("", "Groups", groupRefused, func(a *rights, e reflect.Value) bool {
		return a.may(image.DescribeOp, image.GroupResource, e.FieldByName("GroupID").String())
	}).ask, func(a *rights, r *kafka.Request) ruling {
		req := r.Body.(*kmsg.DescribeShareGroupOffsetsRequest)
		names, unseen := map[string]bool{}, map[string]reflect.Value{}
		for i := range req.Groups {
			g := &req.Groups[i]
			names[g.GroupID], unseen[g.GroupID] = g.Topics != nil, a.take(g, "Topics", onTopic(image.DescribeOp))
		}
		return ruling{amends: func(answer kafka.Response) {
			resp := answer.(*kmsg.DescribeShareGroupOffsetsResponse)
			for i := range resp.Groups {
				switch g := &resp.Groups[i]; {
				case g.ErrorCode != none:
				case names[g.GroupID]:
					refusal{code: topicRefused}.add(g, "Topics", unseen[g.GroupID])
				default:
					g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic) bool {
						return !a.sees(image.DescribeOp, image.TopicResource, a.topic(t.Topic))
					})
				}
			}
		}}
	}).ask(a, r)
}

package kafkacompat

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/route"
)

// authorizeShareGroup checks that the client may be a member of a share group. The handlers call it, because a
// session's partitions are not in the request.
func (a *accessChecker) authorizeShareGroup(group *string) error {
	if a == nil || a.authorize(image.Read, image.GroupResource, deref(group)) {
		return nil
	}
	return faultf(groupAuthorizationFailed, "group %.100q: %s", deref(group), notAllowed)
}

// authorizeShareTopic is topicWithID plus a check that the client may read the topic.
func (a *accessChecker) authorizeShareTopic(img *image.Image, id image.UUID) (*image.Topic, error) {
	topic, err := topicWithID(img, id)
	if a == nil || err != nil {
		return topic, err
	}
	name := route.Resource{Topic: topic}.Canonical()
	a.img = img
	if !a.authorize(image.Read, image.TopicResource, name) {
		return nil, faultf(topicAuthorizationFailed, "topic id %s: %s", image.FormatUUID(id), notAllowed)
	}
	return topic, nil
}

func guardShareHeartbeat(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.ShareGroupHeartbeatRequest)
	return a.authorizeSubscription(req, req.GroupID, req.SubscribedTopicNames)
}

// guardShareGroupDescribe denies a group that has topics which the client may not describe.
func guardShareGroupDescribe(a *accessChecker, r *kafka.Request) ruling {
	includeOperations := r.Body.(*kmsg.ShareGroupDescribeRequest).IncludeAuthorizedOperations
	return amending(func(resp *kmsg.ShareGroupDescribeResponse) {
		for i := range resp.Groups {
			g := &resp.Groups[i]
			hidden := func(m kmsg.ShareGroupDescribeResponseGroupMember) bool {
				return slices.ContainsFunc(m.Assignment.TopicPartitions,
					func(t kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition) bool {
						return !a.canDescribeTopic(t.Topic)
					})
			}
			if g.ErrorCode == none && slices.ContainsFunc(g.Members, hidden) {
				name := g.GroupID
				*g = kmsg.NewShareGroupDescribeResponseGroup()
				g.GroupID = name
				g.ErrorCode = topicAuthorizationFailed
				g.ErrorMessage = new(hasHiddenTopics)
				g.Members = []kmsg.ShareGroupDescribeResponseGroupMember{}
			}
			for j := range g.Members {
				g.Members[j].SubscribedTopicNames = a.omitHiddenTopics(g.Members[j].SubscribedTopicNames)
			}
			if includeOperations && g.ErrorCode == none {
				g.AuthorizedOperations = a.operations(image.GroupResource, g.GroupID)
			}
		}
	})
}

// guardShareOffsets omits unauthorized topics from the response if the request names no topics.
func guardShareOffsets(a *accessChecker, r *kafka.Request) ruling {
	return all("", onEach("", "Groups", groupAuthorizationFailed, func(a *accessChecker, e reflect.Value) bool {
		return a.authorize(image.DescribeOp, image.GroupResource, e.FieldByName("GroupID").String())
	}).check, func(a *accessChecker, r *kafka.Request) ruling {
		req := r.Body.(*kmsg.DescribeShareGroupOffsetsRequest)
		deniedTopics := map[string][]reflect.Value{} // a request can name a group several times
		for i := range req.Groups {
			g := &req.Groups[i]
			deniedTopics[g.GroupID] = append(deniedTopics[g.GroupID],
				a.removeDenied(g, "Topics", onTopic(image.DescribeOp)))
		}
		return amending(func(resp *kmsg.DescribeShareGroupOffsetsResponse) {
			for i := range resp.Groups {
				g := &resp.Groups[i]
				denied := deniedTopics[g.GroupID]
				if g.ErrorCode != none || len(denied) == 0 {
					continue
				}
				g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic) bool {
					return a.hidesTopic(t.Topic)
				})
				rejection{code: topicAuthorizationFailed}.add(g, "Topics", denied[0])
				deniedTopics[g.GroupID] = denied[1:]
			}
		})
	}).check(a, r)
}

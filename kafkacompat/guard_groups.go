package kafkacompat

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/route"
)

func guardFindCoordinator(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.FindCoordinatorRequest)
	kind, code := image.GroupResource, groupAuthorizationFailed
	switch req.CoordinatorType {
	case groupCoordinator:
	case transactionCoordinator:
		kind, code = image.TransactionalIDResource, transactionalIDAuthorizationFailed
	case shareCoordinator:
		if req.Version < shareCoordinatorSince {
			return ruling{}
		}
		return onCluster(false, image.ClusterAction).check(a, r)
	default:
		return ruling{} // the handler rejects other types
	}
	if req.Version >= 4 {
		return onEach("", "CoordinatorKeys", code, named(image.DescribeOp, kind)).check(a, r)
	}
	if a.authorize(image.DescribeOp, kind, req.CoordinatorKey) {
		return ruling{}
	}
	return ruling{response: rejection{code: code, top: true}.response(req)}
}

func guardJoinGroup(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.JoinGroupRequest)
	if a.authorize(image.Read, image.GroupResource, req.Group) {
		return ruling{}
	}
	return ruling{
		response: joinGroupResponse(req.Version,
			group.Joined{Err: faultf(groupAuthorizationFailed, "group %.100q: %s", req.Group, notAllowed)}),
	}
}

// guardOffsetFetch omits unauthorized topics from the response if the request names no topics.
func guardOffsetFetch(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.OffsetFetchRequest)
	if req.Version < 8 {
		if !a.authorize(image.DescribeOp, image.GroupResource, req.Group) {
			return ruling{response: oneGroup(req, kmsg.OffsetFetchResponseGroup{ErrorCode: groupAuthorizationFailed})}
		}
		if req.Topics != nil || req.Version < 2 {
			return inTopics(image.DescribeOp)(a, r)
		}
		return amending(func(resp *kmsg.OffsetFetchResponse) {
			resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.OffsetFetchResponseTopic) bool {
				return a.hidesTopic(t.Topic)
			})
		})
	}
	var groups []kmsg.OffsetFetchResponseGroup
	denied := a.removeDenied(req, "Groups", func(a *accessChecker, e reflect.Value) bool {
		return a.authorize(image.DescribeOp, image.GroupResource, e.FieldByName("Group").String())
	})
	for _, e := range denied.Seq2() {
		name := e.FieldByName("Group").String()
		groups = append(groups, kmsg.OffsetFetchResponseGroup{Group: name, ErrorCode: groupAuthorizationFailed})
	}
	deniedTopics := make([]reflect.Value, len(req.Groups))
	for i := range req.Groups {
		deniedTopics[i] = a.removeDenied(&req.Groups[i], "Topics", onTopic(image.DescribeOp))
	}
	return amending(func(resp *kmsg.OffsetFetchResponse) {
		for i := range resp.Groups {
			g := &resp.Groups[i]
			if req.Groups[i].Topics == nil {
				a.omitReportedTopics(g)
				g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
					return a.hidesTopic(t.Topic)
				})
			} else if g.ErrorCode == none {
				rejection{code: topicAuthorizationFailed}.add(g, "Topics", deniedTopics[i])
			}
		}
		resp.Groups = append(resp.Groups, groups...)
	})
}

func guardListGroups(a *accessChecker, _ *kafka.Request) ruling {
	if a.authorizeClusterSilently(image.DescribeOp) {
		return ruling{}
	}
	return amending(func(resp *kmsg.ListGroupsResponse) {
		resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
			return !a.authorizeSilently(image.DescribeOp, image.GroupResource, g.Group)
		})
	})
}

func guardDescribeGroups(a *accessChecker, r *kafka.Request) ruling {
	if !r.Body.(*kmsg.DescribeGroupsRequest).IncludeAuthorizedOperations {
		return ruling{}
	}
	return amending(func(resp *kmsg.DescribeGroupsResponse) {
		for i := range resp.Groups {
			if g := &resp.Groups[i]; g.ErrorCode == none {
				g.AuthorizedOperations = a.operations(image.GroupResource, g.Group)
			}
		}
	})
}

func guardConsumerHeartbeat(a *accessChecker, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.ConsumerGroupHeartbeatRequest)
	return a.authorizeSubscription(req, req.Group, req.SubscribedTopicNames)
}

// viewer represents a client in a group: its regular expression matches only topics that it may describe. The group
// compares viewers, so a viewer holds only the part of the caller that affects authorization.
type viewer struct {
	svc    *service.Service
	client authorizer.Client
}

func (v viewer) Sees(topic string) bool {
	img := v.svc.Image()
	return v.svc.Guard.Authorizer.AuthorizeSilently(img, v.client, image.DescribeOp, image.TopicResource,
		route.ResolveKafka(img, topic).Canonical())
}

// authorizeSubscription authorizes a group member and the topics that it subscribes to by name.
func (a *accessChecker) authorizeSubscription(req kmsg.Request, group string, topics []string) ruling {
	if !a.authorize(image.Read, image.GroupResource, group) {
		return ruling{response: rejection{code: groupAuthorizationFailed, top: true}.response(req)}
	}
	for _, name := range topics {
		if !a.authorize(image.DescribeOp, image.TopicResource, a.topic(name)) {
			return ruling{response: rejection{code: topicAuthorizationFailed, top: true}.response(req)}
		}
	}
	return ruling{}
}

// guardConsumerGroupDescribe denies a group that has topics which the client may not describe.
func guardConsumerGroupDescribe(a *accessChecker, r *kafka.Request) ruling {
	includeOperations := r.Body.(*kmsg.ConsumerGroupDescribeRequest).IncludeAuthorizedOperations
	return amending(func(resp *kmsg.ConsumerGroupDescribeResponse) {
		for i := range resp.Groups {
			g := &resp.Groups[i]
			if g.ErrorCode == none && !a.canDescribeAssignments(g.Members) {
				name := g.Group
				*g = kmsg.NewConsumerGroupDescribeResponseGroup()
				g.Group = name
				g.ErrorCode = topicAuthorizationFailed
				g.Members = []kmsg.ConsumerGroupDescribeResponseGroupMember{}
				g.ErrorMessage = new(hasHiddenTopics)
			}
			for j := range g.Members {
				g.Members[j].SubscribedTopics = a.omitHiddenTopics(g.Members[j].SubscribedTopics)
			}
			if includeOperations && g.ErrorCode == none {
				g.AuthorizedOperations = a.operations(image.GroupResource, g.Group)
			}
		}
	})
}

func (a *accessChecker) canDescribeAssignments(members []kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
	for i := range members {
		for _, has := range [][]kmsg.AssignmentTopicPartition{members[i].Assignment.TopicPartitions,
			members[i].TargetAssignment.TopicPartitions} {
			for _, t := range has {
				if !a.canDescribeTopic(t.Topic) {
					return false
				}
			}
		}
	}
	return true
}

func (a *accessChecker) canDescribeTopic(name string) bool {
	return a.authorizeSilently(image.DescribeOp, image.TopicResource, a.topic(name))
}

// hasHiddenTopics is Kafka's wording.
const hasHiddenTopics = "The group has described topic(s) that the client is not authorized to describe."

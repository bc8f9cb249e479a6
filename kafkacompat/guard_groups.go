package kafkacompat

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
)

func guardFindCoordinator(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.FindCoordinatorRequest)
	kind, code := image.GroupResource, groupRefused
	switch req.CoordinatorType {
	case groupCoordinator:
	case transactionCoordinator:
		kind, code = image.TransactionalIDResource, transactionalIDRefused
	default:
		return ruling{} // the handler rejects other types
	}
	if req.Version >= 4 {
		return onEach("", "CoordinatorKeys", code, named(image.DescribeOp, kind)).ask(a, r)
	}
	if a.may(image.DescribeOp, kind, req.CoordinatorKey) {
		return ruling{}
	}
	return ruling{answer: refusal{code: code, top: true}.answer(req)}
}

func guardJoinGroup(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.JoinGroupRequest)
	if a.may(image.Read, image.GroupResource, req.Group) {
		return ruling{}
	}
	return ruling{answer: joinGroupResponse(req.Version, group.Joined{Err: faultf(groupRefused, "group %.100q: %s", req.Group, notAllowed)})}
}

// guardOffsetFetch omits unauthorized topics from the response if the request names no topics.
func guardOffsetFetch(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.OffsetFetchRequest)
	if req.Version < 8 {
		if !a.may(image.DescribeOp, image.GroupResource, req.Group) {
			return ruling{answer: oneGroup(req, kmsg.OffsetFetchResponseGroup{ErrorCode: groupRefused})}
		}
		if req.Topics != nil || req.Version < 2 {
			return inTopics(image.DescribeOp)(a, r)
		}
		return ruling{amends: func(answer kafka.Response) {
			resp := answer.(*kmsg.OffsetFetchResponse)
			resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.OffsetFetchResponseTopic) bool {
				return !a.sees(image.DescribeOp, image.TopicResource, a.topic(t.Topic))
			})
		}}
	}
	var groups []kmsg.OffsetFetchResponseGroup
	refused := a.take(req, "Groups", func(a *rights, e reflect.Value) bool {
		return a.may(image.DescribeOp, image.GroupResource, e.FieldByName("Group").String())
	})
	for i := range refused.Len() {
		out := kmsg.NewOffsetFetchResponseGroup()
		out.Group, out.ErrorCode = refused.Index(i).FieldByName("Group").String(), groupRefused
		groups = append(groups, out)
	}
	unseen := make([]reflect.Value, len(req.Groups))
	for i := range req.Groups {
		unseen[i] = a.take(&req.Groups[i], "Topics", onTopic(image.DescribeOp))
	}
	return ruling{amends: func(answer kafka.Response) {
		resp := answer.(*kmsg.OffsetFetchResponse)
		for i := range resp.Groups {
			g := &resp.Groups[i]
			if req.Groups[i].Topics == nil {
				g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
					return !a.sees(image.DescribeOp, image.TopicResource, a.topic(t.Topic))
				})
			} else if g.ErrorCode == none {
				refusal{code: topicRefused}.add(g, "Topics", unseen[i])
			}
		}
		resp.Groups = append(resp.Groups, groups...)
	}}
}

func guardListGroups(a *rights, _ *kafka.Request) ruling {
	if a.seesCluster(image.DescribeOp) {
		return ruling{}
	}
	return ruling{amends: func(answer kafka.Response) {
		resp := answer.(*kmsg.ListGroupsResponse)
		resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
			return !a.sees(image.DescribeOp, image.GroupResource, g.Group)
		})
	}}
}

func guardDescribeGroups(a *rights, r *kafka.Request) ruling {
	return all("", onEach("", "Groups", groupRefused, named(image.DescribeOp, image.GroupResource)).ask, func(a *rights, r *kafka.Request) ruling {
		if !r.Body.(*kmsg.DescribeGroupsRequest).IncludeAuthorizedOperations {
			return ruling{}
		}
		return ruling{amends: func(answer kafka.Response) {
			resp := answer.(*kmsg.DescribeGroupsResponse)
			for i := range resp.Groups {
				if g := &resp.Groups[i]; g.ErrorCode == none {
					g.AuthorizedOperations = a.operations(image.GroupResource, g.Group)
				}
			}
		}}
	}).ask(a, r)
}

func guardConsumerHeartbeat(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.ConsumerGroupHeartbeatRequest)
	return a.subscribes(req, req.Group, req.SubscribedTopicNames)
}

// viewer represents a client in a group: its regular expression matches only topics that it may describe.
type viewer struct {
	front *Front
	who   authorizer.Client
}

func (v viewer) Sees(topic string) bool {
	a := rights{to: v.front.authorizer, img: v.front.node.Image(), who: v.who}
	return a.seesTopic(topic)
}

// authorizeSubscription authorizes a group member and the topics that it subscribes to by name.
func (a *rights) subscribes(req kmsg.Request, group string, topics []string) ruling {
	if !a.may(image.Read, image.GroupResource, group) {
		return ruling{answer: refusal{code: groupRefused, top: true}.answer(req)}
	}
	for _, name := range topics {
		if !a.may(image.DescribeOp, image.TopicResource, a.topic(name)) {
			return ruling{answer: refusal{code: topicRefused, top: true}.answer(req)}
		}
	}
	return ruling{}
}

// guardConsumerGroupDescribe denies a group that has topics which the client may not describe.
func guardConsumerGroupDescribe(a *rights, r *kafka.Request) ruling {
	return all("", onEach("", "Groups", groupRefused, named(image.DescribeOp, image.GroupResource)).ask, func(a *rights, r *kafka.Request) ruling {
		tells := r.Body.(*kmsg.ConsumerGroupDescribeRequest).IncludeAuthorizedOperations
		return ruling{amends: func(answer kafka.Response) {
			resp := answer.(*kmsg.ConsumerGroupDescribeResponse)
			for i := range resp.Groups {
				g := &resp.Groups[i]
				if g.ErrorCode == none && !a.seesMembers(g.Members) {
					name := g.Group
					*g = kmsg.NewConsumerGroupDescribeResponseGroup()
					g.Group, g.ErrorCode, g.Members = name, topicRefused, []kmsg.ConsumerGroupDescribeResponseGroupMember{}
					g.ErrorMessage = new(hasHiddenTopics)
				}
				if tells && g.ErrorCode == none {
					g.AuthorizedOperations = a.operations(image.GroupResource, g.Group)
				}
			}
		}}
	}).ask(a, r)
}

func (a *rights) seesMembers(members []kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
	for i := range members {
		for _, has := range [][]kmsg.AssignmentTopicPartition{members[i].Assignment.TopicPartitions, members[i].TargetAssignment.TopicPartitions} {
			for _, t := range has {
				if !a.seesTopic(t.Topic) {
					return false
				}
			}
		}
	}
	return true
}

func (a *rights) seesTopic(name string) bool {
	return a.sees(image.DescribeOp, image.TopicResource, a.topic(name))
}

// hasHiddenTopics is Kafka's wording.
const hasHiddenTopics = "The group has described topic(s) that the client is not authorized to describe."

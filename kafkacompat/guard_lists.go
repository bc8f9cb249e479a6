package kafkacompat

import (
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/access"
)

// Guard steps for topics and groups that appear in responses about other resources, or in config values.

// amendWith returns a step that changes the handler's response.
func amendWith[R kafka.Response](amend func(a *accessChecker, response R)) guardStep {
	return func(a *accessChecker, _ *kafka.Request) ruling { return amending(func(resp R) { amend(a, resp) }) }
}

// amending returns a ruling that changes the handler's response, whose type is R.
func amending[R kafka.Response](amend func(R)) ruling {
	return ruling{amend: func(response kafka.Response) { amend(response.(R)) }}
}

// then adds steps to a guard.
func (g guard) then(needs string, steps ...guardStep) guard {
	return all(g.needs+"; "+needs, append([]guardStep{g.check}, steps...)...)
}

const (
	omitsDenied = "omits resources with a deny rule for Describe"
	omitsHidden = "omits a group's topics that the user may not describe"
)

func omitDeniedLogs(a *accessChecker, resp *kmsg.DescribeLogDirsResponse) {
	view := a.front.svc.Guard.ClusterView(&a.caller)
	for i := range resp.Dirs {
		resp.Dirs[i].Topics = slices.DeleteFunc(resp.Dirs[i].Topics, func(t kmsg.DescribeLogDirsResponseDirTopic) bool {
			return view.HidesTopic(t.Topic)
		})
	}
}

func omitDeniedReassignments(a *accessChecker, resp *kmsg.ListPartitionReassignmentsResponse) {
	view := a.front.svc.Guard.ClusterView(&a.caller)
	resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.ListPartitionReassignmentsResponseTopic) bool {
		return view.HidesTopic(t.Topic)
	})
}

func omitDeniedElections(a *accessChecker, resp *kmsg.ElectLeadersResponse) {
	view := a.front.svc.Guard.ClusterView(&a.caller)
	resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.ElectLeadersResponseTopic) bool {
		return view.HidesTopic(t.Topic)
	})
}

// guardElections filters the response to a request for all partitions. Other requests get a result for each partition
// that they name.
func guardElections(a *accessChecker, r *kafka.Request) ruling {
	if r.Body.(*kmsg.ElectLeadersRequest).Topics != nil {
		return ruling{}
	}
	return amendWith(omitDeniedElections)(a, r)
}

func omitDeniedConfigResources(a *accessChecker, resp *kmsg.ListConfigResourcesResponse) {
	view := a.front.svc.Guard.ClusterView(&a.caller)
	resp.ConfigResources = slices.DeleteFunc(resp.ConfigResources,
		func(r kmsg.ListConfigResourcesResponseConfigResource) bool {
			kind := kmsg.ConfigResourceType(r.Type)
			return kind == kmsg.ConfigResourceTypeTopic && view.HidesTopic(r.Name) ||
				kind == kmsg.ConfigResourceTypeGroupConfig && view.HidesGroup(r.Name)
		})
}

// hidesTopic reports whether a response must omit a topic.
func (a *accessChecker) hidesTopic(name string) bool { return !a.canDescribeTopic(name) }

// omitHiddenTopics returns the names that the client may describe. It does not modify names, which may be shared.
func (a *accessChecker) omitHiddenTopics(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), a.hidesTopic)
}

// omitMemberTopics removes topics from the subscriptions and assignments of classic consumers. It leaves the payloads
// of a member unchanged unless they name a hidden topic. Assignors keep topic names in the user data, so that is
// removed too.
func omitMemberTopics(a *accessChecker, resp *kmsg.DescribeGroupsResponse) {
	for i := range resp.Groups {
		g := &resp.Groups[i]
		if g.ProtocolType != "consumer" && g.ProtocolType != "" { // RocketMQ groups have no protocol type
			continue
		}
		for j := range g.Members {
			m := &g.Members[j]
			var subscribed kmsg.ConsumerMemberMetadata
			var assigned kmsg.ConsumerMemberAssignment
			// a truncated payload still yields its leading topics
			_, _ = subscribed.ReadFrom(m.ProtocolMetadata), assigned.ReadFrom(m.MemberAssignment)
			before := len(subscribed.Topics) + len(subscribed.OwnedPartitions) + len(assigned.Topics)
			subscribed.Topics = a.omitHiddenTopics(subscribed.Topics)
			subscribed.OwnedPartitions = slices.DeleteFunc(subscribed.OwnedPartitions,
				func(t kmsg.ConsumerMemberMetadataOwnedPartition) bool { return a.hidesTopic(t.Topic) })
			assigned.Topics = slices.DeleteFunc(assigned.Topics,
				func(t kmsg.ConsumerMemberAssignmentTopic) bool { return a.hidesTopic(t.Topic) })
			if len(subscribed.Topics)+len(subscribed.OwnedPartitions)+len(assigned.Topics) == before {
				continue
			}
			subscribed.UserData, assigned.UserData = nil, nil
			m.ProtocolMetadata = subscribed.AppendTo(nil)
			if len(m.MemberAssignment) > 0 {
				m.MemberAssignment = assigned.AppendTo(nil)
			}
		}
	}
}

// topicConfigsOfGroups lists the group configs whose values are topics, with the operation that setting them requires
// on those topics.
var topicConfigsOfGroups = map[string]image.Operation{
	controller.ForbiddenTopics: image.DescribeOp, controller.PopTopics: image.DescribeOp,
	controller.DeadLetterTopic: image.Write,
}

// operationOnValue looks up a config, or its per-broker override, in topicConfigsOfGroups.
func operationOnValue(config string) (image.Operation, bool) {
	for name, o := range topicConfigsOfGroups {
		if config == name || controller.IsForBroker(config, name) {
			return o, true
		}
	}
	return 0, false
}

// topicOfItem returns the topic in an item of a config value. Items of controller.PopTopics can have a suffix.
func topicOfItem(item string) string {
	name, _, _ := strings.Cut(item, ":")
	return strings.TrimSpace(name)
}

// omitConfigTopics removes hidden topics from the values of group configs.
func omitConfigTopics(a *accessChecker, _ *kafka.Request) ruling {
	omit := func(value *string) *string {
		if deref(value) == "" {
			return value
		}
		return new(strings.Join(slices.DeleteFunc(strings.Split(*value, ","), func(item string) bool {
			return a.hidesTopic(topicOfItem(item))
		}), ","))
	}
	return ruling{amend: func(response kafka.Response) {
		resp, ok := response.(*kmsg.DescribeConfigsResponse)
		if !ok {
			resp = response.(*plainConfigs).DescribeConfigsResponse
		}
		for _, resource := range resp.Resources {
			if resource.ResourceType != kmsg.ConfigResourceTypeGroupConfig {
				continue
			}
			for i := range resource.Configs {
				c := &resource.Configs[i]
				if _, ok := operationOnValue(c.Name); !ok {
					continue
				}
				c.Value = omit(c.Value)
				for j := range c.ConfigSynonyms {
					c.ConfigSynonyms[j].Value = omit(c.ConfigSynonyms[j].Value)
				}
			}
		}
	}}
}

const inConfigValues = "Write on a group's dead-letter topic, Describe on other topics in its configs"

// guardConfigValues authorizes the topics in new values of group configs.
func guardConfigValues(a *accessChecker, r *kafka.Request) ruling {
	return onEach("", "Resources", topicAuthorizationFailed, func(a *accessChecker, e reflect.Value) bool {
		if e.FieldByName("ResourceType").Int() != int64(kmsg.ConfigResourceTypeGroupConfig) {
			return true
		}
		for _, c := range e.FieldByName("Configs").Seq2() {
			o, ok := operationOnValue(c.FieldByName("Name").String())
			if !ok {
				continue
			}
			for item := range strings.SplitSeq(deref(c.FieldByName("Value").Interface().(*string)), ",") {
				if name := topicOfItem(item); name != "" && a.front.svc.Guard.Authorize(&a.caller,
					access.OnTopic(o, a.front.svc.Router.Resolve(a.img, name))) != nil {
					return false
				}
			}
		}
		return true
	}).check(a, r)
}

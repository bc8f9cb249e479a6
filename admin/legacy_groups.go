package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/protocol/mqtt"
)

// Apache Kafka and nodes of release 0.2.0 or earlier send no kafka.GroupReport. This file derives the same facts from
// Kafka's standard requests, for the kinds of groups that those brokers have. A new kind needs no code here.

// legacyLabel returns the label of a group. Only RocketMQ consumers make a group active without a protocol type.
func legacyLabel(protocolType, state string) string {
	if protocolType == "" && state == "Stable" {
		return "rocketmq"
	}
	return protocolType
}

// deriveGroup returns a group without its offsets, and its subscribed topics. A topic maps to true if all its
// subscribers start at the end of partitions that have no committed offset. The traits are also set for a group that
// does not exist.
func (c *Client) deriveGroup(ctx context.Context, name string) (d GroupDescription, reads map[string]bool, err error) {
	d, reads, err = c.standardGroup(ctx, name)
	d.label = legacyLabel(d.Kind, d.State)
	d.traits = kafka.GroupTraits{ClientAssigned: d.Kind == "", RedirectAbsent: d.Kind == ""}
	switch {
	case strings.HasPrefix(name, mqtt.SharePrefix):
		d.Incomplete = true
		d.traits.Unpausable = "it is an MQTT shared subscription; disconnect its clients instead"
	case d.Kind != "":
		d.traits.Unpausable = "it is a group of Kafka clients, and only RocketMQ and MQTT consumers can be paused; " +
			"stop its consumers instead"
	}
	for i := range d.Members {
		m := &d.Members[i]
		// The member id of a RocketMQ consumer is its client id. Those of Kafka members contain a UUID.
		m.needsRedirect = m.ID == m.Client
		m.blocksReset = !m.needsRedirect
	}
	return d, reads, err
}

// checkLegacyDelete rejects the deletion of a shared subscription if its coordinator would not notice the members.
func (c *Client) checkLegacyDelete(ctx context.Context, name string) error {
	if !strings.HasPrefix(name, mqtt.SharePrefix) {
		return nil
	}
	r, err := c.queryGroup(ctx, name, kafka.LagQuery{Describe: true})
	if err != nil || r.group != nil {
		return err
	}
	return conflict("the group is an MQTT shared subscription, which ends when its last session unsubscribes " +
		"(duolog mqtt session unsubscribe)")
}

// standardGroup tries Kafka's describe request for each type of group.
func (c *Client) standardGroup(ctx context.Context, name string) (GroupDescription, map[string]bool, error) {
	d := GroupDescription{Group: Group{Name: name, Protocol: "classic"}, Members: []Member{}, Offsets: []Progress{}}
	groups, err := c.admin.DescribeGroups(ctx, name)
	if err != nil {
		return d, nil, err
	}
	g := groups[name]
	if g.State == "Dead" && g.Err == nil {
		g.Err = kerr.GroupIDNotFound
	}
	if errors.Is(g.Err, kerr.GroupIDNotFound) && (c.addConsumers(ctx, &d) || c.addShareMembers(ctx, &d)) {
		return d, d.reads(), nil
	}
	if g.Err != nil {
		return d, nil, responseError(g.Err, g.ErrMessage)
	}
	d.Kind, d.State = g.ProtocolType, g.State
	for i := range g.Members {
		d.Members = append(d.Members, memberOf(g.ProtocolType, &g.Members[i]))
	}
	return d, topicsOf(&g), nil
}

// addConsumers describes a consumer-protocol group (KIP-848). It returns false if the group is of another type or the
// brokers do not support the protocol.
func (c *Client) addConsumers(ctx context.Context, d *GroupDescription) bool {
	groups, err := c.admin.DescribeConsumerGroups(ctx, d.Name)
	g, ok := groups[d.Name]
	if err != nil || !ok || g.Err != nil {
		return false
	}
	d.Kind = "consumer"
	d.State = g.State
	d.Protocol = "consumer"
	d.Epoch = g.Epoch
	d.Assignor = g.AssignorName
	for _, from := range g.Members {
		m := Member{
			ID: from.MemberID, Client: from.ClientID, Host: from.ClientHost, Epoch: from.MemberEpoch,
			Assigned: numbersOf(from.Assignment),
		}
		if target := numbersOf(from.TargetAssignment); !maps.EqualFunc(target, m.Assigned, slices.Equal) {
			m.Target = target
		}
		if from.InstanceID != nil {
			m.Instance = *from.InstanceID
		}
		if from.SubscribedTopicRegex != nil {
			m.Pattern = *from.SubscribedTopicRegex
		}
		m.topics = from.SubscribedTopics
		d.Members = append(d.Members, m)
	}
	return true
}

// shareGroup is both the protocol name and the protocol type of share groups.
const shareGroup = "share"

// addShareMembers describes a share group (KIP-932). It returns false if the group is of another type or the brokers do
// not support share groups.
func (c *Client) addShareMembers(ctx context.Context, d *GroupDescription) bool {
	groups, err := c.admin.DescribeShareGroups(ctx, d.Name)
	g, ok := groups[d.Name]
	if err != nil || !ok || g.Err != nil {
		return false
	}
	d.Kind = shareGroup
	d.State = g.GroupState
	d.Protocol = shareGroup
	d.Epoch = g.GroupEpoch
	d.Assignor = g.Assignor
	for _, from := range g.Members {
		d.Members = append(d.Members, Member{
			ID: from.MemberID, Client: from.ClientID, Host: from.ClientHost, Epoch: from.MemberEpoch,
			Assigned: numbersOf(from.Assignment), topics: from.SubscribedTopicNames,
		})
	}
	return true
}

func numbersOf(set kadm.TopicsSet) map[string][]int32 {
	numbers := map[string][]int32{}
	for topic, partitions := range set {
		numbers[topic] = slices.Sorted(maps.Keys(partitions))
	}
	return numbers
}

// reads returns the topics that members subscribe to or are assigned.
func (d *GroupDescription) reads() map[string]bool {
	reads := map[string]bool{}
	for i := range d.Members {
		for _, t := range d.Members[i].topics {
			reads[t] = false
		}
		for t := range d.Members[i].Assigned {
			reads[t] = false
		}
	}
	return reads
}

func memberOf(protocolType string, from *kadm.DescribedGroupMember) Member {
	m := Member{ID: from.MemberID, Client: from.ClientID, Host: from.ClientHost}
	if from.InstanceID != nil {
		m.Instance = *from.InstanceID
	}
	if protocolType != "" {
		m.topics, _ = subscription(protocolType, &from.Join)
	}
	if assigned, ok := from.Assigned.AsConsumer(); ok { // other protocols have their own assignment format
		m.Assigned = map[string][]int32{}
		for _, t := range assigned.Topics {
			m.Assigned[t.Topic] = t.Partitions
		}
	} else if raw, ok := from.Assigned.Raw(); ok {
		m.Assigned, _ = kafka.Assigned(protocolType, raw)
	}
	return m
}

// topicsOf returns a group's subscribed topics. A topic maps to true if all its subscribers start at the end of
// partitions that have no committed offset.
func topicsOf(g *kadm.DescribedGroup) map[string]bool {
	fromEnd := map[string]bool{}
	for i := range g.Members {
		topics, end := subscription(g.ProtocolType, &g.Members[i].Join)
		for _, t := range topics {
			others, known := fromEnd[t]
			fromEnd[t] = end && (others || !known)
		}
	}
	return fromEnd
}

// subscription returns a member's subscribed topics. RocketMQ consumers have no protocol type.
func subscription(protocolType string, joined *kadm.GroupMemberMetadata) (topics []string, fromEnd bool) {
	if s, ok := joined.AsConsumer(); ok {
		return s.Topics, string(s.UserData) == kafka.FromEnd
	}
	raw, _ := joined.Raw()
	return kafka.Subscribed(protocolType, raw)
}

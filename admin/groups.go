package admin

import (
	"cmp"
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

// Group is an entry in a group listing. Kind is the protocol type: "consumer", "share", "connect", or "" for RocketMQ
// groups and groups that only commit offsets. Protocol is "classic", "consumer" (KIP-848) or "share" (KIP-932); it is
// set only in descriptions.
type Group struct {
	Name     string `json:"group"`
	Kind     string `json:"kind"`
	State    string `json:"state"`
	Protocol string `json:"protocol,omitempty"`
}

// GroupDescription describes a group, its members and its offsets.
type GroupDescription struct {
	Group
	Epoch    int32      `json:"epoch,omitempty"`    // consumer-protocol and share groups only
	Assignor string     `json:"assignor,omitempty"` // server-side assignor of such a group
	Members  []Member   `json:"members"`
	Offsets  []Progress `json:"offsets"`
}

// Member is a group member. Assigned holds its partitions by topic, if the group's protocol exposes them. Among
// RocketMQ consumers only orderly consumers have an assignment: the queues that they have locked. AddClientAssignments
// adds those of the others.
type Member struct {
	ID       string             `json:"id"`
	Instance string             `json:"instance,omitempty"`
	Client   string             `json:"client"`
	Host     string             `json:"host"`
	Assigned map[string][]int32 `json:"assigned,omitempty"`
	Epoch    int32              `json:"epoch,omitempty"`   // consumer protocol member epoch
	Target   map[string][]int32 `json:"target,omitempty"`  // target assignment, if different from Assigned
	Pattern  string             `json:"pattern,omitempty"` // subscription regular expression

	topics []string // subscribed topics
}

// Progress is a group's position in a partition. If the partition no longer exists, End is -1 and Lag is 0. LagMs is
// the age of the first unconsumed record. If the group has no committed offset, Committed is -1 and Lag counts from the
// offset at which the group would start. Skipped counts the records after Committed that have been deleted; they are
// not part of Lag.
type Progress struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"`
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`
	LagMs     int64  `json:"lagMs"`
	Skipped   int64  `json:"skipped"`
	Metadata  string `json:"metadata,omitempty"`
}

// Groups lists the groups of all nodes, sorted by name and optionally filtered by state.
func (c *Client) Groups(ctx context.Context, states ...string) (groups []Group, err error) {
	return c.GroupsOf(ctx, nil, states...)
}

// GroupsOf is like Groups but also filters by protocol (classic, consumer, share), if any is given.
func (c *Client) GroupsOf(ctx context.Context, protocols []string, states ...string) (groups []Group, err error) {
	var listed kadm.ListedGroups
	err = retryOnLeaderChange(ctx, electionTimeout, func() error {
		listed, err = c.admin.ListGroupsByType(ctx, protocols, states...)
		return err
	})
	for _, g := range listed.Sorted() {
		groups = append(groups, Group{Name: g.Group, Kind: g.ProtocolType, State: g.State})
	}
	return groups, err
}

// DescribeGroup returns a group's members, offsets and lag in records and in time. If the group does not exist, the
// error wraps kerr.GroupIDNotFound.
func (c *Client) DescribeGroup(ctx context.Context, name string) (GroupDescription, error) {
	return c.describeGroup(ctx, name, true)
}

// GroupLag is like DescribeGroup but omits the time lag where that requires reading the log.
func (c *Client) GroupLag(ctx context.Context, name string) (GroupDescription, error) {
	return c.describeGroup(ctx, name, false)
}

// describeGroup returns a partial description if some partitions stay leaderless for longer than electionTimeout.
func (c *Client) describeGroup(ctx context.Context, name string, aged bool) (d GroupDescription, err error) {
	found := false
	err = retryOnLeaderChange(ctx, electionTimeout, func() error {
		var reads map[string]bool
		d, reads, err = c.group(ctx, name)
		if err != nil {
			return err
		}
		found = true
		slices.SortFunc(d.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
		progress, reported, err := c.reportedProgress(ctx, name)
		if reported {
			d.Offsets = progress
		} else if err == nil {
			err = c.deriveProgress(ctx, &d, reads, aged)
		}
		return err
	})
	if found && leaderless(err) {
		err = nil
	}
	return d, err
}

// group returns a group without its offsets, and its subscribed topics. A topic maps to true if all its subscribers
// start at the end of partitions that have no committed offset.
func (c *Client) group(ctx context.Context, name string) (d GroupDescription, reads map[string]bool, err error) {
	d = GroupDescription{Group: Group{Name: name, Protocol: "classic"}, Members: []Member{}, Offsets: []Progress{}}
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

// CommitOffsets commits offsets for a group that has no members, by topic and partition.
func (c *Client) CommitOffsets(ctx context.Context, group string, offsets map[string]map[int32]int64) error {
	var all kadm.Offsets
	for topic, partitions := range offsets {
		for number, offset := range partitions {
			all.AddOffset(topic, number, offset, -1)
		}
	}
	return retryOnLeaderChange(ctx, changeTimeout, func() error {
		return responseError(c.admin.CommitAllOffsets(ctx, group, all), "")
	})
}

// DeleteGroup deletes a group that has no members, with its offsets.
func (c *Client) DeleteGroup(ctx context.Context, name string) error {
	if strings.HasPrefix(name, mqtt.SharePrefix) { // its members are unknown to the coordinator
		return conflict("the group is an MQTT shared subscription, which ends when its last session unsubscribes " +
			"(duolog mqtt session unsubscribe)")
	}
	response, err := c.admin.DeleteGroup(ctx, name)
	return responseError(err, response.ErrMessage)
}

// Committed returns a group's committed offsets in a topic.
func (c *Client) Committed(ctx context.Context, group, topic string) (Cursor, error) {
	committed, err := c.admin.FetchOffsets(ctx, group)
	if err = cmp.Or(err, committed.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, err
	}
	at := Cursor{}
	for partition, o := range committed[topic] {
		at[partition] = o.At
	}
	return at, nil
}

// Commit sets a group's offsets in a topic. It rejects a group with active members, because RocketMQ consumers would
// silently overwrite the offsets.
func (c *Client) Commit(ctx context.Context, group, topic string, at Cursor) error {
	g, _, err := c.group(ctx, group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	if len(g.Members) > 0 {
		return conflict("group %q has active members; stop them before changing its offsets", group)
	}
	known, err := c.topic(ctx, topic)
	if err != nil {
		return err
	}
	for partition := range at {
		if _, ok := known.Partitions[partition]; !ok {
			return notFound("topic %q has no partition %d", topic, partition)
		}
	}
	return c.CommitOffsets(ctx, group, map[string]map[int32]int64{topic: at})
}

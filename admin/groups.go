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
// offset at which the group would start.
type Progress struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"`
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`
	LagMs     int64  `json:"lagMs"`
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

// GroupLag is like DescribeGroup but omits the time lag, which requires reading the log.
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
		committed, err := c.admin.FetchOffsets(ctx, name)
		err = cmp.Or(err, committed.Error())
		if d.Protocol == shareGroup && errors.Is(err, kerr.GroupIDNotFound) {
			// Apache Kafka stores share offsets separately
			committed, err = c.shareStartOffsets(ctx, name)
		}
		if err != nil {
			return err
		}
		for t := range committed {
			if _, read := reads[t]; !read {
				reads[t] = false
			}
		}
		var behind []backlog
		d.Offsets, behind, err = c.progress(ctx, committed, reads)
		if err == nil && aged {
			err = c.addAges(ctx, behind)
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
	d.Kind, d.State, d.Protocol, d.Epoch, d.Assignor = "consumer", g.State, "consumer", g.Epoch, g.AssignorName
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
	d.Kind, d.State, d.Protocol, d.Epoch, d.Assignor = shareGroup, g.GroupState, shareGroup, g.GroupEpoch, g.Assignor
	for _, from := range g.Members {
		d.Members = append(d.Members, Member{
			ID: from.MemberID, Client: from.ClientID, Host: from.ClientHost, Epoch: from.MemberEpoch,
			Assigned: numbersOf(from.Assignment), topics: from.SubscribedTopicNames,
		})
	}
	return true
}

// shareStartOffsets returns a share group's start offsets, below which all records are acknowledged.
func (c *Client) shareStartOffsets(ctx context.Context, name string) (kadm.OffsetResponses, error) {
	groups, err := c.admin.DescribeShareGroupOffsets(ctx, name)
	if err = cmp.Or(err, groups.Error()); err != nil {
		return nil, err
	}
	offsets := kadm.OffsetResponses{}
	groups[name].Offsets.Each(func(o kadm.ShareOffset) {
		if o.StartOffset >= 0 {
			offsets.Add(kadm.OffsetResponse{
				Offset: kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset, LeaderEpoch: -1},
			})
		}
	})
	return offsets, nil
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

// backlog is a partition with unconsumed records, starting at offset from.
type backlog struct {
	*Progress
	from int64
}

// progress returns a group's position in each partition of topics, sorted, and the partitions that have a backlog.
func (c *Client) progress(
	ctx context.Context, committed kadm.OffsetResponses, topics map[string]bool,
) (all []Progress, behind []backlog, err error) {
	all = []Progress{}
	if len(topics) == 0 {
		return all, nil, nil
	}
	names := slices.Sorted(maps.Keys(topics))
	starts, errStarts := c.admin.ListStartOffsets(ctx, names...)
	ends, errEnds := c.admin.ListEndOffsets(ctx, names...)
	var begins []int64 // start offset of each element of all
	for _, topic := range names {
		partitions := map[int32]bool{}
		for n := range committed[topic] {
			partitions[n] = true
		}
		for n := range ends[topic] {
			partitions[n] = true
		}
		for _, n := range slices.Sorted(maps.Keys(partitions)) {
			p := Progress{Topic: topic, Partition: n, Committed: -1, End: -1}
			if had, ok := committed.Lookup(topic, n); ok && had.At >= 0 {
				p.Committed, p.Metadata = had.At, had.Metadata
			}
			start, end := offsetIn(starts, topic, n), offsetIn(ends, topic, n)
			begin := p.Committed
			if begin < 0 && start >= 0 && end >= 0 {
				begin = kafka.InitialOffset(start, end, topics[topic])
			}
			if begin < 0 {
				continue // leaderless or deleted
			}
			if end >= 0 {
				p.End, p.Lag = end, max(end-begin, 0)
			}
			// retention may have passed the committed offset
			all, begins = append(all, p), append(begins, max(begin, start))
		}
	}
	for i := range all {
		if all[i].Lag > 0 && begins[i] < all[i].End {
			behind = append(behind, backlog{&all[i], begins[i]})
		}
	}
	return all, behind, cmp.Or(errStarts, errEnds, retriable(starts), retriable(ends))
}

// offsetIn returns the listed offset, or -1 if the leader did not respond.
func offsetIn(listed kadm.ListedOffsets, topic string, partition int32) int64 {
	if o, ok := listed.Lookup(topic, partition); ok && o.Err == nil {
		return o.Offset
	}
	return -1
}

// retriable returns an error if a partition's leader is changing. Deleted partitions are ignored.
func retriable(listed kadm.ListedOffsets) (err error) {
	listed.Each(func(o kadm.ListedOffset) {
		if leaderless(o.Err) && !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			err = o.Err
		}
	})
	return err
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

package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/protocol/kafka"
)

// Group is a line of a list of groups. Kind is the protocol type: "consumer", "share", "connect", or "" for groups of RocketMQ's
// consumers and of those that only commit. Protocol is "classic", "consumer" (KIP-848) or "share" (KIP-932) where the group is described.
type Group struct {
	Name     string `json:"group"`
	Kind     string `json:"kind"`
	State    string `json:"state"`
	Protocol string `json:"protocol,omitempty"`
}

// GroupDescription is what the cluster knows of one group.
type GroupDescription struct {
	Group
	Epoch    int32      `json:"epoch,omitempty"`    // of a group of the consumer protocol, or a share group
	Assignor string     `json:"assignor,omitempty"` // that shares out in such a group
	Members  []Member   `json:"members"`
	Offsets  []Progress `json:"offsets"`
}

// Member is one member of a group. Assigned are its partitions by topic, as far as the group's protocol tells: of RocketMQ's consumers those that
// consume in order have some, which they have locked.
type Member struct {
	ID       string             `json:"id"`
	Instance string             `json:"instance,omitempty"`
	Client   string             `json:"client"`
	Host     string             `json:"host"`
	Assigned map[string][]int32 `json:"assigned,omitempty"`
	Epoch    int32              `json:"epoch,omitempty"`   // of a member of a consumer group
	Target   map[string][]int32 `json:"target,omitempty"`  // what such a member is on the way to
	Pattern  string             `json:"pattern,omitempty"` // the regular expression by which it subscribes

	topics []string // that it names
}

// Progress is how far a group is in a partition. End is -1 and Lag 0 where the partition is not there any more. LagMs is how old
// the first record is that the group has yet to read. Committed is -1 where the group has committed nothing: Lag counts from where it would begin.
type Progress struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"`
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`
	LagMs     int64  `json:"lagMs"`
	Metadata  string `json:"metadata,omitempty"`
}

// Groups lists the groups of all nodes by name, those in one of the states if any is named.
func (c *Client) Groups(ctx context.Context, states ...string) (groups []Group, err error) {
	return c.GroupsOf(ctx, nil, states...)
}

// GroupsOf lists the groups of some protocols, classic, consumer and share, or of all if none is named.
func (c *Client) GroupsOf(ctx context.Context, protocols []string, states ...string) (groups []Group, err error) {
	var listed kadm.ListedGroups
	err = whileLeadersChange(ctx, electionTimeout, func() error {
		listed, err = c.admin.ListGroupsByType(ctx, protocols, states...)
		return err
	})
	for _, g := range listed.Sorted() {
		groups = append(groups, Group{Name: g.Group, Kind: g.ProtocolType, State: g.State})
	}
	return groups, err
}

// DescribeGroup returns a group with its members, its offsets and its lag, in records and in time. If there is none the error wraps
// kerr.GroupIDNotFound.
func (c *Client) DescribeGroup(ctx context.Context, name string) (GroupDescription, error) {
	return c.describeGroup(ctx, name, true)
}

// GroupLag is DescribeGroup without the times, which are read from the log.
func (c *Client) GroupLag(ctx context.Context, name string) (GroupDescription, error) {
	return c.describeGroup(ctx, name, false)
}

// describeGroup returns what is known of a group where some partitions have no leader for longer than an election takes.
func (c *Client) describeGroup(ctx context.Context, name string, aged bool) (d GroupDescription, err error) {
	found := false
	err = whileLeadersChange(ctx, electionTimeout, func() error {
		var reads map[string]bool
		d, reads, err = c.group(ctx, name)
		if err != nil {
			return err
		}
		found = true
		slices.SortFunc(d.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
		committed, err := c.admin.FetchOffsets(ctx, name)
		err = cmp.Or(err, committed.Error())
		if d.Protocol == shareGroup && errors.Is(err, kerr.GroupIDNotFound) { // Apache Kafka keeps them apart
			committed, err = c.sharedOffsets(ctx, name)
		}
		if err != nil {
			return err
		}
		for t := range committed {
			if _, read := reads[t]; !read {
				reads[t] = false
			}
		}
		var behind []unread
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

// group returns a group without its offsets, and the topics that its members read: true are those that all who read them begin at the end of
// partitions in which nothing is committed.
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
	if errors.Is(g.Err, kerr.GroupIDNotFound) && (c.addConsumers(ctx, &d) || c.addSharers(ctx, &d)) {
		return d, d.reads(), nil
	}
	if g.Err != nil {
		return d, nil, refused(g.Err, g.ErrMessage)
	}
	d.Kind, d.State = g.ProtocolType, g.State
	for i := range g.Members {
		d.Members = append(d.Members, memberOf(g.ProtocolType, &g.Members[i]))
	}
	return d, topicsOf(&g), nil
}

// addConsumers describes a group of the consumer protocol (KIP-848); false if it is none, or the brokers know no such groups.
func (c *Client) addConsumers(ctx context.Context, d *GroupDescription) bool {
	groups, err := c.admin.DescribeConsumerGroups(ctx, d.Name)
	g, ok := groups[d.Name]
	if err != nil || !ok || g.Err != nil {
		return false
	}
	d.Kind, d.State, d.Protocol, d.Epoch, d.Assignor = "consumer", g.State, "consumer", g.Epoch, g.AssignorName
	for _, from := range g.Members {
		m := Member{ID: from.MemberID, Client: from.ClientID, Host: from.ClientHost, Epoch: from.MemberEpoch, Assigned: numbersOf(from.Assignment)}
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

// shareGroup is the protocol of share groups, and their protocol type.
const shareGroup = "share"

// addSharers describes a share group (KIP-932); false if it is none, or the brokers know no such groups.
func (c *Client) addSharers(ctx context.Context, d *GroupDescription) bool {
	groups, err := c.admin.DescribeShareGroups(ctx, d.Name)
	g, ok := groups[d.Name]
	if err != nil || !ok || g.Err != nil {
		return false
	}
	d.Kind, d.State, d.Protocol, d.Epoch, d.Assignor = shareGroup, g.GroupState, shareGroup, g.GroupEpoch, g.Assignor
	for _, from := range g.Members {
		d.Members = append(d.Members, Member{
			ID: from.MemberID, Client: from.ClientID, Host: from.ClientHost, Epoch: from.MemberEpoch, Assigned: numbersOf(from.Assignment), topics: from.SubscribedTopicNames,
		})
	}
	return true
}

// sharedOffsets are those up to which a share group has settled everything.
func (c *Client) sharedOffsets(ctx context.Context, name string) (kadm.OffsetResponses, error) {
	groups, err := c.admin.DescribeShareGroupOffsets(ctx, name)
	if err = cmp.Or(err, groups.Error()); err != nil {
		return nil, err
	}
	offsets := kadm.OffsetResponses{}
	groups[name].Offsets.Each(func(o kadm.ShareOffset) {
		if o.StartOffset >= 0 {
			offsets.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset, LeaderEpoch: -1}})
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

// reads are the topics that members name or have.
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
	if assigned, ok := from.Assigned.AsConsumer(); ok { // what another protocol assigns is its own business
		m.Assigned = map[string][]int32{}
		for _, t := range assigned.Topics {
			m.Assigned[t.Topic] = t.Partitions
		}
	} else if raw, ok := from.Assigned.Raw(); ok {
		m.Assigned, _ = kafka.Assigned(protocolType, raw)
	}
	return m
}

// topicsOf are the topics that a group's members read, and whether all that read one begin at the end of partitions in which nothing is committed.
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

// subscription is what a member reads. RocketMQ's consumers come without a protocol type.
func subscription(protocolType string, joined *kadm.GroupMemberMetadata) (topics []string, fromEnd bool) {
	if s, ok := joined.AsConsumer(); ok {
		return s.Topics, string(s.UserData) == kafka.FromEnd
	}
	raw, _ := joined.Raw()
	return kafka.Subscribed(protocolType, raw)
}

// unread is a partition that has records from an offset on which a group has yet to read.
type unread struct {
	*Progress
	from int64
}

// progress says how far a group is in the partitions of topics, in order, and where it has records to read.
func (c *Client) progress(ctx context.Context, committed kadm.OffsetResponses, topics map[string]bool) (all []Progress, behind []unread, err error) {
	all = []Progress{}
	if len(topics) == 0 {
		return all, nil, nil
	}
	names := slices.Sorted(maps.Keys(topics))
	starts, errStarts := c.admin.ListStartOffsets(ctx, names...)
	ends, errEnds := c.admin.ListEndOffsets(ctx, names...)
	var begins []int64 // of all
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
				begin = kafka.BeginsAt(start, end, topics[topic])
			}
			if begin < 0 {
				continue // nobody leads it, or it is gone
			}
			if end >= 0 {
				p.End, p.Lag = end, max(end-begin, 0)
			}
			all, begins = append(all, p), append(begins, max(begin, start)) // retention may have taken what was committed last
		}
	}
	for i := range all {
		if all[i].Lag > 0 && begins[i] < all[i].End {
			behind = append(behind, unread{&all[i], begins[i]})
		}
	}
	return all, behind, cmp.Or(errStarts, errEnds, retriable(starts), retriable(ends))
}

// offsetIn is -1 where a leader has not answered.
func offsetIn(listed kadm.ListedOffsets, topic string, partition int32) int64 {
	if o, ok := listed.Lookup(topic, partition); ok && o.Err == nil {
		return o.Offset
	}
	return -1
}

// retriable is an error of partitions whose leaders change. Those that have been deleted have nothing to read.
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
	return whileLeadersChange(ctx, changeTimeout, func() error { return refused(c.admin.CommitAllOffsets(ctx, group, all), "") })
}

// DeleteGroup deletes a group that has no members, with its offsets.
func (c *Client) DeleteGroup(ctx context.Context, name string) error {
	answer, err := c.admin.DeleteGroup(ctx, name)
	return refused(err, answer.ErrMessage)
}

// Committed is where a group goes on in the partitions of a topic in which it has an offset.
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

// Commit sets a group's offsets in a topic. A group that has members is refused: RocketMQ's would overwrite them unnoticed.
func (c *Client) Commit(ctx context.Context, group, topic string, at Cursor) error {
	g, _, err := c.group(ctx, group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	if len(g.Members) > 0 {
		return conflict("group %q has members, which commit its offsets", group)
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

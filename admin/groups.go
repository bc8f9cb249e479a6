package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/protocol/kafka"
)

// Group is an entry in a group listing. Kind is the protocol type, such as "consumer", "share", "connect" or "mqtt",
// and is "" for RocketMQ groups and groups that only commit offsets. Protocol is "classic", "consumer" (KIP-848) or
// "share" (KIP-932); it is set only in descriptions. Both are only for display.
type Group struct {
	Name     string `json:"group"`
	Kind     string `json:"kind"`
	State    string `json:"state"`
	Protocol string `json:"protocol,omitempty"`

	label string
}

// Label returns the name of the group's kind for a table, or "" if the group has only offsets.
func (g Group) Label() string { return g.label }

// GroupDescription describes a group, its members and its offsets.
type GroupDescription struct {
	Group
	Epoch    int32      `json:"epoch,omitempty"`    // consumer-protocol and share groups only
	Assignor string     `json:"assignor,omitempty"` // server-side assignor of such a group
	Members  []Member   `json:"members"`
	Offsets  []Progress `json:"offsets"`
	// Incomplete means that the group may have more members, on a node that is unreachable or not upgraded yet.
	Incomplete bool `json:"incomplete,omitempty"`

	traits kafka.GroupTraits
}

// Pausable reports whether PauseGroup accepts the group.
func (d *GroupDescription) Pausable() bool { return d.traits.Unpausable == "" }

// ClientAssigned reports whether the members divide the partitions among themselves; see AddClientAssignments and
// ConsumerRunningInfo.
func (d *GroupDescription) ClientAssigned() bool { return d.traits.ClientAssigned }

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

	topics                     []string
	blocksReset, needsRedirect bool // see kafka.MemberReport
}

// Topics returns the topics to which the member subscribes by name and without a filter expression.
func (m *Member) Topics() []string { return m.topics }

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
	err = retryOnLeaderChange(ctx, electionTimeout, func() error {
		groups, err = c.listGroups(ctx, protocols, states)
		return err
	})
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
		r, queryErr := c.queryGroup(ctx, name, kafka.LagQuery{Describe: true, Lag: true})
		var reads map[string]bool
		if d, reads, err = c.groupOf(ctx, name, r.group); err != nil {
			return err
		}
		found = true
		slices.SortFunc(d.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
		if r.progress != nil {
			d.Offsets = r.progress
		} else if queryErr == nil {
			return c.deriveProgress(ctx, &d, reads, aged)
		}
		return queryErr
	})
	if found && leaderless(err) {
		err = nil
	}
	return d, err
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
	if err := c.checkLegacyDelete(ctx, name); err != nil {
		return err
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
	r, _ := c.queryGroup(ctx, group, kafka.LagQuery{Describe: true}) // without a report, groupOf meets the same error
	g, _, err := c.groupOf(ctx, group, r.group)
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

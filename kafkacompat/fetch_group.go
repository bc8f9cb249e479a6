package kafkacompat

import (
	"context"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service/filter"
	"github.com/duolog/duolog/service/route"
)

// A Fetch request does not name the consumer's group. To apply a group's filter (consumer.filter), the node asks the
// coordinators which of their members have the connection's client id and address and subscribe to the topic. A wrong
// filter would lose records, so none applies unless all groups that the connection may belong to have the same one.

const (
	// membershipTTL is how long a filter applies without asking the coordinators again.
	membershipTTL = time.Second
	// membershipTimeout is how long records are withheld while a coordinator is unavailable. They are then delivered
	// unfiltered.
	membershipTimeout = 10 * time.Second
	// membershipRetry is how often a waiting fetch with withheld records asks the coordinators again.
	membershipRetry = 100 * time.Millisecond
)

// fetcher is the group identity of the consumer on one connection. Only the connection's writer goroutine uses it.
type fetcher struct {
	clientID    string
	memberships []group.Membership // from the latest lookup
	missing     []image.ShardID    // coordinators that did not respond to it
	lookedUp    time.Time
	topics      map[image.UUID]*candidates
}

// candidates are the groups for which a connection may be reading a topic. They only accumulate: a consumer that was
// evicted from its group must not inherit the filter of another member with the same id.
type candidates struct {
	groups   []string
	complete bool // all coordinators have responded to one lookup
	decided  bool // the latest pass did not withhold the topic's records
	since    time.Time
	warned   bool
}

// filteredGroups lists the groups that have a filter in one metadata image.
type filteredGroups struct {
	img   *image.Image
	names []string
}

func filterOfGroup(img *image.Image, name string) string {
	return route.GroupConfigs(img, name)[controller.ConsumerFilter]
}

func (f *Front) groupsWithFilters(img *image.Image) []string {
	known := f.filteredGroups.Load()
	if known == nil || known.img != img {
		known = &filteredGroups{img: img}
		for g := range img.Groups() {
			if g.Configs[controller.ConsumerFilter] != "" {
				known.names = append(known.names, g.Name)
			}
		}
		f.filteredGroups.Store(known)
	}
	return known.names
}

// findFilter sets the fetch's filter for a topic. It reports false if the records must be withheld for now.
func (x *fetch) findFilter(ctx context.Context, img *image.Image, topic image.UUID, name string) (bool, error) {
	expression, known := "", true
	switch {
	case x.version < batchesSince: // older clients cannot advance past filtered records
	case len(x.front.groupsWithFilters(img)) == 0:
	case !controller.MemberLookups(img):
		expression = legacyFilter(img, x.clientID)
	default:
		expression, known = x.filterOfMember(ctx, img, topic, name)
	}
	if expression == x.expression {
		return known, nil
	}
	x.recordFilter, x.expression = nil, ""
	if expression == "" {
		return known, nil
	}
	parsed, err := filter.Parse(filter.TypeSQL92, expression)
	if err == nil {
		x.recordFilter, x.expression = parsed, expression
	}
	return known, err
}

func (x *fetch) filterOfMember(
	ctx context.Context, img *image.Image, topic image.UUID, name string,
) (expression string, known bool) {
	me, _ := x.conn.State.(*fetcher)
	if me == nil || me.clientID != x.clientID {
		me = &fetcher{clientID: x.clientID, topics: map[image.UUID]*candidates{}}
		x.conn.State = me
	}
	c := me.topics[topic]
	if c == nil {
		c = &candidates{since: time.Now()}
		me.topics[topic] = c
	}
	defer func() { c.decided = known }()
	// More candidates can only remove a filter, so a connection without one needs no further lookups.
	if expression, _ := c.filter(img); !c.complete || expression != "" {
		if !x.lookedUp && (!c.decided || time.Since(me.lookedUp) >= membershipTTL) {
			me.memberships, me.missing = x.front.svc.Coordinators.Memberships(ctx, x.clientID, clientHost(x.conn))
			me.lookedUp, x.lookedUp = time.Now(), true
		}
		c.add(me, name)
	}
	expression, ambiguous := c.filter(img)
	problem := "members of several groups have this client id and address; give each group its own client.id"
	if !c.complete && !ambiguous {
		if expression == "" && !slices.ContainsFunc(x.front.groupsWithFilters(img), func(group string) bool {
			return slices.Contains(me.missing, img.Slot(group))
		}) {
			return "", true
		}
		if time.Since(c.since) < membershipTimeout {
			return "", false
		}
		expression = ""
		ambiguous = true
		problem = "a group coordinator is unavailable"
	}
	if ambiguous && !c.warned {
		c.warned = true
		x.front.clientErrors.warn(x.conn, "consumer.filter not applied because the group is ambiguous", "topic", name,
			"groups", c.groups, "reason", problem)
	}
	return expression, true
}

// add adds the groups of the latest lookup. A consumer that is no member, because it assigns partitions itself, belongs
// to the group whose name is its client id.
func (c *candidates) add(me *fetcher, topic string) {
	for i := range me.memberships {
		if m := &me.memberships[i]; m.Reads(topic) && !slices.Contains(c.groups, m.Group) {
			c.groups = append(c.groups, m.Group)
		}
	}
	c.complete = c.complete || len(me.missing) == 0
	if c.complete && len(c.groups) == 0 {
		c.groups = []string{me.clientID}
	}
}

// filter returns the filter expression that all candidates have.
func (c *candidates) filter(img *image.Image) (expression string, ambiguous bool) {
	for i, name := range c.groups {
		own := filterOfGroup(img, name)
		if i > 0 && own != expression {
			return "", true
		}
		expression = own
	}
	return expression, false
}

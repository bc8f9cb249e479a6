package group

import (
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

// ConsumerHeartbeat is a ConsumerGroupHeartbeat or ShareGroupHeartbeat request. A member uses it to join, keep its
// session alive, report its owned partitions, receive its assignment, and leave.
type ConsumerHeartbeat struct {
	Share                   bool // for a share group, whose members report no owned partitions
	Group, Member, Instance string
	Epoch                   int32 // 0 joins, -1 leaves, -2 leaves temporarily as a static member
	ClientID, ClientHost    string
	Viewer                  Viewer // nil: the client may describe all topics
	// The following fields may be omitted if unchanged since the last heartbeat.
	Rack, Assignor string        // "": unchanged
	Rebalance      time.Duration // negative: unchanged
	Topics         []string
	Subscribes     bool    // false: Topics is unchanged
	Regex          *string // "" for none
	Owned          Owned

	// Session, Interval and AssignmentInterval (the minimum time between two assignments) are the group's settings.
	// Metadata holds the cluster's topics.
	Session, Interval, AssignmentInterval time.Duration
	Metadata                              Topics
}

// full reports whether this is a full request, whose response always includes the assignment.
func (h *ConsumerHeartbeat) full() bool {
	return h.Epoch == 0 || h.Rebalance >= 0 && (h.Subscribes || h.Regex != nil) && h.Owned.Known
}

// HeartbeatResult is the result of a ConsumerHeartbeat. If Err is set, the other fields are meaningless.
type HeartbeatResult struct {
	Err      error
	Member   string
	Epoch    int32
	Interval time.Duration // time until the next heartbeat
	Assigned bool          // false: the assignment is unchanged
	Queues   []message.Queue
}

// ConsumerHeartbeat serves the heartbeat of a consumer group or share group member. The machine retains h.Topics.
func (m *Machine) ConsumerHeartbeat(now time.Time, call Call, h *ConsumerHeartbeat) Effects {
	m.now = now
	result, g := HeartbeatResult{Member: h.Member, Epoch: h.Epoch}, m.groups[h.Group]
	if result.Err = h.check(m); result.Err == nil {
		if h.Epoch < 0 {
			result.Err = m.leaveConsumers(g, h)
		} else {
			g, result.Err = m.serveHeartbeat(g, h, &result)
		}
	}
	r := Reply{Call: call, Body: result}
	if g != nil {
		r.After = g.number
		m.forgetIdle(g)
	}
	m.out.Replies = append(m.out.Replies, r)
	return m.take()
}

func (h *ConsumerHeartbeat) check(m *Machine) error {
	if err := checkName(h.Group); err != nil {
		return err
	}
	if max(len(h.Member), len(h.Instance), len(h.ClientID), len(h.Rack)) > maxMemberIDBytes {
		return ErrTooLarge
	}
	if h.Assignor != "" && !slices.Contains(m.opts.assignors(), h.Assignor) {
		return fmt.Errorf("%w: %s; supported assignors: %s", ErrUnsupportedAssignor, clip(h.Assignor), m.opts.Assignors)
	}
	if h.Regex == nil || *h.Regex == "" {
		return nil
	}
	_, err := h.Metadata.Matching(*h.Regex)
	return err
}

// serveHeartbeat serves a member that joins or stays in the group.
func (m *Machine) serveHeartbeat(g *group, h *ConsumerHeartbeat, result *HeartbeatResult) (*group, error) {
	g, err := m.consumers(g, h)
	if err != nil {
		return g, err
	}
	c := g.consumer
	mem, err := c.member(h)
	if err != nil {
		return g, err
	}
	before := mem.has
	c.assignmentInterval = h.AssignmentInterval
	changed := c.update(mem, h)
	c.view(mem, h.Viewer)
	c.refresh(h.Metadata, changed)
	c.reconcile(mem, &h.Owned)
	m.timers.set(&mem.session, m.now.Add(h.Session))
	c.store()
	result.Epoch, result.Interval = mem.epoch, c.interval(mem, h.Interval)
	result.Assigned = h.full() || !slices.EqualFunc(before, mem.has, func(a, b ownedPartition) bool {
		return a.Queue == b.Queue
	})
	if result.Assigned {
		result.Queues = queuesHeld(mem.has)
	}
	return g, nil
}

// interval returns a member's next heartbeat interval. It is shortened for a member that waits for revocations or for
// the next target assignment; smaller groups get shorter intervals.
func (c *consumerGroup) interval(mem *consumerMember, usual time.Duration) time.Duration {
	soon := max(200*time.Millisecond, time.Duration(len(c.members))*5*time.Millisecond)
	switch {
	case mem.phase == acquiring:
		return min(soon, usual)
	case c.epoch != c.assigned:
		return min(max(soon, c.pause()), usual)
	}
	return usual
}

func queuesHeld(held []ownedPartition) []message.Queue {
	queues := make([]message.Queue, len(held))
	for i, h := range held {
		queues[i] = h.Queue
	}
	return queues
}

// consumers finds the group of a joining or existing member, and converts it to a consumer group if necessary.
func (m *Machine) consumers(g *group, h *ConsumerHeartbeat) (*group, error) {
	switch {
	case g != nil && g.consumer != nil && g.consumer.share == h.Share:
		return g, nil
	case h.Epoch > 0 && g == nil:
		return nil, fmt.Errorf("%w: %s", ErrUnknownGroup, clip(h.Group))
	case h.Epoch == 0 && h.Share && g != nil && g.state != Empty:
		// Kafka returns GROUP_ID_NOT_FOUND, on which franz-go's share consumer rejoins at once and reports nothing.
		return g, fmt.Errorf("%w: group %s is %s", ErrInconsistentProtocol, clip(h.Group), g.kind())
	case h.Epoch > 0, g != nil && g.state != Empty && (h.Share || g.consumer != nil):
		return g, fmt.Errorf("%w: group %s is %s", ErrUnknownGroup, clip(h.Group), g.kind())
	case g != nil && g.consumer != nil:
		g.consumer.close() // the group is empty, so it may change its type
	}
	g, err := m.group(h.Group)
	if err != nil {
		return nil, err
	}
	return g, g.upgrade(h)
}

// kind describes the group's type for error messages.
func (g *group) kind() string {
	switch {
	case g.consumer == nil:
		return "a classic group"
	case g.consumer.share:
		return "a share group"
	}
	return "a consumer group"
}

// member finds the sender of a heartbeat, or admits it.
func (c *consumerGroup) member(h *ConsumerHeartbeat) (*consumerMember, error) {
	mem := c.byID[h.Member]
	if h.Instance != "" {
		mem = c.static[h.Instance]
	}
	switch {
	case mem == nil && h.Epoch > 0 && h.Instance != "":
		return nil, fmt.Errorf("%w: instance id %s", ErrUnknownMember, clip(h.Instance))
	case mem == nil && h.Epoch > 0:
		return nil, fmt.Errorf("%w: %s", ErrUnknownMember, clip(h.Member))
	case mem == nil:
		return c.admit(&consumerMember{id: h.Member, instance: h.Instance}, h.size())
	case mem.id != h.Member && h.Epoch > 0:
		return nil, ErrFencedInstance
	case mem.id != h.Member && mem.classic == nil && mem.epoch != leftForNow:
		return nil, fmt.Errorf("%w: owned by member %s", ErrUnreleasedInstance, clip(mem.id))
	case h.Epoch > 0 && !mem.isAt(h):
		return nil, fmt.Errorf("%w: expected %d, got %d", ErrFencedEpoch, mem.epoch, h.Epoch)
	case c.g.exceeds(h.grows(mem) + c.g.bytes):
		return nil, ErrTooLarge
	case mem.id != h.Member:
		c.replace(mem, h.Member)
	}
	return mem, nil
}

// isAt reports whether a heartbeat has the member's current epoch, or its previous one after a lost response.
func (mem *consumerMember) isAt(h *ConsumerHeartbeat) bool {
	if h.Epoch == mem.epoch {
		return true
	}
	return h.Epoch == mem.previous && h.Owned.Known && !slices.ContainsFunc(h.Owned.Queues, func(q message.Queue) bool {
		_, has := slices.BinarySearchFunc(mem.has, q, func(h ownedPartition, q message.Queue) int {
			return h.Compare(q)
		})
		return !has
	})
}

// admit adds a new member if the group's limits allow it.
func (c *consumerGroup) admit(mem *consumerMember, size int) (*consumerMember, error) {
	limit := c.g.m.opts.MaxConsumers
	if c.share {
		limit = c.g.m.opts.Share.MaxMembers
	}
	if len(c.members) >= limit {
		return nil, fmt.Errorf("%w: %d", ErrGroupFull, limit)
	}
	if c.g.exceeds(c.g.bytes + size) {
		return nil, ErrGroupFull
	}
	c.add(mem)
	c.g.note("member " + mem.id + " joined")
	return mem, nil
}

// replace hands a static member over to its restarted process, which owns no partitions yet and will be assigned the
// same ones.
func (c *consumerGroup) replace(mem *consumerMember, id string) {
	c.g.note("static member " + mem.instance + " restarted: " + mem.id + " replaced by " + id)
	c.release(mem, mem.revoking)
	c.gone = append(c.gone, mem.id)
	delete(c.byID, mem.id)
	c.byID[id] = mem
	c.g.grow(len(id) - len(mem.id))
	mem.id, mem.revoking = id, nil
	mem.epoch = 0
	mem.previous = 0
	mem.phase = reconciled
	mem.dirty = true
}

// size returns the size that a new member would have.
func (h *ConsumerHeartbeat) size() int {
	mem := &consumerMember{
		id: h.Member, instance: h.Instance, rack: h.Rack, clientID: h.ClientID, clientHost: h.ClientHost,
		topics: h.Topics,
	}
	if h.Regex != nil {
		mem.regex = *h.Regex
	}
	return mem.size()
}

// grows returns an upper bound for the growth of a member's size.
func (h *ConsumerHeartbeat) grows(mem *consumerMember) int {
	ids := max(len(h.ClientID)-len(mem.clientID), 0) + max(len(h.Rack)-len(mem.rack), 0)
	if !h.Subscribes && h.Regex == nil {
		return ids
	}
	return max(h.size()-mem.size(), ids)
}

// update applies a heartbeat's fields to a member, and reports whether its subscription has changed.
func (c *consumerGroup) update(mem *consumerMember, h *ConsumerHeartbeat) (subscribes bool) {
	c.g.grow(-mem.size())
	defer func() { c.g.grow(mem.size()) }()
	c.setAddress(mem, h.ClientID, h.ClientHost)
	if mem.classic != nil {
		mem.classic, mem.dirty = nil, true
		c.g.m.timers.stop(&mem.late)
	}
	if h.Epoch == 0 { // a join resets all fields
		h.Rebalance, h.Subscribes = max(h.Rebalance, 0), true
		if h.Regex == nil {
			h.Regex = new(string)
		}
		set(mem, &mem.rack, h.Rack)
		set(mem, &mem.assignor, h.Assignor)
	}
	if h.Rack != "" {
		set(mem, &mem.rack, h.Rack)
	}
	if h.Assignor != "" {
		set(mem, &mem.assignor, h.Assignor)
	}
	if h.Rebalance >= 0 {
		set(mem, &mem.rebalance, h.Rebalance)
	}
	if h.Regex != nil {
		subscribes = set(mem, &mem.regex, *h.Regex)
	}
	if h.Subscribes {
		subscribes = mem.subscribe(h.Topics) || subscribes
	}
	return subscribes || mem.epoch == 0 && mem.target == nil // a new member counts as a change even without topics
}

// subscribe sets a member's topics and reports whether they have changed.
func (mem *consumerMember) subscribe(topics []string) bool {
	slices.Sort(topics)
	topics = slices.Compact(topics)
	if slices.Equal(topics, mem.topics) {
		return false
	}
	mem.topics, mem.dirty = topics, true
	return true
}

// set updates a member's field and reports whether it has changed.
func set[T comparable](mem *consumerMember, field *T, value T) bool {
	if *field == value {
		return false
	}
	*field, mem.dirty = value, true
	return true
}

func (m *Machine) leaveConsumers(g *group, h *ConsumerHeartbeat) error {
	if g == nil || g.consumer == nil || g.consumer.share != h.Share {
		return fmt.Errorf("%w: %s", ErrUnknownGroup, clip(h.Group))
	}
	c := g.consumer
	mem := c.byID[h.Member]
	if h.Instance != "" {
		mem = c.static[h.Instance]
	}
	switch {
	case mem == nil:
		return fmt.Errorf("%w: %s", ErrUnknownMember, clip(h.Member))
	case mem.id != h.Member:
		return ErrFencedInstance
	case h.Epoch == leftForNow:
		g.note("static member " + mem.id + " left temporarily")
		m.timers.stop(&mem.late)
		c.release(mem, mem.revoking)
		mem.revoking = nil
		mem.enter(leftForNow, reconciled)
		c.store()
		return nil
	}
	c.fence(mem, "member "+mem.id+" left")
	return nil
}

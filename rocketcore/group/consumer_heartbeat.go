package group

import (
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

// ConsumerHeartbeat is a ConsumerGroupHeartbeat request, or a ShareGroupHeartbeat: with it a member joins a group, says that it lives and what it has,
// hears what it shall have, and leaves.
type ConsumerHeartbeat struct {
	Share                   bool // the group is a share group, in which nobody says what he has
	Group, Member, Instance string
	Epoch                   int32 // 0 joins, -1 leaves, -2 leaves as a static member that will be back
	ClientID, ClientHost    string
	Viewer                  Viewer // nil: the client sees all topics
	// What has not changed since the last heartbeat need not be said again.
	Rack, Assignor string        // "": as before
	Rebalance      time.Duration // negative: as before
	Topics         []string
	Subscribes     bool    // false: Topics are as before
	Regex          *string // "" for none
	Owned          Owned

	// Session, Interval and AssignmentInterval, the shortest time between two assignments, are the group's settings; See are the topics that there are.
	Session, Interval, AssignmentInterval time.Duration
	See                                   Topics
}

// full says that the member says everything of itself, to hear everything.
func (h *ConsumerHeartbeat) full() bool {
	return h.Epoch == 0 || h.Rebalance >= 0 && h.Subscribes && h.Owned.Known
}

// Heard answers a ConsumerHeartbeat. With an error nothing else counts.
type Heard struct {
	Err      error
	Member   string
	Epoch    int32
	Interval time.Duration // until the next heartbeat
	Assigned bool          // false: what the member shall have is as it was told before
	Queues   []message.Queue
}

// ConsumerHeartbeat serves a member of a consumer group. The machine keeps h.Topics.
func (m *Machine) ConsumerHeartbeat(now time.Time, call Call, h *ConsumerHeartbeat) Effects {
	m.now = now
	heard, g := Heard{Member: h.Member, Epoch: h.Epoch}, m.groups[h.Group]
	if heard.Err = h.check(m); heard.Err == nil {
		if h.Epoch < 0 {
			heard.Err = m.leaveConsumers(g, h)
		} else {
			g, heard.Err = m.hear(g, h, &heard)
		}
	}
	r := Reply{Call: call, Body: heard}
	if g != nil {
		r.After = g.number
		m.forgetIdle(g)
	}
	m.out.Replies = append(m.out.Replies, r)
	return m.take()
}

// maxRegexBytes bounds a regular expression: each may be compared with the names of all topics.
const maxRegexBytes = 4 << 10

func (h *ConsumerHeartbeat) check(m *Machine) error {
	if err := checkName(h.Group); err != nil {
		return err
	}
	if max(len(h.Member), len(h.Instance), len(h.ClientID), len(h.Rack)) > maxMemberIDBytes {
		return ErrTooLarge
	}
	if h.Assignor != "" && !slices.Contains(m.opts.assignors(), h.Assignor) {
		return fmt.Errorf("%w: %s; there are %s", ErrUnsupportedAssignor, clip(h.Assignor), m.opts.Assignors)
	}
	if h.Regex == nil || *h.Regex == "" {
		return nil
	}
	if len(*h.Regex) > maxRegexBytes {
		return fmt.Errorf("%w: it has %d bytes, the limit is %d", ErrInvalidRegex, len(*h.Regex), maxRegexBytes)
	}
	_, err := h.See.Matching(*h.Regex)
	return err
}

// hear serves a member that joins or stays.
func (m *Machine) hear(g *group, h *ConsumerHeartbeat, heard *Heard) (*group, error) {
	g, err := m.consumers(g, h)
	if err != nil {
		return g, err
	}
	c := g.consumer
	mem, err := c.member(h)
	if err != nil {
		return g, err
	}
	had := mem.has
	c.assignmentInterval = h.AssignmentInterval
	changed := c.update(mem, h)
	c.view(mem, h.Viewer)
	c.refresh(h.See, changed)
	c.reconcile(mem, &h.Owned)
	m.timers.set(&mem.session, m.now.Add(h.Session))
	c.store()
	heard.Epoch, heard.Interval = mem.epoch, c.interval(mem, h.Interval)
	if heard.Assigned = h.full() || !slices.EqualFunc(had, mem.has, func(a, b holding) bool { return a.Queue == b.Queue }); heard.Assigned {
		heard.Queues = queuesHeld(mem.has)
	}
	return g, nil
}

// interval is how soon a member shall be back. One that waits for others to give partitions up comes back sooner, the fewer members there are, and so
// does one that comes before its new target can be made.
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

func queuesHeld(held []holding) []message.Queue {
	queues := make([]message.Queue, len(held))
	for i, h := range held {
		queues[i] = h.Queue
	}
	return queues
}

// consumers finds the group of a member that joins or stays, and makes it a consumer group if it is none yet.
func (m *Machine) consumers(g *group, h *ConsumerHeartbeat) (*group, error) {
	switch {
	case g != nil && g.consumer != nil && g.consumer.share == h.Share:
		return g, nil
	case h.Epoch > 0 && g == nil:
		return nil, fmt.Errorf("%w: %s", ErrUnknownGroup, clip(h.Group))
	case h.Epoch > 0, g != nil && g.state != Empty && (h.Share || g.consumer != nil):
		return g, fmt.Errorf("%w: group %s is %s", ErrUnknownGroup, clip(h.Group), g.kind())
	case g != nil && g.consumer != nil:
		g.consumer.close() // it has no members, and may go on in another way
	}
	g, err := m.group(h.Group)
	if err != nil {
		return nil, err
	}
	return g, g.upgrade(h)
}

// kind says of which protocol a group is.
func (g *group) kind() string {
	switch {
	case g.consumer == nil:
		return "of the classic protocol"
	case g.consumer.share:
		return "a share group"
	}
	return "a consumer group"
}

// member finds who sends a heartbeat, or takes it in.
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
		return nil, fmt.Errorf("%w: it is that of member %s", ErrUnreleasedInstance, clip(mem.id))
	case h.Epoch > 0 && !mem.isAt(h):
		return nil, fmt.Errorf("%w: it is %d, and the member says %d", ErrFencedEpoch, mem.epoch, h.Epoch)
	case h.grows(mem)+c.g.bytes > c.g.m.opts.MaxGroupBytes:
		return nil, ErrTooLarge
	case mem.id != h.Member:
		c.replace(mem, h.Member)
	}
	return mem, nil
}

// isAt says whether a member is where it says, or was there when an answer got lost.
func (mem *consumerMember) isAt(h *ConsumerHeartbeat) bool {
	if h.Epoch == mem.epoch {
		return true
	}
	return h.Epoch == mem.previous && h.Owned.Known && !slices.ContainsFunc(h.Owned.Queues, func(q message.Queue) bool {
		_, has := slices.BinarySearchFunc(mem.has, q, func(h holding, q message.Queue) int { return h.Compare(q) })
		return !has
	})
}

// admit takes a new member in, if there is room for it.
func (c *consumerGroup) admit(mem *consumerMember, size int) (*consumerMember, error) {
	most := c.g.m.opts.MaxConsumers
	if c.share {
		most = c.g.m.opts.Share.MaxMembers
	}
	if len(c.members) >= most {
		return nil, fmt.Errorf("%w: %d", ErrGroupFull, most)
	}
	if c.g.bytes+size > c.g.m.opts.MaxGroupBytes {
		return nil, ErrGroupFull
	}
	c.add(mem)
	c.g.note("member " + mem.id + " joins")
	return mem, nil
}

// replace gives the place of a static member to a process that was started anew. That one has none of the partitions yet, and will get them.
func (c *consumerGroup) replace(mem *consumerMember, id string) {
	c.g.note("static member " + mem.instance + " is taken over: " + mem.id + " becomes " + id)
	c.release(mem, mem.revoking)
	c.gone = append(c.gone, mem.id)
	delete(c.byID, mem.id)
	c.byID[id] = mem
	c.g.bytes += len(id) - len(mem.id)
	mem.id, mem.revoking = id, nil
	mem.epoch, mem.previous, mem.phase, mem.dirty = 0, 0, reconciled, true
}

// size is what a new member would count.
func (h *ConsumerHeartbeat) size() int {
	mem := &consumerMember{id: h.Member, instance: h.Instance, rack: h.Rack, clientID: h.ClientID, clientHost: h.ClientHost, topics: h.Topics}
	if h.Regex != nil {
		mem.regex = *h.Regex
	}
	return mem.size()
}

// grows is by how much a member will count more at most.
func (h *ConsumerHeartbeat) grows(mem *consumerMember) int {
	if !h.Subscribes && h.Regex == nil {
		return 0
	}
	return max(h.size()-mem.size(), 0)
}

// update takes what a member says of itself, and says whether it reads something else now.
func (c *consumerGroup) update(mem *consumerMember, h *ConsumerHeartbeat) (subscribes bool) {
	c.g.bytes -= mem.size()
	defer func() { c.g.bytes += mem.size() }()
	set(mem, &mem.clientID, h.ClientID)
	set(mem, &mem.clientHost, h.ClientHost)
	if mem.classic != nil {
		mem.classic, mem.dirty = nil, true
		c.g.m.timers.stop(&mem.late)
	}
	if h.Epoch == 0 { // nothing is as before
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
	return subscribes || mem.epoch == 0 && mem.target == nil // a new one counts even if it reads nothing
}

// subscribe takes the names of the topics that a member reads, and says whether they are others now.
func (mem *consumerMember) subscribe(topics []string) bool {
	slices.Sort(topics)
	topics = slices.Compact(topics)
	if slices.Equal(topics, mem.topics) {
		return false
	}
	mem.topics, mem.dirty = topics, true
	return true
}

// set changes a field of a member, and says whether it was another one.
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
		g.note("static member " + mem.id + " leaves for now")
		m.timers.stop(&mem.late)
		c.release(mem, mem.revoking)
		mem.revoking = nil
		mem.enter(leftForNow, reconciled)
		c.store()
		return nil
	}
	c.fence(mem, "member "+mem.id+" leaves")
	return nil
}

package sim

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/faults"
)

const (
	consumerSession  = 5 * time.Second
	consumerInterval = 300 * time.Millisecond
	// consumerRebalance is the time that a member may take to revoke partitions. It exceeds any outage, so that only
	// missed heartbeats end a session.
	consumerRebalance = time.Minute
	// consumerLease is how long after a heartbeat a member can be sure of its assignment. A replaced coordinator may
	// not know of its replacement yet.
	consumerLease = consumerSession - staleness
)

// ownership tracks which member owns which partition in a group of the consumer protocol (KIP-848), as seen by the
// members.
type ownership struct {
	c     *clients
	group string

	mu       sync.Mutex // guards the fields below
	claims   map[int32]claim
	quiet    bool // every partition had an owner after the faults ended
	deadline time.Time
}

// claim is a member's ownership of a partition, as seen by that member.
type claim struct {
	member string
	since  time.Time // when it received the assignment
	until  time.Time // when its certainty expires
}

func newOwnership(c *clients, group string) *ownership {
	return &ownership{c: c, group: group, claims: map[int32]claim{}}
}

// renew records a member's partitions after a heartbeat sent at the given time.
func (d *ownership) renew(member string, partitions []int32, sent time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w, now := d.c.w, time.Now()
	for _, p := range partitions {
		had := d.claims[p]
		if had.member != member {
			if had.until.After(now) && w.profile.clockError == 0 { // sessions depend on clocks
				w.violate("%s was assigned partition %d, which %s still owns", member, p, had.member)
			}
			had = claim{member: member, since: now}
		}
		had.until = sent.Add(consumerLease)
		d.claims[p] = had
	}
}

// release records that a member has stopped using partitions.
func (d *ownership) release(member string, partitions []int32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range partitions {
		if d.claims[p].member == member {
			delete(d.claims, p)
		}
	}
}

// committed checks a commit that a member started at the given time.
func (d *ownership) committed(member string, partition int32, began time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if has := d.claims[partition]; has.member != "" && has.member != member && has.since.Before(began) {
		d.c.w.violate("%s committed on partition %d, which was already assigned to %s", member, partition, has.member)
	}
}

// settled reports whether the group is done. After the faults, every partition must first get an owner.
func (d *ownership) settled() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	w, now := d.c.w, time.Now()
	if w.ctx.Err() != nil || d.quiet || !d.c.over() {
		return w.ctx.Err() != nil || d.quiet
	}
	if d.deadline.IsZero() {
		d.deadline = now.Add(w.profile.recoveryTimeout / 2)
	}
	for p := range w.profile.partitions {
		if d.claims[p].until.After(now) {
			continue
		}
		if now.After(d.deadline) {
			w.violate("no member of group %s owns partition %d after all faults ended", d.group, p)
		}
		return false
	}
	d.quiet = true
	return true
}

// consumerMember is a member of a group of the consumer protocol.
type consumerMember struct {
	*consumer
	ownership *ownership
	work      func(partition int32) // processes the records of a partition
	lives     int
	topicID   [16]byte
	owned     []int32
	synced    bool // the coordinator is up to date, so heartbeats omit optional fields
}

func newConsumerMember(c *clients, number int, d *ownership) *consumerMember {
	m := &consumerMember{consumer: newConsumer(c, number, d.group), ownership: d}
	m.membership, m.work = &membership{ownership: d}, m.visit
	m.rename()
	return m
}

// rename restarts the member with a new id.
func (m *consumerMember) rename() {
	m.lose()
	m.lives++
	m.membership.id = fmt.Sprintf("%s-%d", m.name, m.lives)
}

// lose drops all partitions and rejoins.
func (m *consumerMember) lose() {
	m.ownership.release(m.membership.id, m.owned)
	m.membership.generation = 0
	m.owned = nil
	m.synced = false
}

func (m *consumerMember) run() {
	defer m.kafka.close()
	m.begin()
	rng := m.kafka.rng
	for !m.ownership.settled() {
		if err := m.heartbeat(); err != nil {
			m.failed(err)
			m.kafka.pause()
			continue
		}
		if len(m.owned) > 0 && !m.c.over() {
			m.work(faults.Pick(rng, m.owned...))
		}
		if !m.c.over() {
			switch rng.IntN(40) {
			case 0:
				m.leave()
			case 1:
				m.rename() // it crashes and returns as a new member
			}
		}
		m.c.w.sleep(time.Duration(rng.Int64N(int64(consumerInterval))))
	}
	m.leave()
}

func (m *consumerMember) failed(err error) {
	m.synced = false
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch) {
		m.lose()
	}
}

func (m *consumerMember) leave() {
	m.ownership.release(m.membership.id, m.owned) // before another member can get them
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version = 1
	r.Group = m.group
	r.MemberID = m.membership.id
	r.MemberEpoch = -1
	_, _ = m.request(r) // otherwise the session times out
	m.rename()
}

// heartbeat reports the member's partitions, if the coordinator may not know them, and receives its assignment.
func (m *consumerMember) heartbeat() error {
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version = 1
	r.Group = m.group
	r.MemberID = m.membership.id
	r.MemberEpoch = m.membership.generation
	if !m.synced {
		r.RebalanceTimeoutMillis, r.SubscribedTopicNames = int32(consumerRebalance.Milliseconds()), []string{topic}
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		if len(m.owned) > 0 {
			r.Topics = append(r.Topics,
				kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: m.topicID, Partitions: m.owned})
		}
	}
	sent := time.Now()
	response, err := m.request(r)
	if err != nil {
		m.coordinator = ""
		return err
	}
	result := response.(*kmsg.ConsumerGroupHeartbeatResponse)
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
		m.coordinator = ""
		return err
	}
	m.membership.generation, m.synced = result.MemberEpoch, true
	if result.Assignment != nil {
		m.take(result.Assignment, sent)
	}
	m.ownership.renew(m.membership.id, m.owned, sent)
	return nil
}

// take switches to a new assignment. The member keeps using revoked partitions for a short time before it reports their
// release.
func (m *consumerMember) take(assignment *kmsg.ConsumerGroupHeartbeatResponseAssignment, sent time.Time) {
	var target []int32
	for _, t := range assignment.Topics {
		m.topicID = t.TopicID
		target = append(target, t.Partitions...)
	}
	lost := slices.DeleteFunc(slices.Clone(m.owned), func(p int32) bool { return slices.Contains(target, p) })
	if slices.Equal(target, m.owned) {
		return
	}
	m.ownership.renew(m.membership.id, target, sent)
	if len(lost) > 0 {
		m.c.w.sleep(time.Duration(m.kafka.rng.Int64N(int64(consumerInterval))))
		m.ownership.release(m.membership.id, lost)
	}
	m.owned, m.synced = target, false
}

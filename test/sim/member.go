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

// rebalances is the generation history shared by the members of a group. A single member could not detect that the
// generation went backwards.
type rebalances struct {
	mu     sync.Mutex
	newest int32 // guarded by mu; highest generation that any member has received
}

func (r *rebalances) known() int32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newest
}

func (r *rebalances) observe(generation int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest = max(r.newest, generation)
}

// membership is a member's id and generation in its group.
type membership struct {
	rebalances *rebalances // nil in a group of the consumer protocol
	ownership  *ownership  // nil in a group of the classic protocol
	id         string      // empty if the member has no id
	generation int32       // or epoch
}

// isStale reports whether the group has moved to a newer generation, which this member may not know yet.
func (s *membership) isStale() bool {
	return s != nil && s.rebalances != nil && s.rebalances.known() > s.generation
}

// member is one of several consumers that divide a topic's partitions. It joins and leaves, cleanly or by crashing.
type member struct {
	*consumer
	partitions []int32
}

const (
	sessionTimeout   = 1500 * time.Millisecond
	rebalanceTimeout = time.Second
)

func newMember(c *clients, number int, group *rebalances) *member {
	m := &member{consumer: newConsumer(c, number, "packing")}
	m.membership = &membership{rebalances: group}
	return m
}

func (m *member) run() {
	defer m.kafka.close()
	m.begin()
	for !m.c.over() {
		if err := m.join(); err != nil {
			m.handleError(err)
			m.kafka.pause()
			continue
		}
		for until := time.Now().Add(time.Duration(m.kafka.rng.Int64N(int64(5 * time.Second)))); !m.c.over() &&
			time.Now().Before(until); {
			if len(m.partitions) > 0 {
				m.visit(faults.Pick(m.kafka.rng, m.partitions...))
			}
			if err := m.heartbeat(); err != nil {
				m.handleError(err)
				break
			}
			m.c.w.sleep(time.Duration(m.kafka.rng.Int64N(int64(min(m.c.w.profile.think, sessionTimeout/4)))))
		}
		switch m.kafka.rng.IntN(4) {
		case 0:
			m.leave()
		case 1:
			m.membership.id = "" // it crashes and returns as a new member
			m.c.w.sleep(time.Duration(m.kafka.rng.Int64N(int64(2 * sessionTimeout))))
		}
	}
	m.leave()
}

// handleError resets the member id if the group no longer knows it.
func (m *member) handleError(err error) {
	if errors.Is(err, kerr.UnknownMemberID) {
		m.membership.id = ""
	}
}

// join joins the next generation.
func (m *member) join() error {
	known := m.membership.rebalances.known()
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version = 5
	r.Group = m.group
	r.MemberID = m.membership.id
	r.ProtocolType = "consumer"
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = int32(sessionTimeout.Milliseconds()),
		int32(rebalanceTimeout.Milliseconds())
	subscription := kmsg.NewConsumerMemberMetadata()
	subscription.Topics = []string{topic}
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "turns", Metadata: subscription.AppendTo(nil)}}
	response, err := m.request(r)
	if err != nil {
		return err
	}
	joined := response.(*kmsg.JoinGroupResponse)
	switch err := kerr.ErrorForCode(joined.ErrorCode); {
	case errors.Is(err, kerr.MemberIDRequired):
		m.membership.id = joined.MemberID
		return m.join()
	case err != nil:
		m.coordinator = ""
		return err
	}
	if joined.Generation < known {
		m.c.w.violate("%s joined generation %d of group %s after generation %d", m.name, joined.Generation, m.group,
			known)
	}
	m.membership.rebalances.observe(joined.Generation)
	m.membership.id, m.membership.generation = joined.MemberID, joined.Generation
	return m.sync(joined)
}

// sync receives this member's partitions, which the group leader assigns.
func (m *member) sync(joined *kmsg.JoinGroupResponse) error {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version = 3
	r.Group = m.group
	r.MemberID = m.membership.id
	r.Generation = m.membership.generation
	for i, to := range joined.Members {
		share := kmsg.NewConsumerMemberAssignment()
		share.UserData = []byte(assignmentLabel(to.MemberID, joined.Generation))
		of := kmsg.NewConsumerMemberAssignmentTopic()
		of.Topic = topic
		for p := int32(i); p < m.c.w.profile.partitions; p += int32(len(joined.Members)) {
			of.Partitions = append(of.Partitions, p)
		}
		share.Topics = append(share.Topics, of)
		r.GroupAssignment = append(r.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: to.MemberID, MemberAssignment: share.AppendTo(nil)})
	}
	response, err := m.request(r)
	if err != nil {
		return err
	}
	synced := response.(*kmsg.SyncGroupResponse)
	if err := kerr.ErrorForCode(synced.ErrorCode); err != nil {
		return err
	}
	share := kmsg.NewConsumerMemberAssignment()
	if err := share.ReadFrom(synced.MemberAssignment); err != nil {
		return err
	}
	if mine := assignmentLabel(m.membership.id, m.membership.generation); string(share.UserData) != mine {
		m.c.w.violate("%s received the assignment of %q instead of %q", m.name, share.UserData, mine)
	}
	m.partitions = slices.Clone(share.Topics[0].Partitions)
	return nil
}

// assignmentLabel identifies a member's assignment in a generation.
func assignmentLabel(member string, generation int32) string {
	return fmt.Sprintf("%s in generation %d", member, generation)
}

func (m *member) heartbeat() error {
	r := kmsg.NewPtrHeartbeatRequest()
	r.Version = 3
	r.Group = m.group
	r.MemberID = m.membership.id
	r.Generation = m.membership.generation
	response, err := m.request(r)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.(*kmsg.HeartbeatResponse).ErrorCode)
}

func (m *member) leave() {
	r := kmsg.NewPtrLeaveGroupRequest()
	r.Version = 1
	r.Group = m.group
	r.MemberID = m.membership.id
	_, _ = m.request(r) // otherwise the session times out
	m.membership.id = ""
}

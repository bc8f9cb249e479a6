package pairwise

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	sessionTimeout   = 45 * time.Second
	rebalanceTimeout = 5 * time.Minute
)

// kafkaMember is the part that the members of all Kafka groups have in common.
type kafkaMember struct {
	*process
	client      *kafkaClient
	coordinator *kafkaConn // nil if it is unknown
	memberID    string
	epoch       int32 // or generation; 0 before the member has joined
	assigned    []int32
	heartbeat   schedule
}

func newKafkaMember(p *process, oldVersions func() *kversion.Versions) kafkaMember {
	m := kafkaMember{process: p, client: newKafkaClient(p.cell, p.link, p.bootNode, p.topic(), p.user())}
	if p.old() {
		m.client.versions = oldVersions()
	}
	return m
}

func (m *kafkaMember) findCoordinator() error {
	if m.coordinator != nil {
		return nil
	}
	request := &kmsg.FindCoordinatorRequest{CoordinatorKey: m.group(), CoordinatorKeys: []string{m.group()}}
	response, err := request.RequestWith(m.bed.ctx, m.client.bootstrap)
	if err != nil {
		return err
	}
	code, host, port := response.ErrorCode, response.Host, response.Port
	for _, c := range response.Coordinators {
		code, host, port = c.ErrorCode, c.Host, c.Port
	}
	if code == 0 {
		m.coordinator = m.client.connTo(host, port)
	}
	return kerr.ErrorForCode(code)
}

// toCoordinator sends a request to the group's coordinator. codeOf returns the error code of the response.
func toCoordinator[R kmsg.Response](m *kafkaMember, request kmsg.Request, codeOf func(R) int16) (response R, _ error) {
	if err := m.findCoordinator(); err != nil {
		return response, err
	}
	generic, err := m.coordinator.Request(m.bed.ctx, request)
	if err == nil {
		response = generic.(R)
		err = kerr.ErrorForCode(codeOf(response))
	}
	if err == nil {
		return response, nil
	}
	if generic == nil || errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorNotAvailable) {
		m.coordinator, m.heartbeat = nil, schedule{}
	}
	return response, fmt.Errorf("%s: %w", kmsg.NameForKey(request.Key()), err)
}

// groupMember is a KafkaConsumer that subscribes: it commits every five seconds, and auto.offset.reset is latest.
type groupMember struct {
	kafkaMember
	// maintain and depart are the requests of the group protocol.
	maintain func() error
	depart   func()

	positions  map[int32]int64
	outOfRange map[int32]bool
	autoCommit schedule
	assignedID [16]byte // the topic id of a KIP-848 assignment
}

func newGroupMember(p *process, oldVersions func() *kversion.Versions) *groupMember {
	return &groupMember{
		kafkaMember: newKafkaMember(p, oldVersions), positions: map[int32]int64{}, outOfRange: map[int32]bool{},
	}
}

func (m *groupMember) poll() error {
	return m.inEitherOrder(m.consume, func() error {
		err := errors.Join(m.client.refreshMetadata(), m.maintain())
		if m.autoCommit.due(5 * time.Second) {
			err = errors.Join(err, m.commit())
		}
		return err
	})
}

func (m *groupMember) consume() error {
	positionErr := m.findPositions()
	outOfRange, err := m.client.fetch(m.positions, m.deliver)
	for _, partition := range outOfRange {
		m.outOfRange[partition] = true
	}
	return errors.Join(positionErr, err)
}

func (m *groupMember) findPositions() error {
	for _, partition := range m.assigned {
		if _, known := m.positions[partition]; known {
			continue
		}
		offset, err := int64(noOffset), error(nil)
		if !m.outOfRange[partition] {
			offset, err = m.committed(partition)
		}
		if err == nil && offset < 0 {
			offset, err = m.client.listOffset(partition, -1)
			m.logf("partition %d is reset to the end, %d", partition, offset)
		}
		if err != nil {
			return err
		}
		if m.outOfRange[partition] {
			m.ledger.resetToLatest()
		}
		m.positions[partition] = offset
		delete(m.outOfRange, partition)
	}
	return nil
}

func (m *groupMember) committed(partition int32) (offset int64, _ error) {
	group, partitions := kmsg.NewOffsetFetchRequestGroup(), []int32{partition}
	group.Group = m.group()
	group.Topics = []kmsg.OffsetFetchRequestGroupTopic{
		{Topic: m.topic(), TopicID: m.client.topicID, Partitions: partitions},
	}
	if m.assignedID != [16]byte{} {
		group.MemberID, group.MemberEpoch = &m.memberID, m.epoch
	}
	request := &kmsg.OffsetFetchRequest{
		Group: m.group(), Topics: []kmsg.OffsetFetchRequestTopic{{Topic: m.topic(), Partitions: partitions}},
		Groups: []kmsg.OffsetFetchRequestGroup{group}, RequireStable: true,
	}
	_, err := toCoordinator(&m.kafkaMember, request, func(r *kmsg.OffsetFetchResponse) int16 {
		switch {
		case r.ErrorCode != 0:
			return r.ErrorCode
		case len(r.Groups) == 0:
			offset = r.Topics[0].Partitions[0].Offset
			return r.Topics[0].Partitions[0].ErrorCode
		case r.Groups[0].ErrorCode != 0:
			return r.Groups[0].ErrorCode
		}
		offset = r.Groups[0].Topics[0].Partitions[0].Offset
		return r.Groups[0].Topics[0].Partitions[0].ErrorCode
	})
	return offset, m.client.invalidate(err)
}

func (m *groupMember) commit() error {
	if len(m.positions) == 0 {
		return nil
	}
	topic := kmsg.OffsetCommitRequestTopic{Topic: m.topic(), TopicID: m.client.topicID}
	for partition, offset := range m.positions {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset = partition, offset
		topic.Partitions = append(topic.Partitions, p)
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.MemberID, request.Generation = m.group(), m.memberID, m.epoch
	request.Topics = append(request.Topics, topic)
	_, err := toCoordinator(&m.kafkaMember, request, func(r *kmsg.OffsetCommitResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
	return err
}

// dropAssignment forgets the partitions and the positions in them.
func (m *groupMember) dropAssignment() {
	m.assigned = nil
	clear(m.positions)
	clear(m.outOfRange)
	m.ledger.rejoin()
}

func (m *groupMember) leave() {
	_ = m.commit() // the client logs a failure, and leaves
	m.depart()
}

// startClassic starts a member of the classic protocol with eager rebalancing. The old version is Kafka 2.1.
func startClassic(p *process) member {
	m := newGroupMember(p, kversion.V2_1_0)
	m.maintain = m.maintainClassic
	m.depart = func() {
		request := &kmsg.LeaveGroupRequest{
			Group: m.group(), MemberID: m.memberID, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.memberID}},
		}
		// The process ends in any case.
		_, _ = toCoordinator(&m.kafkaMember, request, func(r *kmsg.LeaveGroupResponse) int16 { return r.ErrorCode })
	}
	return m
}

func (m *groupMember) maintainClassic() error {
	if len(m.client.leaders) == 0 {
		return nil
	}
	if len(m.assigned) != len(m.client.leaders) { // the leader of a group watches the number of partitions
		return m.join()
	}
	if !m.heartbeat.due(3 * time.Second) {
		return nil
	}
	request := &kmsg.HeartbeatRequest{Group: m.group(), Generation: m.epoch, MemberID: m.memberID}
	_, err := toCoordinator(&m.kafkaMember, request, func(r *kmsg.HeartbeatResponse) int16 { return r.ErrorCode })
	switch {
	case errors.Is(err, kerr.RebalanceInProgress):
		return m.join()
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.IllegalGeneration):
		m.memberID = ""
		m.dropAssignment()
	}
	return err
}

// join rebalances the group. Its earlier members are dead, so this one becomes the leader and takes all partitions.
func (m *groupMember) join() error {
	_ = m.commit() // the client logs a failure, and joins
	m.dropAssignment()
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.topic()}}
	join := &kmsg.JoinGroupRequest{
		Group: m.group(), MemberID: m.memberID, ProtocolType: "consumer",
		SessionTimeoutMillis:   int32(sessionTimeout.Milliseconds()),
		RebalanceTimeoutMillis: int32(rebalanceTimeout.Milliseconds()),
		Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
	joined, err := toCoordinator(&m.kafkaMember, join, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	switch {
	case errors.Is(err, kerr.MemberIDRequired):
		m.memberID = joined.MemberID
		return m.join()
	case errors.Is(err, kerr.UnknownMemberID):
		m.memberID = ""
	}
	if err != nil {
		return err
	}
	m.memberID, m.epoch = joined.MemberID, joined.Generation
	all := slices.Sorted(maps.Keys(m.client.leaders))
	assignment := kmsg.ConsumerMemberAssignment{
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.topic(), Partitions: all}},
	}
	sync := &kmsg.SyncGroupRequest{
		Group: m.group(), Generation: m.epoch, MemberID: m.memberID,
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: m.memberID, MemberAssignment: assignment.AppendTo(nil)},
		},
	}
	_, err = toCoordinator(&m.kafkaMember, sync, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	if err == nil {
		m.assigned = all
	}
	return err
}

// startKIP848 starts a member of the consumer protocol. The old version is Kafka 3.7, with heartbeats of version 0.
func startKIP848(p *process) member {
	m := newGroupMember(p, kversion.V3_7_0)
	if !p.old() {
		m.memberID = "member-" + p.clientID
	}
	m.maintain = m.maintainKIP848
	m.depart = func() {
		m.epoch = -1
		_, _ = m.sendHeartbeat() // the process ends in any case
	}
	return m
}

func (m *groupMember) sendHeartbeat() (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	request := &kmsg.ConsumerGroupHeartbeatRequest{
		Group: m.group(), MemberID: m.memberID, MemberEpoch: m.epoch, SubscribedTopicNames: []string{m.topic()},
		RebalanceTimeoutMillis: int32(rebalanceTimeout.Milliseconds()),
		Topics:                 []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if len(m.assigned) > 0 {
		request.Topics = append(request.Topics,
			kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: m.assignedID, Partitions: m.assigned})
	}
	return toCoordinator(&m.kafkaMember, request,
		func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
}

func (m *groupMember) maintainKIP848() error {
	if !m.heartbeat.due(5 * time.Second) {
		return nil
	}
	response, err := m.sendHeartbeat()
	if errors.Is(err, kerr.FencedMemberEpoch) || errors.Is(err, kerr.UnknownMemberID) {
		m.epoch, m.heartbeat = 0, schedule{}
		m.dropAssignment()
	}
	if err != nil {
		return err
	}
	m.epoch = response.MemberEpoch
	if response.MemberID != nil {
		m.memberID = *response.MemberID
	}
	if response.Assignment == nil {
		return nil
	}
	var assigned kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic
	for _, topic := range response.Assignment.Topics {
		assigned = topic
	}
	if assigned.TopicID == m.assignedID && slices.Equal(assigned.Partitions, m.assigned) {
		return nil
	}
	_ = m.commit() // the client logs a failure, and revokes the partitions
	maps.DeleteFunc(m.positions, func(partition int32, _ int64) bool {
		return assigned.TopicID != m.assignedID || !slices.Contains(assigned.Partitions, partition)
	})
	m.assignedID, m.assigned = assigned.TopicID, assigned.Partitions
	m.heartbeat, m.client.metadata = schedule{}, schedule{}
	return m.client.refreshMetadata()
}

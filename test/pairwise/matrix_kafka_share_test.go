package pairwise

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// shareMember is a KafkaShareConsumer that accepts records synchronously. The old version is Kafka 4.1.
type shareMember struct {
	kafkaMember
	sessions map[int32]*shareSession // by node
}

type shareSession struct {
	epoch      int32
	topicID    [16]byte
	partitions []int32
}

func startShare(p *process) member {
	m := &shareMember{kafkaMember: newKafkaMember(p, kversion.V4_1_0), sessions: map[int32]*shareSession{}}
	m.memberID = fmt.Sprintf("%021dA", p.random.Uint64()) // a UUID in base64
	return m
}

func (m *shareMember) poll() error {
	return m.inEitherOrder(m.consume, func() error { return errors.Join(m.maintain(), m.client.refreshMetadata()) })
}

func (m *shareMember) sendHeartbeat() (*kmsg.ShareGroupHeartbeatResponse, error) {
	request := &kmsg.ShareGroupHeartbeatRequest{
		GroupID: m.group(), MemberID: m.memberID, MemberEpoch: m.epoch, SubscribedTopicNames: []string{m.topic()},
	}
	return toCoordinator(&m.kafkaMember, request,
		func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode })
}

func (m *shareMember) maintain() error {
	if !m.heartbeat.due(5 * time.Second) {
		return nil
	}
	response, err := m.sendHeartbeat()
	if errors.Is(err, kerr.FencedMemberEpoch) || errors.Is(err, kerr.UnknownMemberID) {
		m.epoch, m.assigned, m.heartbeat = 0, nil, schedule{}
	}
	if err != nil {
		return err
	}
	m.epoch = response.MemberEpoch
	if response.Assignment != nil {
		m.assigned, m.client.metadata = nil, schedule{}
		for _, topic := range response.Assignment.TopicPartitions {
			m.assigned = slices.Sorted(slices.Values(topic.Partitions))
		}
	}
	return nil
}

func (m *shareMember) consume() error {
	leaders, led := m.client.byLeader(m.assigned)
	for _, leader := range leaders {
		if m.sessions[leader] == nil {
			m.sessions[leader] = &shareSession{}
		}
	}
	responses := concurrently(leaders, func(leader int32) (*kmsg.ShareFetchResponse, error) {
		return m.fetch(leader, led[leader])
	})
	var errs []error
	var all []*kgo.Record
	acquired := make([][]kmsg.ShareAcknowledgeRequestTopicPartition, len(leaders))
	for i, r := range responses {
		if r.err != nil {
			errs = append(errs, m.client.invalidate(r.err))
			continue
		}
		for _, topic := range r.value.Topics {
			for j := range topic.Partitions {
				records, accepted, err := acquiredRecords(&topic.Partitions[j])
				errs = append(errs, m.client.invalidate(err))
				all = append(all, records...)
				if len(accepted.AcknowledgementBatches) > 0 {
					acquired[i] = append(acquired[i], accepted)
				}
			}
		}
	}
	if err := m.deliver(valuesOf(all)); err != nil {
		return err
	}
	for i, partitions := range acquired {
		if len(partitions) > 0 {
			errs = append(errs, m.acknowledge(leaders[i], partitions))
		}
	}
	return errors.Join(errs...)
}

func (m *shareMember) fetch(leader int32, partitions []int32) (*kmsg.ShareFetchResponse, error) {
	session := m.sessions[leader]
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = new(m.group()), &m.memberID, session.epoch
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(m.longPoll().Milliseconds()), 1, 50<<20
	request.MaxRecords, request.BatchSize = 500, 500
	topic := kmsg.ShareFetchRequestTopic{TopicID: m.client.topicID}
	for _, number := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: number})
	}
	request.Topics = append(request.Topics, topic)
	forgotten := slices.DeleteFunc(session.partitions, func(number int32) bool {
		return session.topicID == topic.TopicID && slices.Contains(partitions, number)
	})
	if len(forgotten) > 0 && session.epoch > 0 {
		request.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{
			{TopicID: session.topicID, Partitions: forgotten},
		}
	}
	session.topicID, session.partitions = topic.TopicID, slices.Clone(partitions)
	response, err := request.RequestWith(m.bed.ctx, m.client.brokers[leader])
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	return response, session.advance(err)
}

// advance counts a request of the session, or starts a new session after an error. It returns the error.
func (s *shareSession) advance(err error) error {
	s.epoch++
	if err != nil {
		s.epoch = 0
	}
	return err
}

// acquiredRecords returns the records that the member has acquired, and the acknowledgement that accepts them.
func acquiredRecords(
	p *kmsg.ShareFetchResponseTopicPartition,
) (acquired []*kgo.Record, accepted kmsg.ShareAcknowledgeRequestTopicPartition, _ error) {
	fetched := &kmsg.FetchResponseTopicPartition{ErrorCode: p.ErrorCode, RecordBatches: p.Records}
	records, _, err := decodeRecords(fetched, 0)
	accepted.Partition = p.Partition
	for _, span := range p.AcquiredRecords {
		for _, r := range records {
			if span.FirstOffset <= r.Offset && r.Offset <= span.LastOffset {
				acquired = append(acquired, r)
			}
		}
		accepted.AcknowledgementBatches = append(accepted.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: span.FirstOffset, LastOffset: span.LastOffset,
				AcknowledgeTypes: []int8{int8(kgo.AckAccept)},
			})
	}
	return acquired, accepted, err
}

func (m *shareMember) acknowledge(leader int32, partitions []kmsg.ShareAcknowledgeRequestTopicPartition) error {
	session := m.sessions[leader]
	request := &kmsg.ShareAcknowledgeRequest{
		GroupID: new(m.group()), MemberID: &m.memberID, ShareSessionEpoch: session.epoch,
	}
	if len(partitions) > 0 {
		request.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: session.topicID, Partitions: partitions}}
	}
	response, err := request.RequestWith(m.bed.ctx, m.client.brokers[leader])
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	return session.advance(err)
}

// leave closes the sessions without acknowledging anything, and leaves the group. The process ends in any case.
func (m *shareMember) leave() {
	for leader, session := range m.sessions {
		session.epoch = -1
		_ = m.acknowledge(leader, nil)
	}
	m.epoch = -1
	_, _ = m.sendHeartbeat()
}

package conformance

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareSession is a share group member whose requests the scenario sends explicitly. Its topic has one partition.
type shareSession struct {
	*stage
	client        *kgo.Client
	leader        *kgo.Broker
	group, member string
	topic         [16]byte
	epoch         int32
}

// shareSession joins a group.
func (s *stage) shareSession(group, topic string) *shareSession {
	topics, err := s.admin().ListTopics(s.ctx, topic)
	s.check(err, "look for %s", topic)
	id := make([]byte, 16)
	_, _ = rand.Read(id) // never fails
	m := &shareSession{
		stage: s, client: s.franz(), group: group, member: base64.RawURLEncoding.EncodeToString(id),
		topic: topics[topic].ID,
	}
	m.leader = m.client.Broker(int(topics[topic].Partitions[0].Leader))
	beat := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: m.member, SubscribedTopicNames: []string{topic}}
	s.eventually("the member has an assignment", true, func() (any, error) {
		resp, err := beat.RequestWith(s.ctx, m.client)
		if err != nil {
			return nil, err
		}
		beat.MemberEpoch = resp.MemberEpoch
		return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0, kerr.ErrorForCode(resp.ErrorCode)
	})
	return m
}

// request sends the session's next ShareFetch and returns the partition's response.
func (m *shareSession) request(
	records int32, acks ...kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch,
) (p kmsg.ShareFetchResponseTopicPartition) {
	req := &kmsg.ShareFetchRequest{
		GroupID: &m.group, MemberID: &m.member, ShareSessionEpoch: m.epoch, MaxWaitMillis: 500, MinBytes: 1,
		MaxBytes: 1 << 20, MaxRecords: records, BatchSize: records,
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: m.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}}},
		},
	}
	m.epoch++
	resp, err := req.RequestWith(m.ctx, m.leader)
	m.check(err, "fetch")
	m.check(kerr.ErrorForCode(resp.ErrorCode), "fetch")
	if len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0 {
		p = resp.Topics[0].Partitions[0]
	}
	return p
}

// fetch waits for records and describes the first acquired range.
func (m *shareSession) fetch() string {
	for {
		if got := m.request(100).AcquiredRecords; len(got) > 0 {
			return fmt.Sprintf("%d-%d, delivery %d", got[0].FirstOffset, got[0].LastOffset, got[0].DeliveryCount)
		}
	}
}

// acknowledge acknowledges an offset without fetching.
func (m *shareSession) acknowledge(offset int64, how kgo.AckStatus) {
	p := m.request(0, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
		FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{int8(how)},
	})
	m.check(kerr.ErrorForCode(p.AcknowledgeErrorCode), "%v", how)
}

package differential

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

func edgeScenarios() []scenario {
	return []scenario{
		{"a share coordinator", [2]int16{4, 6}, shareCoordinator},
		{"a regex subscription", [2]int16{1, 1}, regexSubscription},
		{"wrong record offset deltas", [2]int16{3, 13}, wrongRecordDeltas},
	}
}

func shareCoordinator(s *scenarioRun) {
	id := s.broker.topics[orders]
	find := func(group string) *kmsg.FindCoordinatorRequest {
		key := group + ":" + base64.RawURLEncoding.EncodeToString(id[:]) + ":0"
		return &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{key}}
	}
	s.until("there is no share coordinator", func() bool { // Apache Kafka first creates its state topic
		resp, _ := s.arrange(find("g")).(*kmsg.FindCoordinatorResponse)
		return resp != nil && resp.Coordinators[0].ErrorCode == 0
	})
	id = [16]byte{1} // the response repeats the key, so it must be the same for both brokers
	s.request("an unknown topic", find("g"))
	s.request("a group with a colon", find("g:h"))
	s.request("a blank group", find(" "))
}

// regexSubscription checks that a full heartbeat returns the unchanged assignment (KIP-848).
func regexSubscription(s *scenarioRun) {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group = "d-regex"
	req.MemberID = "member"
	req.RebalanceTimeoutMillis = 30000
	req.SubscribedTopicRegex, req.Topics = new(s.topic("regex", 1)), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	s.until("the member has no assignment", func() bool {
		resp, _ := s.arrange(req).(*kmsg.ConsumerGroupHeartbeatResponse)
		if resp == nil || resp.ErrorCode != 0 {
			return false
		}
		req.MemberEpoch = resp.MemberEpoch
		if resp.Assignment != nil {
			for _, t := range resp.Assignment.Topics {
				req.Topics = append(req.Topics,
					kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
			}
		}
		return len(req.Topics) > 0
	})
	s.request("a full heartbeat", req)
	req.MemberEpoch = -1
	s.arrange(req)
}

func wrongRecordDeltas(s *scenarioRun) {
	topic := s.topic("deltas", 1)
	b := message.Build([]message.Record{{Timestamp: 1000}, {Timestamp: 1000}}, message.BuildOptions{})
	b[message.BatchHeaderBytes+3] = 2 // the first record's offset delta is 1
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	s.request("uncompressed", produceTo(s.broker, topic, 0, b))
	compressed, err := b.Recompress(message.CodecGzip, 0, message.Limits{})
	if err != nil {
		s.err = err
	}
	s.request("compressed", produceTo(s.broker, topic, 0, compressed))
	s.request("a valid batch after them", produceTo(s.broker, topic, 0, sampleBatch(1)))
}

package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Acknowledgement types of KIP-932.
const (
	shareAccept  = 1
	shareRelease = 2
	shareReject  = 3
	shareRenew   = 4
)

// sharer fetches tasks as a member of a share group, and uses every acknowledgement type, or none. Each fetch opens a
// share session.
type sharer struct {
	*kafka
	tasks *tasks

	// The session.
	address   string
	partition int32
	epoch     int32
}

// acquired is a delivery with its offset.
type acquired struct {
	*delivery
	offset int64
}

func newSharer(t *tasks, number int) *sharer {
	return &sharer{kafka: t.kafka(fmt.Sprint("sharer-", number), number), tasks: t}
}

func (s *sharer) run() {
	defer s.close()
	for !s.tasks.drained.Load() && s.pause() {
		for _, r := range s.acquire(s.rng.Int32N(s.w.profile.partitions), 1+s.rng.IntN(8), 100*time.Millisecond) {
			if s.consume(r) != nil {
				break // the session may be gone
			}
		}
	}
}

func (s *sharer) consume(r acquired) error {
	switch n := s.rng.IntN(20); {
	case n < 1:
		s.tasks.update(func() { r.task.rejectSent = true })
		return s.acknowledge(r, shareReject)
	case n < 3:
		return s.acknowledge(r, shareRelease)
	case n < 5:
		return s.acknowledge(r, shareRenew)
	case n < 18 && !r.task.isPoison():
		return s.accept(r)
	}
	return nil
}

// acquire returns nil on failure.
func (s *sharer) acquire(partition int32, count int, wait time.Duration) (got []acquired) {
	address, err := s.findLeader(partition)
	if err != nil {
		return nil
	}
	s.address = address
	s.partition = partition
	s.epoch = 0
	request := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new(taskGroup), MemberID: &s.name, MaxWaitMillis: int32(wait.Milliseconds()), MinBytes: 1,
		MaxBytes:   1 << 16,
		MaxRecords: int32(count), ShareAcquireMode: int8(s.rng.IntN(2)),
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: s.tasks.id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: partition}}},
		},
	}
	requested := time.Now()
	if s.with(address, func(ctx context.Context, c *kafkaConn) error {
		response, err := c.Exchange(ctx, request)
		if err == nil {
			got, err = s.unpack(response.(*kmsg.ShareFetchResponse), requested)
		}
		if err != nil {
			s.tasks.update(func() { s.tasks.lost++ })
		}
		return err
	}) != nil {
		delete(s.leaders, partition)
	}
	return got
}

func (s *sharer) unpack(response *kmsg.ShareFetchResponse, requested time.Time) (got []acquired, err error) {
	if len(response.Topics) == 0 {
		return nil, kerr.ErrorForCode(response.ErrorCode)
	}
	p := &response.Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		return nil, kerr.ErrorForCode(p.ErrorCode)
	}
	records, err := readBatches(p.Records, 0)
	for _, run := range p.AcquiredRecords {
		for at := run.FirstOffset; at <= run.LastOffset; at++ {
			i := slices.IndexFunc(records, func(r record) bool { return r.offset == at })
			if i < 0 {
				s.w.violate("leases: offset %d was acquired but is missing from the response: %v", at, err)
				return nil, err
			}
			got = append(got, acquired{
				s.tasks.delivered(records[i].value, &delivery{attempt: int(run.DeliveryCount), requested: requested}),
				at,
			})
		}
	}
	return got, err
}

func (s *sharer) accept(r acquired) error {
	return s.tasks.accept(r.delivery, func() error { return s.acknowledge(r, shareAccept) })
}

func (s *sharer) acknowledge(r acquired, kind int8) error {
	s.epoch++
	response, err := s.request(s.address, &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: new(taskGroup), MemberID: &s.name, ShareSessionEpoch: s.epoch,
		IsRenewAck: kind == shareRenew,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.tasks.id,
			Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
				Partition: s.partition,
				AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
					{FirstOffset: r.offset, LastOffset: r.offset, AcknowledgeTypes: []int8{kind}},
				},
			}}}},
	})
	if err != nil {
		return err
	}
	result := response.(*kmsg.ShareAcknowledgeResponse)
	if result.ErrorCode != 0 {
		return kerr.ErrorForCode(result.ErrorCode)
	}
	return kerr.ErrorForCode(result.Topics[0].Partitions[0].ErrorCode)
}

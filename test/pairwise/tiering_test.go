package pairwise

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/protocol/remoting/client"
)

const (
	bucketLatency = 30 * time.Millisecond
	wideTopic     = "wide"
)

// tiered reports whether the topic under test uses tiered storage. A compacted topic cannot.
func (s *scenario) tiered() bool { return s.has(tiering) && !s.has(compaction) }

func (s *scenario) bucketDoes(b objectstore.Behavior) {
	s.bucket.Inject(func(string, string) objectstore.Behavior { return b })
}

// listOffset returns the offset of a special timestamp in partition 0.
func (s *scenario) listOffset(topic string, timestamp int64) int64 {
	r := kmsg.NewPtrListOffsetsRequest()
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestamp
	r.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	response, err := r.RequestWith(s.ctx, s.kafka)
	s.ok(err)
	s.ok(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	return response.Topics[0].Partitions[0].Offset
}

func (s *scenario) produceTo(partition int32) {
	producer := s.newKafkaClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	record := &kgo.Record{Topic: wideTopic, Partition: partition, Value: []byte("v")}
	s.ok(producer.ProduceSync(s.ctx, record).FirstErr())
}

// widen creates a topic, enables tiering on it, and waits until the one record of each partition is evicted.
func (s *scenario) widen(partitions int32) {
	_, err := s.admin.CreateTopic(s.ctx, partitions, -1, nil, wideTopic)
	s.ok(err)
	for p := range partitions {
		s.produceTo(p)
	}
	s.alter(kmsg.ConfigResourceTypeTopic, wideTopic,
		map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1000")})
	bubble.Sleep(3 * time.Second)
}

// fetchWide sends one fetch, with an offset per partition, to the leader of partition 0. It returns the partitions that
// have records, and the first error.
func (s *scenario) fetchWide(wait time.Duration, offsets ...int64) (with []int32, failed error) {
	topics, err := s.admin.ListTopics(s.ctx, wideTopic)
	s.ok(err)
	r, t := kmsg.NewPtrFetchRequest(), topics[wideTopic]
	r.MaxWaitMillis, r.MinBytes = int32(wait.Milliseconds()), 1
	r.Topics = []kmsg.FetchRequestTopic{{Topic: wideTopic, TopicID: t.ID}}
	for i, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), offset, 1<<20
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, p)
	}
	response, err := s.kafka.Broker(int(t.Partitions[0].Leader)).Request(s.ctx, r)
	s.ok(err)
	for _, p := range response.(*kmsg.FetchResponse).Topics[0].Partitions {
		if len(p.RecordBatches) > 0 {
			with = append(with, p.Partition)
		} else if failed == nil {
			failed = kerr.ErrorForCode(p.ErrorCode)
		}
	}
	return with, failed
}

// singleNode is scripted for tests that need all partitions on one node.
func singleNode(t *testing.T, test func(*scenario)) {
	defer func(n int) { *nodes = n }(*nodes)
	*nodes = 1
	scripted(t, test, tiering)
}

// apache/kafka#19336.
func TestRemotePartitionsAreReadInParallel(t *testing.T) {
	singleNode(t, func(s *scenario) {
		s.widen(20)
		began, offsets := time.Now(), make([]int64, 20)
		for slices.Contains(offsets, 0) {
			with, err := s.fetchWide(0, offsets...)
			s.ok(err)
			if len(with) == 0 {
				s.t.Fatal("a fetch of remote records returned nothing")
			}
			for _, p := range with {
				offsets[p] = 1
			}
		}
		if took := time.Since(began); took > 3*bucketLatency {
			s.t.Errorf("reading 20 partitions took %s", took)
		}
	})
}

func TestHungBucketDelaysNoLocalRead(t *testing.T) {
	singleNode(t, func(s *scenario) {
		s.widen(2)
		s.bucketDoes(objectstore.Behavior{Hang: true})
		began := time.Now()
		s.produceTo(1)
		if with, err := s.fetchWide(time.Minute, 0, 1); !slices.Equal(with, []int32{1}) || err != nil {
			s.t.Errorf("a fetch of a remote and a local partition returned %v, %v", with, err)
		}
		queues, remote := s.queuesOf(wideTopic), make(chan error)
		go func() {
			_, err := s.remoting.Pull(s.ctx, queues[0], client.PullOptions{Max: 1})
			remote <- err
		}()
		bubble.Sleep(time.Millisecond)
		s.send(queues[1], "producers", "v", nil) // on the connection of the waiting pull
		if got := s.pullAt(queues[1], 2); len(got) != 1 || s.listOffset(wideTopic, -2) != 0 ||
			time.Since(began) > 200*time.Millisecond {
			s.t.Errorf("pulled %d local messages after %s", len(got), time.Since(began))
		}
		if _, err := s.fetchWide(20*time.Second, 0); err != kerr.KafkaStorageError {
			s.t.Errorf("a fetch after the deadline: %v", err)
		}
		if err := <-remote; err == nil || !strings.Contains(err.Error(), "timed out") {
			s.t.Errorf("a pull after the deadline: %v", err)
		}
	})
}

func TestMissingObjectResetsNoOffset(t *testing.T) {
	singleNode(t, func(s *scenario) {
		s.widen(1)
		for name := range s.bucket.Objects() {
			if strings.HasPrefix(name, "data/") {
				s.bucket.Lose(name)
			}
		}
		if _, err := s.fetchWide(time.Second, 0); err != kerr.KafkaStorageError {
			s.t.Errorf("fetch: %v", err)
		}
		_, err := s.remoting.Pull(s.ctx, s.queuesOf(wideTopic)[0], client.PullOptions{Max: 1})
		if err == nil || !strings.Contains(err.Error(), "object not found") {
			s.t.Errorf("pull: %v", err)
		}
	})
}

func TestTierConfigsAndOffsets(t *testing.T) {
	singleNode(t, func(s *scenario) {
		want := func(topic string, offsets ...int64) {
			s.t.Helper()
			var got []int64
			for _, timestamp := range []int64{-2, -4, -5, -6} {
				got = append(got, s.listOffset(topic, timestamp))
			}
			if !slices.Equal(got, offsets) {
				s.t.Errorf("earliest, earliest local, latest tiered, earliest pending: %v, want %v", got, offsets)
			}
		}
		alter := func(configs, rejection string) {
			s.t.Helper()
			var changes []kadm.AlterConfig
			for config := range strings.FieldsSeq(configs) {
				name, value, _ := strings.Cut(config, "=")
				changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
			}
			got, err := s.admin.AlterTopicConfigs(s.ctx, changes, wideTopic)
			s.ok(err)
			if (got[0].Err == nil) != (rejection == "") || !strings.Contains(got[0].ErrMessage, rejection) {
				s.t.Errorf("%s: %v %s, want %q", configs, got[0].Err, got[0].ErrMessage, rejection)
			}
			bubble.Sleep(3 * time.Second)
		}
		want(copiesTopic, 0, 0, -1, -1)
		want(s.kafkaName, 0, 0, -1, 0)
		s.widen(1)
		want(wideTopic, 0, 1, 0, 1)
		alter("cleanup.policy=compact", "compacted topics stay on local disks")
		alter("retention.ms=500", "cannot exceed retention.ms")
		alter("remote.storage.enable=false", "remote.log.delete.on.disable=true")
		alter("remote.log.copy.disable=true", "must be -2 or equal to retention.ms")
		alter("remote.log.copy.disable=true local.retention.ms=-2", "")
		s.produceTo(0)
		bubble.Sleep(15 * time.Minute)
		s.dialRemoting() // the idle connection was closed
		want(wideTopic, 0, 1, 0, 1)
		if len(s.pullAt(s.queuesOf(wideTopic)[0], 0)) != 1 {
			s.t.Error("remote data is unreadable while copying is disabled")
		}
		alter("remote.storage.enable=false remote.log.delete.on.disable=true", "")
		want(wideTopic, 1, 1, -1, -1)
		bubble.Sleep(21 * time.Minute)
		for name := range s.bucket.Objects() {
			if strings.HasPrefix(name, "data/") {
				s.t.Errorf("object %s is left", name)
			}
		}
	})
}

package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

// A raw workload produces and fetches whole Kafka batches without per-record work. A client library spends more CPU per
// record than a broker, so on the broker's machine it would hide the throughput available to remote clients. A raw
// workload never retries a batch.

// A partitionSet holds partitions of one topic that have the same leader and fit into one request.
type partitionSet struct {
	topic      string
	id         kadm.TopicID
	leader     int32
	partitions []int32
}

// partitionSets splits the topics' partitions into sets of at most limit partitions.
func (b *kafkaBroker) partitionSets(ctx context.Context, topics []string, limit int) ([]partitionSet, error) {
	found, err := b.admin.ListTopics(ctx, topics...)
	if err = cmp.Or(err, found.Error()); err != nil {
		return nil, fmt.Errorf("topic %s: %w", b.options.Topic, err)
	}
	var all []partitionSet
	for _, t := range found.Sorted() {
		led := map[int32][]int32{}
		for _, p := range t.Partitions.Sorted() {
			if p.Leader < 0 {
				return nil, fmt.Errorf("topic %s partition %d: %w", t.Topic, p.Partition, kerr.LeaderNotAvailable)
			}
			led[p.Leader] = append(led[p.Leader], p.Partition)
		}
		for _, leader := range slices.Sorted(maps.Keys(led)) {
			for partitions := range slices.Chunk(led[leader], limit) {
				all = append(all, partitionSet{t.Topic, t.ID, leader, partitions})
			}
		}
	}
	return all, nil
}

// rawRequests is the number of in-flight requests per raw client, the limit of an idempotent producer.
const rawRequests = 5

// recordOverhead is the maximum encoding overhead of a record without key and headers.
const recordOverhead = 16

// rawProducer keeps one request in flight. It has its own producer id, so the order of requests on the connection does
// not matter.
type rawProducer struct {
	client   *kgo.Client
	producer message.Producer
	sets     []partitionSet
	records  []message.Record // the records of every batch
	progress *Progress
}

// writeRaw is the raw equivalent of write. After a leader change, which is common in a new cluster, it refreshes the
// leaders and continues with new producers.
func (b *kafkaBroker) writeRaw(ctx context.Context, p *Progress) (took time.Duration, err error) {
	for giveUp := time.Now().Add(stallTimeout); ; time.Sleep(busyWait) {
		before := p.Records.Load()
		elapsed, err := b.writeToLeaders(ctx, p, b.options.Time-took)
		took += elapsed
		if p.Records.Load() > before {
			giveUp = time.Now().Add(stallTimeout)
		}
		nothingWritten := took >= b.options.Time && p.Records.Load() == 0
		if !leaderChanged(err) || time.Now().After(giveUp) || nothingWritten {
			return took, err
		}
		if took >= b.options.Time {
			return took, nil
		}
		p.stall.note(err.Error())
	}
}

func leaderChanged(err error) bool {
	return errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.LeaderNotAvailable)
}

// writeToLeaders produces to the current leaders for the given duration.
func (b *kafkaBroker) writeToLeaders(ctx context.Context, p *Progress, lasting time.Duration) (time.Duration, error) {
	o := b.options
	batch := cmp.Or(o.Batch, kafkaBatch)
	shares, err := b.partitionSets(ctx, o.topics(),
		max(min(cmp.Or(o.Request, kafkaRequest), inFlightBytes/rawRequests)/batch, 1))
	if err != nil {
		return 0, err
	}
	value := filler(o.Size)
	count := max((batch-message.BatchHeaderBytes)/(len(value)+recordOverhead), 1)
	var producers []*rawProducer
	for range max(o.Clients, 1) {
		client, err := kgo.NewClient(o.kafka()...)
		if err != nil {
			return 0, err
		}
		defer client.Close()
		for i := range rawRequests {
			r := &rawProducer{
				client: client, sets: shares, records: slices.Repeat([]message.Record{{Value: value}}, count),
				progress: p,
			}
			if len(shares) >= rawRequests {
				r.sets = shares[i*len(shares)/rawRequests : (i+1)*len(shares)/rawRequests]
			}
			if r.producer.ID, r.producer.Epoch, err = newProducerID(ctx, client); err != nil {
				return 0, err
			}
			producers = append(producers, r)
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f, began := &failures{stop: cancel}, time.Now()
	late := time.AfterFunc(lasting+flushTimeout, func() { cancel(errDone) })
	defer late.Stop()
	var all sync.WaitGroup
	for _, r := range producers {
		all.Go(func() { f.note(r.write(ctx, began.Add(lasting))) })
	}
	all.Wait()
	return time.Since(began), failed(ctx)
}

// newProducerID retries until the broker returns a producer id. Apache Kafka must first allocate a block of them.
func newProducerID(ctx context.Context, client *kgo.Client) (id int64, epoch int16, err error) {
	for end := time.Now().Add(stallTimeout); ; time.Sleep(busyWait) {
		response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, client)
		if err != nil {
			return 0, 0, err
		}
		if err = kerr.ErrorForCode(response.ErrorCode); !kerr.IsRetriable(err) || time.Now().After(end) {
			return response.ProducerID, response.ProducerEpoch, err
		}
	}
}

// write sends one batch to each of the producer's partitions per round.
func (r *rawProducer) write(ctx context.Context, end time.Time) error {
	for {
		now := time.Now().UnixMilli()
		for i := range r.records {
			r.records[i].Timestamp = now
		}
		batch := message.Build(r.records, message.BuildOptions{Producer: &r.producer})
		for i := range r.sets {
			if !time.Now().Before(end) {
				return nil
			}
			if err := r.send(ctx, &r.sets[i], batch); err != nil {
				return err
			}
		}
		r.producer.Sequence = (r.producer.Sequence + int32(len(r.records))) & math.MaxInt32
	}
}

func (r *rawProducer) send(ctx context.Context, s *partitionSet, batch message.Batch) error {
	topic := kmsg.ProduceRequestTopic{Topic: s.topic, TopicID: s.id}
	for _, p := range s.partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	request := kmsg.ProduceRequest{
		Acks: -1, TimeoutMillis: int32(stallTimeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{topic},
	}
	records, began := int64(len(s.partitions)*len(r.records)), time.Now()
	r.progress.sent.Add(records)
	response, err := request.RequestWith(ctx, r.client.Broker(int(s.leader)))
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != len(s.partitions) {
		return errors.New("produce response is missing partitions")
	}
	for _, p := range response.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return fmt.Errorf("topic %s partition %d: %w", s.topic, p.Partition, err)
		}
	}
	r.progress.Records.Add(records)
	r.progress.Times.Add(time.Since(began))
	return nil
}

// Fetch limits of a raw consumer, equal to the defaults of Kafka's consumer.
const (
	rawPartitionBytes = 1 << 20
	rawPartitions     = 50
)

// readRaw is the raw equivalent of read. It keeps one fetch in flight per node and counts batch bytes.
func (b *kafkaBroker) readRaw(ctx context.Context, p *Progress) (took time.Duration, bytes int64, err error) {
	topics := b.options.topics()
	first, end, err := b.bounds(ctx, topics)
	if err != nil {
		return 0, 0, err
	}
	shares, err := b.partitionSets(ctx, topics, rawPartitions)
	if err != nil {
		return 0, 0, err
	}
	readers := map[int32]*rawReader{}
	for _, s := range shares {
		if readers[s.leader] == nil {
			readers[s.leader] = &rawReader{node: b.client.Broker(int(s.leader)), first: first, end: end, progress: p}
		}
		readers[s.leader].sets = append(readers[s.leader].sets, s)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f, began := &failures{stop: cancel}, time.Now()
	var all sync.WaitGroup
	for _, r := range readers {
		all.Go(func() {
			for i := range r.sets {
				f.note(r.read(ctx, &r.sets[i]))
			}
		})
	}
	all.Wait()
	for _, r := range readers {
		bytes += r.bytes
	}
	return time.Since(began), bytes, failed(ctx)
}

// rawReader fetches from one node.
type rawReader struct {
	node       *kgo.Broker
	sets       []partitionSet
	first, end kadm.ListedOffsets
	progress   *Progress
	bytes      int64
}

// read fetches the partitions of a set up to their end offsets.
func (r *rawReader) read(ctx context.Context, s *partitionSet) error {
	next := map[int32]int64{}
	for _, p := range s.partitions {
		next[p] = r.first[s.topic][p].Offset
	}
	for {
		topic := kmsg.FetchRequestTopic{Topic: s.topic, TopicID: s.id}
		for _, p := range s.partitions {
			if next[p] < r.end[s.topic][p].Offset {
				partition := kmsg.NewFetchRequestTopicPartition()
				partition.Partition = p
				partition.FetchOffset = next[p]
				partition.PartitionMaxBytes = rawPartitionBytes
				topic.Partitions = append(topic.Partitions, partition)
			}
		}
		if len(topic.Partitions) == 0 {
			return nil
		}
		request := kmsg.NewPtrFetchRequest()
		request.MaxBytes, request.Topics = rawPartitions*rawPartitionBytes, []kmsg.FetchRequestTopic{topic}
		response, err := request.RequestWith(ctx, r.node)
		if err != nil {
			return err
		}
		if err := r.count(s, response, next); err != nil {
			return fmt.Errorf("topic %s: %w", s.topic, err)
		}
	}
}

// count scans the batch headers in a response. A partition's last batch may be truncated.
func (r *rawReader) count(s *partitionSet, response *kmsg.FetchResponse, next map[int32]int64) error {
	const counted = 12 // header bytes not included in the batch length
	before := r.bytes
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("partition %d: %w", p.Partition, err)
			}
			for rest := message.Batch(p.RecordBatches); len(rest) >= message.BatchHeaderBytes &&
				next[p.Partition] < r.end[s.topic][p.Partition].Offset; {
				size := int(rest.Length()) + counted
				if size < message.BatchHeaderBytes || size > len(rest) {
					break
				}
				if !rest.IsControl() {
					r.progress.Records.Add(int64(rest.Count()))
				}
				next[p.Partition] = int64(rest.LastOffset()) + 1
				r.bytes += int64(size)
				rest = rest[size:]
			}
		}
	}
	if r.bytes == before {
		return cmp.Or(kerr.ErrorForCode(response.ErrorCode), errors.New("fetch below the end offset returned no batch"))
	}
	return nil
}

package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/rocketcore/message"
)

// kafka is a Kafka client with its cluster metadata. It is used by one goroutine.
type kafka struct {
	w       *World
	name    string
	net     *attachment
	rng     *rand.Rand
	conns   map[string]*kafkaConn
	topic   string
	leaders map[int32]string // leader address by partition

	bootstrap string // if set, the only node that it asks for metadata
	isolation int8   // isolation level of its reads
}

// Isolation levels.
const (
	readUncommitted = 0
	readCommitted   = 1
)

const topic = "orders"

// requestTimeout is how long a client waits for one response.
const requestTimeout = 2 * time.Second

func (w *World) newKafka(name string, number int) *kafka {
	return &kafka{
		w: w, name: name, net: w.net.attach(hostID(100 + number)),
		rng:   rand.New(rand.NewPCG(w.seed, 100+uint64(number))),
		conns: map[string]*kafkaConn{}, topic: topic, leaders: map[int32]string{},
	}
}

func (k *kafka) close() {
	for _, c := range k.conns {
		_ = c.Close() // no request is pending
	}
	clear(k.conns)
}

// anyNode returns the address of a random node, or of the bootstrap node.
func (k *kafka) anyNode() string {
	if k.bootstrap != "" {
		return k.bootstrap
	}
	return addressOf(faults.Pick(k.rng, k.w.nodes()...).host, kafkaPort).String()
}

// request sends a request to an address. A failed connection is closed.
func (k *kafka) request(address string, r kmsg.Request) (response kmsg.Response, err error) {
	err = k.with(address, func(ctx context.Context, c *kafkaConn) error {
		response, err = c.Exchange(ctx, r)
		return err
	})
	return response, err
}

// with calls f with a connection to an address, and closes the connection if f fails.
func (k *kafka) with(address string, f func(ctx context.Context, c *kafkaConn) error) error {
	ctx, cancel := context.WithTimeout(k.w.ctx, requestTimeout)
	defer cancel()
	c := k.conns[address]
	if c == nil {
		socket, err := k.net.Dial(ctx, address)
		if err != nil {
			return err
		}
		if c, err = newKafkaConn(ctx, socket, address, k.name); err != nil {
			return err
		}
		k.conns[address] = c
	}
	err := f(ctx, c)
	if err != nil {
		_ = c.Close() // err is the relevant error
		delete(k.conns, address)
	}
	return err
}

// findLeader returns the address of a partition's leader, requesting metadata if needed.
func (k *kafka) findLeader(partition int32) (string, error) {
	if address := k.leaders[partition]; address != "" {
		return address, nil
	}
	r := kmsg.NewPtrMetadataRequest()
	r.Version = 9
	named := kmsg.NewMetadataRequestTopic()
	named.Topic = kmsg.StringPtr(k.topic)
	r.Topics = append(r.Topics, named)
	response, err := k.request(k.anyNode(), r)
	if err != nil {
		return "", err
	}
	metadata := response.(*kmsg.MetadataResponse)
	nodes := map[int32]string{}
	for _, b := range metadata.Brokers {
		nodes[b.NodeID] = fmt.Sprintf("%s:%d", b.Host, b.Port)
	}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				k.leaders[p.Partition] = nodes[p.Leader]
			}
		}
	}
	if k.leaders[partition] == "" {
		return "", kerr.LeaderNotAvailable
	}
	return k.leaders[partition], nil
}

// produce sends a batch and returns the offset of its first record.
func (k *kafka) produce(partition int32, batch message.Batch) (int64, error) {
	return k.produceAs(9, nil, partition, batch)
}

func (k *kafka) produceAs(version int16, transactionalID *string, partition int32, batch message.Batch) (int64, error) {
	address, err := k.findLeader(partition)
	if err != nil {
		return 0, err
	}
	r := kmsg.NewPtrProduceRequest()
	r.Version = version
	r.TransactionID = transactionalID
	r.Acks = -1
	r.TimeoutMillis = int32(requestTimeout.Milliseconds())
	t := kmsg.NewProduceRequestTopic()
	t.Topic = k.topic
	p := kmsg.NewProduceRequestTopicPartition()
	p.Partition, p.Records = partition, batch
	t.Partitions = append(t.Partitions, p)
	r.Topics = append(r.Topics, t)
	response, err := k.request(address, r)
	if err == nil {
		result := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if err = kerr.ErrorForCode(result.ErrorCode); err == nil {
			return result.BaseOffset, nil
		}
		if result.ErrorMessage != nil {
			err = fmt.Errorf("%w: %s", err, *result.ErrorMessage)
		}
	}
	delete(k.leaders, partition)
	return 0, err
}

// Coordinator key types.
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
)

// coordinator finds the coordinator of a group or a transactional id.
func (k *kafka) coordinator(kind int8, key string) (address string, err error) {
	r := kmsg.NewPtrFindCoordinatorRequest()
	r.Version = 3
	r.CoordinatorType = kind
	r.CoordinatorKey = key
	response, err := k.request(k.anyNode(), r)
	if err != nil {
		return "", err
	}
	found := response.(*kmsg.FindCoordinatorResponse)
	return fmt.Sprintf("%s:%d", found.Host, found.Port), kerr.ErrorForCode(found.ErrorCode)
}

// record is a fetched record.
type record struct {
	offset int64
	key    string
	value  string
}

// fetch reads from an offset on.
func (k *kafka) fetch(partition int32, offset int64) (records []record, err error) {
	result, err := k.fetchBatches(partition, offset)
	if err != nil {
		return nil, err
	}
	return readBatches(result.RecordBatches, offset)
}

func (k *kafka) fetchBatches(partition int32, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	address, err := k.findLeader(partition)
	if err != nil {
		return nil, err
	}
	r := kmsg.NewPtrFetchRequest()
	r.Version = 11
	r.MaxWaitMillis = 100
	r.MinBytes = 1
	r.MaxBytes = 1 << 20
	r.IsolationLevel = k.isolation
	t := kmsg.NewFetchRequestTopic()
	t.Topic = k.topic
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = partition
	p.FetchOffset = offset
	p.PartitionMaxBytes = 1 << 20
	t.Partitions = append(t.Partitions, p)
	r.Topics = append(r.Topics, t)
	response, err := k.request(address, r)
	if err != nil {
		delete(k.leaders, partition)
		return nil, err
	}
	fetched := response.(*kmsg.FetchResponse)
	if len(fetched.Topics) == 0 || len(fetched.Topics[0].Partitions) == 0 {
		return nil, kerr.ErrorForCode(fetched.ErrorCode)
	}
	result := &fetched.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
		delete(k.leaders, partition)
		return nil, err
	}
	return result, nil
}

func readBatches(b []byte, from int64) (records []record, err error) {
	batches, err := message.Split(b)
	if err != nil {
		return nil, err
	}
	for _, batch := range batches {
		all, err := batch.Records(message.Limits{})
		if err != nil {
			return nil, err
		}
		for _, r := range all {
			if at := int64(batch.BaseOffset()) + int64(r.OffsetDelta); at >= from {
				records = append(records, record{at, string(r.Key), string(r.Value)})
			}
		}
	}
	return records, nil
}

// end returns a partition's end offset.
func (k *kafka) end(partition int32) (int64, error) {
	address, err := k.findLeader(partition)
	if err != nil {
		return 0, err
	}
	r := kmsg.NewPtrListOffsetsRequest()
	r.Version = 5
	r.ReplicaID = -1
	r.IsolationLevel = k.isolation
	t := kmsg.NewListOffsetsRequestTopic()
	t.Topic = k.topic
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, -1
	t.Partitions = append(t.Partitions, p)
	r.Topics = append(r.Topics, t)
	response, err := k.request(address, r)
	if err == nil {
		result := response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		if err = kerr.ErrorForCode(result.ErrorCode); err == nil {
			return result.Offset, nil
		}
	}
	delete(k.leaders, partition)
	return 0, err
}

// producerID requests a producer id until it gets one or the simulation ends.
func (k *kafka) producerID() (id int64, epoch int16, ok bool) {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.Version = 4
	for {
		response, err := k.request(k.anyNode(), r)
		if err == nil {
			if result := response.(*kmsg.InitProducerIDResponse); result.ErrorCode == 0 {
				return result.ProducerID, result.ProducerEpoch, true
			}
		}
		if !k.pause() {
			return 0, 0, false
		}
	}
}

// pause backs off before the next attempt. It returns false when the simulation is over.
func (k *kafka) pause() bool {
	return k.w.sleep(time.Duration(k.rng.Int64N(int64(100 * time.Millisecond))))
}

// createTopic creates the topic unless it exists. Each setting is a name and a value.
func (k *kafka) createTopic(partitions int32, settings ...[2]string) error {
	r := kmsg.NewPtrCreateTopicsRequest()
	r.Version, r.TimeoutMillis = 5, int32(requestTimeout.Milliseconds())
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = k.topic
	t.NumPartitions = partitions
	t.ReplicationFactor = -1
	for _, s := range settings {
		config := kmsg.NewCreateTopicsRequestTopicConfig()
		config.Name, config.Value = s[0], &s[1]
		t.Configs = append(t.Configs, config)
	}
	r.Topics = append(r.Topics, t)
	response, err := k.request(k.anyNode(), r)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(response.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

package admin

import (
	"context"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// partitioners map keys to partitions in the same way as common Kafka clients.
var partitioners = map[string]kgo.Partitioner{
	"murmur2": kgo.StickyKeyPartitioner(nil),
	"crc32": kgo.StickyKeyPartitioner(func(key []byte, partitions int) int {
		return int(crc32.ChecksumIEEE(key) % uint32(partitions))
	}),
	"fnv1a": kgo.StickyKeyPartitioner(kgo.SaramaCompatHasher(func(key []byte) uint32 {
		h := fnv.New32a()
		_, _ = h.Write(key) // hash writes never fail
		return h.Sum32()
	})),
}

// Outgoing is a message to be sent.
type Outgoing struct {
	Body      []byte
	Key, Tag  string
	Headers   map[string]string
	Delay     time.Duration
	Record    *message.Record // if not nil, replaces all fields above
	Born      time.Time       // zero: now
	Partition int32           // if negative, chosen by key, or round-robin without a key
	Broker    string          // if set, Partition is a queue id on this broker
}

// Sent is the location of a stored message.
type Sent struct {
	Broker    string `json:"broker"`
	Offset    int64  `json:"offset"`
	Partition int32  `json:"partition"`
	Queue     int32  `json:"queue"`   // alias of Partition
	QueueID   int32  `json:"queueId"` // broker-local queue id
	Topic     string `json:"topic"`
}

// SentTo returns the location of an offset in a queue.
func SentTo(q client.Queue, offset int64) Sent {
	return Sent{Topic: q.Topic, Partition: q.Partition, Queue: q.Partition, Offset: offset, Broker: q.Broker,
		QueueID: q.Number}
}

// Producer prepares and resends single messages. Writer sends a stream of them.
type Producer struct {
	Turn int // round-robin counter for messages without a key

	client      MessageStore
	queues      []client.Queue
	partitioner kgo.Partitioner
}

// IsPartitioner reports whether name is a partitioner that NewProducer accepts.
func IsPartitioner(name string) bool { return partitioners[name] != nil }

// NewProducer looks up the partitions of a topic and returns a producer for it.
func NewProducer(ctx context.Context, c MessageStore, topic, partitioner string) (*Producer, error) {
	if !IsPartitioner(partitioner) {
		return nil, fmt.Errorf("%w: unknown partitioner %q; use murmur2, crc32 or fnv1a", ErrUsage, partitioner)
	}
	queues, err := c.QueuesFor(ctx, topic)
	if err != nil {
		return nil, err
	}
	if len(queues) == 0 {
		return nil, fmt.Errorf("%w: no partition of topic %q has a leader", ErrUnavailable, topic)
	}
	return &Producer{client: c, queues: queues, partitioner: partitioners[partitioner]}, nil
}

// Prepare converts a message and chooses its queue, without sending it.
func (p *Producer) Prepare(m *Outgoing) (client.Queue, *client.Outgoing, error) {
	out, key := &client.Outgoing{Body: m.Body, Born: m.Born}, m.Key
	add := func(name, value string) {
		out.Properties = append(out.Properties, client.Property{Name: name, Value: value})
	}
	if m.Record != nil { // the broker restores the record from these properties
		out.Body = m.Record.Value
		out.FromKafka = true
		key = string(m.Record.Key)
		for _, property := range message.FromRecord(*m.Record, nil).Properties {
			add(property.Name, property.Value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		add(name, m.Headers[name])
	}
	if m.Tag != "" {
		add("TAGS", m.Tag)
	}
	if m.Delay > 0 {
		add("TIMER_DELAY_MS", strconv.FormatInt(m.Delay.Milliseconds(), 10))
	}
	if m.Key != "" {
		add("KEYS", m.Key)
	}
	for _, property := range out.Properties {
		if strings.ContainsAny(property.Name+property.Value, "\x01\x02") {
			return client.Queue{}, nil,
				fmt.Errorf("%w: property %.64q contains byte 0x01 or 0x02, which RocketMQ uses as separators", ErrUsage,
					property.Name)
		}
	}
	q, err := p.choose(key, m.Partition, m.Broker)
	p.Turn++
	return q, out, err
}

// Resend stores a copy of a message. If the topic is the same, so is the partition.
func (p *Producer) Resend(ctx context.Context, m *client.Message) (Sent, error) {
	partition := AllPartitions
	if m.Topic == p.queues[0].Topic {
		partition = m.Partition
	}
	q, err := p.choose(m.Keys, partition, "")
	if err != nil {
		return Sent{}, err
	}
	return p.send(ctx, q, originalMessage(m))
}

func (p *Producer) send(ctx context.Context, q client.Queue, m *client.Outgoing) (Sent, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	offset, err := p.client.Send(ctx, q, m)
	return SentTo(q, offset), err
}

// choose picks a message's queue.
func (p *Producer) choose(key string, number int32, broker string) (client.Queue, error) {
	// keys keep their partition while a node is down
	topic, partitions := p.queues[0].Topic, len(p.queues)+p.queues[0].Offline
	switch {
	case number >= 0:
	case key == "":
		return p.queues[p.Turn%len(p.queues)], nil
	default:
		broker = ""
		number = int32(p.partitioner.ForTopic(topic).Partition(&kgo.Record{Topic: topic, Key: []byte(key)}, partitions))
	}
	for _, q := range p.queues {
		if isQueue(&q, number, broker) {
			return q, nil
		}
	}
	if broker == "" && int(number) < partitions {
		return client.Queue{}, fmt.Errorf("%w: partition %d of topic %q has no leader", ErrUnavailable, number, topic)
	}
	return client.Queue{}, notFound("topic %q has no queue %d (queue count: %d)", topic, number, len(p.queues))
}

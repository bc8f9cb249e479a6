package admin

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// partitioners place keys as clients do that others write with.
var partitioners = map[string]kgo.Partitioner{
	"murmur2": kgo.StickyKeyPartitioner(nil),
	"crc32":   kgo.StickyKeyPartitioner(func(key []byte, partitions int) int { return int(crc32.ChecksumIEEE(key) % uint32(partitions)) }),
	"fnv1a": kgo.StickyKeyPartitioner(kgo.SaramaCompatHasher(func(key []byte) uint32 {
		h := fnv.New32a()
		_, _ = h.Write(key) // a hash takes everything
		return h.Sum32()
	})),
}

// QueuesFor finds where a topic's messages go. For one that does not exist these are the places where it would be made. If that is on several
// brokers, it is made now: only then its partitions have numbers.
func QueuesFor(ctx context.Context, c *client.Client, topic string) ([]client.Queue, error) {
	queues, err := c.Queues(ctx, topic)
	if refused := new(client.Refused); !errors.As(err, &refused) || refused.Code != remoting.TopicNotExist {
		return queues, err
	}
	queues, err = c.NewQueues(ctx, topic)
	brokers := map[string]bool{}
	for _, q := range queues {
		brokers[q.Broker] = true
	}
	if n := len(brokers); err == nil && n > 1 {
		if err := c.CreateTopic(ctx, topic, len(queues)/n); err != nil {
			return nil, err
		}
		return c.Queues(ctx, topic)
	}
	return queues, err
}

// Outgoing is a message to be sent.
type Outgoing struct {
	Body      []byte
	Key, Tag  string
	Headers   map[string]string
	Delay     time.Duration
	Partition int32  // negative: the key chooses, or else each partition has its turn
	Broker    string // if not empty, Partition is the number of a queue of this broker
}

// Sent is where a message was stored.
type Sent struct {
	Broker    string `json:"broker"`
	Offset    int64  `json:"offset"`
	Partition int32  `json:"partition"`
	Queue     int32  `json:"queue"`   // Partition by another name
	QueueID   int32  `json:"queueId"` // among those of the broker
	Topic     string `json:"topic"`
}

// Producer sends one message after the other to a topic.
type Producer struct {
	Turn int // chooses the partition of the next message without a key

	client      *client.Client
	queues      []client.Queue
	partitioner kgo.Partitioner
}

// IsPartitioner says whether NewProducer takes a name.
func IsPartitioner(name string) bool { return partitioners[name] != nil }

// NewProducer finds the partitions of a topic.
func NewProducer(ctx context.Context, c *client.Client, topic, partitioner string) (*Producer, error) {
	if !IsPartitioner(partitioner) {
		return nil, fmt.Errorf("%w: partitioner is %q, allowed is murmur2, crc32 or fnv1a", ErrUsage, partitioner)
	}
	queues, err := QueuesFor(ctx, c, topic)
	if err != nil {
		return nil, err
	}
	if len(queues) == 0 {
		return nil, fmt.Errorf("%w: no partition of topic %q has a leader", ErrUnavailable, topic)
	}
	return &Producer{client: c, queues: queues, partitioner: partitioners[partitioner]}, nil
}

// Send stores a message.
func (p *Producer) Send(ctx context.Context, m *Outgoing) (Sent, error) {
	out := &client.Outgoing{Body: m.Body}
	add := func(name, value string) {
		out.Properties = append(out.Properties, client.Property{Name: name, Value: value})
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
			return Sent{}, fmt.Errorf("%w: %.64q has a byte 1 or 2, which separate RocketMQ's properties", ErrUsage, property.Name)
		}
	}
	q, err := p.choose(m.Key, m.Partition, m.Broker)
	if err != nil {
		return Sent{}, err
	}
	return p.send(ctx, q, out)
}

// Resend stores a copy of a message. In its own topic it stays in its partition.
func (p *Producer) Resend(ctx context.Context, m *client.Message) (Sent, error) {
	partition := AllPartitions
	if m.Topic == p.queues[0].Topic {
		partition = m.Partition
	}
	q, err := p.choose(m.Keys, partition, "")
	if err != nil {
		return Sent{}, err
	}
	return p.send(ctx, q, atFirst(m))
}

func (p *Producer) send(ctx context.Context, q client.Queue, m *client.Outgoing) (Sent, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	offset, err := p.client.Send(ctx, q, m)
	p.Turn++
	return Sent{Topic: q.Topic, Partition: q.Partition, Queue: q.Partition, Offset: offset, Broker: q.Broker, QueueID: q.Number}, err
}

// choose picks a message's queue.
func (p *Producer) choose(key string, number int32, broker string) (client.Queue, error) {
	topic, partitions := p.queues[0].Topic, len(p.queues)+p.queues[0].Offline // a key keeps its partition while a node is away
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
	return client.Queue{}, notFound("topic %q has no queue %d, only %d", topic, number, len(p.queues))
}

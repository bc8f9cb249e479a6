package conformance

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

func franzCodec(name string) kgo.CompressionCodec {
	return map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}[name]
}

func writeFranz(s *stage, records []record) []record {
	var reported []record
	for codec, batch := range byCodec(records) {
		reported = append(reported, writeFranzBatch(s, codec, batch)...)
	}
	return reported
}

func writeFranzBatch(s *stage, codec string, records []record) []record {
	client := s.franz(kgo.ProducerBatchCompression(franzCodec(codec)), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	batch := make([]*kgo.Record, len(records))
	for i, r := range records {
		batch[i] = &kgo.Record{
			Topic: r.Topic, Partition: r.Partition, Key: bytesOf(r.Key), Value: bytesOf(r.Value),
			Timestamp: time.UnixMilli(r.Timestamp),
		}
		for _, h := range r.Headers {
			batch[i].Headers = append(batch[i].Headers, kgo.RecordHeader{Key: *h[0], Value: bytesOf(h[1])})
		}
	}
	s.check(client.ProduceSync(s.ctx, batch...).FirstErr(), "franz-go writes")
	reported := make([]record, len(records))
	for i, r := range batch {
		reported[i] = franzRecord(r)
	}
	return reported
}

func readFranz(s *stage, group string, n int, topics []string) []record {
	client := s.franz(kgo.ClientID(group), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...),
		kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	records := s.poll(client, n)
	s.check(client.CommitUncommittedOffsets(s.ctx), "franz-go commits")
	s.check(client.LeaveGroupContext(s.ctx), "franz-go leaves")
	return records
}

// poll reads n records.
func (s *stage) poll(client *kgo.Client, n int) []record {
	var records []record
	for len(records) < n {
		fetches := client.PollFetches(s.ctx)
		s.check(fetches.Err0(), "franz-go polls, has %d of %d records", len(records), n)
		for _, e := range fetches.Errors() {
			s.fatal("franz-go polls %s/%d: %v", e.Topic, e.Partition, e.Err)
		}
		fetches.EachRecord(func(r *kgo.Record) { records = append(records, franzRecord(r)) })
	}
	return records
}

func franzRecord(r *kgo.Record) record {
	got := record{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Key: textOf(r.Key), Value: textOf(r.Value),
		Headers: [][]*string{}, Timestamp: r.Timestamp.UnixMilli()}
	for _, h := range r.Headers {
		got.Headers = append(got.Headers, []*string{text("%s", h.Key), textOf(h.Value)})
	}
	return got
}

func bytesOf(t *string) []byte {
	if t == nil {
		return nil
	}
	return []byte(*t)
}

func textOf(b []byte) *string {
	if b == nil {
		return nil
	}
	return text("%s", b)
}

func saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.ClientID = "conformance-sarama"
	config.Version = sarama.MaxVersion
	config.Admin.Timeout = time.Minute // a busy machine is slow
	return config
}

var saramaCodecs = map[string]sarama.CompressionCodec{"none": sarama.CompressionNone, "gzip": sarama.CompressionGZIP,
	"snappy": sarama.CompressionSnappy, "lz4": sarama.CompressionLZ4, "zstd": sarama.CompressionZSTD}

func writeSarama(s *stage, records []record) []record {
	var reported []record
	for codec, batch := range byCodec(records) {
		reported = append(reported, writeSaramaBatch(s, codec, batch)...)
	}
	return reported
}

func writeSaramaBatch(s *stage, codec string, records []record) []record {
	config := saramaConfig()
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Compression = saramaCodecs[codec]
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	if codec != "none" {
		config.Producer.Idempotent = true
		config.Net.MaxOpenRequests = 1 // required by sarama for idempotence
	}
	producer, err := sarama.NewSyncProducer([]string{s.runner.kafka}, config)
	s.check(err, "sarama's producer")
	defer func() { _ = producer.Close() }() // all records are already acknowledged
	batch := make([]*sarama.ProducerMessage, len(records))
	for i, r := range records {
		m := &sarama.ProducerMessage{Topic: r.Topic, Partition: r.Partition, Timestamp: time.UnixMilli(r.Timestamp)}
		if r.Key != nil {
			m.Key = sarama.StringEncoder(*r.Key)
		}
		if r.Value != nil {
			m.Value = sarama.StringEncoder(*r.Value)
		}
		for _, h := range r.Headers {
			m.Headers = append(m.Headers, sarama.RecordHeader{Key: []byte(*h[0]), Value: bytesOf(h[1])})
		}
		batch[i] = m
	}
	s.check(producer.SendMessages(batch), "sarama writes")
	reported := make([]record, len(records))
	for i, m := range batch {
		reported[i] = records[i]
		reported[i].Partition, reported[i].Offset = m.Partition, m.Offset
	}
	return reported
}

// saramaReader is a group member that collects the wanted number of records.
type saramaReader struct {
	want int

	mu      sync.Mutex // guards records; partition claims run concurrently
	records []record
	enough  func()
}

func (*saramaReader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaReader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c *saramaReader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case m, ok := <-claim.Messages():
			if !ok {
				return nil
			}
			c.take(m)
			session.MarkMessage(m, "")
		case <-session.Context().Done():
			return nil
		}
	}
}

func (c *saramaReader) take(m *sarama.ConsumerMessage) {
	r := record{Topic: m.Topic, Partition: m.Partition, Offset: m.Offset, Key: textOf(m.Key), Value: textOf(m.Value),
		Headers: [][]*string{}, Timestamp: m.Timestamp.UnixMilli()}
	for _, h := range m.Headers {
		r.Headers = append(r.Headers, []*string{text("%s", h.Key), textOf(h.Value)})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.records = append(c.records, r)
	if len(c.records) == c.want {
		c.enough()
	}
}

func readSarama(s *stage, group string, n int, topics []string) []record {
	config := saramaConfig()
	config.ClientID = group
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	consumer, err := sarama.NewConsumerGroup([]string{s.runner.kafka}, group, config)
	s.check(err, "sarama's consumer")
	ctx, enough := context.WithCancel(s.ctx)
	defer enough()
	c := &saramaReader{want: n, enough: enough}
	err = consumer.Consume(ctx, topics, c)
	s.check(errors.Join(err, consumer.Close()), "sarama reads")
	if s.ctx.Err() != nil {
		s.fatal("sarama has read %d of %d records: %v", len(c.records), n, s.ctx.Err())
	}
	return c.records
}

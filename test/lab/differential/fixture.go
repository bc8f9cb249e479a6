package differential

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

// The fixture, the same on both sides.
const (
	orders  = "d-orders"  // three partitions; records in the first
	empty   = "d-empty"   // one partition without records
	small   = "d-small"   // accepts batches of up to 1000 bytes
	stamped = "d-stamped" // uses LogAppendTime
	group   = "d-group"   // has committed offset 5 in orders/0, and has no members
	missing = "d-missing" // does not exist
)

// The records of orders/0: ten, a second apart.
const (
	firstTime   = 1_760_000_000_000
	recordCount = 10
)

// prepare fetches the broker's API versions and creates the fixture.
func (b *broker) prepare(ctx context.Context) error {
	b.versions, b.topics = map[int16]versionRange{}, map[string][16]byte{}
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 3
	req.ClientSoftwareName = "differential"
	req.ClientSoftwareVersion = "1"
	resp, err := b.request(ctx, req)
	if err != nil {
		return err
	}
	for _, k := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		b.versions[k.ApiKey] = versionRange{k.MinVersion, k.MaxVersion}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	for _, t := range []struct {
		name       string
		partitions int32
		configs    map[string]*string
	}{
		{orders, 3, map[string]*string{"retention.ms": kmsg.StringPtr("-1")}}, // its records are old
		{empty, 1, nil},
		{small, 1, map[string]*string{"max.message.bytes": kmsg.StringPtr("1000")}},
		{stamped, 1, map[string]*string{"message.timestamp.type": kmsg.StringPtr("LogAppendTime")}},
	} {
		if _, err := admin.CreateTopic(ctx, t.partitions, 1, t.configs, t.name); err != nil {
			return fmt.Errorf("create %s: %w", t.name, err)
		}
		if err := b.learnTopic(ctx, admin, t.name, t.partitions); err != nil {
			return err
		}
	}
	if err := b.warmUp(ctx); err != nil {
		return err
	}
	if err := b.produce(ctx, orders, sampleBatch(recordCount)); err != nil {
		return err
	}
	offsets := make(kadm.Offsets)
	offsets.AddOffset(orders, 0, 5, -1)
	return admin.CommitAllOffsets(ctx, group, offsets)
}

// warmUp waits until the broker assigns producer ids. Apache Kafka fetches its first block of ids on the first request.
func (b *broker) warmUp(ctx context.Context) error {
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.SetVersion(4)
		resp, err := b.request(ctx, req)
		if err != nil {
			return err
		}
		if resp.(*kmsg.InitProducerIDResponse).ErrorCode == 0 {
			return nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// learnTopic waits until a topic has leaders, and records its id.
func (b *broker) learnTopic(ctx context.Context, admin *kadm.Client, name string, partitions int32) error {
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		seen, err := admin.ListTopics(ctx, name)
		if err != nil {
			return err
		}
		if t := seen[name]; t.Err == nil && len(t.Partitions) == int(partitions) && t.Partitions[0].Leader >= 0 {
			b.topics[name] = t.ID
			return nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func sampleBatch(n int) []byte {
	records := make([]message.Record, n)
	for i := range records {
		records[i] = message.Record{
			Timestamp: firstTime + int64(i)*1000, Key: fmt.Append(nil, "key-", i), Value: fmt.Append(nil, "value-", i),
		}
	}
	return message.Build(records, message.BuildOptions{})
}

// produce writes one batch to partition 0 of a topic.
func (b *broker) produce(ctx context.Context, topic string, batch []byte) error {
	req := produceTo(b, topic, 0, batch)
	req.SetVersion(9)
	resp, err := b.request(ctx, req)
	if err != nil {
		return err
	}
	if code := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
		return fmt.Errorf("produce to %s: %s", topic, errorName(code))
	}
	return nil
}

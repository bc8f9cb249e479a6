package browser

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// markup contains characters that are special in HTML, URLs and shells. admin/console/web/tests/lab.ts has the same text.
const markup = `<b id="stored">it's</b> $(echo x) a/../b?c=%2F#d`

// parcels is the only topic of the user tenant. RocketMQ clients know it by its alias.
const parcels, parcelsAlias = "parcels.v1", "parcels_v1"

func (o order) record(topic string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(o.key()), Value: o.body(),
		Headers: []kgo.RecordHeader{{Key: "TAGS", Value: []byte(o.tag())}, {Key: "region", Value: []byte(o.region())}}}
}

func (s *shop) kafkaClient(id string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(s.node.Kafka), kgo.ClientID(id), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(200*time.Millisecond))...)
}

func (s *shop) createTopics(ctx context.Context) (err error) {
	if s.kafka, err = s.kafkaClient("storefront"); err != nil {
		return err
	}
	configs := map[string]map[string]*string{"customers": {"cleanup.policy": new("compact")}}
	partitions := map[string]int32{
		"orders": 6, "payments": 3, "reminders": 3, "refunds": 1, "ledger": 1, "invoices": 1, "customers": 3,
		"unusual": 1, "shipments": 1, parcels: 1,
	}
	partitions["very"+strings.Repeat("_long", 24)] = 1
	for topic, count := range partitions {
		err := await(ctx, "create "+topic, func() error {
			_, err := kadm.NewClient(s.kafka).CreateTopic(ctx, count, -1, configs[topic], topic)
			if errors.Is(err, kerr.TopicAlreadyExists) {
				return nil
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *shop) writeRecords(ctx context.Context) error {
	records := []*kgo.Record{
		{
			Topic: "unusual", Key: []byte(markup), Value: []byte(markup),
			Headers: []kgo.RecordHeader{{Key: markup, Value: []byte(markup)}},
		},
		{Topic: "unusual", Key: []byte("=1+1"), Value: []byte(`{"id":9007199254740993}`)},
		{Topic: "unusual", Key: []byte("binary"), Value: []byte{0xff, 0, 'h', 'i'}},
		{Topic: "unusual", Key: []byte(strings.Repeat("k", 300)), Value: []byte(strings.Repeat("large ", 50_000))},
		{Topic: "unusual", Value: []byte{}},
		{
			Topic: "unusual", Key: []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xd6}, // -42
			Value:   []byte("\x08\x96\x01\x12\x03Ann\x1a\x02\x08\x07"), // Protobuf
			Headers: []kgo.RecordHeader{{Key: "via", Value: []byte{0xff}}, {Key: "via"}},
		},
		{Topic: "unusual", Key: []byte("deleted")},
		{Topic: "unusual", Key: []byte("photo\u202egpj.exe"), Value: []byte("pay \u202e0001 to Ann")},
	}
	for o := range order(120) { // order N is at offset N of invoices
		records = append(records, o.record("invoices"), (o + 200).record("orders"), (o + 200).record("customers"))
	}
	for o := range order(6) {
		records = append(records, (o + 700).record(parcels))
	}
	if err := s.kafka.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	// No reminder becomes due during the tests. Each is in its own batch, so that it can be recalled individually.
	random := rand.New(rand.NewPCG(1, 1))
	for o := range order(152) {
		reminder, seconds := (o + 500).record("reminders"), 7200+random.IntN(36_000)+random.IntN(36_000)
		if o >= 150 {
			reminder.Topic = parcels
		}
		reminder.Headers = append(reminder.Headers,
			kgo.RecordHeader{Key: "TIMER_DELAY_SEC", Value: fmt.Append(nil, seconds)})
		if err := s.kafka.ProduceSync(ctx, reminder).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

// commitOffsets creates groups without members.
func (s *shop) commitOffsets(ctx context.Context) error {
	for group, at := range map[string]kadm.Offset{
		"warehouse-export": {Topic: "orders", At: 3},
		"accounting":       {Topic: "invoices", At: 100},
		markup:             {Topic: "unusual", At: 5},
	} {
		var offsets kadm.Offsets
		offsets.AddOffset(at.Topic, 0, at.At, -1)
		if err := await(ctx, "commit for "+group, func() error {
			return kadm.NewClient(s.kafka).CommitAllOffsets(ctx, group, offsets)
		}); err != nil {
			return err
		}
	}
	return nil
}

func (s *shop) beginTransaction(ctx context.Context) error {
	client, err := s.kafkaClient("ledger", kgo.TransactionalID("ledger-writer"), kgo.TransactionTimeout(2*time.Hour))
	if err != nil {
		return err
	}
	if err := await(ctx, "begin a transaction", client.BeginTransaction); err != nil {
		return err
	}
	return client.ProduceSync(ctx, order(900).record("ledger")).FirstErr()
}

func (s *shop) joinKafkaGroups(context.Context) error {
	for id, group := range map[string]kgo.Opt{"analytics-1": kgo.ConsumerGroup("analytics"),
		"packer-1": kgo.ShareGroup("packers")} {
		client, err := s.kafkaClient(id, group, kgo.ConsumeTopics("orders"))
		if err != nil {
			return err
		}
		go func() {
			for ticks := time.Tick(250 * time.Millisecond); s.running.Err() == nil; <-ticks {
				client.PollFetches(s.running)
			}
		}()
	}
	return nil
}

package duolog_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog"
)

// TestAddresses checks that two brokers have distinct addresses and that both report ready. Client traffic over both
// protocols is tested in test/rocketmq.
func TestAddresses(t *testing.T) {
	addresses := map[string]bool{}
	for range 2 {
		b := duolog.Start(t)
		for _, a := range []string{b.Kafka(), b.NameServer(), b.RocketMQ(), b.HTTP()} {
			if a == "" || addresses[a] {
				t.Errorf("address %q is empty or duplicated", a)
			}
			addresses[a] = true
		}
		response, err := http.Get("http://" + b.HTTP() + "/readyz")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = response.Body.Close() }() // read-only
		if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", response.Status, text)
		}
	}
}

// TestDefaultPartitions checks that a topic has four partitions unless Options.Partitions is set, regardless of the
// binary's default.
func TestDefaultPartitions(t *testing.T) {
	for wanted, want := range map[int]int32{0: 4, 2: 2} {
		client, err := kgo.NewClient(kgo.SeedBrokers(duolog.Start(t, duolog.Options{Partitions: wanted}).Kafka()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		created, err := kadm.NewClient(client).CreateTopic(t.Context(), -1, -1, nil, "orders")
		if err != nil || created.NumPartitions != want {
			t.Errorf("of %d partitions a topic gets %d, %v", wanted, created.NumPartitions, err)
		}
	}
}

// first reads the first record of a topic.
func first(t *testing.T, b *duolog.Broker, topic string) *kgo.Record {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Kafka()), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	fetches := client.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		t.Fatal(err)
	}
	return fetches.Records()[0]
}

// With a data directory, records survive a restart. A second broker on the same directory fails with a clear error, and
// NoAutoCreate disables topic creation.
func TestDirectory(t *testing.T) {
	dir := t.TempDir()
	write := func(b *duolog.Broker) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Kafka()), kgo.AllowAutoTopicCreation(),
			kgo.DefaultProduceTopic("orders"),
			kgo.UnknownTopicRetries(1))
		if err != nil {
			return err
		}
		defer client.Close()
		return client.ProduceSync(t.Context(), kgo.StringRecord("paid")).FirstErr()
	}
	b, err := duolog.Open(t.Context(), duolog.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if err := write(b); err != nil {
		t.Fatal(err)
	}
	if _, err := duolog.Open(t.Context(), duolog.Options{Dir: dir}); err == nil ||
		!strings.Contains(err.Error(), "is in use") {
		t.Errorf("a second broker on the directory: %v", err)
	}
	if err := errors.Join(b.Close(), b.Close(), b.Err()); err != nil {
		t.Fatal(err)
	}
	again := duolog.Start(t, duolog.Options{Dir: dir, NoAutoCreate: true})
	if got := first(t, again, "orders"); string(got.Value) != "paid" {
		t.Errorf("read %q", got.Value)
	}
	if err := write(duolog.Start(t, duolog.Options{NoAutoCreate: true})); err == nil {
		t.Error("a topic was made although that is off")
	}
}

// BenchmarkStart measures starting and closing a broker.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		broker, err := duolog.Open(b.Context(), duolog.Options{})
		if err != nil {
			b.Fatal(err)
		}
		if err := broker.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

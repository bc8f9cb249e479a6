package registry

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/embedded"
)

func kafkaClient(t *testing.T, b *embedded.Broker, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.Kafka), kgo.ProducerLinger(0))...)
	must.OK(t, err)
	t.Cleanup(c.Close)
	return c
}

// producers returns a function for each way to write a value to a topic.
func producers(t *testing.T, b *embedded.Broker) map[string]func(topic string, value []byte) error {
	remoting, err := client.Dial(t.Context(), b.NameServer)
	must.OK(t, err)
	t.Cleanup(func() { remoting.Close() })
	conn, err := grpc.NewClient(b.GRPC, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, conn.Close()) })

	kafka := func(c *kgo.Client, headers ...kgo.RecordHeader) func(string, []byte) error {
		return func(topic string, value []byte) error {
			return c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value, Headers: headers}).FirstErr()
		}
	}
	rocket := func(properties ...client.Property) func(string, []byte) error {
		return func(topic string, value []byte) error {
			queues, err := remoting.QueuesFor(t.Context(), topic)
			must.OK(t, err)
			_, err = remoting.Send(t.Context(), queues[0], &client.Outgoing{Body: value, Properties: properties})
			return err
		}
	}
	rocket5 := func(kind v2.MessageType) func(string, []byte) error {
		return func(topic string, value []byte) error {
			ctx := metadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", "producer")
			response, err := v2.NewMessagingServiceClient(conn).SendMessage(ctx, &v2.SendMessageRequest{
				Messages: []*v2.Message{{
					Topic: &v2.Resource{Name: topic}, Body: value,
					SystemProperties: &v2.SystemProperties{MessageId: "1", MessageType: kind},
				}},
			})
			must.OK(t, err)
			if response.Status.Code != v2.Code_OK {
				return fmt.Errorf("%v", response.Status)
			}
			return nil
		}
	}
	c := kafkaClient(t, b, kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	return map[string]func(string, []byte) error{
		"Kafka":              kafka(c),
		"Kafka, delayed":     kafka(c, kgo.RecordHeader{Key: "TIMER_DELAY_SEC", Value: []byte("3600")}),
		"remoting":           rocket(),
		"remoting, delayed":  rocket(client.Property{Name: "TIMER_DELAY_SEC", Value: "3600"}),
		"gRPC":               rocket5(v2.MessageType_NORMAL),
		"gRPC, half message": rocket5(v2.MessageType_TRANSACTION),
	}
}

func TestValidation(t *testing.T) {
	b := embedded.Open(t, config.Options{})
	kafka := kafkaClient(t, b)
	for topic, configs := range map[string]map[string]*string{
		"orders": {image.ValueSchemaValidation: new("true")}, "keyed": {image.KeySchemaValidation: new("true")}, "plain": {},
	} {
		configs["message.type"] = new("MIXED")
		_, err := kadm.NewClient(kafka).CreateTopic(t.Context(), 1, 1, configs, topic)
		must.OK(t, err)
	}
	play(t, b.GRPC, []step{
		{"POST /subjects/orders-value/versions" + body(`"bytes"`), `"id":1`},
		{"POST /subjects/keyed-key/versions" + body(`"int"`), `"id":2`},
		{"POST /subjects/orders-value/versions" + body(`["bytes","int"]`), `"id":3`},
		{"DELETE /subjects/orders-value/versions/2", `^200`},
		{"POST /subjects/orders-value/versions" + body(`"string"`), `"guid":"095d71cf-1255-6b9d-5e33-0ad575b3df5d"`},
	})
	padding := strings.Repeat("x", 1000) // so that Kafka batches are compressed
	for name, produce := range producers(t, b) {
		for prefix, want := range map[string]string{
			"\x00\x00\x00\x00\x01": "",
			"\x00\x00\x00\x00\x02": "schema id 2 of the value is not registered", // for another subject
			"\x00\x00\x00\x00\x03": "schema id 3 of the value is not registered", // deleted
			"\x00\xff\xff\xff\xff": "is not registered",
			"{}":                   "the value has no schema id",
		} {
			if want != "" && strings.HasPrefix(name, "Kafka") {
				want = "INVALID_RECORD"
			}
			err := produce("orders", []byte(prefix+padding))
			if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s, %q: %v, want %q", name, prefix, err, want)
			}
			must.OK(t, produce("plain", []byte(prefix+padding)))
		}
	}

	guid, err := hex.DecodeString("01" + "095d71cf12556b9d5e330ad575b3df5d")
	must.OK(t, err)
	withHeader := func(value []byte) *kgo.Record {
		return &kgo.Record{
			Topic: "orders", Value: []byte("\x00\x00\x00\x00\x01"),
			Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: value}},
		}
	}
	for name, c := range map[string]struct {
		record *kgo.Record
		valid  bool
	}{
		"tombstone":      {&kgo.Record{Topic: "orders", Key: []byte("k")}, true},
		"empty value":    {&kgo.Record{Topic: "orders", Value: []byte{}}, false},
		"GUID":           {withHeader(guid), true},
		"unknown GUID":   {withHeader(append([]byte{1}, make([]byte, 16)...)), false},
		"key":            {&kgo.Record{Topic: "keyed", Key: []byte("\x00\x00\x00\x00\x02\x00"), Value: []byte("v")}, true},
		"key without id": {&kgo.Record{Topic: "keyed", Key: []byte("k")}, false},
		"null key":       {&kgo.Record{Topic: "keyed", Value: []byte("v")}, true},
	} {
		if err := kafka.ProduceSync(t.Context(), c.record).FirstErr(); (err == nil) != c.valid {
			t.Errorf("%s: %v", name, err)
		}
	}
	ends, err := kadm.NewClient(kafka).ListEndOffsets(t.Context(), "orders")
	must.OK(t, err)
	if end := ends["orders"][0].Offset; end != 5 { // three producers without a delay, the tombstone and the GUID
		t.Errorf("orders has %d records, want 5", end)
	}
}

func TestValidationFollowsSubjectStrategy(t *testing.T) {
	b := embedded.Open(t, config.Options{})
	kafka := kafkaClient(t, b)
	play(t, b.GRPC, []step{
		{"POST /subjects/shop.Order/versions" + body(`"int"`), `"id":1`},
		{"POST /subjects/both-shop.Order/versions" + body(`"long"`), `"id":2`},
		{"POST /subjects/topic-value/versions" + body(`"string"`), `"id":3`},
	})
	for topic, c := range map[string]struct {
		strategy string
		valid    [4]bool // for the ids 1 to 4
	}{
		"record": {image.RecordNameStrategy, [4]bool{true, true, true, false}},
		"both":   {image.TopicRecordNameStrategy, [4]bool{false, true, false, false}},
		"topic":  {image.TopicNameStrategy, [4]bool{false, false, true, false}},
	} {
		configs := map[string]*string{image.ValueSchemaValidation: new("true"), image.ValueSubjectStrategy: &c.strategy}
		_, err := kadm.NewClient(kafka).CreateTopic(t.Context(), 1, 1, configs, topic)
		must.OK(t, err)
		for i, valid := range c.valid {
			record := &kgo.Record{Topic: topic, Value: []byte{0, 0, 0, 0, byte(i + 1)}}
			if err := kafka.ProduceSync(t.Context(), record).FirstErr(); (err == nil) != valid {
				t.Errorf("%s, id %d: %v", c.strategy, i+1, err)
			}
		}
	}
}

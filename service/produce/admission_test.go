package produce_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/servicetest"
)

// writers write a record to partition 0 as the user alice, in each form that the service admits.
var writers = []struct {
	form  string
	write func(*testing.T, *servicetest.Fixture, *image.Topic, message.Record) error
}{{"batch", writeBatch}, {"send", writeSend}, {"record", writeRecord}}

func writeBatch(t *testing.T, s *servicetest.Fixture, topic *image.Topic, r message.Record) error {
	a := s.Produce.AppendBatch(&produce.RecordBatch{
		Caller: *servicetest.Caller("alice"), To: s.Queue(topic, 0), Name: topic.Name,
		Bytes: message.Build([]message.Record{r}, message.BuildOptions{}),
	})
	if a.Err != nil {
		return a.Err
	}
	_, err := a.Pending.Wait(t.Context())
	return err
}

func writeSend(t *testing.T, s *servicetest.Fixture, topic *image.Topic, r message.Record) error {
	var properties []byte
	if r.Key != nil {
		properties = rocketfmt.AppendProperty(properties, message.PropertyKeys, string(r.Key))
	}
	for _, h := range r.Headers {
		properties = rocketfmt.AppendProperty(properties, h.Key, string(h.Value))
	}
	send := &produce.Send{
		QueueRef: s.Ref(topic.Name, 0), BornTime: r.Timestamp,
		Items: []produce.Item{{Body: r.Value, Properties: string(properties)}},
	}
	send.Caller = *servicetest.Caller("alice")
	_, err := s.Produce.Start(send).Wait(t.Context())
	return err
}

func writeRecord(t *testing.T, s *servicetest.Fixture, topic *image.Topic, r message.Record) error {
	if err := s.Produce.AdmitRecord(servicetest.Caller("alice"), topic, &r); err != nil {
		return err
	}
	at := s.Queue(topic, 0)
	epoch, _ := at.Store.Slots().CoordinatorEpoch()
	w := s.Produce.RecordWriter(at.Store, epoch, at)
	pending, leads := w.Append([]message.Record{r}, nil)
	if !leads {
		t.Fatal("the writer's epoch has ended")
	}
	_, err := pending.Wait(t.Context())
	return err
}

// stored returns the batch at an offset of partition 0.
func stored(t *testing.T, s *servicetest.Fixture, topic *image.Topic, offset int64) *rocketcore.Found {
	t.Helper()
	at := s.Queue(topic, 0)
	got, err := at.Store.Read(t.Context(), at.Queue, message.Offset(offset),
		rocketcore.ReadOptions{MinOne: true, MaxBatches: 1})
	must.OK(t, err)
	t.Cleanup(got.Release)
	return &got.Batches[0]
}

func TestAdmission(t *testing.T) {
	const (
		denied   = `not authorized to Read Topic "secret"`
		noSchema = "has no schema id"
	)
	var (
		small     = []string{image.MaxMessageBytes, "200"}
		compacted = []string{"cleanup.policy", "compact"}
		validated = []string{image.ValueSchemaValidation, "true"}
		copies    = []string{controller.TakesDeadLetters, "true"}
		large     = strings.Repeat("x", 201)
		tooLarge  = [3]string{`bytes, limit for "orders" is 200`, "message is 201 bytes", "the message needs"}
	)
	all := func(text string) [3]string { return [3]string{text, text, text} }
	for _, c := range []struct {
		name          string
		configs       []string
		key           []byte
		value, source string
		want          [3]string // part of the error for each of writers; "": stored
	}{
		{name: "within the limit", configs: small, value: "v"},
		{name: "above the limit", configs: small, value: large, want: tooLarge},
		{name: "compacted with a key", configs: compacted, key: []byte("k"), value: "v"},
		{name: "registered schema", configs: validated, value: "\x00\x00\x00\x00\x01v"},
		{name: "no schema id", configs: validated, value: "plain", want: all(noSchema)},
		{
			name: "unknown schema id", configs: validated, value: "\x00\x00\x00\x00\x09v",
			want: all(`schema id 9 of the value is not registered under subject "orders-value"`),
		},
		{name: "copy of a readable topic", configs: copies, value: "v", source: "public"},
		{name: "copy of a hidden topic", configs: copies, value: "v", source: "secret", want: all(denied)},
		{name: "source header in an ordinary topic", value: "v", source: "secret"},
		{name: "size before schemas", configs: slices.Concat(small, validated), value: large, want: tooLarge},
		{
			name: "copies before schemas", configs: slices.Concat(copies, validated), value: "plain", source: "secret",
			want: all(denied),
		},
		{
			name: "only Kafka authorizes before it checks keys", configs: slices.Concat(copies, compacted), value: "v",
			source: "secret", want: [3]string{denied, "required message key is missing", denied},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := servicetest.New(t, servicetest.Options{Authorize: true})
				s.Allow("alice", image.Read, image.TopicResource, "public")
				_, err := s.Propose(t.Context(), &controller.RegisterSchema{
					SubjectChange: controller.SubjectChange{Subject: "orders-value"},
					Content: image.SchemaContent{
						Type: "AVRO", Text: `"string"`, GUID: image.UUID{1}, Normalized: image.UUID{1},
					},
				})
				must.OK(t, err)
				topic := s.CreateTopic("orders", 1, c.configs...)
				r := message.Record{Timestamp: time.Now().UnixMilli(), Key: c.key, Value: []byte(c.value)}
				if c.source != "" {
					r.Headers = []message.Header{{Key: delivery.ErrorsTopic, Value: []byte(c.source)}}
				}
				for i, w := range writers {
					before := s.End(topic, 0)
					err := w.write(t, s, topic, r)
					appended := s.End(topic, 0) - before
					switch want := c.want[i]; {
					case want == "" && (err != nil || appended != 1):
						t.Errorf("%s: appended %d records, error %v", w.form, appended, err)
					case want == "":
					case err == nil || !strings.Contains(err.Error(), want) || appended != 0:
						t.Errorf("%s: appended %d records, error %v, want %q", w.form, appended, err, want)
					case want == denied && fault.KindOf(err) != fault.Unauthorized,
						want != denied && fault.KindOf(err) != fault.InvalidMessage:
						t.Errorf("%s: %v is of kind %q", w.form, err, fault.KindOf(err))
					}
				}
			})
		})
	}
}

func TestTopicSettingsApplyToEveryForm(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		topic := s.CreateTopic("orders", 1, image.CompressionType, "lz4", "message.timestamp.type", "LogAppendTime")
		for i, w := range writers {
			must.OK(t, w.write(t, s, topic, message.Record{Timestamp: 1, Value: []byte(strings.Repeat("v", 500))}))
			b := stored(t, s, topic, int64(i)).Batch
			if b.Codec() != message.CodecLZ4 || !b.IsLogAppendTime() {
				t.Errorf("%s: codec %v, log append time %v", w.form, b.Codec(), b.IsLogAppendTime())
			}
		}
	})
}

func TestOversizedBatchKeepsItsCause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		topic := s.CreateTopic("orders", 1, image.MaxMessageBytes, "100")
		err := writeBatch(t, s, topic, message.Record{Value: make([]byte, 100)})
		if !errors.Is(err, message.ErrTooLarge) {
			t.Errorf("got %v", err)
		}
		if own, other := s.Produce.SizeLimit(topic), s.Produce.SizeLimit(nil); own != 100 || other != 4<<20 {
			t.Errorf("the limit is %d, and %d for a new topic", own, other)
		}
	})
}

func TestIdempotentAppends(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		topic := s.CreateTopic("orders", 1)
		at := s.Queue(topic, 0)
		epoch, _ := at.Store.Slots().CoordinatorEpoch()
		values := []message.Record{{Value: []byte("v")}}
		write := func(key string) *rocketcore.Pending {
			w := s.Produce.RecordWriter(at.Store, epoch, at)
			pending, _ := w.Append(values, &rocketcore.IdempotencyKey{Key: records.MQTTOnce + key})
			return pending
		}
		mirror := func(key string) *rocketcore.Pending {
			b := &rocketcore.MirrorBatch{Batch: message.Build(values, message.BuildOptions{})}
			return produce.AppendMirrored(at.Store, at.Queue, b, records.MirrorLate+key)
		}
		for i, c := range []struct {
			propose   func(key string) *rocketcore.Pending
			key       string
			duplicate bool
			end       int64
		}{
			{write, "a", false, 1}, {write, "a", true, 1}, {write, "b", false, 2},
			{mirror, "a", false, 3}, {mirror, "a", true, 3},
		} {
			got, err := c.propose(c.key).Wait(t.Context())
			must.OK(t, err)
			if end := s.End(topic, 0); got.Duplicate != c.duplicate || end != c.end {
				t.Errorf("append %d: duplicate %v, end %d; want %v, %d", i, got.Duplicate, end, c.duplicate, c.end)
			}
		}
		stale := s.Produce.RecordWriter(at.Store, epoch-1, at)
		if _, leads := stale.Append(values, nil); leads {
			t.Error("a writer of an earlier epoch has appended")
		}
	})
}

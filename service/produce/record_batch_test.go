package produce

import (
	"errors"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/route"
)

var testTime = time.UnixMilli(1_700_000_000_000)

func checkWithDefaults(b message.Batch) (batch, error) {
	return (&write{name: "orders", bytes: b}).checkBatch(image.DefaultSettings(), testTime)
}

// Out-of-range timestamps are reported per record (KIP-467).
func TestCheckBatchNamesRecords(t *testing.T) {
	records := make([]message.Record, 4)
	for i := range records {
		records[i] = message.Record{
			Timestamp: testTime.UnixMilli() + int64(i/2)*2*time.Hour.Milliseconds(), Value: []byte("v"),
		}
	}
	_, err := checkWithDefaults(message.Build(records, message.BuildOptions{Codec: message.CodecLZ4}))
	var bad *message.RecordsError
	if !errors.As(err, &bad) || len(bad.Records) != 2 || bad.Records[0].Index != 2 {
		t.Fatalf("got %v", err)
	}
}

// A wrong max timestamp is corrected, as in Kafka's LogValidator.
func TestCheckBatchCorrectsMaxTimestamp(t *testing.T) {
	sent := message.Build([]message.Record{{Timestamp: testTime.UnixMilli()}, {Timestamp: testTime.UnixMilli()}},
		message.BuildOptions{})
	sent.SetMaxTimestamp(testTime.UnixMilli() - 77)
	got, err := checkWithDefaults(sent)
	if err != nil || got.bytes.MaxTimestamp() != testTime.UnixMilli() {
		t.Fatalf("%v, greatest time %d", err, got.bytes.MaxTimestamp())
	}
	if _, err := message.CheckBatch(got.bytes, message.Limits{}); err != nil {
		t.Error(err)
	}
}

// A batch without keys is marked, so that the key index skips it.
func TestKeylessBatchesAreMarked(t *testing.T) {
	for name, c := range map[string]struct {
		record  message.Record
		keyless bool
	}{
		"plain": {
			message.Record{Value: []byte("v"), Headers: []message.Header{{Key: "trace", Value: []byte("KEYS")}}}, true,
		},
		"key":  {message.Record{Key: []byte("k")}, false},
		"keys": {message.Record{Headers: []message.Header{{Key: message.PropertyKeys, Value: []byte("a b")}}}, false},
		"unique": {
			message.Record{Headers: []message.Header{{Key: message.PropertyUniqKey, Value: []byte("id")}}}, false,
		},
	} {
		records := []message.Record{{Timestamp: -1}, c.record}
		records[1].Timestamp = -1
		got, err := checkWithDefaults(message.Build(records, message.BuildOptions{Codec: message.CodecZstd}))
		if err != nil || got.keyless != c.keyless {
			t.Errorf("%s: keyless is %v, %v", name, got.keyless, err)
		}
	}
}

// Admission is on the path of every produce request and every MQTT publish.
func TestAdmissionAddsNoAllocations(t *testing.T) {
	e := defaultEnv(t)
	p := &Service{env: e, router: &route.Router{Env: e}, guard: &access.Guard{}}
	topic := &image.Topic{Name: "orders"}
	record := message.Record{Timestamp: -1, Value: []byte("v")}
	encoded := message.Build([]message.Record{record}, message.BuildOptions{})
	allocations := func(f func() error) float64 { return testing.AllocsPerRun(100, func() { must.OK(t, f()) }) }
	parsing := allocations(func() error {
		b, err := message.CheckBatch(encoded, message.Limits{})
		if err == nil {
			_, err = b.CheckRecords(message.RecordRules{})
		}
		return err
	})
	ofBatch := allocations(func() error {
		_, err := p.admit(&write{form: encodedBatch, to: route.Queue{Topic: topic}, bytes: encoded})
		return err
	})
	ofRecord := allocations(func() error { return p.AdmitRecord(&route.Caller{}, topic, &record) })
	if ofBatch > parsing || ofRecord > 0 {
		t.Errorf("%v allocations for a batch, of which %v parse it; %v for a record", ofBatch, parsing, ofRecord)
	}
}

package kafkacompat

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

var testTime = time.UnixMilli(1_700_000_000_000)

func aBatch(o message.BuildOptions, values ...string) message.Batch {
	records := make([]message.Record, len(values))
	for i, v := range values {
		records[i] = message.Record{Timestamp: testTime.UnixMilli(), Value: []byte(v)}
	}
	return message.Build(records, o)
}

// at builds a batch whose records all have the given timestamp.
func at(ms int64, values ...string) message.Batch {
	records := make([]message.Record, len(values))
	for i, v := range values {
		records[i] = message.Record{Timestamp: ms, Value: []byte(v)}
	}
	return message.Build(records, message.BuildOptions{})
}

// openCheckingNode opens a node whose clock shows testTime, with the topic orders.
func openCheckingNode(t *testing.T) *testServer {
	d := openNode(t, setup{Now: func() time.Time { return testTime }})
	d.node.create("orders", 1)
	return d
}

// appendError returns the error with which a batch for the topic orders is rejected under the given settings.
func appendError(t *testing.T, d *testServer, records []byte, s image.Settings, version int16) error {
	o := *d.front.svc.Options()
	o.Topics = s
	topic := *route.ResolveKafka(d.node.Image(), "orders").Topic
	if s.MaxMessageBytes == 0 { // valid for a topic, but not as a default
		o.Topics.MaxMessageBytes, topic.Configs = 1, map[string]string{"max.message.bytes": "0"}
	}
	must.OK(t, d.front.svc.Configure(o))
	var a partitionAppend
	d.front.startAppend(&a, &route.Caller{}, d.node.Image(), &topic, &kafka.Request{Version: version},
		&kmsg.ProduceRequestTopicPartition{Records: slices.Clone(records)})
	return a.Err
}

// TestCheckBatch checks the validation order and the error codes (kafka.md 3.3).
func TestCheckBatch(t *testing.T) {
	d := openCheckingNode(t)
	change := func(b message.Batch, at int, v byte) message.Batch {
		b = append(message.Batch(nil), b...)
		b[at] = v
		return b
	}
	defaults := image.DefaultSettings()
	small := defaults
	small.MaxMessageBytes = 100
	strict := defaults
	strict.TimestampBeforeMaxMs = 1000
	exact, nothing := defaults, defaults
	exact.TimestampBeforeMaxMs, exact.TimestampAfterMaxMs = 0, 0
	nothing.MaxMessageBytes = 0
	logTime := defaults
	logTime.LogAppendTime = true
	good := aBatch(message.BuildOptions{}, "a", "b")
	big := aBatch(message.BuildOptions{}, strings.Repeat("x", 200))
	hour := time.Hour.Milliseconds()
	now := testTime.UnixMilli()
	for name, tc := range map[string]struct {
		records  message.Batch
		settings image.Settings
		version  int16
		code     Code
		says     string
	}{
		"good":  {good, defaults, 3, 0, ""},
		"empty": {nil, defaults, 3, invalidRecord, "no record batch"},
		"too large": {
			big, small, 9, messageTooLarge, `message is 270 bytes, limit for "orders" is 100 (max.message.bytes)`,
		},
		"too large and corrupt": {change(big, 40, 99), small, 9, messageTooLarge, ""},
		"corrupt":               {change(good, len(good)-1, 99), defaults, 9, corruptMessage, "CRC"},
		"cut short":             {good[:len(good)-1], defaults, 9, corruptMessage, ""},
		"a few bytes":           {good[:5], defaults, 9, corruptMessage, ""},
		"old format":            {change(good, 16, 1), defaults, 9, invalidRecord, ""},
		"two batches": {
			append(append(message.Batch(nil), good...), good...), defaults, 9, invalidRecord, "exactly one batch",
		},
		"control": {aBatch(message.BuildOptions{Control: true}, "x"), defaults, 9, invalidRecord, ""},
		"transactional": {
			aBatch(message.BuildOptions{Transactional: true, Producer: &message.Producer{ID: 1}}, "x"), defaults, 9, 0,
			"",
		},
		"zstd": {aBatch(message.BuildOptions{Codec: message.CodecZstd}, "x"), defaults, 7, 0, ""},
		"zstd too soon": {
			aBatch(message.BuildOptions{Codec: message.CodecZstd}, "x"), defaults, 6, unsupportedCompression,
			"version 7",
		},
		"log-append flag":           {good.WithLogAppendTime(now), defaults, 9, 0, ""},
		"far ahead":                 {at(now+hour+1, "x"), defaults, 9, invalidTimestamp, ""},
		"ahead":                     {at(now+hour, "x"), defaults, 9, 0, ""},
		"long ago":                  {at(now-1_000_000, "x"), defaults, 9, 0, ""},
		"too long ago":              {at(now-1001, "x"), strict, 9, invalidTimestamp, ""},
		"no time":                   {at(-1, "x"), defaults, 9, 0, ""},
		"now, within 0 ms":          {at(now, "x"), exact, 9, 0, ""},
		"no time, within 0 ms":      {at(-1, "x"), exact, 9, 0, ""},
		"1 ms ago, within 0 ms":     {at(now-1, "x"), exact, 9, invalidTimestamp, ""},
		"1 ms ahead, within 0 ms":   {at(now+1, "x"), exact, 9, invalidTimestamp, ""},
		"no bytes are taken":        {good, nothing, 9, messageTooLarge, ""},
		"nor of an old message set": {oldMessage(1, now, "x"), nothing, 2, messageTooLarge, ""},
		"far ahead, broker's time":  {at(now+2*hour, "x"), logTime, 9, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			err := appendError(t, d, tc.records, tc.settings, tc.version)
			if codeOf(err) != tc.code || !strings.Contains(fmt.Sprint(err), tc.says) {
				t.Errorf("error %d %v, want %d %q", codeOf(err), err, tc.code, tc.says)
			}
		})
	}
}

// Records that contradict the batch header are rejected, whether compressed or not.
func TestCheckBatchValidatesRecords(t *testing.T) {
	d := openCheckingNode(t)
	lie := aBatch(message.BuildOptions{}, "a", "b", "c")
	lie[len(lie)-1] ^= 0x7f // the last record's header count
	seal(lie)
	packed := aBatch(message.BuildOptions{Codec: message.CodecGzip}, "a", "b", "c")
	packed[len(packed)-12] ^= 0x55 // inside the compressed bytes
	seal(packed)
	counted := aBatch(message.BuildOptions{Codec: message.CodecZstd}, "a", "b", "c")
	binary.BigEndian.PutUint32(counted[23:], 3)
	binary.BigEndian.PutUint32(counted[57:], 4)
	seal(counted)
	huge := aBatch(message.BuildOptions{Codec: message.CodecGzip}, strings.Repeat("0", 65<<20))
	for name, tc := range map[string]struct {
		batch message.Batch
		code  Code
		says  string
	}{
		"a malformed record": {lie, invalidRecord, "record 2"},
		"broken compression": {packed, invalidRecord, ""},
		"a record too few":   {counted, invalidRecord, "record 3"},
		"a bomb":             {huge, messageTooLarge, "more than 67108864 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			err := appendError(t, d, tc.batch, image.DefaultSettings(), 9)
			if codeOf(err) != tc.code || !strings.Contains(fmt.Sprint(err), tc.says) {
				t.Errorf("error %d %v", codeOf(err), err)
			}
		})
	}
}

func seal(b message.Batch) {
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
}

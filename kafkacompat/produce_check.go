package kafkacompat

import (
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
)

// checkBatch validates a partition's records in Kafka's order (ProduceRequest.validateRecords, LogValidator) and
// returns the batch to store.
func (f *Front) checkBatch(topic string, records []byte, s image.Settings, version int16) (checkedBatch, error) {
	batch, err := f.takeBatch(topic, records, s, version)
	var checked message.Checked
	if err == nil {
		checked, err = f.checkRecords(batch, s)
	}
	if codec, ok := message.CodecNamed(s.Compression); ok && err == nil && codec != batch.Codec() {
		batch, err = batch.Recompress(codec, s.CompressionLevel(), batchLimits(s))
	}
	if errors.Is(err, message.ErrTooLarge) {
		return checkedBatch{}, fmt.Errorf("topic %q: %w (max.message.bytes)", topic, err)
	}
	if err != nil {
		return checkedBatch{}, fmt.Errorf("topic %q: %w", topic, err)
	}
	return checkedBatch{batch, checked.SystemNames, !checked.SystemNames && checked.NullKeys == batch.Count()}, nil
}

// checkedBatch is a validated batch.
type checkedBatch struct {
	message.Batch
	hasSystemHeaders bool // a record has a header named like a RocketMQ system property
	keyless          bool // no record has a key or a header that carries one
}

// takeBatch parses a partition's records as a single batch, and validates everything except the individual records.
func (f *Front) takeBatch(topic string, records []byte, s image.Settings, version int16) (message.Batch, error) {
	limits := batchLimits(s)
	if version < 3 && message.IsOldFormat(records) {
		return message.ConvertMessageSet(records, limits)
	}
	if err := checkForm(records, version); err != nil {
		return nil, &formError{err}
	}
	if len(records) > int(s.MaxMessageBytes) {
		return nil, faultf(messageTooLarge, "message is %s bytes, limit for %q is %s (max.message.bytes)",
			text.Number(len(records)), topic, text.Number(int(s.MaxMessageBytes)))
	}
	batch, err := message.CheckBatch(records, limits)
	if err != nil {
		return nil, err
	}
	return batch, batch.CheckProduced()
}

// formError wraps an error of checkForm.
type formError struct{ error }

func (e *formError) Unwrap() error { return e.error }

// checkForm runs the checks that Kafka makes before it opens the log: there is exactly one batch, with a format and
// codec that the version supports. Truncated batches are detected later.
func checkForm(records []byte, version int16) error {
	if len(records) == 0 {
		return faultf(invalidRecord, "no record batch")
	}
	if len(records) < message.BatchHeaderBytes {
		return nil
	}
	first := message.Batch(records)
	switch {
	case first.Magic() != 2:
		return faultf(invalidRecord, "records have format %d, but Produce version %d requires format 2", first.Magic(),
			version)
	case first.Codec() == message.CodecZstd && version < 7:
		return faultf(unsupportedCompression, "zstd requires Produce version 7, got version %d", version)
	case first.Length() >= 0 && int(first.Length())+12 < len(records):
		return faultf(invalidRecord, "a partition's records must be exactly one batch")
	}
	return nil
}

// checkRecords validates every record, as Kafka does, so that consumers never receive unreadable data. It corrects the
// batch's max timestamp if the producer set a wrong one.
func (f *Front) checkRecords(batch message.Batch, s image.Settings) (message.Checked, error) {
	checked, err := batch.CheckRecords(message.RecordRules{
		Now: f.options().Now().UnixMilli(), LogAppendTime: s.LogAppendTime,
		BeforeMax: timeBound(s.TimestampBeforeMaxMs), AfterMax: timeBound(s.TimestampAfterMaxMs),
		RequireKeys: s.Compact,
	})
	if err == nil && (batch.MaxTimestamp() != checked.MaxTimestamp || batch.IsLogAppendTime()) {
		batch.SetMaxTimestamp(checked.MaxTimestamp)
	}
	return checked, err
}

// timeBound converts a config in ms for RecordRules, where zero means no bound. A value that overflows a Duration
// becomes no bound, and 0 ms becomes 1 ns.
func timeBound(ms int64) time.Duration {
	if ms > int64(1<<63-1)/int64(time.Millisecond) {
		return 0
	}
	return max(time.Duration(ms)*time.Millisecond, 1)
}

// batchLimits returns a topic's batch limits. max.message.bytes=0 rejects every batch, whereas 0 in Limits selects the
// default.
func batchLimits(s image.Settings) message.Limits {
	return message.Limits{MaxBatchBytes: max(int(s.MaxMessageBytes), 1)}
}

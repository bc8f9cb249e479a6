package produce

import (
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// RecordBatch is a batch that a producer has encoded in the stored format, with its destination.
type RecordBatch struct {
	Caller route.Caller
	To     route.Queue
	Name   string // the producer's name for the topic
	Bytes  []byte
	// MessageSet marks Bytes as a message set of format 0 or 1, which is converted to a batch.
	MessageSet bool
	Memory     *memory.Block // backs Bytes; may be nil
	Inline     bool          // see rocketcore.Append
}

// BatchAppend is the append of a RecordBatch.
type BatchAppend struct {
	Pending        *rocketcore.Pending // nil if Err is set or the append is held
	Err            error               // set if the batch was rejected before it was proposed
	Unverified     bool                // Err is from the transaction coordinator
	LogAppendTime  bool                // the topic uses LogAppendTime
	Records, Bytes int                 // size of the validated batch
	Delayed        bool                // a record is delayed, so the batch has no consecutive offsets

	held *heldAppend
}

// Held reports whether the batch is transactional and waits for AppendHeld.
func (a *BatchAppend) Held() bool { return a.held != nil }

// AppendBatch admits a batch and proposes it, which fixes its position in the log. A transactional batch is held
// instead.
func (p *Service) AppendBatch(b *RecordBatch) BatchAppend {
	batch, err := p.admit(&write{
		form: encodedBatch, caller: b.Caller, to: b.To, name: b.Name, bytes: b.Bytes, messageSet: b.MessageSet,
	})
	if err != nil {
		return BatchAppend{Err: err}
	}
	a := rocketcore.Append{
		Queue: b.To.Queue, Batch: batch.bytes, Keyless: batch.keyless, LogAppendTime: batch.logAppendTime,
		Memory: b.Memory,
	}
	a.HasTagHash = !batch.hasSystemHeaders // no record has a tag, so RocketMQ tag filters can skip the batch
	if batch.hasSystemHeaders && !b.To.Topic.HeadersAreData() {
		if err := p.delayByHeaders(&a, b.To.Store.Now()); err != nil {
			return BatchAppend{Err: fmt.Errorf("topic %q: %w", b.Name, err)}
		}
	}
	out := BatchAppend{LogAppendTime: batch.logAppendTime, Records: batch.bytes.Count(), Bytes: len(batch.bytes)}
	out.Delayed = a.Due != 0 || a.Parts != nil
	switch {
	case !batch.bytes.IsTransactional():
		a.Inline = b.Inline
		out.Pending = b.To.Store.Append(a)
	case out.Delayed:
		out.Err = invalidBatch(message.ErrInvalidRecord, "topic %q: transactional records cannot be delayed", b.Name)
	default:
		out.held = &heldAppend{a, b.To.Store}
	}
	return out
}

func invalidBatch(cause error, format string, args ...any) error {
	return &fault.Error{Kind: fault.InvalidMessage, Text: fmt.Sprintf(format, args...), Cause: cause}
}

// checkBatch validates an encodedBatch in Kafka's order (LogValidator) and returns the batch to store.
func (w *write) checkBatch(s image.Settings, now time.Time) (batch, error) {
	b, err := w.parse(batchLimits(s))
	if err == nil && !w.messageSet {
		err = b.CheckProduced()
	}
	var checked message.Checked
	if err == nil {
		checked, err = checkRecords(b, s, now)
	}
	if errors.Is(err, message.ErrOffsetDelta) { // Kafka accepts them, for the sake of older clients
		if b, err = b.Renumber(batchLimits(s)); err == nil {
			checked, err = checkRecords(b, s, now)
		}
	}
	if codec, ok := message.CodecNamed(s.Compression); ok && err == nil && codec != b.Codec() {
		b, err = b.Recompress(codec, s.CompressionLevel(), batchLimits(s))
	}
	if errors.Is(err, message.ErrTooLarge) {
		return batch{}, fmt.Errorf("topic %q: %w (max.message.bytes)", w.name, err)
	}
	if err != nil {
		return batch{}, fmt.Errorf("topic %q: %w", w.name, err)
	}
	keyless := !checked.SystemNames && checked.NullKeys == b.Count()
	return batch{bytes: b, hasSystemHeaders: checked.SystemNames, keyless: keyless}, nil
}

// parse checks the framing of an encodedBatch, or converts a message set.
func (w *write) parse(limits message.Limits) (message.Batch, error) {
	if w.messageSet {
		return message.ConvertMessageSet(w.bytes, limits)
	}
	return message.CheckBatch(w.bytes, limits)
}

// checkRecords validates every record, as Kafka does, so that consumers never receive unreadable data. It corrects the
// batch's max timestamp if the producer set a wrong one.
func checkRecords(batch message.Batch, s image.Settings, now time.Time) (message.Checked, error) {
	checked, err := batch.CheckRecords(message.RecordRules{
		Now: now.UnixMilli(), LogAppendTime: s.LogAppendTime,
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

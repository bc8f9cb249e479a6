package message

import (
	"fmt"
	"math"
	"time"
)

// RecordRules are a topic's rules for the records of a produced batch.
type RecordRules struct {
	Limits Limits
	// Now is the broker's time in ms, to which the bounds below refer.
	Now int64
	// BeforeMax and AfterMax bound how far a record's time may lie before and after Now
	// (message.timestamp.before.max.ms and message.timestamp.after.max.ms), in whole milliseconds; zero = no bound.
	BeforeMax, AfterMax time.Duration
	// LogAppendTime: the topic stamps its own time, so the records' times don't matter.
	LogAppendTime bool
	// RequireKeys refuses null keys: the topic is compacted.
	RequireKeys bool
}

// timeRange is the earliest and the latest time that a record may have.
func (r *RecordRules) timeRange() (earliest, latest int64) {
	earliest, latest = math.MinInt64, math.MaxInt64
	if r.BeforeMax > 0 && !r.LogAppendTime {
		earliest = r.Now - r.BeforeMax.Milliseconds()
	}
	if r.AfterMax > 0 && !r.LogAppendTime {
		latest = r.Now + r.AfterMax.Milliseconds()
	}
	return earliest, latest
}

// Checked is what CheckRecords learned on its way.
type Checked struct {
	MaxTimestamp  int64 // of the records; -1 if none has a time
	ExpandedBytes int
	NullKeys      int
	// SystemNames says that a header has a name by which a producer may steer RocketMQ (TAGS, DELAY, …).
	SystemNames bool
}

// RecordError says which record of a batch breaks a rule.
type RecordError struct {
	Index  int // in the batch, from 0
	Reason string
}

// RecordsError lists the records that break a rule, at most MaxRecordErrors of them. It unwraps to ErrInvalidRecord or
// ErrTimestamp. Produce v8 and later answers with the list (KIP-467).
type RecordsError struct {
	Kind    error // ErrTimestamp if one of them has such a time, as in Kafka
	Records []RecordError
}

// MaxRecordErrors bounds the list of a RecordsError.
const MaxRecordErrors = 100

func (e *RecordsError) Error() string {
	return fmt.Sprintf("%v: record %d: %s", e.Kind, e.Records[0].Index, e.Records[0].Reason)
}

// Unwrap gives the kind.
func (e *RecordsError) Unwrap() error { return e.Kind }

// CheckRecords looks at each record: structure, consecutive offset deltas, times, keys (Kafka: LogValidator). What is
// compressed is expanded as a stream, so it costs little memory, whatever it expands to. A record without a time, -1, is
// accepted. The batch must have passed CheckBatch.
//
// Errors: *RecordsError, ErrInvalidRecord, ErrExpansion.
func (b Batch) CheckRecords(r RecordRules) (Checked, error) { return b.checkRecords(r, wholeBytes) }

func (b Batch) checkRecords(r RecordRules, whole int) (Checked, error) {
	if err := b.needHeader(); err != nil {
		return Checked{}, err
	}
	l := r.Limits.orDefaults()
	defer b.admit()() // to the end: the buffer is only needed while a processor works on it
	s, err := b.openStream(l, whole)
	defer s.close()
	if err != nil {
		return Checked{}, err
	}
	checked := Checked{MaxTimestamp: -1}
	var bad RecordsError
	c := newScan(b, s, l)
	for {
		c.skim(&r, &checked)
		var record scanned
		more, err := c.next(&record)
		if err != nil {
			return Checked{}, err
		}
		if !more {
			break
		}
		checked.look(&record)
		bad.judge(&r, &record, c.index)
	}
	if len(bad.Records) > 0 {
		refused := bad // else every batch would cost the memory of one that is refused
		return Checked{}, &refused
	}
	checked.ExpandedBytes = int(s.pos)
	return checked, nil
}

// look takes note of one record.
func (c *Checked) look(r *scanned) {
	c.MaxTimestamp = max(c.MaxTimestamp, r.timestamp)
	c.SystemNames = c.SystemNames || r.systemName
	if r.nullKey {
		c.NullKeys++
	}
}

// judge adds a record that breaks a topic's rule to the list.
func (e *RecordsError) judge(r *RecordRules, record *scanned, index int) {
	switch earliest, latest := r.timeRange(); {
	case r.RequireKeys && record.nullKey:
		e.add(ErrInvalidRecord, index, "required message key is missing: the topic is compacted, it keeps the newest record of each key")
	case record.timestamp != -1 && (record.timestamp < earliest || record.timestamp > latest):
		e.add(ErrTimestamp, index, fmt.Sprintf("timestamp %d is out of range at %d", record.timestamp, r.Now))
	}
}

func (e *RecordsError) add(kind error, index int, reason string) {
	if e.Kind == nil || kind == ErrTimestamp {
		e.Kind = kind
	}
	if len(e.Records) < MaxRecordErrors {
		e.Records = append(e.Records, RecordError{index, reason})
	}
}

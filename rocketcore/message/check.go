package message

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/duolog/duolog/internal/crc32c"
)

// minRecordBytes is the shortest record: seven fields of one byte each.
const minRecordBytes = 7

// CheckBatch checks that b is one complete record batch that may be stored: length, magic, size limit, CRC-32C, codec,
// and a positive count that matches both the last offset delta and the size. It does not decode the records. The checks
// are in Kafka's order (ProduceRequest, then UnifiedLog.analyzeAndValidateRecords). The returned Batch is b.
//
// Errors: ErrCorrupt, ErrTooLarge, ErrMagic, ErrCodec, ErrInvalidRecord, ErrExpansion.
func CheckBatch(b []byte, l Limits) (Batch, error) {
	l = l.orDefaults()
	batch, err := checkFrame(b, l)
	if err == nil {
		err = batch.checkCount(l)
	}
	if err != nil {
		return nil, err
	}
	return batch, nil
}

// CheckFetched is CheckBatch for a batch from a broker's log, which compaction may have left with fewer records than
// offsets, or with none.
func CheckFetched(b []byte, l Limits) (Batch, error) {
	batch, err := checkFrame(b, l.orDefaults())
	if err != nil {
		return nil, err
	}
	if batch.Count() < 0 || batch.Count() > batch.Span() || batch.Span() <= 0 || batch.BaseOffset() < 0 {
		return nil, fmt.Errorf("%w: %d records in %d offsets from %d", ErrInvalidRecord, batch.Count(), batch.Span(),
			batch.BaseOffset())
	}
	return batch, nil
}

func checkFrame(b []byte, l Limits) (Batch, error) {
	if len(b) <= atMagic {
		return nil, fmt.Errorf("%w: %d bytes", ErrCorrupt, len(b))
	}
	if magic := int8(b[atMagic]); magic != magicV2 {
		return nil, fmt.Errorf("%w: magic %d", ErrMagic, magic)
	}
	if len(b) < BatchHeaderBytes {
		return nil, fmt.Errorf("%w: %d bytes, less than the header's %d", ErrCorrupt, len(b), BatchHeaderBytes)
	}
	batch := Batch(b)
	if n := int64(batch.Length()) + batchPrefixBytes; n != int64(len(b)) {
		return nil, fmt.Errorf("%w: length field gives %d bytes, actual size is %d", ErrCorrupt, n, len(b))
	}
	if len(b) > l.MaxBatchBytes {
		return nil, fmt.Errorf("%w: %d bytes, limit %d", ErrTooLarge, len(b), l.MaxBatchBytes)
	}
	if crc := crc32c.Sum(b[atAttributes:]); crc != batch.CRC() {
		return nil, fmt.Errorf("%w: stored CRC %08x, computed %08x", ErrCorrupt, batch.CRC(), crc)
	}
	if !batch.Codec().Known() {
		return nil, fmt.Errorf("%w: %d", ErrCodec, batch.Codec())
	}
	return batch, nil
}

func (b Batch) checkCount(l Limits) error {
	count := b.Count()
	if count <= 0 || b.LastOffsetDelta() != int32(count-1) {
		return fmt.Errorf("%w: %d records with last offset delta %d", ErrInvalidRecord, count, b.LastOffsetDelta())
	}
	if count > l.MaxRecords {
		return fmt.Errorf("%w: %d records, limit %d", ErrExpansion, count, l.MaxRecords)
	}
	if b.Codec() == CodecNone && count > (len(b)-BatchHeaderBytes)/minRecordBytes {
		return fmt.Errorf("%w: %d records in %d bytes", ErrInvalidRecord, count, len(b)-BatchHeaderBytes)
	}
	return nil
}

// CheckProduced rejects batches that only a broker may write (a control batch, a nonzero base offset) and inconsistent
// ones (a producer without epoch and sequence, a transaction without a producer, unused bits), like Kafka's
// LogValidator.validateBatch. A batch without a producer may have any epoch and sequence: sarama sends sequence 0. The
// log-append flag is ignored; SetMaxTimestamp clears it. The batch must have passed CheckBatch.
//
// Errors: ErrInvalidRecord.
func (b Batch) CheckProduced() error {
	switch {
	case b.BaseOffset() != 0:
		return fmt.Errorf("%w: base offset is %d, must be 0", ErrInvalidRecord, b.BaseOffset())
	case b.IsControl():
		return fmt.Errorf("%w: producers may not write control batches", ErrInvalidRecord)
	case b.Attributes()&(attrDeleteHorizon|^attrKnown) != 0:
		return fmt.Errorf("%w: attributes %#x", ErrInvalidRecord, uint16(b.Attributes()))
	case b.ProducerID() < -1:
		return fmt.Errorf("%w: producer id %d", ErrInvalidRecord, b.ProducerID())
	case b.ProducerID() >= 0 && (b.ProducerEpoch() < 0 || b.BaseSequence() < 0):
		return fmt.Errorf("%w: producer id %d with epoch %d and sequence %d", ErrInvalidRecord, b.ProducerID(),
			b.ProducerEpoch(), b.BaseSequence())
	case b.IsTransactional() && b.ProducerID() < 0:
		return fmt.Errorf("%w: transactional without a producer id", ErrInvalidRecord)
	}
	return nil
}

// Split splits the records field of a Produce request or Fetch response into batches, using only their length fields;
// each still needs CheckBatch. If the trailing bytes are not a complete batch, it returns the complete batches and
// ErrCorrupt. The batches share the field's memory.
func Split(records []byte) ([]Batch, error) {
	var batches []Batch
	for at := 0; at < len(records); {
		rest := records[at:]
		if len(rest) < batchPrefixBytes {
			return batches, fmt.Errorf("%w: %d bytes are left after %d batches", ErrCorrupt, len(rest), len(batches))
		}
		length := int32(binary.BigEndian.Uint32(rest[atLength:]))
		// An old message set can be shorter than a batch header. Accept it here, so that CheckBatch reports ErrMagic.
		if length <= atMagic-batchPrefixBytes || length > math.MaxInt32-batchPrefixBytes {
			return batches, fmt.Errorf("%w: length field %d", ErrCorrupt, length)
		}
		n := int(length) + batchPrefixBytes
		if n > len(rest) {
			return batches, fmt.Errorf("%w: batch of %d bytes, but only %d remain", ErrCorrupt, n, len(rest))
		}
		batches = append(batches, Batch(rest[:n:n]))
		at += n
	}
	return batches, nil
}

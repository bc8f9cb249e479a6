package message

import "encoding/binary"

// Blank returns a batch of size bytes, at least BatchHeaderBytes, with a valid header for count records and zeros
// instead of the records. With a count of 0 and no further bytes it is Kafka's empty batch, which takes one offset.
func Blank(size, count int, maxTime int64) Batch {
	b, be := make(Batch, size), binary.BigEndian
	be.PutUint32(b[atLength:], uint32(size-batchPrefixBytes))
	b[atMagic] = magicV2
	be.PutUint32(b[atLastOffsetDelta:], uint32(max(count, 1)-1))
	be.PutUint64(b[atBaseTimestamp:], uint64(maxTime))
	be.PutUint64(b[atMaxTimestamp:], uint64(maxTime))
	for i := atProducerID; i < atCount; i++ {
		b[i] = 0xff // no producer id, epoch or sequence
	}
	be.PutUint32(b[atCount:], uint32(count))
	b.seal()
	return b
}

// Gap returns Kafka's empty batch for span offsets.
func Gap(span int) Batch { return Blank(BatchHeaderBytes, span, 0).WithoutRecords() }

// TakeProducer gives the batch the producer id, epoch, sequence and transactional attribute of another one.
func (b Batch) TakeProducer(from Batch) {
	copy(b[atProducerID:atCount], from[atProducerID:atCount])
	b[atAttributes+1] |= from[atAttributes+1] & attrTransactional
	b.seal()
}

// SetProducerID changes the producer id and the CRC.
func (b Batch) SetProducerID(id int64) {
	binary.BigEndian.PutUint64(b[atProducerID:], uint64(id))
	b.seal()
}

package kafka

import (
	"encoding/binary"
	"errors"
)

// decodeFactor bounds the bytes that kmsg allocates per byte of a non-Produce request. kmsg rejects an array length
// that exceeds the remaining bytes, so the worst case is an array of the smallest elements. TestDecodeFactor measures
// it.
const decodeFactor = 64

// freeDecodeBytes is the largest request whose decoding is not charged to the listener's budget.
const freeDecodeBytes = 4 << 10

// Memory cost of one element of a Produce request, including its part of the response.
const (
	produceTopicCost     = 192
	producePartitionCost = 256
	produceFreeCost      = 1 << 20
	produceCostFactor    = 4 // a valid partition has a batch of at least 61 bytes
)

var errTooManyPartitions = errors.New("request lists too many partitions for its size")

// checkProduce scans a Produce body without decoding it and rejects arrays of empty elements, which would allocate
// dozens of times their encoded size. A Produce request may be 100 MiB, so decodeFactor is too loose a bound here.
func checkProduce(body []byte, version int16) error {
	r := reader{rest: body, compact: version >= 9}
	if version >= 3 {
		r.skipString() // transactional id
	}
	r.take(2 + 4) // acks, timeout
	budget := produceFreeCost + produceCostFactor*len(body)
	for topics := r.arrayLen(); topics > 0 && !r.failed; topics-- {
		budget -= produceTopicCost
		if version >= 13 {
			r.take(16) // topic id
		} else {
			r.skipString()
		}
		for partitions := r.arrayLen(); partitions > 0 && !r.failed; partitions-- {
			if budget -= producePartitionCost; budget < 0 {
				return errTooManyPartitions
			}
			r.take(4) // partition
			r.skipBytes()
			r.skipTags()
		}
		r.skipTags()
		if budget < 0 {
			return errTooManyPartitions
		}
	}
	return nil // the decoder reports truncation
}

// reader reads the protocol's primitive types. After the first failure it returns zero values.
type reader struct {
	rest    []byte
	compact bool // flexible version: lengths are unsigned varints of length+1, and tagged fields exist
	failed  bool
}

func (r *reader) take(n int) []byte {
	if n < 0 || n > len(r.rest) {
		r.failed, r.rest = true, nil
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *reader) int16() int16 {
	if b := r.take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (r *reader) int32() int32 {
	if b := r.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (r *reader) uvarint() uint32 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > 1<<32-1 {
		r.failed, r.rest = true, nil
		return 0
	}
	r.rest = r.rest[n:]
	return uint32(v)
}

// arrayLen, skipString and skipBytes treat null as empty.
func (r *reader) arrayLen() int {
	if r.compact {
		return int(r.uvarint()) - 1
	}
	return int(r.int32())
}

func (r *reader) skipString() {
	if r.compact {
		r.take(max(int(r.uvarint())-1, 0))
	} else {
		r.take(max(int(r.int16()), 0))
	}
}

func (r *reader) skipBytes() { r.take(max(r.arrayLen(), 0)) }

func (r *reader) skipTags() {
	if !r.compact {
		return
	}
	for n := r.uvarint(); n > 0 && !r.failed; n-- {
		r.uvarint() // tag
		r.take(int(r.uvarint()))
	}
}

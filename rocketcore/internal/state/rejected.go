package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/rocketcore/message"
)

// Rejected holds the positions of batches that are in the log but were not stored, because they were duplicates or out
// of order. The log does not record this, so an index rebuild needs the list. It is nearly always empty. Batches of
// unknown queues are not listed, because a rebuild detects them itself.
//
// Positions are delta-encoded in buckets of 65,536 entries, so each costs two or three bytes. A bucket is deleted when
// the log's start passes it.
type Rejected struct{ table[uint64, rejectedBucket] }

type rejectedBucket struct {
	last   message.Position
	deltas []byte
}

const (
	rejectedBits = 16
	ordinalBits  = 20
)

func bucketStart(bucket uint64) message.Position {
	return message.Position(bucket << (rejectedBits + ordinalBits))
}

func newRejected() Rejected {
	return Rejected{newTable(rowCodec[uint64, rejectedBucket]{
		kind:  'r',
		key:   binary.BigEndian.AppendUint64,
		value: func(b *rejectedBucket) []byte { return append([]byte{}, b.deltas...) },
		parse: func(key, value []byte) (uint64, rejectedBucket, error) {
			if len(key) != 8 {
				return 0, rejectedBucket{}, ErrRecord
			}
			bucket := binary.BigEndian.Uint64(key)
			b := rejectedBucket{deltas: append([]byte{}, value...)}
			var err error
			b.last, err = b.each(bucket, func(message.Position) {})
			return bucket, b, err
		},
		describe: func(bucket uint64, b *rejectedBucket) Description {
			d := Description{Name: "refused", Fields: []Field{{"bucket", bucket}}}
			_, _ = b.each(bucket, func(at message.Position) { d.part("batch", Field{"position", at.String()}) })
			return d
		},
	})}
}

// each visits a bucket's positions and returns the last one.
func (b *rejectedBucket) each(bucket uint64, visit func(message.Position)) (message.Position, error) {
	at := bucketStart(bucket)
	for deltas := b.deltas; len(deltas) > 0; {
		d, n := binary.Uvarint(deltas)
		if n <= 0 {
			return at, ErrRecord
		}
		at += message.Position(d)
		visit(at)
		deltas = deltas[n:]
	}
	return at, nil
}

// add records a position. Positions must increase.
func (t *Rejected) add(p message.Position) {
	bucket := p.Index() >> rejectedBits
	b := t.change(bucket)
	if b == nil {
		b = &t.table.add(bucket, rejectedBucket{last: bucketStart(bucket)}).value
	}
	b.deltas = binary.AppendUvarint(b.deltas, uint64(p-b.last))
	b.last = p
}

// Within returns the positions of rejected batches in the entries first to last.
func (t *Rejected) Within(first, last uint64) map[message.Position]bool {
	out := map[message.Position]bool{}
	for bucket := first >> rejectedBits; bucket <= last>>rejectedBits; bucket++ {
		if b := t.get(bucket); b != nil {
			_, _ = b.each(bucket, func(p message.Position) { // validated on restore
				if p.Index() >= first && p.Index() <= last {
					out[p] = true
				}
			})
		}
	}
	return out
}

// Prune drops the buckets below entry index.
func (t *Rejected) Prune(index uint64) {
	for bucket := range t.all() {
		if (bucket+1)<<rejectedBits <= index {
			t.remove(bucket)
		}
	}
}

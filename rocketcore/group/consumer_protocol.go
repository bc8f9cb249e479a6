package group

import (
	"encoding/binary"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// The big-endian encoding that classic Kafka consumers use in JoinGroup and SyncGroup
// (ConsumerProtocolSubscription.json and ConsumerProtocolAssignment.json).

// embeddedSubscription is the subscription in a consumer's first protocol.
type embeddedSubscription struct {
	topics []string
	owned  Owned
	rack   string
}

func (s *embeddedSubscription) size() (n int) {
	for _, t := range s.topics {
		n += 16 + len(t)
	}
	return n
}

// readSubscription decodes a joining consumer's subscription. It returns false if that fails.
func readSubscription(j *Join) (*embeddedSubscription, bool) {
	if len(j.Protocols) == 0 {
		return nil, false
	}
	return readEmbedded(j.Protocols[0].Metadata, j.Metadata)
}

// readEmbedded decodes a subscription. Some clients encode the fields after the topics incorrectly (kafka.md I-36);
// such a client is treated as owning no partitions.
func readEmbedded(metadata []byte, topics Topics) (*embeddedSubscription, bool) {
	s := &embeddedSubscription{owned: Owned{Known: true}}
	r := bigReader{rest: metadata}
	version := r.i16()
	for range r.count(2) {
		s.topics = append(s.topics, r.text())
	}
	if r.failed {
		return nil, false
	}
	r.bytes() // user data
	if version >= 1 {
		s.owned.Queues = r.partitions(topics)
	}
	if version >= 2 {
		r.i32() // generation
	}
	if version >= 3 {
		s.rack = r.text()
	}
	if r.failed {
		s.owned.Queues, s.rack = nil, ""
	}
	return s, true
}

// readAssignment decodes a consumer's assignment. It returns nil if that fails.
func readAssignment(assignment []byte, topics Topics) []message.Queue {
	r := bigReader{rest: assignment}
	r.i16() // version
	if queues := r.partitions(topics); !r.failed {
		return queues
	}
	return nil
}

// appendAssignment encodes a member's partitions, omitting deleted topics.
func appendAssignment(mem *consumerMember, topics Topics) []byte {
	be := binary.BigEndian
	version := uint16(0)
	if metadata := mem.classic.protocols[0].Metadata; len(metadata) >= 2 {
		version = min(be.Uint16(metadata), 3)
	}
	b := be.AppendUint16(nil, version)
	countAt, count := len(b), uint32(0)
	b = be.AppendUint32(b, 0)
	for i := 0; i < len(mem.has); {
		n := i
		for n < len(mem.has) && mem.has[n].Topic == mem.has[i].Topic {
			n++
		}
		if name, ok := topics.Name(mem.has[i].Topic); ok {
			count++
			b = append(be.AppendUint16(b, uint16(len(name))), name...)
			b = be.AppendUint32(b, uint32(n-i))
			for _, h := range mem.has[i:n] {
				b = be.AppendUint32(b, uint32(h.Number))
			}
		}
		i = n
	}
	be.PutUint32(b[countAt:], count)
	return be.AppendUint32(b, ^uint32(0)) // no user data
}

// bigReader decodes big-endian fields. After the first failure, all reads return zero.
type bigReader struct {
	rest   []byte
	failed bool
}

func (r *bigReader) take(n int) []byte {
	if r.failed || n < 0 || n > len(r.rest) {
		r.failed = true
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *bigReader) i16() int16 {
	if b := r.take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (r *bigReader) i32() int32 {
	if b := r.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// count reads the length of an array whose elements take at least minSize bytes each. Null counts as 0.
func (r *bigReader) count(minSize int) int {
	n := int(r.i32())
	if n > len(r.rest)/minSize {
		r.failed = true
	}
	if r.failed {
		return 0
	}
	return max(n, 0)
}

// text reads a string. Null becomes "".
func (r *bigReader) text() string {
	n := int(r.i16())
	if n == -1 {
		return ""
	}
	return string(r.take(n))
}

func (r *bigReader) bytes() []byte {
	n := int(r.i32())
	if n == -1 {
		return nil
	}
	return r.take(n)
}

// partitions reads partitions by topic name, omitting unknown topics.
func (r *bigReader) partitions(topics Topics) (queues []message.Queue) {
	for range r.count(2 + 4) {
		t, there := topics.Named(r.text())
		for range r.count(4) {
			if n := r.i32(); there {
				queues = append(queues, message.Queue{Topic: t.ID, Number: n})
			}
		}
	}
	slices.SortFunc(queues, message.Queue.Compare)
	return slices.Compact(queues)
}

package records

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// A partition takes its retained messages, its unreleased QoS 2 messages and its shared subscriptions to another shard.
// This file has the parts of their formats that name a partition or a group; see docs/format/mqtt.md.

// QueueText returns the form of a partition in MQTT records: the topic id in hexadecimal, a colon and the number.
func QueueText(q message.Queue) []byte {
	return strconv.AppendInt(append(hex.AppendEncode(nil, q.Topic[:]), ':'), int64(q.Number), 10)
}

// attachOnce takes the idempotency keys whose note is the partition. Below feature level 13 they have no note.
func attachOnce(m *Move, r Record) {
	if once, ok := DecodeOnce(r.Value); ok && string(once.Note) == m.queueText {
		m.take(r)
	}
}

// Retained is the value of an MQTTRetained record.
type Retained struct {
	// Queue and Offset locate the message's copy in the log.
	Queue   message.Queue
	Offset  message.Offset
	Expires int64  // ms; 0: never
	Batch   []byte // of one record
}

const retainedVersion = 1

// Encode writes the version (1), topic id (16), partition (4), offset (8), expiry time (8) and batch.
func (r Retained) Encode() []byte {
	le := binary.LittleEndian
	b := append(make([]byte, 0, 1+16+4+8+8+len(r.Batch)), retainedVersion)
	b = append(b, r.Queue.Topic[:]...)
	b = le.AppendUint32(b, uint32(r.Queue.Number))
	b = le.AppendUint64(b, uint64(r.Offset))
	b = le.AppendUint64(b, uint64(r.Expires))
	return append(b, r.Batch...)
}

// DecodeRetained is the inverse of Encode. The batch shares the memory of value.
func DecodeRetained(value []byte) (r Retained, err error) {
	in := fields.Reader{Rest: value}
	version := in.U8()
	copy(r.Queue.Topic[:], in.Bytes(len(r.Queue.Topic)))
	r.Queue.Number = int32(in.U32())
	r.Offset = message.Offset(in.I64())
	r.Expires = in.I64()
	r.Batch = in.Rest
	if in.Failed || version != retainedVersion {
		return Retained{}, errors.New("truncated record or unknown version")
	}
	return r, nil
}

func attachRetained(m *Move, r Record) {
	if retained, err := DecodeRetained(r.Value); err == nil && retained.Queue == m.queue {
		m.take(r)
	}
}

// shareStart is the value of an MQTTStart record. That of an MQTTShare record is a list of them.
type shareStart struct {
	Queue  string         `json:"q"`
	Offset message.Offset `json:"at"`
}

func (m *Move) startPrefix() string { return MQTTStart + m.queueText + "/" }

// attachShare gives the target only the partition's first offset, as an MQTTStart record, because the target may have
// an MQTTShare record of the same group for its other partitions.
func attachShare(m *Move, r Record) {
	var starts []shareStart
	_ = json.Unmarshal(r.Value, &starts) // without them, the next member's join stores new ones
	group := strings.TrimPrefix(r.Key, MQTTShare)
	for _, start := range starts {
		if start.Queue == m.queueText {
			value, _ := json.Marshal(start) // all fields can be encoded
			m.give(Record{m.startPrefix() + group, value})
			m.groups[group] = true
			return
		}
	}
}

// attachStart takes the first offsets that came with the partition and were not merged before it moved on.
func attachStart(m *Move, r Record) {
	if group, ok := strings.CutPrefix(r.Key, m.startPrefix()); ok {
		m.take(r)
		m.groups[group] = true
	}
}

// attachMember copies the members of the partition's groups. They stay members in the source, for its other partitions.
func attachMember(m *Move, r Record) {
	if owner, err := ParseOwner(r.Key); err == nil && m.groups[owner.Group] {
		m.give(r)
	}
}

// Owner is the session with which an MQTTOnce or MQTTMember record ends.
type Owner struct {
	Session uint64
	Client  string
	Group   string // only for a member
}

// ParseOwner parses the key of an MQTTOnce or MQTTMember record.
func ParseOwner(key string) (o Owner, err error) {
	rest, member := strings.CutPrefix(key, MQTTMember)
	parts := strings.SplitN(strings.TrimPrefix(rest, MQTTOnce), "/", 3)
	if len(parts) < 3 {
		return o, errors.New("truncated key")
	}
	o.Client = parts[2]
	if member {
		n, err := strconv.ParseUint(parts[1], 16, 16)
		if err != nil || int(n) > len(o.Client) {
			return o, errors.New("invalid length of the client id")
		}
		o.Client, o.Group = o.Client[:n], o.Client[n:]
	}
	o.Session, err = strconv.ParseUint(parts[0], 16, 64)
	return o, err
}

package group

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// A consumer group has one small group record and one record per member, so that a member's change writes only that
// member. docs/format/coordinate.md describes the format.

const (
	consumerVersion = 2 // consumer group record
	shareVersion    = 3 // share group record
	memberVersion   = 1
)

// maxMemberIDBytes keeps the key of a member record within the shard's key size limit.
const maxMemberIDBytes = 32000

// MemberRecord is the record of a consumer group member.
type MemberRecord struct {
	Member string
	Record []byte // nil deletes the record
}

// store queues a write of the changed records.
func (c *consumerGroup) store() {
	w := Write{Group: c.g.name}
	for _, id := range c.gone {
		if c.byID[id] == nil {
			w.Members = append(w.Members, MemberRecord{Member: id})
		}
	}
	for _, mem := range c.members {
		if mem.dirty {
			w.Members = append(w.Members, MemberRecord{mem.id, mem.encode()})
			mem.dirty = false
		}
	}
	if !c.dirty && len(w.Members) == 0 {
		return
	}
	w.Record = c.encode()
	c.dirty, c.gone = false, nil
	c.g.write(w)
}

func (c *consumerGroup) encode() []byte {
	le := binary.LittleEndian
	b := []byte{consumerVersion, byte(c.g.state)}
	if c.share {
		b[0] = shareVersion
	}
	b = le.AppendUint32(b, uint32(c.epoch))
	b = le.AppendUint64(b, uint64(c.g.since))
	b = le.AppendUint32(b, uint32(c.assigned))
	b = le.AppendUint64(b, c.digest)
	return fields.AppendText(b, c.assignor)
}

func (mem *consumerMember) encode() []byte {
	size := 128 + mem.size() + 12*(len(mem.has)+len(mem.revoking)+len(mem.target))
	return fields.Encode(make([]byte, 0, size), mem.fields)
}

func (mem *consumerMember) fields(f *fields.Codec) {
	f.Version(memberVersion)
	fields.Int8(f, &mem.phase)
	f.Text(&mem.instance, &mem.rack, &mem.clientID, &mem.clientHost, &mem.regex, &mem.assignor)
	f.Millis(&mem.rebalance)
	fields.Int32(f, &mem.epoch, &mem.previous)
	fields.List(f, &mem.topics, 2, func(t *string) { f.Text(t) })
	holdingFields(f, &mem.has)
	holdingFields(f, &mem.revoking)
	target := make([]ownedPartition, len(mem.target))
	for i, q := range mem.target {
		target[i].Queue = q
	}
	holdingFields(f, &target)
	if f.Decoding() {
		mem.target = queuesHeld(target)
	}
	if f.More(mem.classic != nil) {
		if f.Decoding() {
			mem.classic = &classicMember{}
		}
		f.Millis(&mem.classic.session)
		protocolFields(f, &mem.classic.protocols)
	}
}

// holdingFields lists partitions grouped by topic.
func holdingFields(f *fields.Codec, held *[]ownedPartition) {
	var topics [][]ownedPartition
	for i, p := range *held {
		if i == 0 || p.Topic != (*held)[i-1].Topic {
			topics = append(topics, nil)
		}
		topics[len(topics)-1] = append(topics[len(topics)-1], p)
	}
	fields.List(f, &topics, 16+4, func(partitions *[]ownedPartition) {
		var id message.TopicID
		if !f.Decoding() {
			id = (*partitions)[0].Topic
		}
		f.Raw(id[:])
		fields.List(f, partitions, 8, func(p *ownedPartition) {
			p.Topic = id
			fields.Int32(f, &p.Number, &p.since)
		})
	})
	if f.Decoding() {
		*held = slices.Concat(topics...)
	}
}

// protocolType returns the protocol type that admin requests report.
func (c *consumerGroup) protocolType() string {
	if c.share {
		return ShareType
	}
	return ConsumerType
}

func (c *consumerGroup) decode(record []byte) error {
	r := fields.Reader{Rest: record}
	c.share = r.U8() == shareVersion
	c.g.state = State(r.U8())
	c.epoch = int32(r.U32())
	c.g.since = int64(r.U64())
	c.assigned = int32(r.U32())
	c.digest = r.U64()
	c.assignor = r.Text()
	c.g.protocolType = c.protocolType()
	if !r.Done() || c.g.state != Empty && c.g.state != Stable {
		return ErrMalformed
	}
	return nil
}

func decodeMember(id string, record []byte) (*consumerMember, error) {
	mem := &consumerMember{id: id}
	if !fields.Decode(record, mem.fields) || mem.phase > acquiring {
		return nil, ErrMalformed
	}
	return mem, nil
}

// LoadMember restores a consumer group member from its record, after the group's record. Leftover member records of
// classic groups are ignored. The member's session starts now.
func (m *Machine) LoadMember(now time.Time, name, id string, record []byte) error {
	m.now = now
	g := m.groups[name]
	if g == nil || g.consumer == nil {
		return nil
	}
	mem, err := decodeMember(id, record)
	if err != nil {
		return fmt.Errorf("member %.100q of group %.100q: %w", id, name, err)
	}
	c := g.consumer
	c.members = append(c.members, mem)
	c.enlist(mem)
	g.grow(mem.size())
	session := m.opts.ConsumerSession
	if c.share {
		session = m.opts.Share.Session
	}
	c.renew(mem, session)
	if mem.phase == revoking || mem.classic != nil {
		m.timers.set(&mem.late, now.Add(mem.rebalance))
	}
	return nil
}

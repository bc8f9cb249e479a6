package group

import (
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/fields"
)

// The group record holds the state that must survive a coordinator change. docs/format/coordinate.md describes the
// format.
//
// During PreparingRebalance the record is that of the previous generation. A CompletingRebalance record has no
// assignments.

const recordVersion = 1

// ErrMalformed means that a group record cannot be decoded.
var ErrMalformed = errors.New("malformed group record")

// encode encodes the group's record. checkJoin has already limited the length of all strings.
func (g *group) encode() []byte {
	return fields.Encode(make([]byte, 0, 64+g.bytes), func(f *fields.Codec) { g.fields(f, &g.leader, &g.members) })
}

// fields lists the fields of a classic group's record. Its decoder adds the leader and the members to the group itself.
func (g *group) fields(f *fields.Codec, leader *string, members *[]*member) {
	f.Version(recordVersion)
	fields.Int8(f, &g.state)
	fields.Int32(f, &g.generation)
	fields.Int64(f, &g.since)
	f.Text(&g.protocolType, &g.protocol, leader)
	fields.List(f, members, minMemberBytes, func(at **member) {
		if f.Decoding() {
			*at = &member{}
		}
		mem := *at
		f.Text(&mem.id, &mem.instance, &mem.clientID, &mem.clientHost)
		f.Millis(&mem.session)
		f.Millis(&mem.rebalance)
		protocolFields(f, &mem.protocols)
		if f.Decoding() || g.state == Stable {
			copiedBytes(f, &mem.assignment)
		} else {
			f.Bytes(new([]byte))
		}
	})
}

// Load restores a group from its record. Sessions start now, because no heartbeats were received without a coordinator.
// A group that was waiting for SyncGroup requests keeps waiting.
func (m *Machine) Load(now time.Time, name string, record []byte) error {
	m.now = now
	g := newGroup(m, name)
	if err := g.decode(record); err != nil {
		return fmt.Errorf("group %.100q: %w", name, err)
	}
	g.stored = true
	m.insert(g)
	if g.consumer != nil {
		g.topics = subscription{known: g.state == Empty} // otherwise the next heartbeat supplies the subscription
		return nil
	}
	g.topics = g.subscribed()
	if g.state == CompletingRebalance {
		g.awaitSyncs()
	}
	for _, mem := range g.members {
		g.renew(mem)
	}
	return nil
}

// RebalanceOversized runs after all groups are loaded. It rebalances the groups that exceed the current size limit, so
// that the evicted members can first commit their offsets.
func (m *Machine) RebalanceOversized(now time.Time) Effects {
	m.now = now
	for _, g := range m.sorted() {
		if len(g.members) > m.opts.MaxMembers {
			g.rebalance("group exceeds its maximum size")
		}
	}
	return m.take()
}

// Recorded is a decoded group record.
type Recorded struct {
	State        State
	Since        int64 // time of the last state change, in ms
	Generation   int32
	ProtocolType string
	Protocol     string
	Leader       string
	Members      []RecordedMember
	Consumer     bool // a consumer protocol group or share group, whose members have their own records
	Share        bool // a share group
}

// RecordedMember is a member with its metadata for the group's protocol. Only a Stable group has assignments.
type RecordedMember struct {
	ID, Instance         string
	ClientID, ClientHost string
	Session, Rebalance   time.Duration
	Metadata, Assignment []byte
}

// ReadRecord decodes a stored group record.
func ReadRecord(record []byte) (Recorded, error) {
	g := newGroup(New(Options{}), "")
	if err := g.decode(record); err != nil {
		return Recorded{}, err
	}
	out := Recorded{
		State: g.state, Since: g.since, Generation: g.generation, ProtocolType: g.protocolType, Protocol: g.protocol,
		Leader:  g.leader,
		Members: make([]RecordedMember, len(g.members)), Consumer: g.consumer != nil,
		Share: g.consumer != nil && g.consumer.share,
	}
	for i, mem := range g.members {
		metadata, _ := mem.metadata(g.protocol)
		out.Members[i] = RecordedMember{
			ID: mem.id, Instance: mem.instance, ClientID: mem.clientID, ClientHost: mem.clientHost,
			Session: mem.session, Rebalance: mem.rebalance,
			Metadata: metadata, Assignment: mem.assignment,
		}
	}
	return out, nil
}

func (g *group) decode(record []byte) error {
	if len(record) > 0 && (record[0] == consumerVersion || record[0] == shareVersion) {
		g.consumer = newConsumerGroup(g)
		return g.consumer.decode(record)
	}
	var leader string
	var members []*member
	valid := fields.Decode(record, func(f *fields.Codec) { g.fields(f, &leader, &members) })
	if !valid || g.state > Stable || g.state == PreparingRebalance {
		return ErrMalformed
	}
	for _, mem := range members {
		if g.byID[mem.id] != nil || mem.instance != "" && g.static[mem.instance] != nil {
			return ErrMalformed
		}
		g.add(mem)
	}
	g.leader = leader
	if (g.byID[leader] == nil) != (leader == "") ||
		(len(g.members) == 0) != (g.state == Empty) || g.state != Empty && !g.offeredByAll(g.protocol) {
		return ErrMalformed
	}
	return nil
}

const (
	minMemberBytes   = 4*2 + 2*4 + 2 + 4
	minProtocolBytes = 2 + 4
)

func protocolFields(f *fields.Codec, protocols *[]Protocol) {
	n := len(*protocols)
	fields.Int16(f, &n)
	fields.Items(f, protocols, n, minProtocolBytes, func(p *Protocol) {
		f.Text(&p.Name)
		copiedBytes(f, &p.Metadata)
	})
}

// copiedBytes is a byte field that does not retain the record, and is nil if it is empty.
func copiedBytes(f *fields.Codec, v *[]byte) {
	f.Bytes(v)
	if f.Decoding() {
		*v = append([]byte(nil), *v...)
	}
}

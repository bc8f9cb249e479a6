package mqttcompat

import (
	"math"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/route"
)

// outgoing is a message on its way to one client.
type outgoing struct {
	inFlight
	publication *publication // nil after PUBREC, and until a resumed session is restored
	sent, dup   bool         // sent refers to the PUBREL once the message is Released
	// needsSave is the save that must be committed before the packet is sent.
	needsSave uint64
	retained  *retainedScan // set while a retained message is queued
	lease     *lease        // set for a shared subscription
}

// inFlight is the stored form of an unacknowledged delivery.
type inFlight struct {
	cluster.Position
	ID       uint16   `json:"id"`
	QoS      byte     `json:"qos"`
	Retain   bool     `json:"retain,omitzero"`
	Released bool     `json:"released,omitzero"` // the client has sent PUBREC
	SubIDs   []uint32 `json:"subscriptionIds,omitzero"`
}

func (d *outgoing) addID(sub *subscription) {
	if sub.ID != 0 {
		d.SubIDs = append(d.SubIDs, sub.ID)
	}
}

// expects reports whether a client may send an acknowledgement of this type for the delivery.
func (d *outgoing) expects(kind mqtt.Type) bool {
	switch kind {
	case mqtt.TypePubAck:
		return d.QoS == 1
	case mqtt.TypePubComp:
		return d.QoS == 2 && d.Released
	}
	return d.QoS == 2
}

// outbox holds the packets and messages that a session has yet to send, or that await acknowledgement. A
// publication counts in bytes from enqueue until settle, which every message must reach. The session's lock guards it.
type outbox struct {
	control   []byte // encoded packets other than PUBLISH and PUBREL
	queue     []*outgoing
	inFlight  []*outgoing // in the order of their PUBLISH
	bytes     int64       // of both
	lastID    uint16
	aliases   map[string]uint16
	flushing  bool // the connection's writer will call fill
	throttled bool // a timer will flush
	fillFunc  wire.Deferred
}

const (
	// deliveryBytes approximates the memory of a queued message beyond its record.
	deliveryBytes = 256
	// reservedBytes is the part of a session's queue that other sessions cannot use up.
	reservedBytes = 16 << 10
	// fillBytes is the size at which a write takes no more messages.
	fillBytes = 15 << 10
)

// hasRoom reports whether the session uses less than the given fraction of its limit.
func (s *session) hasRoom(divisor int64) bool {
	o := s.front.options()
	used := s.bytes * divisor
	if used < reservedBytes {
		return true
	}
	return used < o.MaxQueuedBytes && s.front.queuedBytes.Load() < o.NodeQueuedBytes
}

func (s *session) account(m *publication, sign int) {
	size := int64(sign * (m.approxBytes + deliveryBytes))
	s.bytes += size
	s.front.queuedBytes.Add(size)
}

func (s *session) enqueue(d *outgoing) {
	d.Position = d.publication.Position
	s.account(d.publication, 1)
	s.queue = append(s.queue, d)
	if len(s.queue) == 1 { // otherwise a write, an acknowledgement or a timer is due
		s.flush()
	}
}

// settle frees a message that has left the queue. outcome applies to its lease.
func (s *session) settle(d *outgoing, outcome leaseOutcome) {
	if d.publication != nil {
		s.account(d.publication, -1)
	}
	if d.lease != nil {
		d.lease.settle(outcome)
	}
	d.publication, d.lease = nil, nil
}

// returnMessages frees the messages of a connection that has ended. The delivery of a leased message counts if it was
// sent, so that a message that makes its subscribers crash does not return forever.
func (s *session) returnMessages() {
	unacknowledged := leaseAbandoned
	for _, d := range append(s.inFlight, s.queue...) {
		if !d.sent || d.lease == nil {
			s.settle(d, leaseReturned)
			continue
		}
		s.settle(d, unacknowledged)
		unacknowledged = leaseInterrupted
	}
}

// send queues a control packet. The reason string in props is omitted if the packet would be too large with it.
func (s *session) send(p mqtt.Packet, props *mqtt.Properties) {
	start := len(s.control)
	s.control = mqtt.Append(s.control, s.version, p)
	if len(s.control)-start > s.maxPacket && props != nil {
		props.ReasonString = ""
		s.control = mqtt.Append(s.control[:start], s.version, p)
	}
	s.flush()
}

// flush makes the connection's writer call fill. It does not block, because at most two calls are queued.
func (s *session) flush() {
	if !s.flushing && !s.closed {
		s.flushing = s.conn.SendDeferred(wire.Frame{}, s.fillFunc) == nil
	}
}

// fill encodes the next packets. It runs only when the previous ones are written, so the messages of a client that does
// not read stay in the queue.
func (s *session) fill(b []byte) (wire.Reply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, s.flushing = append(b, s.control...), false
	s.control = s.control[:0]
	if cap(s.control) > 256 {
		s.control = nil
	}
	s.wakeReader()
	if s.restored && !s.closed {
		var waiting bool
		b, waiting = s.appendInFlight(b)
		b = s.appendQueued(b, waiting)
		s.startSave()
		if len(b) >= fillBytes {
			s.flush()
		}
		s.resume()
	}
	return wire.Reply{Pieces: [][]byte{b}}, nil
}

// appendInFlight appends the due packets of in-flight messages, and reports whether a PUBLISH must wait.
func (s *session) appendInFlight(b []byte) (_ []byte, waiting bool) {
	for i, d := range s.inFlight {
		switch saved := d.needsSave <= s.saves.committed; {
		case d.sent:
		case d.Released:
			d.sent = saved
			if saved {
				b = mqtt.AppendAck(b, mqtt.TypePubRel, d.ID)
			}
		case waiting || !saved || i >= s.window || len(b) >= fillBytes:
			waiting = true
		default:
			b = s.appendPublish(b, d)
		}
	}
	return b, waiting
}

// appendQueued takes messages from the queue, as far as the client's window and quota allow.
func (s *session) appendQueued(b []byte, waiting bool) []byte {
	if len(s.queue) == 0 || s.throttled {
		return b
	}
	budget := s.front.svc.Guard.KafkaBudget(&s.caller)
	now := s.front.nowMs()
	for len(s.queue) > 0 && len(b) < fillBytes {
		d := s.queue[0]
		wouldOvertake := d.QoS == 0 && waiting // it cannot wait among the in-flight messages
		windowFull := d.QoS > 0 && len(s.inFlight) >= s.window
		if wouldOvertake || windowFull {
			break
		}
		dropped := s.checkDelivery(d)
		if d.publication.expired(now) {
			dropped = dropExpired
		}
		if dropped == "" && !budget.Take(d.publication.approxBytes) {
			s.throttle(budget.Throttle())
			break
		}
		s.dequeue()
		switch {
		case dropped != "":
			s.drop(d, dropped)
		case d.QoS == 0:
			b = s.appendPublish(b, d)
			s.settle(d, leaseAccepted)
		default:
			d.ID, s.inFlight = s.nextID(), append(s.inFlight, d)
			if d.QoS == 2 && s.durable { // after a crash, the message must come again under the same id
				d.needsSave, waiting = s.requestSave(), true
			}
			if !waiting {
				b = s.appendPublish(b, d)
			}
		}
	}
	return b
}

func (s *session) dequeue() {
	d := s.queue[0]
	s.queue[0], s.queue = nil, s.queue[1:]
	if len(s.queue) == 0 {
		s.queue = nil
	}
	if d.retained != nil {
		s.sentRetained(d)
	}
	s.saveSoon()
}

func (s *session) drop(d *outgoing, cause string) {
	s.front.count.dropped.With(cause).Inc()
	if cause == dropExpired {
		s.settle(d, leaseAccepted)
	} else { // another member of a shared subscription may be able to take it
		s.settle(d, leaseReleased)
	}
}

func (s *session) throttle(wait time.Duration) {
	s.throttled = true
	time.AfterFunc(min(max(wait, time.Millisecond), time.Second), func() { // the quota may be raised meanwhile
		s.mu.Lock()
		defer s.mu.Unlock()
		s.throttled = false
		s.flush()
	})
}

// checkDelivery returns why the client cannot receive a message, or "".
func (s *session) checkDelivery(d *outgoing) string {
	m := d.publication
	if allowed, _ := s.rules().Decide(rules.Subscribe, m.name); !allowed || !s.mayRead(m.topic) {
		return dropUnauthorized
	}
	if s.nearLimit(d) && len(mqtt.AppendPublish(nil, s.version, new(s.packetOf(d)))) > s.maxPacket {
		return dropTooLarge
	}
	return ""
}

func (s *session) mayRead(topic string) bool {
	return s.front.svc.Guard.Allows(&s.caller, access.OnTopic(image.Read, route.Resource{Name: topic}))
}

// nearLimit reports whether a PUBLISH may exceed the client's packet size. Such a packet gets no alias, because
// checkDelivery has measured it without one.
func (s *session) nearLimit(d *outgoing) bool {
	return d.publication.approxBytes+5*len(d.SubIDs) > s.maxPacket
}

func (s *session) packetOf(d *outgoing) mqtt.Publish {
	m := d.publication
	p := mqtt.Publish{Topic: m.name, Payload: m.payload, QoS: d.QoS, Retain: d.Retain, Dup: d.dup, ID: d.ID}
	if s.version == mqtt.V5 {
		p.Properties = *m.properties
		p.Properties.SubscriptionIDs = d.SubIDs
		if m.expires != 0 {
			left := max(m.expires-s.front.nowMs()-1, 0)/1000 + 1
			p.Properties.MessageExpiry = new(uint32(min(left, math.MaxUint32)))
		}
	}
	return p
}

func (s *session) appendPublish(b []byte, d *outgoing) []byte {
	p := s.packetOf(d)
	if alias, known := s.aliases[p.Topic]; known && !s.nearLimit(d) {
		p.Topic, p.Properties.TopicAlias = "", alias
	} else if !known && len(s.aliases) < s.maxAliases && !s.nearLimit(d) {
		if s.aliases == nil {
			s.aliases = map[string]uint16{}
		}
		p.Properties.TopicAlias = uint16(len(s.aliases) + 1)
		s.aliases[p.Topic] = p.Properties.TopicAlias
	}
	d.sent = true
	s.front.count.delivered[d.QoS].Inc()
	s.front.svc.Traffic.MQTTOut.Add(1)
	return mqtt.AppendPublish(b, s.version, &p)
}

// nextID returns an unused packet identifier.
func (s *session) nextID() uint16 {
	for {
		s.lastID++
		if s.lastID != 0 && s.indexOf(s.lastID) < 0 {
			return s.lastID
		}
	}
}

func (s *session) indexOf(id uint16) int {
	return slices.IndexFunc(s.inFlight, func(d *outgoing) bool { return d.ID == id })
}

// acknowledge handles PUBACK, PUBREC and PUBCOMP. An identifier is unknown if the session's last save preceded a crash.
func (s *session) acknowledge(p *mqtt.Ack) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.indexOf(p.ID)
	if i < 0 {
		if p.Kind == mqtt.TypePubRec && !p.Reason.Failed() {
			s.send(&mqtt.Ack{Kind: mqtt.TypePubRel, ID: p.ID, Reason: mqtt.PacketIDNotFound}, nil)
		}
		return nil
	}
	d := s.inFlight[i]
	if !d.expects(p.Kind) {
		return protocolError("unexpected %v for packet identifier %d", p.Kind, p.ID)
	}
	s.settle(d, leaseAccepted)
	if p.Kind == mqtt.TypePubRec && !p.Reason.Failed() {
		d.Released = true
		d.sent = false
		d.needsSave = s.requestSave()
	} else {
		s.inFlight = slices.Delete(s.inFlight, i, i+1)
		if len(s.inFlight) == 0 {
			s.inFlight = nil
		}
	}
	if len(s.queue) > 0 || slices.ContainsFunc(s.inFlight, func(d *outgoing) bool { return !d.sent }) {
		s.flush()
	}
	s.saveSoon()
	s.resume()
	return nil
}

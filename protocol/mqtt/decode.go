package mqtt

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
)

// MaxFilters limits the topic filters of one SUBSCRIBE or UNSUBSCRIBE.
const MaxFilters = 1 << 14

// Size returns the total size of the packet that begins with head, or 0 if head is too short to tell. Five bytes always
// suffice.
func Size(head []byte) (int, error) {
	length := 0
	for i := 1; i < len(head); i++ {
		length |= int(head[i]&0x7f) << (7 * (i - 1))
		switch {
		case head[i] < 0x80:
			return 1 + i + length, nil
		case i == 4:
			return 0, Errorf(MalformedPacket, "the remaining length has more than four bytes")
		}
	}
	return 0, nil
}

// Read reads and decodes the next packet, of at most limit bytes. The packet owns its memory.
func Read(in *bufio.Reader, v Version, limit int) (Packet, error) {
	size := 0
	for n := 2; size == 0; n++ {
		head, err := in.Peek(n)
		if err == nil {
			size, err = Size(head)
		}
		if err != nil {
			return nil, err
		}
	}
	if size > limit {
		return nil, Errorf(PacketTooLarge, "%d bytes, the limit is %d", size, limit)
	}
	const step = 64 << 10
	first := make([]byte, min(size, step))
	if _, err := io.ReadFull(in, first); err != nil {
		return nil, err
	}
	if size <= step {
		return Decode(first, v)
	}
	whole := bytes.NewBuffer(first)
	if _, err := io.CopyN(whole, in, int64(size-step)); err != nil {
		return nil, err
	}
	return Decode(whole.Bytes(), v)
}

// Decode decodes one whole packet. A CONNECT is decoded in its own version. With an error, it returns the fields that
// it has decoded, or nil: a server needs the version of a malformed CONNECT to reject it.
func Decode(b []byte, v Version) (Packet, error) {
	if size, err := Size(b); err != nil || size != len(b) || size == 0 {
		return nil, Errorf(MalformedPacket, "the remaining length does not match the packet's %d bytes", len(b))
	}
	r := &reader{rest: b[1:], version: v, flags: b[0] & 15}
	r.varint()
	kind := Type(b[0] >> 4)
	p := newPacket(kind, v)
	if p == nil {
		return nil, Errorf(MalformedPacket, "packet type %d is reserved", kind)
	}
	p.decode(r)
	if kind != TypePublish && r.flags != kind.flags() {
		r.fail(MalformedPacket, "reserved flags are 0x%x", r.flags)
	}
	if len(r.rest) > 0 {
		r.fail(MalformedPacket, "%d bytes follow the last field", len(r.rest))
	}
	if r.err != nil {
		r.err.Text = kind.String() + ": " + r.err.Text
		return p, r.err
	}
	return p, nil
}

func newPacket(kind Type, v Version) Packet {
	switch kind {
	case TypeConnect:
		return &Connect{}
	case TypeConnAck:
		return &ConnAck{}
	case TypePublish:
		return &Publish{}
	case TypePubAck, TypePubRec, TypePubRel, TypePubComp:
		return &Ack{Kind: kind}
	case TypeSubscribe:
		return &Subscribe{}
	case TypeUnsubscribe:
		return &Unsubscribe{}
	case TypeSubAck, TypeUnsubAck:
		return &SubAck{Kind: kind}
	case TypePingReq, TypePingResp:
		return &Ping{Kind: kind}
	}
	if kind == TypeDisconnect || kind == TypeAuth && v == V5 {
		return &Notice{Kind: kind}
	}
	return nil
}

// reader reads the fields of a packet. After the first error, all fields are zero.
type reader struct {
	rest    []byte
	version Version
	flags   byte // of the fixed header
	err     *Error
}

func (r *reader) fail(reason Reason, format string, args ...any) {
	if r.err == nil {
		r.err = Errorf(reason, format, args...)
	}
}

func (r *reader) take(n int) []byte {
	if n > len(r.rest) {
		r.fail(MalformedPacket, "a field is truncated")
	}
	if r.err != nil {
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) u8() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) u16() uint16 {
	if b := r.take(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (r *reader) u32() uint32 { return uint32(r.u16())<<16 | uint32(r.u16()) }

// bit reads a property whose value is 0 or 1.
func (r *reader) bit(property uint32) byte {
	b := r.u8()
	if b > 1 {
		r.fail(ProtocolError, "property 0x%02x is %d, not 0 or 1", property, b)
	}
	return b
}

// varint reads a variable byte integer. Version 5.0 requires its shortest encoding.
func (r *reader) varint() (n uint32) {
	for i := range 4 {
		b := r.u8()
		n |= uint32(b&0x7f) << (7 * i)
		if b < 0x80 {
			if b == 0 && i > 0 && r.version == V5 {
				r.fail(MalformedPacket, "a variable byte integer is padded")
			}
			return n
		}
	}
	r.fail(MalformedPacket, "a variable byte integer has more than four bytes")
	return 0
}

func (r *reader) binary() []byte { return r.take(int(r.u16())) }

func (r *reader) text() string {
	s := string(r.binary())
	if !ValidString(s) {
		r.fail(MalformedPacket, "a string is not valid UTF-8 or contains U+0000")
	}
	return s
}

func (r *reader) id() uint16 { return nonZero(r, r.u16(), ProtocolError, "packet identifier") }

func nonZero[T uint16 | uint32](r *reader, n T, reason Reason, name string) T {
	if n == 0 {
		r.fail(reason, "the %s is 0", name)
	}
	return n
}

// more reports whether another topic filter follows the count that were read. A packet needs at least one.
func (r *reader) more(count int) bool {
	switch {
	case count == 0 && len(r.rest) == 0:
		r.fail(ProtocolError, "no topic filter")
	case count == MaxFilters && len(r.rest) > 0:
		r.fail(PacketTooLarge, "more than %d topic filters", MaxFilters)
	}
	return r.err == nil && len(r.rest) > 0
}

// outcome reads a reason code and properties, both of which are optional.
func (r *reader) outcome(p *Properties, allowed uint64) (reason Reason) {
	if r.version == V5 && len(r.rest) > 0 {
		reason = Reason(r.u8())
		if len(r.rest) > 0 {
			p.decode(r, allowed)
		}
	}
	return reason
}

func (p *Connect) decode(r *reader) {
	name := r.text()
	level := r.u8()
	switch {
	case name != "MQTT" && name != "MQIsdp":
		r.fail(MalformedPacket, "the protocol name is %.20q", name)
	case name != "MQTT" || Version(level) != V311 && Version(level) != V5:
		r.fail(UnsupportedVersion, "protocol level %d; use MQTT 3.1.1 or 5.0", level)
	}
	if r.err != nil {
		return
	}
	p.Version, r.version = Version(level), Version(level)
	flags := r.u8()
	hasWill := flags&4 != 0
	willQoS := flags >> 3 & 3
	hasUser := flags&0x80 != 0
	hasPassword := flags&0x40 != 0
	if flags&1 != 0 || willQoS == 3 || !hasWill && flags&0x38 != 0 || p.Version == V311 && hasPassword && !hasUser {
		r.fail(MalformedPacket, "invalid connect flags 0x%02x", flags)
	}
	p.CleanStart, p.KeepAlive = flags&2 != 0, r.u16()
	p.Properties.decode(r, connectProperties)
	p.ClientID = r.text()
	if hasWill {
		p.Will = &Publish{QoS: willQoS, Retain: flags&0x20 != 0}
		p.Will.Properties.decode(r, willProperties)
		p.Will.Topic = r.text()
		p.Will.Payload = r.binary()
		if !ValidName(p.Will.Topic) {
			r.fail(InvalidTopicName, "the will topic is empty or contains a wildcard")
		}
	}
	if hasUser {
		p.Username = new(r.text())
	}
	if hasPassword {
		p.Password = r.binary()
	}
}

func (p *ConnAck) decode(r *reader) {
	flags := r.u8()
	code := r.u8()
	p.SessionPresent, p.Reason = flags == 1, Reason(code)
	switch {
	case flags > 1 || r.version != V5 && int(code) >= len(returnCodes):
		r.fail(MalformedPacket, "invalid flags 0x%02x or return code %d", flags, code)
	case r.version != V5:
		p.Reason = returnCodes[code]
	}
	p.Properties.decode(r, connAckProperties)
}

func (p *Publish) decode(r *reader) {
	p.Dup = r.flags&8 != 0
	p.QoS = r.flags >> 1 & 3
	p.Retain = r.flags&1 != 0
	if p.QoS == 3 || p.QoS == 0 && p.Dup {
		r.fail(MalformedPacket, "invalid flags 0x%x", r.flags)
	}
	p.Topic = r.text()
	if p.QoS > 0 {
		p.ID = r.id()
	}
	p.Properties.decode(r, publishProperties)
	switch {
	case p.Topic == "" && p.Properties.TopicAlias == 0:
		r.fail(ProtocolError, "the topic name is empty")
	case p.Topic != "" && hasWildcard(p.Topic):
		r.fail(InvalidTopicName, "the topic name contains a wildcard")
	}
	p.Payload = r.take(len(r.rest))
}

func (p *Ack) decode(r *reader) {
	p.ID = r.id()
	p.Reason = r.outcome(&p.Properties, ackProperties)
}

func (p *Subscribe) decode(r *reader) {
	p.ID = r.id()
	p.Properties.decode(r, subscribeProperties)
	for r.more(len(p.Subscriptions)) {
		filter := r.text()
		options := r.u8()
		s := Subscription{filter, options & 3, options&4 != 0, options&8 != 0, options >> 4 & 3}
		switch {
		case options>>6 != 0 || r.version != V5 && options > 2:
			r.fail(MalformedPacket, "invalid subscription options 0x%02x", options)
		case s.QoS == 3 || s.RetainHandling == 3:
			r.fail(ProtocolError, "invalid subscription options 0x%02x", options)
		}
		p.Subscriptions = append(p.Subscriptions, s)
	}
}

func (p *Unsubscribe) decode(r *reader) {
	p.ID = r.id()
	p.Properties.decode(r, unsubscribeProperties)
	for r.more(len(p.Filters)) {
		p.Filters = append(p.Filters, r.text())
	}
}

func (p *SubAck) decode(r *reader) {
	p.ID = r.id()
	p.Properties.decode(r, ackProperties)
	if r.version != V5 && p.Kind == TypeUnsubAck {
		return
	}
	for r.more(len(p.Reasons)) {
		reason := Reason(r.u8())
		if r.version != V5 && reason > 2 && reason != UnspecifiedError {
			r.fail(MalformedPacket, "invalid return code 0x%02x", byte(reason))
		}
		p.Reasons = append(p.Reasons, reason)
	}
}

func (p *Ping) decode(*reader) {}

func (p *Notice) decode(r *reader) {
	if p.Kind == TypeAuth {
		p.Reason = r.outcome(&p.Properties, authProperties)
		return
	}
	p.Reason = r.outcome(&p.Properties, disconnectProperties)
}

package mqtt

import (
	"encoding/binary"
	"slices"
)

// Append appends a packet to b. The caller must keep strings within MaxString and the packet within
// MaxRemainingLength.
func Append(b []byte, v Version, p Packet) []byte {
	if publish, ok := p.(*Publish); ok {
		return AppendPublish(b, v, publish)
	}
	start := len(b) + 1
	return putLength(p.encode(append(b, byte(p.Type())<<4|p.Type().flags(), 0), v), start, 0)
}

// AppendPublish is Append without the allocation that an interface value costs.
func AppendPublish(b []byte, v Version, p *Publish) []byte {
	start := len(b) + 1
	b = append(b, byte(TypePublish)<<4|flag(p.Dup, 8)|p.QoS<<1|flag(p.Retain, 1), 0)
	return append(putLength(p.encode(b, v), start, len(p.Payload)), p.Payload...)
}

// AppendAck appends a successful PUBACK, PUBREC, PUBREL or PUBCOMP, which is the same in both versions.
func AppendAck(b []byte, kind Type, id uint16) []byte {
	return append(b, byte(kind)<<4|kind.flags(), 2, byte(id>>8), byte(id))
}

// putLength replaces the placeholder byte b[at] with the number of bytes after it, plus extra.
func putLength(b []byte, at, extra int) []byte {
	var length [binary.MaxVarintLen32]byte
	n := binary.PutUvarint(length[:], uint64(len(b)-at-1+extra))
	return slices.Replace(b, at, at+1, length[:n]...)
}

func appendString[T string | []byte](b []byte, s T) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

func flag(set bool, bit byte) byte {
	if set {
		return bit
	}
	return 0
}

func (p *Connect) encode(b []byte, _ Version) []byte {
	flags := flag(p.Username != nil, 0x80) | flag(p.Password != nil, 0x40) | flag(p.CleanStart, 2)
	if w := p.Will; w != nil {
		flags |= 4 | w.QoS<<3 | flag(w.Retain, 0x20)
	}
	b = binary.BigEndian.AppendUint16(append(appendString(b, "MQTT"), byte(p.Version), flags), p.KeepAlive)
	b = appendString(p.Properties.encode(b, p.Version), p.ClientID)
	if w := p.Will; w != nil {
		b = appendString(appendString(w.Properties.encode(b, p.Version), w.Topic), w.Payload)
	}
	if p.Username != nil {
		b = appendString(b, *p.Username)
	}
	if p.Password != nil {
		b = appendString(b, p.Password)
	}
	return b
}

func (p *ConnAck) encode(b []byte, v Version) []byte {
	code := int(p.Reason)
	if v != V5 {
		code = slices.Index(returnCodes, p.Reason)
		if code < 0 {
			code = slices.Index(returnCodes, ServerUnavailable)
		}
	}
	return p.Properties.encode(append(b, flag(p.SessionPresent, 1), byte(code)), v)
}

// encode appends the variable header; AppendPublish adds the payload.
func (p *Publish) encode(b []byte, v Version) []byte {
	b = appendString(b, p.Topic)
	if p.QoS > 0 {
		b = binary.BigEndian.AppendUint16(b, p.ID)
	}
	return p.Properties.encode(b, v)
}

func (p *Ack) encode(b []byte, v Version) []byte {
	return appendOutcome(binary.BigEndian.AppendUint16(b, p.ID), v, p.Reason, &p.Properties)
}

// appendOutcome appends a reason code and properties, and omits what has the default value.
func appendOutcome(b []byte, v Version, reason Reason, p *Properties) []byte {
	if v != V5 {
		return b
	}
	start := len(b)
	b = p.encode(append(b, byte(reason)), v)
	if len(b) == start+2 && reason == Success {
		return b[:start]
	}
	return b
}

func (p *Subscribe) encode(b []byte, v Version) []byte {
	b = p.Properties.encode(binary.BigEndian.AppendUint16(b, p.ID), v)
	for _, s := range p.Subscriptions {
		options := s.QoS
		if v == V5 {
			options |= flag(s.NoLocal, 4) | flag(s.RetainAsPublished, 8) | s.RetainHandling<<4
		}
		b = append(appendString(b, s.Filter), options)
	}
	return b
}

func (p *Unsubscribe) encode(b []byte, v Version) []byte {
	b = p.Properties.encode(binary.BigEndian.AppendUint16(b, p.ID), v)
	for _, filter := range p.Filters {
		b = appendString(b, filter)
	}
	return b
}

func (p *SubAck) encode(b []byte, v Version) []byte {
	b = p.Properties.encode(binary.BigEndian.AppendUint16(b, p.ID), v)
	if v != V5 && p.Kind == TypeUnsubAck {
		return b
	}
	for _, r := range p.Reasons {
		if v != V5 {
			r = min(r, UnspecifiedError)
		}
		b = append(b, byte(r))
	}
	return b
}

func (p *Ping) encode(b []byte, _ Version) []byte { return b }

func (p *Notice) encode(b []byte, v Version) []byte {
	return appendOutcome(b, v, p.Reason, &p.Properties)
}

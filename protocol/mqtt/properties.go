package mqtt

import "encoding/binary"

// Properties are the properties of a 5.0 packet. A zero field is absent. Pointers hold the properties for which zero
// differs from the default.
type Properties struct {
	PayloadFormat   byte    // 1: UTF-8
	MessageExpiry   *uint32 // seconds
	ContentType     string
	ResponseTopic   string
	CorrelationData []byte
	SubscriptionIDs []uint32
	TopicAlias      uint16
	WillDelay       uint32 // seconds
	User            []UserProperty

	SessionExpiry     *uint32 // seconds
	AssignedClientID  string
	ServerKeepAlive   *uint16 // seconds
	AuthMethod        string
	AuthData          []byte
	NoProblemInfo     bool // Request Problem Information is 0
	ReasonString      string
	ReceiveMaximum    uint16
	TopicAliasMaximum uint16
	MaximumPacketSize uint32
}

// UserProperty is a name and a value. Names may repeat.
type UserProperty struct{ Name, Value string }

// Property identifiers.
const (
	payloadFormat       = 0x01
	messageExpiry       = 0x02
	contentType         = 0x03
	responseTopic       = 0x08
	correlationData     = 0x09
	subscriptionID      = 0x0b
	sessionExpiry       = 0x11
	assignedClientID    = 0x12
	serverKeepAlive     = 0x13
	authMethod          = 0x15
	authData            = 0x16
	requestProblemInfo  = 0x17
	willDelay           = 0x18
	requestResponseInfo = 0x19
	responseInfo        = 0x1a
	serverReference     = 0x1c
	reasonString        = 0x1f
	receiveMaximum      = 0x21
	topicAliasMaximum   = 0x22
	topicAlias          = 0x23
	maximumQoS          = 0x24
	retainAvailable     = 0x25
	userProperty        = 0x26
	maximumPacketSize   = 0x27
	wildcardsAvailable  = 0x28
	subIDsAvailable     = 0x29
	sharedAvailable     = 0x2a
)

// Sets of the properties that a packet may have, as bits by identifier.
const (
	messageProperties = 1<<payloadFormat | 1<<messageExpiry | 1<<contentType | 1<<responseTopic | 1<<correlationData |
		1<<userProperty
	publishProperties = messageProperties | 1<<subscriptionID | 1<<topicAlias
	willProperties    = messageProperties | 1<<willDelay
	ackProperties     = 1<<reasonString | 1<<userProperty
	authProperties    = ackProperties | 1<<authMethod | 1<<authData
	sessionProperties = 1<<sessionExpiry | 1<<authMethod | 1<<authData | 1<<receiveMaximum | 1<<topicAliasMaximum |
		1<<maximumPacketSize | 1<<userProperty
	connectProperties = sessionProperties | 1<<requestProblemInfo | 1<<requestResponseInfo
	connAckProperties = sessionProperties | 1<<assignedClientID | 1<<serverKeepAlive | 1<<responseInfo |
		1<<serverReference | 1<<reasonString | 1<<maximumQoS | 1<<retainAvailable | 1<<wildcardsAvailable |
		1<<subIDsAvailable | 1<<sharedAvailable
	subscribeProperties   = 1<<subscriptionID | 1<<userProperty
	unsubscribeProperties = 1 << userProperty
	disconnectProperties  = ackProperties | 1<<sessionExpiry | 1<<serverReference
)

// MaxRepeatedProperties limits the user properties and the subscription identifiers of a packet. Decoded, they are
// several times larger than on the wire.
const MaxRepeatedProperties = 1024

func (p *Properties) decode(outer *reader, allowed uint64) {
	if outer.version != V5 {
		return
	}
	section := outer.take(int(outer.varint()))
	r, seen := reader{rest: section, version: V5, err: outer.err}, uint64(0)
	for len(r.rest) > 0 && r.err == nil {
		id := r.varint()
		switch bit := uint64(1) << id; {
		case allowed&bit == 0:
			r.fail(MalformedPacket, "property 0x%02x is not allowed", id)
		case seen&bit != 0 && id != userProperty && (id != subscriptionID || allowed != publishProperties):
			r.fail(ProtocolError, "property 0x%02x is repeated", id)
		case len(p.User) == MaxRepeatedProperties && id == userProperty,
			len(p.SubscriptionIDs) == MaxRepeatedProperties && id == subscriptionID:
			r.fail(PacketTooLarge, "property 0x%02x occurs more than %d times", id, MaxRepeatedProperties)
		default:
			seen |= bit
			p.decodeOne(&r, id)
		}
	}
	if p.AuthData != nil && seen&(1<<authMethod) == 0 {
		r.fail(ProtocolError, "authentication data without a method")
	}
	outer.err = r.err
}

func (p *Properties) decodeOne(r *reader, id uint32) {
	switch id {
	case payloadFormat:
		p.PayloadFormat = r.bit(id)
	case messageExpiry:
		p.MessageExpiry = new(r.u32())
	case contentType:
		p.ContentType = r.text()
	case responseTopic:
		p.ResponseTopic = r.text()
		if !ValidName(p.ResponseTopic) {
			r.fail(ProtocolError, "the response topic is empty or contains a wildcard")
		}
	case correlationData:
		p.CorrelationData = r.binary()
	case subscriptionID:
		p.SubscriptionIDs = append(p.SubscriptionIDs, nonZero(r, r.varint(), ProtocolError, "subscription identifier"))
	case sessionExpiry:
		p.SessionExpiry = new(r.u32())
	case assignedClientID:
		p.AssignedClientID = r.text()
	case serverKeepAlive:
		p.ServerKeepAlive = new(r.u16())
	case authMethod:
		p.AuthMethod = r.text()
		if p.AuthMethod == "" {
			r.fail(BadAuthMethod, "the authentication method is empty")
		}
	case authData:
		p.AuthData = r.binary()
	case requestProblemInfo:
		p.NoProblemInfo = r.bit(id) == 0
	case willDelay:
		p.WillDelay = r.u32()
	case reasonString:
		p.ReasonString = r.text()
	case receiveMaximum:
		p.ReceiveMaximum = nonZero(r, r.u16(), ProtocolError, "receive maximum")
	case topicAliasMaximum:
		p.TopicAliasMaximum = r.u16()
	case topicAlias:
		p.TopicAlias = nonZero(r, r.u16(), InvalidTopicAlias, "topic alias")
	case userProperty:
		p.User = append(p.User, UserProperty{r.text(), r.text()})
	case maximumPacketSize:
		p.MaximumPacketSize = nonZero(r, r.u32(), ProtocolError, "maximum packet size")
	case responseInfo, serverReference: // validated and ignored, like the remaining flags
		r.text()
	default:
		r.bit(id)
	}
}

func (p *Properties) encode(b []byte, v Version) []byte {
	if v != V5 {
		return b
	}
	be, start := binary.BigEndian, len(b)
	b = append(b, 0)
	text := func(id byte, s string) {
		if s != "" {
			b = appendString(append(b, id), s)
		}
	}
	u16 := func(id byte, n uint16) {
		if n != 0 {
			b = be.AppendUint16(append(b, id), n)
		}
	}
	u32 := func(id byte, n uint32) {
		if n != 0 {
			b = be.AppendUint32(append(b, id), n)
		}
	}
	if p.PayloadFormat != 0 {
		b = append(b, payloadFormat, p.PayloadFormat)
	}
	if p.MessageExpiry != nil {
		b = be.AppendUint32(append(b, messageExpiry), *p.MessageExpiry)
	}
	text(contentType, p.ContentType)
	text(responseTopic, p.ResponseTopic)
	if p.CorrelationData != nil {
		b = appendString(append(b, correlationData), p.CorrelationData)
	}
	for _, id := range p.SubscriptionIDs {
		b = binary.AppendUvarint(append(b, subscriptionID), uint64(id))
	}
	u16(topicAlias, p.TopicAlias)
	u32(willDelay, p.WillDelay)
	if p.SessionExpiry != nil {
		b = be.AppendUint32(append(b, sessionExpiry), *p.SessionExpiry)
	}
	text(assignedClientID, p.AssignedClientID)
	if p.ServerKeepAlive != nil {
		b = be.AppendUint16(append(b, serverKeepAlive), *p.ServerKeepAlive)
	}
	text(authMethod, p.AuthMethod)
	if p.AuthData != nil {
		b = appendString(append(b, authData), p.AuthData)
	}
	if p.NoProblemInfo {
		b = append(b, requestProblemInfo, 0)
	}
	text(reasonString, p.ReasonString)
	u16(receiveMaximum, p.ReceiveMaximum)
	u16(topicAliasMaximum, p.TopicAliasMaximum)
	u32(maximumPacketSize, p.MaximumPacketSize)
	for _, u := range p.User {
		b = appendString(appendString(append(b, userProperty), u.Name), u.Value)
	}
	return putLength(b, start, 0)
}

package message

import (
	"strings"
	"unicode/utf8"
)

// Message is a record in RocketMQ's model: a body, properties, and attributes. It has no topic, queue or offset; the
// reader tracks those.
type Message struct {
	Attributes
	Body       []byte
	Properties []Property
}

// Property is one entry of a message's property table. Neither part may hold \x01 or \x02, which separate them on the
// wire.
type Property struct {
	Name, Value string
}

// Property returns the value of the last property of that name: the one RocketMQ's table keeps.
func (m *Message) Property(name string) (string, bool) {
	for i := len(m.Properties) - 1; i >= 0; i-- {
		if m.Properties[i].Name == name {
			return m.Properties[i].Value, true
		}
	}
	return "", false
}

// Tag returns the TAGS property, or "" if it is missing or is not UTF-8, which no subscription could match.
func (m *Message) Tag() string {
	tag, _ := m.Property(PropertyTags)
	if !utf8.ValidString(tag) {
		return ""
	}
	return tag
}

// Keys returns the space-separated parts of the KEYS property, which RocketMQ indexes.
func (m *Message) Keys() []string {
	keys, _ := m.Property(PropertyKeys)
	return strings.FieldsFunc(keys, func(r rune) bool { return r == keySeparator })
}

// UniqKey returns the message ID assigned by the client, or "".
func (m *Message) UniqKey() string {
	id, _ := m.Property(PropertyUniqKey)
	return id
}

// Tag returns the tag that FromRecord would produce, without building the message.
func (r *Record) Tag() string {
	for i := len(r.Headers) - 1; i >= 0; i-- {
		if h := &r.Headers[i]; h.Key == PropertyTags {
			if !isCleanValue(h.Value) {
				return ""
			}
			return string(h.Value)
		}
	}
	return ""
}

// MessageGroup returns the record's message group, within which records are consumed in order. It is empty if there is
// none.
func (r *Record) MessageGroup() []byte {
	for i := len(r.Headers) - 1; i >= 0; i-- {
		if h := &r.Headers[i]; h.Key == PropertyShardingKey {
			return h.Value
		}
	}
	return nil
}

// TagHash is Java's String.hashCode of the tag over UTF-16 units, sign-extended
// (MessageExtBrokerInner.tagsString2tagsCode); 0 for the empty tag. Bytes that are not UTF-8 count as U+FFFD, which is
// what Java decodes them to.
func TagHash(tag string) int64 {
	var h int32
	for _, r := range tag {
		if r > 0xffff {
			r -= 0x10000
			h = 31*h + 0xd800 + r>>10
			r = 0xdc00 + r&0x3ff
		}
		h = 31*h + r
	}
	return int64(h)
}

// propertyBytes returns a property's size on the wire: name, \x01, value, \x02.
func (p *Property) propertyBytes() int { return len(p.Name) + len(p.Value) + 2 }

// FitProperties drops properties until they fit into maxBytes on the wire, and returns the number dropped. RocketMQ's
// limit is 32,767 bytes, while Kafka headers have none. It drops from the end, and drops RocketMQ's own properties
// last.
func (m *Message) FitProperties(maxBytes int) int {
	total := 0
	for i := range m.Properties {
		total += m.Properties[i].propertyBytes()
	}
	if total <= maxBytes {
		return 0
	}
	before := len(m.Properties)
	for _, all := range []bool{false, true} {
		kept := m.Properties
		for i := len(kept) - 1; i >= 0 && total > maxBytes; i-- {
			if p := &kept[i]; all || !IsUserName(p.Name) && !IsInternalName(p.Name) {
				total -= p.propertyBytes()
				kept = append(kept[:i:i], kept[i+1:]...)
			}
		}
		m.Properties = kept
	}
	return before - len(m.Properties)
}

package translate

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/env"
)

// maxMessagesBytes limits a response body with messages: the largest frame that clients accept, less the header. Any
// message that a pull does not skip fits.
const maxMessagesBytes = remoting.MaxFrameBytes - 64<<10

// Body builds a response body from messages. It allocates nothing until the first message is added.
type Body struct {
	Options  *env.Options
	Host     netip.AddrPort // see Messages
	Expected int            // expected number of messages
	Memory   *memory.Block
	Bytes    []byte
	Records  remoting.Records // of the messages that have one
	Err      error
}

// usualPullBytes limits the memory that is preallocated, at the first message, for the messages that may follow.
const usualPullBytes = 256 << 10

// Add encodes a message. It returns false if the message does not fit.
func (b *Body) Add(d *delivery.Message) bool {
	m := wireMessage(b.Options, d, b.Host)
	size := m.Size() + len(d.Table)
	have := len(b.Bytes)
	switch {
	case have+size > maxMessagesBytes:
		return false
	case d.Record != nil && !b.Records.Add(d.Record, maxMessagesBytes-have-size) && have > 0:
		return false
	case b.Memory == nil:
		b.Memory = new(memory.Block)
		b.Bytes = b.Memory.Allocate(max(size, min(size*b.Expected, usualPullBytes)))[:0]
	case have+size > cap(b.Bytes):
		b.Bytes = b.Memory.Grow(max(have+size, 2*have), b.Bytes)[:have]
	}
	b.Bytes, b.Err = m.AppendWith(b.Bytes, d.Table)
	return b.Err == nil
}

// WithRecords adds the records of messages to a response whose body holds those messages, as far as they fit.
func WithRecords(response *remoting.Command, messages ...delivery.Message) {
	var records remoting.Records
	for i := range messages {
		if !records.Add(messages[i].Record, maxMessagesBytes-len(response.Body)) {
			break
		}
	}
	records.AppendTo(response)
}

// Messages concatenates encoded messages. Their store host is this node's address as seen by the client,
// whichever node stored them, because clients send failed messages back to the store host.
func Messages(o *env.Options, messages []delivery.Message, host netip.AddrPort) ([]byte, error) {
	if len(messages) == 0 {
		return nil, nil
	}
	encoded := make([]remoting.Message, len(messages))
	size := 0
	for i := range messages {
		encoded[i] = wireMessage(o, &messages[i], host)
		size += encoded[i].Size() + len(messages[i].Table)
	}
	if size > maxMessagesBytes {
		return nil, &Rejection{Code: remoting.SystemError, Remark: fmt.Sprintf(
			"the message at offset %d is %d bytes with its properties, which exceeds the RocketMQ client frame limit "+
				"of %d",
			messages[0].Offset, size, maxMessagesBytes)}
	}
	body, err := make([]byte, 0, size), error(nil)
	for i := range encoded {
		if body, err = encoded[i].AppendWith(body, messages[i].Table); err != nil {
			return nil, err
		}
	}
	return body, nil
}

func wireMessage(o *env.Options, m *delivery.Message, host netip.AddrPort) remoting.Message {
	properties := o.DeliveryProperties(m.Batched)
	if len(m.Properties) > 0 {
		properties = string(append(m.AppendTable(nil), properties...))
	}
	return remoting.Message{
		QueueID: m.QueueID, Flag: m.Flag, QueueOffset: int64(m.Offset), PhysicalOffset: int64(m.Position),
		SysFlag: m.SysFlag, BornTime: m.BornTime, BornHost: m.BornHost, StoreTime: m.StoreTime,
		StoreHost: cmp.Or(m.HolderHost, host), ReconsumeTimes: m.ReconsumeTimes,
		PreparedOffset: int64(m.PreparedPosition), Body: m.Body, Topic: m.Topic, Properties: properties,
	}
}

// DecodeMessages is the inverse of Messages. The messages refer to body.
func DecodeMessages(body []byte) (messages []delivery.Message, err error) {
	for len(body) > 0 {
		var m remoting.Message
		if m, body, err = remoting.DecodeMessage(body); err != nil {
			return nil, err
		}
		d := delivery.Message{
			Table: []byte(m.Properties), Topic: m.Topic, QueueID: m.QueueID, Offset: message.Offset(m.QueueOffset),
			Position: message.Position(m.PhysicalOffset), StoreTime: m.StoreTime,
			Batched: true, // the delivery properties are already in the table
		}
		d.Body, d.Attributes = m.Body, message.Attributes{
			Flag: m.Flag, SysFlag: m.SysFlag, BornTime: m.BornTime, BornHost: m.BornHost, StoreHost: m.StoreHost,
			ReconsumeTimes: m.ReconsumeTimes, PreparedPosition: message.Position(m.PreparedOffset),
		}
		messages = append(messages, d)
	}
	return messages, nil
}

// Broker presents a shard as a broker. Id 0 is the leader; there are no other ids, because followers do not serve
// clients.
func Broker(cluster, name, address string) remoting.BrokerData {
	return remoting.BrokerData{Cluster: cluster, Name: name, Addresses: map[int64]string{0: address}}
}

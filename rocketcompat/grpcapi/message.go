package grpcapi

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"strings"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
)

// messageOf converts a message for gRPC clients (class GrpcConverter). host is the store host of its
// broker. The properties must be in Table.
func messageOf(m *delivery.Message, host netip.AddrPort, topic *v2.Resource) *v2.Message {
	host = cmp.Or(m.HolderHost, host)
	p := &v2.SystemProperties{
		MessageType: v2.MessageType_NORMAL, BodyEncoding: v2.Encoding_IDENTITY,
		// detects corruption; not a security measure
		BodyDigest:    &v2.Digest{Type: v2.DigestType_MD5, Checksum: fmt.Sprintf("%X", md5.Sum(m.Body))},
		BornTimestamp: milliseconds(m.BornTime), BornHost: hostText(m.BornHost),
		StoreTimestamp: milliseconds(m.StoreTime), StoreHost: hostText(host),
		QueueId: m.QueueID, QueueOffset: proto.Int64(int64(m.Offset)),
		DeliveryAttempt: proto.Int32(m.ReconsumeTimes + 1),
	}
	out := &v2.Message{Topic: topic, SystemProperties: p, Body: m.Body, UserProperties: map[string]string{}}
	for name, value := range rocketfmt.Properties(string(m.Table)) {
		name = validText(name)
		value = validText(value)
		if !reserved(name) {
			out.UserProperties[name] = value
		}
		setSystemProperty(p, name, value)
	}
	if p.MessageType == v2.MessageType_NORMAL {
		p.MessageType = typeOf(p)
	}
	if p.MessageId == "" { // Kafka records have no message id
		p.MessageId = rocketfmt.OffsetMessageID(host, int64(m.Position))
	}
	return out
}

// validText replaces invalid UTF-8, which would make protobuf reject the whole response.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// setSystemProperty sets the field that corresponds to a property, if there is one.
func setSystemProperty(p *v2.SystemProperties, name, value string) {
	switch name {
	case message.PropertyTags:
		p.Tag = &value
	case message.PropertyKeys:
		p.Keys = splitKeys(value)
	case message.PropertyUniqKey:
		p.MessageId = value
	case propertyTrace:
		p.TraceContext = &value
	case propertyBornHost:
		p.BornHost = value
	case message.PropertyShardingKey:
		p.MessageGroup = &value
	case rocketfmt.PropertyPopHandle:
		p.ReceiptHandle = &value
	case delivery.Priority:
		if priority, err := strconv.ParseInt(value, 10, 32); err == nil && priority >= 0 {
			setPriority(p, int32(priority))
		}
	case delivery.Prepared:
		p.MessageType = v2.MessageType_TRANSACTION
	case message.PropertyTimerDeliverMs:
		if at, err := strconv.ParseInt(value, 10, 64); err == nil {
			p.DeliveryTimestamp = milliseconds(at)
		}
		fallthrough
	case message.PropertyDelay, message.PropertyTimerDelayMs, message.PropertyTimerDelaySec:
		if p.MessageType != v2.MessageType_TRANSACTION {
			p.MessageType = v2.MessageType_DELAY
		}
	case delivery.DeadTopic, delivery.DeadMessageID:
		if p.DeadLetterQueue == nil {
			p.DeadLetterQueue = &v2.DeadLetterQueue{}
		}
		if name == delivery.DeadTopic {
			p.DeadLetterQueue.Topic = value
		} else {
			p.DeadLetterQueue.MessageId = value
		}
	}
}

// bodyOf returns a message's body for storage. It decompresses gzip, which the remoting protocol does not support.
// It subtracts the decompressed size from expandable, which all messages of a request share.
func (s *Server) bodyOf(m *v2.Message, expandable *int) ([]byte, error) {
	if m.GetSystemProperties().GetBodyEncoding() != v2.Encoding_GZIP {
		return m.GetBody(), nil
	}
	limit := *expandable
	var in io.Reader
	in, err := gzip.NewReader(bytes.NewReader(m.GetBody()))
	if err != nil { // some clients mark zlib streams as gzip
		in, err = zlib.NewReader(bytes.NewReader(m.GetBody()))
	}
	if err != nil {
		return nil, reject(v2.Code_MESSAGE_CORRUPTED, "the body is marked as gzip but is not valid gzip: %v", err)
	}
	body, err := io.ReadAll(io.LimitReader(in, int64(limit)+1))
	*expandable = max(limit-len(body), 0)
	switch {
	case err != nil:
		return nil, reject(v2.Code_MESSAGE_CORRUPTED, "cannot decompress the body: %v", err)
	case len(body) > limit:
		return nil, reject(v2.Code_MESSAGE_BODY_TOO_LARGE, "the decompressed bodies of the request exceed %d bytes",
			s.service.Options().MaxExpandedBytes)
	}
	return body, nil
}

func milliseconds(ms int64) *timestamppb.Timestamp { return timestamppb.New(time.UnixMilli(ms)) }

// hostText formats an address. Kafka records have no born host, which remoting clients see as 0.0.0.0:0.
func hostText(host netip.AddrPort) string {
	return netip.AddrPortFrom(cmp.Or(host.Addr().Unmap().WithZone(""), netip.IPv4Unspecified()), host.Port()).String()
}

// messageIn converts the message in the body of a broker's request to a client.
func messageIn(body []byte) (*v2.Message, error) {
	found, err := translate.DecodeMessages(body)
	if len(found) == 0 {
		return nil, cmp.Or(err, errors.New("the request has no message"))
	}
	return messageOf(&found[0], found[0].StoreHost, resourceOf(found[0].Topic)), nil
}

// host returns the store host for the messages of a broker.
func (c *client) host(broker string) netip.AddrPort {
	return c.server.service.Router.BrokerHost(c.server.service.Image(), c.caller.Endpoint, broker)
}

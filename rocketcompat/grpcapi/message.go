package grpcapi

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/klauspost/compress/gzip"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/message"
)

// messageOf is a message as gRPC clients get it (class GrpcConverter). A body that was compressed is sent as it was before: not all of them know how
// RocketMQ's other clients compress.
func (s *Server) messageOf(m *remoting.Message, topic *v2.Resource) *v2.Message {
	encoding := v2.Encoding_IDENTITY
	body, err := message.DecompressBody(m.Body, m.SysFlag, s.front.Options().MaxExpandedBytes)
	if err != nil { // the consumer may know better
		body, encoding = m.Body, v2.Encoding_GZIP
	}
	p := &v2.SystemProperties{
		MessageType: v2.MessageType_NORMAL, BodyEncoding: encoding,
		BodyDigest:    &v2.Digest{Type: v2.DigestType_MD5, Checksum: fmt.Sprintf("%X", md5.Sum(body))}, // it tells damage; nobody means harm with it
		BornTimestamp: milliseconds(m.BornTime), BornHost: m.BornHost.String(), StoreTimestamp: milliseconds(m.StoreTime), StoreHost: m.StoreHost.String(),
		QueueId: m.QueueID, QueueOffset: proto.Int64(m.QueueOffset), DeliveryAttempt: proto.Int32(m.ReconsumeTimes + 1),
	}
	out := &v2.Message{Topic: topic, SystemProperties: p, Body: body, UserProperties: map[string]string{}}
	for name, value := range remoting.Properties(m.Properties) {
		name, value = validText(name), validText(value)
		if !reserved(name) {
			out.UserProperties[name] = value
			continue
		}
		take(p, name, value)
	}
	if p.MessageId == "" { // Kafka's clients give none
		p.MessageId = remoting.OffsetMessageID(m.StoreHost, m.PhysicalOffset)
	}
	return out
}

// validText replaces what is not UTF-8. Protobuf refuses such a string, and the whole response with it.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// take sets the field that a property stands for, if there is one.
func take(p *v2.SystemProperties, name, value string) {
	switch name {
	case message.PropertyTags:
		p.Tag = &value
	case message.PropertyKeys:
		p.Keys = strings.Fields(value)
	case message.PropertyUniqKey:
		p.MessageId = value
	case propertyTrace:
		p.TraceContext = &value
	case message.PropertyShardingKey:
		p.MessageGroup = &value
		if p.MessageType == v2.MessageType_NORMAL {
			p.MessageType = v2.MessageType_FIFO
		}
	case remoting.PropertyPopHandle:
		p.ReceiptHandle = &value
	case propertyPriority:
		if priority, err := strconv.ParseInt(value, 10, 32); err == nil {
			setPriority(p, int32(priority))
		}
	case propertyPrepared:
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
	case propertyDeadTopic, propertyDeadID:
		if p.DeadLetterQueue == nil {
			p.DeadLetterQueue = &v2.DeadLetterQueue{}
		}
		if name == propertyDeadTopic {
			p.DeadLetterQueue.Topic = value
		} else {
			p.DeadLetterQueue.MessageId = value
		}
	}
}

// bodyOf is a message's body as it is stored. Brokers don't know how gRPC clients compress.
func (s *Server) bodyOf(m *v2.Message) ([]byte, error) {
	if m.GetSystemProperties().GetBodyEncoding() != v2.Encoding_GZIP {
		return m.GetBody(), nil
	}
	limit := s.front.Options().MaxExpandedBytes
	in, err := gzip.NewReader(bytes.NewReader(m.GetBody()))
	if err != nil {
		return nil, refuse(v2.Code_MESSAGE_CORRUPTED, "the body is said to be compressed by gzip, and is not: %v", err)
	}
	body, err := io.ReadAll(io.LimitReader(in, int64(limit)+1))
	switch {
	case err != nil:
		return nil, refuse(v2.Code_MESSAGE_CORRUPTED, "the body can't be decompressed: %v", err)
	case len(body) > limit:
		return nil, refuse(v2.Code_MESSAGE_BODY_TOO_LARGE, "the body has more than %d bytes when it is decompressed", limit)
	}
	return body, nil
}

func milliseconds(ms int64) *timestamppb.Timestamp { return timestamppb.New(time.UnixMilli(ms)) }

package pairwise

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/duolog/duolog/broker/config"
)

// dialGRPC connects the generated client. Apache's client cannot use an in-memory network.
func (s *scenario) dialGRPC() {
	c, err := grpc.NewClient("passthrough:///"+s.address(config.GRPC), grpc.WithContextDialer(s.network.Dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	s.ok(err)
	s.t.Cleanup(func() { _ = c.Close() })
	s.grpc = v2.NewMessagingServiceClient(c)
}

// as returns the context for the calls of a gRPC client.
func (s *scenario) as(clientID string) context.Context {
	return metadata.AppendToOutgoingContext(s.ctx, "x-mq-client-id", clientID)
}

func (s *scenario) succeeded(response interface{ GetStatus() *v2.Status }, err error) {
	s.t.Helper()
	s.ok(err)
	if response.GetStatus().GetCode() != v2.Code_OK {
		s.t.Fatal(response.GetStatus())
	}
}

func (s *scenario) sendMessage(m *v2.Message) *v2.SendResultEntry {
	response, err := s.grpc.SendMessage(s.as("producer"), &v2.SendMessageRequest{Messages: []*v2.Message{m}})
	s.succeeded(response, err)
	return response.Entries[0]
}

type grpcWriter struct{ *scenario }

func (w grpcWriter) write(records []*record, transactional bool) func(bool) {
	topic, moves := &v2.Resource{Name: w.grpcName}, w.moves
	var ends []*v2.EndTransactionRequest
	for _, r := range records {
		p := &v2.SystemProperties{
			MessageId: r.id, Tag: &r.tag, Keys: []string{r.key}, MessageType: v2.MessageType_NORMAL,
		}
		switch {
		case transactional:
			p.MessageType = v2.MessageType_TRANSACTION
		case r.delay > 0:
			p.MessageType, p.DeliveryTimestamp = v2.MessageType_DELAY, timestamppb.New(r.due)
		}
		sent := w.sendMessage(&v2.Message{
			Topic: topic, SystemProperties: p, UserProperties: map[string]string{regionKey: "eu"}, Body: []byte(r.id),
		})
		if p.MessageType == v2.MessageType_NORMAL {
			r.reported = sent.Offset
		}
		ends = append(ends, &v2.EndTransactionRequest{Topic: topic, MessageId: r.id, TransactionId: sent.TransactionId})
	}
	return func(commit bool) {
		if w.moves != moves {
			w.answerChecks(records, commit)
			return
		}
		for _, r := range ends {
			r.Resolution = v2.TransactionResolution_ROLLBACK
			if commit {
				r.Resolution = v2.TransactionResolution_COMMIT
			}
			if response, err := w.grpc.EndTransaction(w.as("producer"), r); !records[0].deleted {
				w.succeeded(response, err)
			}
		}
	}
}

// grpcConsumer is a simple consumer.
type grpcConsumer struct {
	*scenario
	*reader
	sql bool
}

func (c *grpcConsumer) restart() { c.startGroup(c.group) }

func (c *grpcConsumer) poll() (all []delivery) {
	kind, expression := filterOf(c.reader, c.sql)
	filter := &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: expression}
	if kind != "TAG" {
		filter.Type = v2.FilterType_SQL
	}
	stream, err := c.grpc.ReceiveMessage(c.as(c.group), &v2.ReceiveMessageRequest{
		Group: &v2.Resource{Name: c.group}, FilterExpression: filter, BatchSize: 1 + c.random.Int32N(8),
		MessageQueue: &v2.MessageQueue{
			Topic: &v2.Resource{Name: c.grpcName}, Broker: &v2.Broker{Name: c.queue.Broker},
		},
		InvisibleDuration: durationpb.New(leaseDuration), LongPollingTimeout: durationpb.New(pollWait),
	})
	c.ok(err)
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return all
		}
		c.ok(err)
		if status := response.GetStatus(); status != nil && status.Code != v2.Code_MESSAGE_NOT_FOUND {
			c.succeeded(response, nil)
		}
		if m := response.GetMessage(); m != nil {
			all = append(all, c.deliveryOf(m))
		}
	}
}

func (c *grpcConsumer) deliveryOf(m *v2.Message) delivery {
	p, group := m.SystemProperties, &v2.Resource{Name: c.group}
	return delivery{
		id: string(m.Body), key: strings.Join(p.Keys, " "), offset: p.GetQueueOffset(),
		attempt: int(p.GetDeliveryAttempt()),
		delayed: p.MessageType == v2.MessageType_DELAY ||
			slices.ContainsFunc(slices.Collect(maps.Keys(m.UserProperties)), showsDelay),
		ack: func() {
			c.succeeded(c.grpc.AckMessage(c.as(c.group), &v2.AckMessageRequest{
				Group: group, Topic: m.Topic,
				Entries: []*v2.AckMessageEntry{{MessageId: p.MessageId, ReceiptHandle: p.GetReceiptHandle()}},
			}))
		},
		reject: func() {
			c.succeeded(c.grpc.ForwardMessageToDeadLetterQueue(c.as(c.group),
				&v2.ForwardMessageToDeadLetterQueueRequest{
					Group: group, Topic: m.Topic, MessageId: p.MessageId, ReceiptHandle: p.GetReceiptHandle(),
				}))
		},
		forward: func() {
			copied := &v2.SystemProperties{
				MessageId: p.MessageId, Tag: p.Tag, Keys: p.Keys, MessageType: v2.MessageType_NORMAL,
			}
			if p.DeliveryTimestamp != nil {
				copied.MessageType, copied.DeliveryTimestamp = v2.MessageType_DELAY, p.DeliveryTimestamp
			}
			c.sendMessage(&v2.Message{
				Topic: &v2.Resource{Name: copiesTopic}, SystemProperties: copied, UserProperties: m.UserProperties,
				Body: m.Body,
			})
		},
	}
}

package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/duolog/duolog/protocol/remoting/client"
)

// grpcBroker produces and consumes over RocketMQ 5's gRPC protocol. That protocol cannot create topics or groups, so
// those use remoting.
type grpcBroker struct{ *rocketBroker }

// grpcClient is one client with its connection.
type grpcClient struct {
	v2.MessagingServiceClient
	io.Closer
	headers metadata.MD
}

// connect starts a client and sends its settings, which RocketMQ's proxy requires from consumers. The telemetry session
// lasts until ctx is done.
func (b grpcBroker) connect(ctx context.Context, settings *v2.Settings) (*grpcClient, error) {
	// The dialer handles TLS.
	conn, err := grpc.NewClient("passthrough:///"+b.options.GRPC, grpc.WithContextDialer(b.options.dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	c := &grpcClient{v2.NewMessagingServiceClient(conn), conn, metadata.Pairs(
		"x-mq-client-id", fmt.Sprintf("%s@%08x", clientID, rand.Uint32()), "x-mq-language", "GO", "x-mq-client-version",
		"5.1.3", "x-mq-protocol", "v2")}
	if err := c.announce(ctx, settings); err != nil {
		return nil, errors.Join(fmt.Errorf("gRPC at %s: %w", b.options.GRPC, err), conn.Close())
	}
	return c, nil
}

func (c *grpcClient) announce(ctx context.Context, settings *v2.Settings) error {
	session, err := c.Telemetry(c.withHeaders(ctx))
	if err != nil {
		return err
	}
	if err := session.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: settings}}); err !=
		nil {
		return err
	}
	response, err := session.Recv()
	return outcome(response.GetStatus(), err)
}

// withHeaders adds the client's headers to a call.
func (c *grpcClient) withHeaders(ctx context.Context) context.Context {
	return metadata.NewOutgoingContext(ctx, c.headers)
}

// outcome returns the error of a call, or the error status in its response.
func outcome(status *v2.Status, err error) error {
	if code := status.GetCode(); err == nil && status != nil && code != v2.Code_OK &&
		code != v2.Code_MESSAGE_NOT_FOUND {
		return fmt.Errorf("%v: %s", code, status.GetMessage())
	}
	return err
}

func (b grpcBroker) producer(ctx context.Context, _ []string, progress *Progress) (producer, error) {
	c, err := b.connect(ctx, &v2.Settings{
		ClientType: v2.ClientType_PRODUCER.Enum(), PubSub: &v2.Settings_Publishing{Publishing: &v2.Publishing{}},
	})
	if err != nil {
		return nil, err
	}
	return newSenders(b.options.inFlight(rocketInFlight), c, progress, func(s sendJob) (busy bool, err error) {
		response, err := c.SendMessage(c.withHeaders(s.ctx), &v2.SendMessageRequest{Messages: []*v2.Message{{
			Topic: &v2.Resource{Name: s.topic}, Body: s.value,
			SystemProperties: &v2.SystemProperties{
				MessageId: fmt.Sprintf("01%032X", rand.Uint64()), MessageType: v2.MessageType_NORMAL,
				BodyEncoding:  v2.Encoding_IDENTITY,
				BornTimestamp: timestamppb.Now(), BornHost: clientID,
			},
		}}})
		return response.GetStatus().GetCode() == v2.Code_TOO_MANY_REQUESTS, outcome(response.GetStatus(), err)
	}), nil
}

// lease runs a simple consumer.
func (b grpcBroker) lease(ctx context.Context, name string, topics []string, acked func(records, bytes int)) error {
	group := &v2.Resource{Name: name}
	c, err := b.connect(ctx, &v2.Settings{
		ClientType: v2.ClientType_SIMPLE_CONSUMER.Enum(),
		PubSub:     &v2.Settings_Subscription{Subscription: &v2.Subscription{Group: group}},
	})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the run is over
	return b.popAll(c.withHeaders(ctx), topics, acked,
		func(ctx context.Context, q client.Queue, got func(popped)) error {
			return c.receive(ctx, group, q, func(m *v2.Message) {
				got(popped{len(m.GetBody()), func() error { return c.ack(ctx, group, m) }})
			})
		})
}

func (c *grpcClient) receive(ctx context.Context, group *v2.Resource, q client.Queue, each func(*v2.Message)) error {
	ctx, cancel := context.WithTimeout(ctx, pullWait+stallTimeout) // the proxy needs a deadline
	defer cancel()
	stream, err := c.ReceiveMessage(ctx, &v2.ReceiveMessageRequest{
		Group: group, MessageQueue: &v2.MessageQueue{
			Topic: &v2.Resource{Name: q.Topic}, Id: -1, Broker: &v2.Broker{Name: q.Broker},
		},
		FilterExpression: &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: "*"}, BatchSize: pullMessages,
		InvisibleDuration: durationpb.New(invisible), LongPollingTimeout: durationpb.New(pullWait),
	})
	if err != nil {
		return err
	}
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err := outcome(response.GetStatus(), err); err != nil {
			return err
		}
		if m := response.GetMessage(); m != nil {
			each(m)
		}
	}
}

func (c *grpcClient) ack(ctx context.Context, group *v2.Resource, m *v2.Message) error {
	p := m.GetSystemProperties()
	response, err := c.AckMessage(ctx, &v2.AckMessageRequest{
		Group: group, Topic: m.GetTopic(),
		Entries: []*v2.AckMessageEntry{{MessageId: p.GetMessageId(), ReceiptHandle: p.GetReceiptHandle()}},
	})
	return outcome(response.GetStatus(), err)
}

package pairwise

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"errors"
	"fmt"
	"io"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
)

// grpcTimeout is the client's request timeout.
const grpcTimeout = 3 * time.Second

// grpcMember is a simple consumer or a push consumer. The old version is 5.0.0, whose calls have only a deadline
// instead of a long polling timeout.
type grpcMember struct {
	*process
	clientType v2.ClientType
	service    v2.MessagingServiceClient
	// telemetry is closed when the Telemetry stream has ended.
	telemetry        chan struct{}
	queues           []*v2.MessageQueue
	turn             int
	route, heartbeat schedule
}

func startGRPCSimple(p *process) member { return startGRPC(p, v2.ClientType_SIMPLE_CONSUMER) }
func startGRPCPush(p *process) member   { return startGRPC(p, v2.ClientType_PUSH_CONSUMER) }

func startGRPC(p *process, clientType v2.ClientType) member {
	conn, err := grpc.NewClient("passthrough:///"+p.bootNode.address("GRPC"), grpc.WithContextDialer(p.link.Dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	p.ok(err)
	p.cleanups = append(p.cleanups, func() { _ = conn.Close() }) // the link is already down
	m := &grpcMember{
		process: p, clientType: clientType, service: v2.NewMessagingServiceClient(conn), telemetry: make(chan struct{}),
	}
	close(m.telemetry)
	return m
}

func (m *grpcMember) push() bool                  { return m.clientType == v2.ClientType_PUSH_CONSUMER }
func (m *grpcMember) groupResource() *v2.Resource { return &v2.Resource{Name: m.group()} }
func (m *grpcMember) topicResource() *v2.Resource { return &v2.Resource{Name: m.topic()} }

// signed returns a context with the headers of a call.
func (m *grpcMember) signed() context.Context {
	now := time.Now().UTC().Format("20060102T150405Z")
	ctx := metadata.AppendToOutgoingContext(m.bed.ctx, "x-mq-client-id", m.clientID, "x-mq-date-time", now)
	if m.user() == "" {
		return ctx
	}
	mac := hmac.New(sha1.New, []byte(userPassword))
	mac.Write([]byte(now))
	return metadata.AppendToOutgoingContext(ctx, "authorization",
		fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s, SignedHeaders=x-mq-date-time, Signature=%X", m.user(), mac.Sum(nil)))
}

func statusError(response interface{ GetStatus() *v2.Status }, err error) error {
	if status := response.GetStatus(); err == nil && status.GetCode() != v2.Code_OK {
		return fmt.Errorf("%v: %s", status.GetCode(), status.GetMessage())
	}
	return err
}

func (m *grpcMember) poll() error {
	return m.inEitherOrder(m.consume, func() error {
		err := errors.Join(m.sendSettings(), m.refreshQueues())
		if m.heartbeat.due(10 * time.Second) {
			request := &v2.HeartbeatRequest{Group: m.groupResource(), ClientType: m.clientType}
			err = errors.Join(err, statusError(m.service.Heartbeat(m.signed(), request)))
		}
		return err
	})
}

var matchAll = &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: "*"}

// sendSettings opens the Telemetry stream if it is not open.
func (m *grpcMember) sendSettings() error {
	select {
	case <-m.telemetry:
	default:
		return nil
	}
	stream, err := m.service.Telemetry(m.signed())
	if err != nil {
		return err
	}
	settings := &v2.Settings{
		ClientType: &m.clientType, RequestTimeout: durationpb.New(grpcTimeout),
		PubSub: &v2.Settings_Subscription{Subscription: &v2.Subscription{
			Group:         m.groupResource(),
			Subscriptions: []*v2.SubscriptionEntry{{Topic: m.topicResource(), Expression: matchAll}},
		}},
	}
	// Recv returns the error of a failed Send.
	_ = stream.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: settings}})
	if _, err := stream.Recv(); err != nil {
		return err
	}
	ended := make(chan struct{})
	m.telemetry = ended
	go func() {
		defer close(ended)
		for {
			if _, err := stream.Recv(); err != nil {
				return
			}
		}
	}()
	return nil
}

// refreshQueues fetches a push consumer's assignment every five seconds, and a simple consumer's route every 30.
func (m *grpcMember) refreshQueues() error {
	endpoints := &v2.Endpoints{Scheme: v2.AddressScheme_IPv4, Addresses: []*v2.Address{
		{Host: "127.0.0.1", Port: int32(m.bootNode.port("GRPC"))},
	}}
	switch {
	case m.push() && m.route.due(5*time.Second):
		request := &v2.QueryAssignmentRequest{Topic: m.topicResource(), Group: m.groupResource(), Endpoints: endpoints}
		response, err := m.service.QueryAssignment(m.signed(), request)
		if err := statusError(response, err); err != nil {
			return err
		}
		m.queues = nil
		for _, a := range response.Assignments {
			m.queues = append(m.queues, a.MessageQueue)
		}
	case !m.push() && m.route.due(30*time.Second):
		response, err := m.service.QueryRoute(m.signed(),
			&v2.QueryRouteRequest{Topic: m.topicResource(), Endpoints: endpoints})
		if err := statusError(response, err); err != nil {
			return err
		}
		m.queues = response.MessageQueues
	}
	return nil
}

func (m *grpcMember) consume() error {
	queues := m.queues
	if !m.push() && len(queues) > 0 {
		m.turn++
		queues = []*v2.MessageQueue{queues[m.turn%len(queues)]}
	}
	var errs []error
	for _, r := range concurrently(queues, m.receive) {
		errs = append(errs, r.err)
		for _, message := range r.value {
			if err := m.deliver([]string{string(message.Body)}); err != nil {
				return err
			}
			p := message.SystemProperties
			errs = append(errs, statusError(m.service.AckMessage(m.signed(), &v2.AckMessageRequest{
				Group: m.groupResource(), Topic: m.topicResource(),
				Entries: []*v2.AckMessageEntry{{MessageId: p.MessageId, ReceiptHandle: p.GetReceiptHandle()}},
			})))
		}
	}
	return errors.Join(errs...)
}

func (m *grpcMember) receive(q *v2.MessageQueue) (messages []*v2.Message, _ error) {
	request := &v2.ReceiveMessageRequest{
		Group: m.groupResource(), MessageQueue: q, FilterExpression: matchAll, BatchSize: 32, AutoRenew: m.push(),
	}
	if !m.push() {
		request.InvisibleDuration = durationpb.New(30 * time.Second)
	}
	timeout := m.longPoll() + time.Second
	if !m.old() {
		request.LongPollingTimeout = durationpb.New(m.longPoll())
		timeout = m.longPoll() + grpcTimeout
	}
	ctx, cancel := context.WithTimeout(m.signed(), timeout)
	defer cancel()
	stream, err := m.service.ReceiveMessage(ctx, request)
	if err != nil {
		return nil, err
	}
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return messages, nil
		}
		if status := response.GetStatus(); status != nil && status.Code != v2.Code_MESSAGE_NOT_FOUND {
			err = statusError(response, nil)
		}
		if err != nil {
			return nil, err
		}
		if message := response.GetMessage(); message != nil {
			messages = append(messages, message)
		}
	}
}

func (m *grpcMember) leave() {
	// The process ends in any case.
	_, _ = m.service.NotifyClientTermination(m.signed(), &v2.NotifyClientTerminationRequest{Group: m.groupResource()})
}

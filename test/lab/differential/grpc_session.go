package differential

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// grpcServer holds the addresses of duolog, or of Apache RocketMQ's proxy and name server.
type grpcServer struct{ address, nameServer string }

// grpcSession makes the calls of one probe to one server, and records the responses.
type grpcSession struct {
	ctx          context.Context
	conn         *grpc.ClientConn
	id           string
	topic, group *v2.Resource
	endpoints    *v2.Endpoints
	broker       string
	responses    []grpcResponse
}

// grpcTimeout limits one probe. It is generous for busy machines.
const grpcTimeout = 3 * time.Minute

// run creates a probe's topic, with one queue, and its group, and returns the responses to its calls.
func (g grpcServer) run(ctx context.Context, id string, p grpcProbe) ([]grpcResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, grpcTimeout)
	defer cancel()
	at, err := netip.ParseAddrPort(g.address)
	if err != nil {
		return nil, err
	}
	s := &grpcSession{
		ctx: ctx, id: id, topic: &v2.Resource{Name: "topic-" + id},
		group: &v2.Resource{Name: "group-" + id},
		endpoints: &v2.Endpoints{Scheme: v2.AddressScheme_IPv4,
			Addresses: []*v2.Address{{Host: at.Addr().String(), Port: int32(at.Port())}}},
	}
	if err := s.create(g.nameServer, p); err != nil {
		return nil, err
	}
	if s.conn, err = grpc.NewClient(g.address, grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
		return nil, err
	}
	p.run(s)
	return s.responses, errors.Join(ctx.Err(), s.conn.Close())
}

func (s *grpcSession) create(nameServer string, p grpcProbe) error {
	c, err := client.Dial(s.ctx, nameServer)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // no requests are pending
	brokers, err := c.Brokers(s.ctx)
	if err != nil {
		return err
	}
	s.broker = brokers[0].Name
	topic := remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", s.topic.Name).
		Field("defaultTopic", "TBW102").IntField("readQueueNums", 1).IntField("writeQueueNums", 1).
		Field("perm", cmp.Or(p.permission, "6")).Field("topicFilterType", "SINGLE_TAG").BoolField("order", false).
		Field("attributes", "+message.type="+cmp.Or(p.messageType, "NORMAL"))
	group := remoting.NewRequest(remoting.UpdateAndCreateSubscriptionGroup)
	group.Body = fmt.Appendf(nil, `{%s,"groupName":%q}`, cmp.Or(p.group, `"consumeEnable":true`), s.group.Name)
	for _, request := range []*remoting.Command{topic, group} {
		if _, err := c.CallBroker(s.ctx, brokers[0], request); err != nil {
			return err
		}
	}
	for again := time.Tick(50 * time.Millisecond); ; <-again { // Apache's broker registers the topic asynchronously
		if _, err := c.Queues(s.ctx, s.topic.Name); err == nil || s.ctx.Err() != nil {
			return err
		}
	}
}

// as returns the context of a call by the probe's producer or consumer, which are separate clients.
func (s *grpcSession) as(role string) context.Context {
	return metadata.AppendToOutgoingContext(s.ctx, "x-mq-client-id", s.id+"-"+role, "x-mq-language", "PYTHON",
		"x-mq-client-version", "5.1.2", "x-mq-protocol", "v2")
}

// record notes a response, or the gRPC error that replaced it, and reports whether the call succeeded.
func (s *grpcSession) record(call string, r proto.Message, err error) bool {
	fields := flat{}
	if err != nil {
		fields[statusCode] = "gRPC " + status.Code(err).String()
	} else {
		fields.addMessage("", r)
	}
	s.responses = append(s.responses, grpcResponse{call, fields})
	return fields[statusCode] == "OK"
}

// call makes a unary call and fills r.
func (s *grpcSession) call(role, method string, request, r proto.Message) bool {
	return s.record(method, r, s.conn.Invoke(s.as(role), "/apache.rocketmq.v2.MessagingService/"+method, request, r))
}

// telemetry sends a client's settings and returns the open stream, or nil if the server ended it.
func (s *grpcSession) telemetry(role string, settings *v2.Settings) v2.MessagingService_TelemetryClient {
	settings.AccessPoint, settings.RequestTimeout = s.endpoints, durationpb.New(3*time.Second)
	var r *v2.TelemetryCommand
	stream, err := v2.NewMessagingServiceClient(s.conn).Telemetry(s.as(role))
	if err == nil {
		_ = stream.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: settings}}) // see Recv
		r, err = stream.Recv()
	}
	if !s.record("Telemetry", r, err) {
		return nil
	}
	return stream
}

func (s *grpcSession) startProducer(topics ...*v2.Resource) v2.MessagingService_TelemetryClient {
	return s.telemetry("producer", &v2.Settings{ClientType: v2.ClientType_PRODUCER.Enum(),
		PubSub: &v2.Settings_Publishing{Publishing: &v2.Publishing{Topics: topics}}})
}

func (s *grpcSession) startConsumer(kind v2.ClientType, filter *v2.FilterExpression) {
	s.telemetry("consumer", &v2.Settings{ClientType: &kind, PubSub: &v2.Settings_Subscription{
		Subscription: &v2.Subscription{
			Group: s.group, Subscriptions: []*v2.SubscriptionEntry{{Topic: s.topic, Expression: filter}},
		},
	}})
}

// subscribe starts a simple consumer without recording the response, which other probes compare.
func (s *grpcSession) subscribe() {
	s.startConsumer(v2.ClientType_SIMPLE_CONSUMER, tagFilter("*"))
	s.responses = s.responses[:len(s.responses)-1]
}

func tagFilter(expression string) *v2.FilterExpression {
	return &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: expression}
}

// message returns a valid normal message.
func (s *grpcSession) message() *v2.Message {
	return &v2.Message{
		Topic: proto.CloneOf(s.topic), Body: []byte("body"), UserProperties: map[string]string{},
		SystemProperties: &v2.SystemProperties{
			MessageId: fmt.Sprintf("%X%04d", s.id, len(s.responses)), MessageType: v2.MessageType_NORMAL,
			BodyEncoding: v2.Encoding_IDENTITY, BornHost: "host-a", BornTimestamp: timestamppb.New(time.Unix(1e9, 0)),
		},
	}
}

// send returns the first entry of the response, or nil if the call failed.
func (s *grpcSession) send(messages ...*v2.Message) *v2.SendResultEntry {
	var r v2.SendMessageResponse
	if !s.call("producer", "SendMessage", &v2.SendMessageRequest{Messages: messages}, &r) {
		return nil
	}
	return r.Entries[0]
}

// receiveRequest returns a simple consumer's valid request.
func (s *grpcSession) receiveRequest() *v2.ReceiveMessageRequest {
	return &v2.ReceiveMessageRequest{
		Group: s.group, MessageQueue: &v2.MessageQueue{Topic: s.topic, Broker: &v2.Broker{Name: s.broker}},
		FilterExpression: tagFilter("*"), BatchSize: 1, InvisibleDuration: durationpb.New(time.Hour),
		LongPollingTimeout: durationpb.New(15 * time.Second),
	}
}

// receive records the status, the number of messages and the first message, which it returns.
func (s *grpcSession) receive(request *v2.ReceiveMessageRequest) (first *v2.Message) {
	fields, count := flat{}, 0
	stream, err := v2.NewMessagingServiceClient(s.conn).ReceiveMessage(s.as("consumer"), request)
	for err == nil {
		var r *v2.ReceiveMessageResponse
		if r, err = stream.Recv(); err != nil {
			break
		}
		if r.GetMessage() != nil {
			count++
			if count > 1 {
				continue
			}
			first = r.GetMessage()
		}
		fields.addMessage("", r)
	}
	fields["messages"] = fmt.Sprint(count)
	if !errors.Is(err, io.EOF) {
		fields[statusCode] = "gRPC " + status.Code(err).String()
	}
	s.responses = append(s.responses, grpcResponse{"ReceiveMessage", fields})
	return first
}

// leased sends a message and receives it.
func (s *grpcSession) leased() *v2.SystemProperties {
	s.subscribe()
	s.send(s.message())
	return s.receive(s.receiveRequest()).GetSystemProperties()
}

func (s *grpcSession) ack(id string, handles ...string) {
	request := &v2.AckMessageRequest{Group: s.group, Topic: s.topic}
	for _, handle := range handles {
		request.Entries = append(request.Entries, &v2.AckMessageEntry{MessageId: id, ReceiptHandle: handle})
	}
	s.call("consumer", "AckMessage", request, &v2.AckMessageResponse{})
}

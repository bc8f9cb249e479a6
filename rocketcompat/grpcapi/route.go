package grpcapi

import (
	"cmp"
	"context"
	"slices"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// service is MessagingService; its calls are in files by their subject.
type service struct {
	v2.UnimplementedMessagingServiceServer
	server *Server
}

// templateTopic has a route for topics that do not exist yet and that their first message creates.
const templateTopic = "TBW102"

// route is where a topic's queues are, or would be.
func (c *client) route(ctx context.Context, topic string) (route remoting.TopicRoute, err error) {
	ask := func(topic string) error {
		return c.askFor(ctx, remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", topic), &route)
	}
	if err = ask(topic); isRefused(err, remoting.TopicNotExist) && ask(templateTopic) == nil {
		err = nil
	}
	slices.SortFunc(route.Queues, func(a, b remoting.QueueData) int { return cmp.Compare(a.Broker, b.Broker) })
	return route, err
}

// QueryRoute tells a client where a topic's queues are: all at the address by which it came in, since this node forwards what others lead.
func (s *service) QueryRoute(ctx context.Context, r *v2.QueryRouteRequest) (*v2.QueryRouteResponse, error) {
	c, err := s.server.client(ctx)
	if err != nil {
		return &v2.QueryRouteResponse{Status: statusOf(err)}, nil
	}
	route, err := c.route(ctx, nameOf(r.GetTopic()))
	if err != nil {
		return &v2.QueryRouteResponse{Status: statusOf(err)}, nil
	}
	answer := &v2.QueryRouteResponse{Status: statusOf(nil)}
	kinds := messageTypes(s.server.front.MessageType(nameOf(r.GetTopic())))
	for _, on := range route.Queues {
		for id, permission := range permissions(&on) {
			answer.MessageQueues = append(answer.MessageQueues, &v2.MessageQueue{
				Topic: r.GetTopic(), Id: int32(id), Permission: permission, AcceptMessageTypes: kinds,
				Broker: &v2.Broker{Name: on.Broker, Endpoints: c.endpoints(r.GetEndpoints())},
			})
		}
	}
	return answer, nil
}

// endpoints are those by which the client came in. If it does not say, its connection does.
func (c *client) endpoints(asked *v2.Endpoints) *v2.Endpoints {
	if len(asked.GetAddresses()) > 0 {
		return asked
	}
	local, scheme := c.Local(), v2.AddressScheme_IPv4
	if local.Addr().Is6() {
		scheme = v2.AddressScheme_IPv6
	}
	return &v2.Endpoints{Scheme: scheme, Addresses: []*v2.Address{{Host: local.Addr().WithZone("").String(), Port: int32(local.Port())}}}
}

// permissions are those of each queue that a broker has of a topic. Those that are for one kind of client alone come first (class RouteActivity).
func permissions(on *remoting.QueueData) []v2.Permission {
	read, write := on.ReadQueues, on.WriteQueues
	if on.Perm&remoting.PermRead == 0 {
		read = 0
	}
	if on.Perm&remoting.PermWrite == 0 {
		write = 0
	}
	both := min(read, write)
	var all []v2.Permission
	for range read - both {
		all = append(all, v2.Permission_READ)
	}
	for range write - both {
		all = append(all, v2.Permission_WRITE)
	}
	for range both {
		all = append(all, v2.Permission_READ_WRITE)
	}
	return all
}

// messageTypes are the types that a topic takes, by its config message.type.
func messageTypes(config string) []v2.MessageType {
	switch config {
	case image.NormalMessages:
		return []v2.MessageType{v2.MessageType_NORMAL}
	case image.FIFOMessages:
		return []v2.MessageType{v2.MessageType_FIFO}
	case image.DelayMessages:
		return []v2.MessageType{v2.MessageType_DELAY}
	case image.TransactionMessages:
		return []v2.MessageType{v2.MessageType_TRANSACTION}
	case image.PriorityMessages:
		return []v2.MessageType{priorityMessage}
	}
	return []v2.MessageType{v2.MessageType_NORMAL, v2.MessageType_FIFO, v2.MessageType_DELAY, v2.MessageType_TRANSACTION, priorityMessage}
}

// QueryAssignment tells a push consumer where to ask for messages: at each broker for those of any queue, or of each queue if the group consumes in order.
func (s *service) QueryAssignment(ctx context.Context, r *v2.QueryAssignmentRequest) (*v2.QueryAssignmentResponse, error) {
	c, err := s.server.client(ctx)
	if err != nil {
		return &v2.QueryAssignmentResponse{Status: statusOf(err)}, nil
	}
	route, err := c.route(ctx, nameOf(r.GetTopic()))
	if err != nil {
		return &v2.QueryAssignmentResponse{Status: statusOf(err)}, nil
	}
	answer := &v2.QueryAssignmentResponse{Status: statusOf(nil)}
	assign := func(broker string, queue int32) {
		answer.Assignments = append(answer.Assignments, &v2.Assignment{MessageQueue: &v2.MessageQueue{
			Topic: r.GetTopic(), Id: queue, Permission: v2.Permission_READ, Broker: &v2.Broker{Name: broker, Endpoints: c.endpoints(r.GetEndpoints())},
		}})
	}
	ordered := s.server.front.GroupSettings(nameOf(r.GetGroup())).Ordered
	for _, on := range route.Queues {
		switch {
		case on.Perm&remoting.PermRead == 0 || on.ReadQueues == 0:
		case ordered:
			for queue := range on.ReadQueues {
				assign(on.Broker, int32(queue))
			}
		default:
			assign(on.Broker, -1)
		}
	}
	if len(answer.Assignments) == 0 {
		answer.Status = statusOf(refuse(v2.Code_FORBIDDEN, "topic %q has no queue that may be read", r.GetTopic().GetName()))
	}
	return answer, nil
}

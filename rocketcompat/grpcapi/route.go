package grpcapi

import (
	"cmp"
	"context"
	"slices"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// messaging implements MessagingService. Its methods are grouped in files by subject.
type messaging struct {
	v2.UnimplementedMessagingServiceServer
	server *Server
}

// brokers returns a topic's brokers, or the template's if the topic does not exist yet.
func (c *client) brokers(ctx context.Context, topic route.Resource) ([]route.Broker, error) {
	found, err := c.server.service.RouteOf(ctx, &c.caller, topic)
	if fault.KindOf(err) == fault.UnknownTopic {
		if template, failed := c.server.service.RouteOf(ctx, &c.caller,
			route.Resource{Name: route.TemplateTopic}); failed == nil {
			found, err = template, nil
		}
	}
	slices.SortFunc(found.Brokers, func(a, b route.Broker) int { return cmp.Compare(a.Name, b.Name) })
	return found.Brokers, err
}

// QueryRoute returns a topic's queues. All have the address to which the client connected, because this node forwards
// requests to other leaders.
func (s *messaging) QueryRoute(ctx context.Context, r *v2.QueryRouteRequest) (*v2.QueryRouteResponse, error) {
	requested := proto.CloneOf(r.GetTopic())
	c, err := s.server.client(ctx)
	if err == nil {
		err = c.resolveTopic(ctx, r.GetTopic())
	}
	if err != nil {
		return &v2.QueryRouteResponse{Status: statusOf(err)}, nil
	}
	topic := c.ref(nameOf(r.GetTopic()), "", 0).Topic
	brokers, err := c.brokers(ctx, topic)
	if err != nil {
		return &v2.QueryRouteResponse{Status: statusOf(err)}, nil
	}
	response := &v2.QueryRouteResponse{Status: statusOf(nil)}
	kinds := advertisedTypes(s.server.service.Router.MessageType(topic))
	for _, on := range brokers {
		for id, permission := range permissions(&on) {
			response.MessageQueues = append(response.MessageQueues, &v2.MessageQueue{
				Topic: requested, Id: int32(id), Permission: permission, AcceptMessageTypes: kinds,
				Broker: &v2.Broker{Name: on.Name, Endpoints: c.endpoints(r.GetEndpoints())},
			})
		}
	}
	return response, nil
}

// endpoints returns the endpoints in the client's request or, if there are none, the connection's local address.
func (c *client) endpoints(requested *v2.Endpoints) *v2.Endpoints {
	if len(requested.GetAddresses()) > 0 {
		return requested
	}
	local, scheme := c.Local(), v2.AddressScheme_IPv4
	if local.Addr().Is6() {
		scheme = v2.AddressScheme_IPv6
	}
	return &v2.Endpoints{
		Scheme: scheme, Addresses: []*v2.Address{{Host: local.Addr().WithZone("").String(), Port: int32(local.Port())}},
	}
}

// permissions returns the permission of each of a topic's queues on a broker. Read-only and write-only queues come
// first (class RouteActivity). A closed topic keeps its queues, because clients cannot start without a route.
func permissions(on *route.Broker) []v2.Permission {
	read, write := on.Read, on.Write
	if on.Perm&(rocketfmt.PermRead|rocketfmt.PermWrite) == 0 {
		return slices.Repeat([]v2.Permission{v2.Permission_NONE}, max(read, write, 1))
	}
	if on.Perm&rocketfmt.PermRead == 0 {
		read = 0
	}
	if on.Perm&rocketfmt.PermWrite == 0 {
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

// QueryAssignment returns a push consumer's assignments: one per broker, covering all queues, or one per queue if the
// group consumes in order.
func (s *messaging) QueryAssignment(
	ctx context.Context, r *v2.QueryAssignmentRequest,
) (*v2.QueryAssignmentResponse, error) {
	requested := proto.CloneOf(r.GetTopic())
	c, err := s.server.client(ctx)
	if err == nil {
		err = c.resolveSubscription(ctx, r.GetTopic(), r.GetGroup())
	}
	if err == nil {
		err = s.server.service.Guard.Authorize(&c.caller, access.OnGroup(image.DescribeOp, nameOf(r.GetGroup())))
	}
	if err != nil {
		return &v2.QueryAssignmentResponse{Status: statusOf(err)}, nil
	}
	topic := c.ref(nameOf(r.GetTopic()), "", 0).Topic
	brokers, err := c.brokers(ctx, topic)
	if err != nil {
		return &v2.QueryAssignmentResponse{Status: statusOf(err)}, nil
	}
	response := &v2.QueryAssignmentResponse{Status: statusOf(nil)}
	assign := func(on *route.Broker, queue int32) {
		permission := v2.Permission_READ
		if on.Perm&rocketfmt.PermWrite != 0 {
			permission = v2.Permission_READ_WRITE
		}
		response.Assignments = append(response.Assignments, &v2.Assignment{MessageQueue: &v2.MessageQueue{
			Topic: requested, Id: queue, Permission: permission,
			Broker: &v2.Broker{Name: on.Name, Endpoints: c.endpoints(r.GetEndpoints())},
		}})
	}
	ordered := route.GroupSettings(s.server.service.Image(), nameOf(r.GetGroup()), "").Ordered
	for _, on := range brokers {
		switch {
		case on.Perm&rocketfmt.PermRead == 0 || on.Read == 0:
		case ordered:
			for queue := range on.Read {
				assign(&on, int32(queue))
			}
		default:
			assign(&on, -1)
		}
	}
	if len(response.Assignments) == 0 {
		response.Status = statusOf(reject(v2.Code_FORBIDDEN, "topic %q has no readable queue", r.GetTopic().GetName()))
	}
	return response, nil
}

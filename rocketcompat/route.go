package rocketcompat

import (
	"context"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/admin"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// topicRoute serves GET_ROUTEINFO_BY_TOPIC (the name server's class ClientRequestProcessor). A system topic is created
// when a client first requests its route.
func topicRoute(r *handler.Request) remoting.Result {
	fields := r.Reader()
	topic := r.Resolve(fields.String("topic"))
	numbered := fields.OptionalBool(remoting.PartitionsField, false)
	create := fields.OptionalBool(remoting.AutoCreateField, false) && !image.GroupTopic(topic.Name)
	if err := fields.Err(); err != nil {
		return remoting.Reply(r.Fail(err))
	}
	n, cluster := r.Node, admin.RouteCluster(r)
	show := func(ctx context.Context) *remoting.Command {
		if create {
			if err := n.EnsureTopic(ctx, &r.Caller, topic); err != nil {
				return r.Fail(err)
			}
			topic = n.Router.Resolve(n.Image(), topic.Name)
		}
		before := n.Image()
		found, err := n.RouteOf(ctx, &r.Caller, topic)
		if create && topic.Topic != nil && fault.KindOf(err) == fault.UnknownTopic {
			err = fault.New(fault.Unavailable, "%v", err) // the tool must not try to create the topic in another way
		}
		if err != nil {
			return r.Fail(err)
		}
		// duolog's tools, which request partition numbers, do not cache routes.
		if !numbered && n.Router.ClientProtocol(before, r.Caller.Endpoint) == route.ProtocolRemoting {
			n.Clients.RecordRoute(before, found)
		}
		out := remoting.TopicRoute{OrderConf: found.OrderConf}
		for _, b := range found.Brokers {
			if !numbered {
				b.Read -= b.Withdrawn
			}
			out.Brokers = append(out.Brokers, translate.Broker(cluster, b.Name, b.Address))
			out.Queues = append(out.Queues,
				remoting.QueueData{Broker: b.Name, ReadQueues: b.Read, WriteQueues: b.Write, Perm: b.Perm})
		}
		response := r.WithBody(out.Encode(), nil)
		if numbered {
			response.Field(remoting.PartitionsField, string(remoting.EncodeBody(partitions(n, topic.Name))))
			response.Field(remoting.NodesField, nodeAddresses(r, before))
			response.BoolField(remoting.RecordBatchField, before.FeatureLevel() >= controller.RecordSendsLevel)
		}
		return response
	}
	_, isRetry := route.RetryGroup(topic.Name)
	asksCoordinator := isRetry && topic.Topic == nil
	if create || asksCoordinator || topics.OnDemand(n.Router, topic) {
		return remoting.Deferred(show)
	}
	return remoting.Reply(show(context.Background()))
}

// maxListedNodes limits remoting.NodesField.
const maxListedNodes = 8

// nodeAddresses lists the addresses of running nodes on the client's listener.
func nodeAddresses(r *handler.Request, img *image.Image) string {
	endpoint := r.Caller.Endpoint
	endpoint.Listener = image.BaseListener(endpoint.Listener)
	const anyShard = -1 // selects the listener's own port
	var addresses []string
	for node := range img.Nodes() {
		address, ok := r.Node.Router.Address(img, endpoint, node.ID, anyShard)
		if ok && len(addresses) < maxListedNodes {
			addresses = append(addresses, address)
		}
	}
	return strings.Join(addresses, ",")
}

// partitions returns the Kafka partition numbers of a topic's queues, by broker and in queue order. The result is empty
// for an unknown topic.
func partitions(n *handler.Node, name string) map[string][]int32 {
	img, all := n.Image(), map[string][]int32{}
	if t := n.Router.Resolve(img, name).Topic; t != nil {
		for s := range img.Shards() {
			if on := t.OnBroker(s.ID); len(on) > 0 {
				all[s.Name] = on
			}
		}
	}
	return all
}

package route

import (
	"iter"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/fault"
)

// Route lists the brokers of a topic.
type Route struct {
	Brokers   []Broker
	OrderConf string // ORDER_TOPIC_CONFIG
}

// Broker is a shard with its address and a topic's queues on it.
type Broker struct {
	Name, Address string
	Shape
	// Withdrawn is the number of readable queues, the last ones, to hide from consumers; see legacy_moves.go.
	Withdrawn int
}

const readWrite = rocketfmt.PermRead | rocketfmt.PermWrite

// Route returns the brokers and queues of a topic, with addresses that match the client's listener. A broker whose
// leader has no such address is omitted.
func (r *Router) Route(img *image.Image, c *Caller, res Resource) (Route, error) {
	endpoint := c.Endpoint
	if res.Name == TemplateTopic { // lists every broker as accepting new topics
		if !r.Options().AutoCreate {
			return Route{}, fault.New(fault.UnknownTopic,
				"topic %q has no route: topics are not created automatically (auto.create.topics.enable)", res.Name)
		}
		return r.Uniform(img, endpoint, "", int(r.Options().DefaultQueues), readWrite|rocketfmt.PermInherit)
	}
	if n, ok := r.Builtin(img, res.Name); ok { // its brokers also accept new topics
		return r.Uniform(img, endpoint, n.Broker, int(n.Queues), readWrite|rocketfmt.PermInherit)
	}
	t, err := r.Require(c, res)
	if group, ok := RetryGroup(res.Name); ok && err != nil && r.knownGroup(img, group) {
		return r.GroupRoute(img, endpoint)
	}
	if err != nil {
		return Route{}, err
	}
	route := Route{OrderConf: r.orderConf(res.Name)}
	for s, shape := range r.Shapes(img, t) {
		if address, ok := r.BrokerAddress(img, endpoint, s); ok {
			route.Brokers = append(route.Brokers, Broker{s.Name, address, shape, min(withdrawn(img, t, s), shape.Read)})
		}
	}
	if len(route.Brokers) == 0 {
		return route,
			fault.New(fault.UnknownTopic, "topic %q: none of its brokers is reachable at the moment", res.Name)
	}
	return route, nil
}

// Shapes yields a topic's shape on each of its brokers, including those that currently have no leader.
func (r *Router) Shapes(img *image.Image, t *image.Topic) iter.Seq2[*image.Shard, Shape] {
	return func(yield func(*image.Shard, Shape) bool) {
		for s := range img.Shards() {
			shape := ShapeOf(t, s)
			if !r.IsWritable(s.Name) {
				shape.Perm &^= rocketfmt.PermWrite
			}
			if controller.ServedOn(t, s) && !yield(s, shape) {
				return
			}
		}
	}
}

// Uniform returns a synthetic route with the given number of queues on every broker, or only on the named one.
func (r *Router) Uniform(img *image.Image, endpoint Endpoint, only string, queues, perm int) (route Route, err error) {
	for s := range img.OpenShards() {
		if address, ok := r.BrokerAddress(img, endpoint, s); ok && (only == "" || s.Name == only) {
			route.Brokers = append(route.Brokers,
				Broker{s.Name, address, Shape{Read: queues, Write: queues, Perm: perm}, 0})
		}
	}
	if len(route.Brokers) == 0 {
		return route, fault.New(fault.UnknownTopic, "no broker is reachable at the moment")
	}
	return route, nil
}

// GroupRoute returns the route of a retry topic that does not exist although its group does: all brokers, without
// queues.
func (r *Router) GroupRoute(img *image.Image, endpoint Endpoint) (Route, error) {
	return r.Uniform(img, endpoint, "", 0, readWrite)
}

// knownGroup reports whether a group has committed offsets or settings. Tools request the route of its retry topic to
// find the brokers to query, even if the group never had a RocketMQ member.
func (r *Router) knownGroup(img *image.Image, group string) bool {
	if _, set := img.Group(group); set {
		return true
	}
	store, err := r.CoordinatorStore(group)
	return err == nil && len(store.Offsets().OfGroup(group)) > 0
}

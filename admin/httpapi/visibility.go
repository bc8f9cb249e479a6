package httpapi

import (
	"slices"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/route"
)

// operations lists the ACL operations for which the caller is authorized on a resource. The console uses them to offer
// only actions that can succeed. They grant nothing: each request is authorized when it is served.
type operations []string

var operationNames = []struct {
	image.Operation
	name string
}{
	{image.Read, "read"}, {image.Write, "write"}, {image.Create, "create"}, {image.Delete, "delete"},
	{image.Alter, "alter"}, {image.DescribeOp, "describe"}, {image.DescribeConfigs, "describeConfigs"},
	{image.AlterConfigs, "alterConfigs"},
}

func (c *call) allows(n access.Requirement) bool { return c.node.Service().Guard.Allows(&c.caller, n) }

func (c *call) operationsOn(t image.ResourceType, name string) operations {
	allowed, valid := operations{}, authorizer.OperationsOf(t)
	if t == image.TransactionalIDResource { // no Kafka response lists these
		valid = []image.Operation{image.Write, image.DescribeOp}
	}
	for _, o := range operationNames {
		if slices.Contains(valid, o.Operation) &&
			c.allows(access.Requirement{Operation: o.Operation, Resource: t, Name: name}) {
			allowed = append(allowed, o.name)
		}
	}
	return allowed
}

func (c *call) topicOperations(topic string) operations {
	return c.operationsOn(image.TopicResource, c.canonicalName(topic))
}

// isRestricted reports whether lists may omit resources for the caller. It depends only on ACLs, so it does not reveal
// whether such resources exist.
func (c *call) isRestricted() bool {
	guard := c.node.Service().Guard
	return guard.Enabled() &&
		!(guard.Authorizer.Settings().AllowsAllTopics(c.node.Image(), c.caller.AuthClient(), image.Read) &&
			c.allows(access.OnGroup(image.DescribeOp, image.Wildcard)))
}

func (c *call) canCreateTopics() bool {
	guard := c.node.Service().Guard
	return c.allows(access.OnCluster(image.Create)) || guard.Authorizer.Settings().
		DecideAny(c.node.Image(), c.caller.AuthClient(), image.Create, image.TopicResource).Allowed
}

func (c *call) hidesTopic(name string) bool {
	return !c.node.CanDescribeTopic(c.caller, c.node.Image(), c.canonicalName(name))
}

// topicNames maps the topic names in a response, which may be those of either protocol, to the names in the topic list.
type topicNames map[string]string

// addNames adds the topics that exist and that the caller is authorized to describe.
func (c *call) addNames(to *topicNames, topics ...string) {
	for _, name := range topics {
		if _, known := (*to)[name]; known {
			continue
		}
		if t, ok := c.node.Image().Resolve(name); ok && !c.hidesTopic(t.Name) {
			if *to == nil {
				*to = topicNames{}
			}
			(*to)[name] = t.Name
		}
	}
}

// directory implements client.Directory from the metadata, so that operations on messages need no permission on the
// cluster. The broker names are public: every route has them.
type directory struct{ *call }

func (d directory) BrokerNames() (names []string) {
	img := d.node.Image()
	for s := range img.Shards() {
		if slices.ContainsFunc(s.Replicas, func(r image.Replica) bool {
			n, ok := img.Node(r.Node)
			return ok && (!n.Fenced || int32(n.ID) == d.node.NodeID())
		}) {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (d directory) TopicNames() (names []string) {
	img := d.node.Image()
	for t := range img.Topics() {
		if name, ok := t.RocketMQName(); ok && !route.IsBuiltinStore(t) &&
			d.node.CanDescribeTopic(d.caller, img, t.Name) {
			names = append(names, name)
		}
	}
	return names
}

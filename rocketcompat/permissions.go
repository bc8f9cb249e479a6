package rocketcompat

import (
	"cmp"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// Authorization of requests, by the same ACLs as for Kafka clients. Every supported code has an entry in permissions;
// if authorization is enabled, a code without one is denied. RocketMQ's terms map as follows: PUB is Write, SUB is Read
// on the topic and the group, and admin access is a permission on the cluster (package org.apache.rocketmq.auth).
//
// The node to which a client is connected authorizes a request before forwarding it. The serving node authorizes it
// again, because it may have more information.

// requirement is an operation on a resource for which a client must be authorized.
type requirement struct {
	operation image.Operation
	resource  image.ResourceType
	name      string
}

// requirementsFunc returns the requirements of a request.
type requirementsFunc func(r *request) []requirement

// permission is an entry of the permissions table.
type permission struct {
	description  string // description for docs/compatibility-rocketmq.md
	requirements requirementsFunc
}

// authorize returns an error if the client is not authorized for a request. Requests without a table entry are allowed
// only for super users.
func (f *Front) authorize(r *request, served bool) error {
	if !served || !f.authorizationEnabled() {
		return nil
	}
	return r.require(r.requirements()...)
}

func (r *request) requirements() []requirement {
	if p, known := permissions[remoting.RequestCode(r.Code)]; known {
		return p.requirements(r)
	}
	return []requirement{{image.All, image.ClusterResource, image.ClusterName}}
}

// explainHint is the suffix of every authorization error. Unauthorized matches it.
const explainHint = " (duolog acl explain says why)"

// Unauthorized distinguishes an authorization failure from other errors with the same code, such as a write to a
// read-only topic.
func Unauthorized(code remoting.ResponseCode, remark string) bool {
	return code == remoting.NoPermission && strings.HasSuffix(remark, explainHint)
}

func (f *Front) authorizationEnabled() bool { return f.authorizer != nil && f.authorizer.Settings().On }

// require returns an error unless the client is authorized for all requirements.
func (r *request) require(needed ...requirement) error {
	if !r.front.authorizationEnabled() {
		return nil
	}
	img, caller := r.front.cluster.Image(), r.authClient()
	for _, n := range needed {
		if !r.front.authorizer.Authorize(img, caller, n.operation, n.resource, n.name) {
			return reject(remoting.NoPermission, "%s is not authorized to %v %v %q"+explainHint, clip(caller.Principal),
				n.operation, n.resource, clip(n.name))
		}
	}
	return nil
}

// authClient returns the client of a request, whichever node it is connected to.
func (r *request) authClient() authorizer.Client {
	listener := ""
	if r.forwarded != nil {
		listener = r.forwarded.endpoint.Listener
	} else {
		listener = r.conn.Listener().Name()
	}
	return authorizer.Client{Principal: r.principal, Address: r.client().Addr(), Listener: listener}
}

// topicRequirement returns the requirement for an operation on a topic. Retry and dead-letter topics are authorized as
// their group.
func (f *Front) topicRequirement(o image.Operation, name string) requirement {
	for _, prefix := range []string{image.RetryPrefix, image.DeadLetterPrefix} {
		if group, ok := strings.CutPrefix(name, prefix); ok {
			if o == image.Write {
				o = image.Read // consumers send failed messages back to these topics
			}
			return requirement{o, image.GroupResource, group}
		}
	}
	if t, ok := f.cluster.Image().Resolve(name); ok {
		name = t.Name
	}
	return requirement{o, image.TopicResource, name}
}

func unrestricted(reason string) permission {
	return permission{reason, func(*request) []requirement { return nil }}
}

func onCluster(o image.Operation) permission {
	return permission{o.String() + " on the cluster", func(*request) []requirement {
		return []requirement{{o, image.ClusterResource, image.ClusterName}}
	}}
}

// onTopic is for requests that name a topic in a field. An empty name can mean all topics, and only a wildcard ACL
// allows it.
func onTopic(o image.Operation, field string) permission {
	return permission{o.String() + " on the topic", func(r *request) []requirement {
		name, _ := r.Fields.Get(field)
		return []requirement{r.front.topicRequirement(o, name)}
	}}
}

func onGroup(o image.Operation, field string) permission {
	return permission{o.String() + " on the group", func(r *request) []requirement {
		name, _ := r.Fields.Get(field)
		return []requirement{{o, image.GroupResource, name}}
	}}
}

// ifNamed makes a permission apply only if its optional field is present.
func (p permission) ifNamed() permission {
	return permission{p.description, func(r *request) []requirement {
		return slices.DeleteFunc(p.requirements(r), func(n requirement) bool { return n.name == "" })
	}}
}

// and combines two permissions.
func (p permission) and(q permission) permission {
	return permission{p.description + ", " + q.description, func(r *request) []requirement {
		return append(p.requirements(r), q.requirements(r)...)
	}}
}

// toolsGroup is the consumer group that tools use to read messages (MixAll.TOOLS_CONSUMER_GROUP).
const toolsGroup = "TOOLS_CONSUMER"

// pullPermission is the permission for pulls. A tool that commits no offset needs only the permission of a Kafka Fetch.
var pullPermission = permission{"Read on the topic, and on the group unless it is " + toolsGroup +
	" and no offset is committed", func(r *request) []requirement {
	fields := r.Reader()
	group, topic := fields.OptionalString("consumerGroup"),
		r.front.topicRequirement(image.Read, fields.OptionalString("topic"))
	if group == toolsGroup && fields.OptionalInt32("sysFlag", 0)&remoting.PullCommitOffset == 0 {
		return []requirement{topic}
	}
	return []requirement{{image.Read, image.GroupResource, group}, topic}
}}

// sendPermission requires Write on a topic, and Create if the send creates the topic.
func sendPermission(field string) permission {
	return permission{"Write on the topic, Create if the send creates the topic", func(r *request) []requirement {
		name, _ := r.Fields.Get(field)
		n := r.front.topicRequirement(image.Write, name)
		if _, exists := r.front.resolve(r.front.cluster.Image(), name); exists || n.resource != image.TopicResource ||
			!r.front.options().AutoCreate {
			return []requirement{n}
		}
		return []requirement{n, r.createRequirement(n.name)}
	}}
}

// createRequirement returns Create on the cluster if the client has it, and otherwise Create on the topic.
func (r *request) createRequirement(topic string) requirement {
	all := requirement{image.Create, image.ClusterResource, image.ClusterName}
	if r.front.authorizer.AuthorizeSilently(r.front.cluster.Image(), r.authClient(), all.operation, all.resource,
		all.name) {
		return all
	}
	return requirement{image.Create, image.TopicResource, topic}
}

// setupRequirements returns the requirements for creating or updating topics.
func (r *request) setupRequirements(topics ...string) (needed []requirement) {
	for _, name := range topics {
		if t, exists := r.front.resolve(r.front.cluster.Image(), name); exists {
			needed = append(needed, requirement{image.Alter, image.TopicResource, t.Name})
		} else {
			needed = append(needed, r.createRequirement(name))
		}
	}
	return needed
}

func setTopicRequirements(r *request) []requirement {
	name, _ := r.Fields.Get("topic")
	return r.setupRequirements(name)
}

func setTopicsRequirements(r *request) []requirement {
	var list remoting.TopicConfigList
	if remoting.DecodeBody(r.Body, &list) != nil {
		return nil // the handler reports the error
	}
	var names []string
	for _, t := range list.Topics {
		names = append(names, t.Name)
	}
	return r.setupRequirements(names...)
}

func setGroupRequirements(r *request) []requirement {
	g, err := remoting.DecodeSubscriptionGroup(r.Body)
	if err != nil {
		return nil
	}
	return []requirement{{image.AlterConfigs, image.GroupResource, g.Name}}
}

func setGroupsRequirements(r *request) (needed []requirement) {
	var list remoting.SubscriptionGroupList
	if remoting.DecodeBody(r.Body, &list) != nil {
		return nil
	}
	for _, g := range list.Groups {
		needed = append(needed, requirement{image.AlterConfigs, image.GroupResource, g.Name})
	}
	return needed
}

// heartbeatRequirements covers the groups and topics of a heartbeat.
func heartbeatRequirements(r *request) (needed []requirement) {
	beat, err := remoting.DecodeHeartbeat(r.Body)
	if err != nil {
		return nil
	}
	for _, c := range beat.Consumers {
		needed = append(needed, requirement{image.Read, image.GroupResource, c.Group})
		for _, s := range c.Subscriptions {
			needed = append(needed, r.front.topicRequirement(image.Read, s.Topic))
		}
	}
	return needed
}

// lockRequirements covers the group and the topics of a lock request.
func lockRequirements(r *request) []requirement {
	req, err := remoting.DecodeQueueLocks(r.Body)
	if err != nil {
		return nil
	}
	needed := []requirement{{image.Read, image.GroupResource, req.Group}}
	seen := map[string]bool{}
	for _, q := range req.Queues {
		if !seen[q.Topic] {
			seen[q.Topic] = true
			needed = append(needed, r.front.topicRequirement(image.Read, q.Topic))
		}
	}
	return needed
}

func batchAckRequirements(r *request) (needed []requirement) {
	var batch remoting.BatchAck
	if remoting.DecodeBody(r.Body, &batch) != nil {
		return nil
	}
	seen := map[requirement]bool{}
	for i := range batch.Acks {
		for _, n := range []requirement{{image.Read, image.GroupResource, batch.Acks[i].Group},
			r.front.topicRequirement(image.Read, batch.Acks[i].Topic)} {
			if !seen[n] {
				seen[n] = true
				needed = append(needed, n)
			}
		}
	}
	return needed
}

func assignmentRequirements(r *request) []requirement {
	var q remoting.AssignmentQuery
	if remoting.DecodeBody(r.Body, &q) != nil {
		return nil
	}
	return []requirement{{image.Read, image.GroupResource, q.Group}, r.front.topicRequirement(image.Read, q.Topic)}
}

// endTransactionRequirements uses the topic of the stored half message. The topic in the request is not trusted.
func endTransactionRequirements(r *request) []requirement {
	fields := r.Reader()
	e := &EndTransaction{
		Endpoint: r.endpoint(), Broker: fields.OptionalString("bname"), Number: fields.Int64("tranStateTableOffset"),
		Position:  fields.Int64("commitLogOffset"),
		FromCheck: fields.OptionalBool("fromTransactionCheck", false),
	}
	if fields.Err() != nil {
		return nil
	}
	topic, found := r.front.topicOfPrepared(e)
	if !found { // already decided, or led by another node, which authorizes the request
		return nil
	}
	return []requirement{{image.Write, image.TopicResource, topic}}
}

// deliverDelayedRequirements uses the topic in the handle if there is one, as the handler does.
func deliverDelayedRequirements(r *request) []requirement {
	handle, _ := r.Fields.Get("handle")
	if h, err := parseRecallHandle(handle); err == nil {
		return []requirement{r.front.topicRequirement(image.Alter, h.topic)}
	}
	return onTopic(image.Alter, "topic").requirements(r)
}

// writersOf selects the producers that may receive a transaction check for a topic. Any client can join a producer
// group, and the check contains the message.
func (f *Front) writersOf(img *image.Image, id image.UUID) func(*client) bool {
	topic, exists := img.TopicByID(id)
	return func(c *client) bool {
		if !f.authorizationEnabled() {
			return true
		}
		caller := authorizer.Client{
			Principal: cmp.Or(c.principal, wire.Anonymous), Address: c.sessionOf.Remote().Addr(),
		}
		return exists && f.authorizer.AuthorizeSilently(img, caller, image.Write, image.TopicResource, topic.Name)
	}
}

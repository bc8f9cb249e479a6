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
type need struct {
	operation image.Operation
	resource  image.ResourceType
	name      string
}

// requirementsFunc returns the requirements of a request.
type needing func(r *request) []need

// permission is an entry of the permissions table.
type permission struct {
	says string // description for docs/compatibility-rocketmq.md
	of   needing
}

// authorize returns an error if the client is not authorized for a request. Requests without a table entry are allowed
// only for super users.
func (f *Front) refusedTo(r *request, served bool) error {
	if !served || !f.permissionsOn() {
		return nil
	}
	return r.allowed(r.needs()...)
}

func (r *request) needs() []need {
	if p, known := permissions[remoting.RequestCode(r.Code)]; known {
		return p.of(r)
	}
	return []need{{image.All, image.ClusterResource, image.ClusterName}}
}

// explainHint is the suffix of every authorization error. Unauthorized matches it.
const askExplain = " (duolog acl explain says why)"

// Unauthorized distinguishes an authorization failure from other errors with the same code, such as a write to a
// read-only topic.
func Unauthorized(code remoting.ResponseCode, remark string) bool {
	return code == remoting.NoPermission && strings.HasSuffix(remark, askExplain)
}

func (f *Front) permissionsOn() bool { return f.authorizer != nil && f.authorizer.Settings().On }

// require returns an error unless the client is authorized for all requirements.
func (r *request) allowed(needed ...need) error {
	if !r.front.permissionsOn() {
		return nil
	}
	img, who := r.front.cluster.Image(), r.who()
	for _, n := range needed {
		if !r.front.authorizer.May(img, who, n.operation, n.resource, n.name) {
			return refuse(remoting.NoPermission, "%s is not authorized to %v %v %q"+askExplain, clip(who.Principal), n.operation, n.resource, clip(n.name))
		}
	}
	return nil
}

// authClient returns the client of a request, whichever node it is connected to.
func (r *request) who() authorizer.Client {
	listener := ""
	if r.forwarded != nil {
		listener = r.forwarded.via.Listener
	} else {
		listener = r.conn.Listener().Name()
	}
	return authorizer.Client{Principal: r.principal, Address: r.client().Addr(), Listener: listener}
}

// topicRequirement returns the requirement for an operation on a topic. Retry and dead-letter topics are authorized as
// their group.
func (f *Front) topicNeed(o image.Operation, name string) need {
	for _, prefix := range []string{image.RetryPrefix, image.DeadLetterPrefix} {
		if group, ok := strings.CutPrefix(name, prefix); ok {
			if o == image.Write {
				o = image.Read // consumers send failed messages back to these topics
			}
			return need{o, image.GroupResource, group}
		}
	}
	if t, ok := f.cluster.Image().Resolve(name); ok {
		name = t.Name
	}
	return need{o, image.TopicResource, name}
}

func nothing(why string) permission {
	return permission{why, func(*request) []need { return nil }}
}

func onCluster(o image.Operation) permission {
	return permission{o.String() + " on the cluster", func(*request) []need { return []need{{o, image.ClusterResource, image.ClusterName}} }}
}

// onTopic is for requests that name a topic in a field. An empty name can mean all topics, and only a wildcard ACL
// allows it.
func onTopic(o image.Operation, field string) permission {
	return permission{o.String() + " on the topic", func(r *request) []need {
		name, _ := r.Fields.Get(field)
		return []need{r.front.topicNeed(o, name)}
	}}
}

func onGroup(o image.Operation, field string) permission {
	return permission{o.String() + " on the group", func(r *request) []need {
		name, _ := r.Fields.Get(field)
		return []need{{o, image.GroupResource, name}}
	}}
}

// ifNamed makes a permission apply only if its optional field is present.
func (p permission) ifNamed() permission {
	return permission{p.says, func(r *request) []need {
		return slices.DeleteFunc(p.of(r), func(n need) bool { return n.name == "" })
	}}
}

// and combines two permissions.
func (p permission) and(q permission) permission {
	return permission{p.says + ", " + q.says, func(r *request) []need { return append(p.of(r), q.of(r)...) }}
}

// toolsGroup is the consumer group that tools use to read messages (MixAll.TOOLS_CONSUMER_GROUP).
const toolsGroup = "TOOLS_CONSUMER"

// pullPermission is the permission for pulls. A tool that commits no offset needs only the permission of a Kafka Fetch.
var pulling = permission{"Read on the topic, and on the group unless it is " + toolsGroup + " and no offset is committed", func(r *request) []need {
	fields := r.Reader()
	group, topic := fields.OptionalString("consumerGroup"), r.front.topicNeed(image.Read, fields.OptionalString("topic"))
	if group == toolsGroup && fields.OptionalInt32("sysFlag", 0)&remoting.PullCommitOffset == 0 {
		return []need{topic}
	}
	return []need{{image.Read, image.GroupResource, group}, topic}
}}

// sendPermission requires Write on a topic, and Create if the send creates the topic.
func sending(field string) permission {
	return permission{"Write on the topic, Create if the send creates the topic", func(r *request) []need {
		name, _ := r.Fields.Get(field)
		n := r.front.topicNeed(image.Write, name)
		if _, exists := r.front.resolve(r.front.cluster.Image(), name); exists || n.resource != image.TopicResource || !r.front.options().AutoCreate {
			return []need{n}
		}
		return []need{n, r.creating(n.name)}
	}}
}

// createRequirement returns Create on the cluster if the client has it, and otherwise Create on the topic.
func (r *request) creating(topic string) need {
	all := need{image.Create, image.ClusterResource, image.ClusterName}
	if r.front.authorizer.Sees(r.front.cluster.Image(), r.who(), all.operation, all.resource, all.name) {
		return all
	}
	return need{image.Create, image.TopicResource, topic}
}

// setupRequirements returns the requirements for creating or updating topics.
func (r *request) setup(topics ...string) (needed []need) {
	for _, name := range topics {
		if t, exists := r.front.resolve(r.front.cluster.Image(), name); exists {
			needed = append(needed, need{image.Alter, image.TopicResource, t.Name})
		} else {
			needed = append(needed, r.creating(name))
		}
	}
	return needed
}

func setsUpTopic(r *request) []need {
	name, _ := r.Fields.Get("topic")
	return r.setup(name)
}

func setsUpTopics(r *request) []need {
	var list remoting.TopicConfigList
	if remoting.DecodeBody(r.Body, &list) != nil {
		return nil // the handler reports the error
	}
	var names []string
	for _, t := range list.Topics {
		names = append(names, t.Name)
	}
	return r.setup(names...)
}

func setsUpGroup(r *request) []need {
	g, err := remoting.DecodeSubscriptionGroup(r.Body)
	if err != nil {
		return nil
	}
	return []need{{image.AlterConfigs, image.GroupResource, g.Name}}
}

func setsUpGroups(r *request) (needed []need) {
	var list remoting.SubscriptionGroupList
	if remoting.DecodeBody(r.Body, &list) != nil {
		return nil
	}
	for _, g := range list.Groups {
		needed = append(needed, need{image.AlterConfigs, image.GroupResource, g.Name})
	}
	return needed
}

// heartbeatRequirements covers the groups and topics of a heartbeat.
func beats(r *request) (needed []need) {
	beat, err := remoting.DecodeHeartbeat(r.Body)
	if err != nil {
		return nil
	}
	for _, c := range beat.Consumers {
		needed = append(needed, need{image.Read, image.GroupResource, c.Group})
		for _, s := range c.Subscriptions {
			needed = append(needed, r.front.topicNeed(image.Read, s.Topic))
		}
	}
	return needed
}

// lockRequirements covers the group and the topics of a lock request.
func locksQueues(r *request) []need {
	asked, err := remoting.DecodeQueueLocks(r.Body)
	if err != nil {
		return nil
	}
	needed := []need{{image.Read, image.GroupResource, asked.Group}}
	seen := map[string]bool{}
	for _, q := range asked.Queues {
		if !seen[q.Topic] {
			seen[q.Topic] = true
			needed = append(needed, r.front.topicNeed(image.Read, q.Topic))
		}
	}
	return needed
}

func acknowledges(r *request) (needed []need) {
	var batch remoting.BatchAck
	if remoting.DecodeBody(r.Body, &batch) != nil {
		return nil
	}
	seen := map[need]bool{}
	for i := range batch.Acks {
		for _, n := range []need{{image.Read, image.GroupResource, batch.Acks[i].Group}, r.front.topicNeed(image.Read, batch.Acks[i].Topic)} {
			if !seen[n] {
				seen[n] = true
				needed = append(needed, n)
			}
		}
	}
	return needed
}

func asksForShare(r *request) []need {
	var q remoting.AssignmentQuery
	if remoting.DecodeBody(r.Body, &q) != nil {
		return nil
	}
	return []need{{image.Read, image.GroupResource, q.Group}, r.front.topicNeed(image.Read, q.Topic)}
}

// endTransactionRequirements uses the topic of the stored half message. The topic in the request is not trusted.
func decides(r *request) []need {
	fields := r.Reader()
	e := &EndTransaction{
		Via: r.via(), Broker: fields.OptionalString("bname"), Number: fields.Int64("tranStateTableOffset"), Position: fields.Int64("commitLogOffset"),
		Asked: fields.OptionalBool("fromTransactionCheck", false),
	}
	if fields.Err() != nil {
		return nil
	}
	topic, found := r.front.topicOfPrepared(e)
	if !found { // already decided, or led by another node, which authorizes the request
		return nil
	}
	return []need{{image.Write, image.TopicResource, topic}}
}

// deliverDelayedRequirements uses the topic in the handle if there is one, as the handler does.
func deliversEarly(r *request) []need {
	handle, _ := r.Fields.Get("handle")
	if h, err := parseRecallHandle(handle); err == nil {
		return []need{r.front.topicNeed(image.Alter, h.topic)}
	}
	return onTopic(image.Alter, "topic").of(r)
}

// writersOf selects the producers that may receive a transaction check for a topic. Any client can join a producer
// group, and the check contains the message.
func (f *Front) writersOf(img *image.Image, id image.UUID) func(*client) bool {
	topic, exists := img.TopicByID(id)
	return func(c *client) bool {
		if !f.permissionsOn() {
			return true
		}
		who := authorizer.Client{Principal: cmp.Or(c.principal, wire.Anonymous), Address: c.sessionOf.Remote().Addr()}
		return exists && f.authorizer.Sees(img, who, image.Write, image.TopicResource, topic.Name)
	}
}

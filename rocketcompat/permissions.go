package rocketcompat

import (
	"crypto/subtle"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/admin"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// Authorization of requests, by the same ACLs as for Kafka clients. Every supported code has an entry in permissions;
// if authorization is enabled, a code without one is denied. RocketMQ's terms map as follows: PUB is Write, SUB is Read
// on the topic and the group, and admin access is a permission on the cluster (package org.apache.rocketmq.auth).
//
// The node to which a client is connected authorizes a request before forwarding it. The serving node authorizes it
// again, because it may have more information.

// requirementsFunc returns the requirements of a request.
type requirementsFunc func(r *handler.Request) []requirement

// permission is an entry of the permissions table.
type permission struct {
	description  string // description for docs/compatibility-rocketmq.md
	requirements requirementsFunc
}

func requirements(r *handler.Request) []requirement {
	if p, known := permissions[remoting.RequestCode(r.Code)]; known {
		return p.requirements(r)
	}
	return []requirement{access.OnCluster(image.All)}
}

func unrestricted(reason string) permission {
	return permission{reason, func(*handler.Request) []requirement { return nil }}
}

func onCluster(o image.Operation) permission {
	return permission{o.String() + " on the cluster", func(*handler.Request) []requirement {
		return []requirement{access.OnCluster(o)}
	}}
}

// onTopic is for requests that name a topic in a field. An empty name can mean all topics, and only a wildcard ACL
// allows it.
func onTopic(o image.Operation, field string) permission {
	return permission{o.String() + " on the topic", func(r *handler.Request) []requirement {
		name, _ := r.Fields.Get(field)
		return []requirement{access.OnTopic(o, r.Resolve(name))}
	}}
}

func onGroup(o image.Operation, field string) permission {
	return permission{o.String() + " on the group", func(r *handler.Request) []requirement {
		name, _ := r.Fields.Get(field)
		return []requirement{access.OnGroup(o, name)}
	}}
}

// ifNamed makes a permission apply only if its optional field is present.
func (p permission) ifNamed() permission {
	return permission{p.description, func(r *handler.Request) []requirement {
		return slices.DeleteFunc(p.requirements(r), func(n requirement) bool { return n.Name == "" })
	}}
}

// and combines two permissions.
func (p permission) and(q permission) permission {
	return permission{p.description + ", " + q.description, func(r *handler.Request) []requirement {
		return append(p.requirements(r), q.requirements(r)...)
	}}
}

// also documents a check that the handler makes, because it depends on stored data.
func (p permission) also(description string) permission {
	return permission{p.description + "; " + description, p.requirements}
}

// filtered documents that the handler omits topics and groups from the response.
func (p permission) filtered() permission {
	return p.also("lists only the topics and groups that the user may describe")
}

// setupRequirements returns the requirements for creating or updating a topic.
func setupRequirements(r *handler.Request, name string, attributes map[string]string) []requirement {
	needed := r.Node.Guard.ToConfigure(&r.Caller, admin.ConfigChange(name, attributes))
	if t := r.Resolve(name).Topic; t != nil {
		return append(needed, requirement{Operation: image.Alter, Resource: image.TopicResource, Name: t.Name})
	}
	return append(needed, r.Node.Guard.ToCreate(&r.Caller, name))
}

func setTopicRequirements(r *handler.Request) []requirement {
	name, _ := r.Fields.Get("topic")
	attributes, _ := r.Fields.Get("attributes")
	return setupRequirements(r, name, admin.ParseAttributes(attributes))
}

func setTopicsRequirements(r *handler.Request) (needed []requirement) {
	var list remoting.TopicConfigList
	if remoting.DecodeBody(r.Body, &list) != nil {
		return nil // the handler reports the error
	}
	for _, t := range list.Topics {
		needed = append(needed, setupRequirements(r, t.Name, t.Attributes)...)
	}
	return needed
}

func setGroupRequirements(r *handler.Request) []requirement {
	g, err := remoting.DecodeSubscriptionGroup(r.Body)
	if err != nil {
		return nil
	}
	return []requirement{access.OnGroup(image.AlterConfigs, g.Name)}
}

func setGroupsRequirements(r *handler.Request) (needed []requirement) {
	var list remoting.SubscriptionGroupList
	if remoting.DecodeBody(r.Body, &list) != nil {
		return nil
	}
	for _, g := range list.Groups {
		needed = append(needed, access.OnGroup(image.AlterConfigs, g.Name))
	}
	return needed
}

// lockRequirements covers the group and the topics of a lock request.
func lockRequirements(r *handler.Request) []requirement {
	req, err := remoting.DecodeQueueLocks(r.Body)
	if err != nil {
		return nil
	}
	needed := []requirement{access.OnGroup(image.Read, req.Group)}
	seen := map[string]bool{}
	for _, q := range req.Queues {
		if !seen[q.Topic] {
			seen[q.Topic] = true
			needed = append(needed, access.OnTopic(image.Read, r.Resolve(q.Topic)))
		}
	}
	return needed
}

func batchAckRequirements(r *handler.Request) (needed []requirement) {
	var batch remoting.BatchAck
	if remoting.DecodeBody(r.Body, &batch) != nil {
		return nil
	}
	seen := map[requirement]bool{}
	for i := range batch.Acks {
		for _, n := range r.Node.Guard.ToAcknowledge(batch.Acks[i].Group, r.Resolve(batch.Acks[i].Topic)) {
			if !seen[n] {
				seen[n] = true
				needed = append(needed, n)
			}
		}
	}
	return needed
}

func assignmentRequirements(r *handler.Request) []requirement {
	var q remoting.AssignmentQuery
	if remoting.DecodeBody(r.Body, &q) != nil {
		return nil
	}
	return []requirement{access.OnGroup(image.Read, q.Group), access.OnTopic(image.Read, r.Resolve(q.Topic))}
}

// pendingPermission is for the lists of delayed and half messages.
var pendingPermission = permission{
	"Describe on the cluster, or Read on the named topic or on any; lists only messages that the user may read",
	func(r *handler.Request) []requirement {
		g, cluster := r.Node.Guard, access.OnCluster(image.DescribeOp)
		if g.Allows(&r.Caller, cluster) {
			return nil
		}
		if topic, _ := r.Fields.Get("topic"); topic != "" {
			return []requirement{access.OnTopic(image.Read, r.Resolve(topic))}
		}
		acls := g.Authorizer.Settings()
		if acls.DecideAny(r.Node.Image(), r.Caller.AuthClient(), image.Read, image.TopicResource).Allowed {
			return nil
		}
		return []requirement{cluster}
	},
}

// deliverDelayedRequirements uses the topic in the handle if there is one, as the handler does.
func deliverDelayedRequirements(r *handler.Request) []requirement {
	handle, _ := r.Fields.Get("handle")
	if h, err := produce.ParseRecallHandle(handle); err == nil {
		return []requirement{access.OnTopic(image.Alter, r.Resolve(h.Topic))}
	}
	return onTopic(image.Alter, "topic").requirements(r)
}

// Clients of RocketMQ ACL 1.0 and 2.0 sign each request (AclClientRPCHook). The access key is a user name, and the
// secret key is the user's password. There is no connection-level authentication.

// identify authenticates a remoting request.
func identify(r *handler.Request) (err error) {
	accessKey, _ := r.Fields.Get(remoting.AccessKeyField)
	if accessKey == "" && remoting.RequestCode(r.Code) == remoting.ReleasePort {
		return nil // sent by another node on this machine, not by a user
	}
	r.Caller.Principal, err = r.Node.Guard.Identify(r.Caller.AuthClient(), accessKey, func(secret string) bool {
		given, _ := r.Fields.Get(remoting.SignatureField)
		return subtle.ConstantTimeCompare([]byte(r.Signature(secret)), []byte(strings.TrimSpace(given))) == 1
	})
	return err
}

type requirement = access.Requirement

// authorize returns an error if the client is not authorized for a request.
func authorize(r *handler.Request, e entry) error {
	if !e.served || !r.Node.Guard.Enabled() {
		return nil
	}
	return r.Node.Guard.Authorize(&r.Caller, requirements(r)...)
}

var pullPermission = permission{"Read on the topic, and on the group unless it is " + route.ToolsGroup +
	" and no offset is committed", func(r *handler.Request) []requirement {
	fields := r.Reader()
	return access.ToPull(fields.OptionalString("consumerGroup"), r.Resolve(fields.OptionalString("topic")),
		fields.OptionalInt32("sysFlag", 0)&remoting.PullCommitOffset != 0)
}}

var ackPermission = permission{"Read on the group, Read on the topic", func(r *handler.Request) []requirement {
	fields := r.Reader()
	return r.Node.Guard.ToAcknowledge(fields.OptionalString("consumerGroup"), r.Resolve(fields.OptionalString("topic")))
}}

func sendPermission(field string) permission {
	return permission{"Write on the topic, Create if the send creates the topic",
		func(r *handler.Request) []requirement {
			name, _ := r.Fields.Get(field)
			return r.Node.Guard.ToSend(&r.Caller, r.Resolve(name))
		}}
}

func routeRequirements(r *handler.Request) []requirement {
	name, _ := r.Fields.Get("topic")
	return access.ToRoute(r.Resolve(name))
}

func heartbeatRequirements(r *handler.Request) []requirement {
	beat, err := remoting.DecodeHeartbeat(r.Body)
	if err != nil {
		return nil
	}
	return r.Node.Clients.ToRegister(&beat)
}

// statsRequirements covers the group of GET_CONSUME_STATS and the topics that it names.
func statsRequirements(r *handler.Request) []requirement {
	fields := r.Reader()
	needed := []requirement{access.OnGroup(image.DescribeOp, fields.OptionalString("consumerGroup"))}
	for name := range strings.SplitSeq(fields.OptionalString("topic")+";"+fields.OptionalString("topicList"), ";") {
		name = strings.TrimSpace(name)
		if name != "" {
			needed = append(needed, access.OnTopic(image.DescribeOp, r.Resolve(name)))
		}
	}
	return needed
}

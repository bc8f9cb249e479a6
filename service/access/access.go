// Package access decides whether and when a caller may run an operation: signatures, ACLs and quotas. Which
// requirements a request has is up to its protocol's permission table.
package access

import (
	"sync"

	"github.com/duolog/duolog/internal/auth/passwords"
	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Config holds the dependencies of a Guard. All fields are optional.
type Config struct {
	Authorizer *authorizer.Authorizer // nil: all operations are allowed
	Quotas     *quota.Limits          // nil: there are no quotas
	// MustSign reports whether a listener requires signed requests on connections that are not otherwise authenticated.
	MustSign  func(listener string) bool
	Passwords *passwords.Keys // decrypts the passwords that verify signatures
}

// Guard authenticates signatures, authorizes operations and meters quotas.
type Guard struct {
	Config
	env           *env.Env
	router        *route.Router
	unsigned      metrics.Counter
	badSignatures loglimit.Limit
	watches       sync.Map // watch → whether its user had credentials
	revoked       metrics.Counter
}

// New returns a guard.
func New(r *route.Router, c Config) *Guard {
	g := &Guard{Config: c, env: r.Env, router: r}
	g.unsigned = r.Metrics.Counter("duolog_rocketmq_refused_signatures_total",
		"RocketMQ requests rejected because the signature is missing or invalid.")
	r.Suggests = g.suggests
	g.revoked = r.Metrics.Counter("duolog_revoked_sessions_total",
		"Connections, gRPC sessions and HTTP requests that were ended because their user was removed or disabled.")
	g.env.Go(g.closeRevoked)
	return g
}

// Requirement is an operation on a resource for which a caller must be authorized.
type Requirement struct {
	Operation image.Operation
	Resource  image.ResourceType
	Name      string
}

// OnCluster returns the requirement for an operation on the cluster.
func OnCluster(o image.Operation) Requirement {
	return Requirement{o, image.ClusterResource, image.ClusterName}
}

// OnGroup returns the requirement for an operation on a group.
func OnGroup(o image.Operation, group string) Requirement {
	return Requirement{o, image.GroupResource, group}
}

// OnTopic returns the requirement for an operation on a topic.
func OnTopic(o image.Operation, res route.Resource) Requirement {
	return Requirement{o, image.TopicResource, res.Canonical()}
}

// ToConsume returns the requirements for consuming a topic in a group.
func ToConsume(group string, res route.Resource) []Requirement {
	return []Requirement{OnGroup(image.Read, group), OnTopic(image.Read, res)}
}

// ToPull is ToConsume, except that a tool that commits no offset needs only the permission of a Kafka Fetch.
func ToPull(group string, res route.Resource, commits bool) []Requirement {
	if group == route.ToolsGroup && !commits {
		return []Requirement{OnTopic(image.Read, res)}
	}
	return ToConsume(group, res)
}

// ToAcknowledge is ToConsume for a popped message. A message from a retry topic needs the same permission as its pop.
func (g *Guard) ToAcknowledge(group string, res route.Resource) []Requirement {
	if topic, retry := route.PopRetryOrigin(group, res.Name); retry {
		res = g.router.Resolve(g.env.Image(), topic)
	}
	return ToConsume(group, res)
}

// ToSend returns Write on a topic, and Create if the send creates the topic.
func (g *Guard) ToSend(c *route.Caller, res route.Resource) []Requirement {
	n := OnTopic(image.Write, res)
	group, retry := route.RetryGroup(res.Name)
	switch {
	case res.Topic == nil && retry: // created for the group's members, even if auto-creation is disabled
		return []Requirement{n, OnGroup(image.Read, group)}
	case res.Topic != nil || image.GroupTopic(res.Name) || !g.env.Options().AutoCreate:
		return []Requirement{n}
	}
	return []Requirement{n, g.ToCreate(c, n.Name)}
}

// ToCreate returns Create on the cluster if the caller has it, and otherwise Create on the topic.
func (g *Guard) ToCreate(c *route.Caller, topic string) Requirement {
	if all := OnCluster(image.Create); g.Allows(c, all) {
		return all
	}
	return Requirement{image.Create, image.TopicResource, topic}
}

// ToRoute exempts the template topic, whose route producers read to learn where a new topic would be created.
func ToRoute(res route.Resource) []Requirement {
	if res.Name == route.TemplateTopic || res.Name == "" {
		return nil
	}
	return []Requirement{OnTopic(image.DescribeOp, res)}
}

// Enabled reports whether authorization is on.
func (g *Guard) Enabled() bool { return g.Authorizer != nil && g.Authorizer.Settings().On }

// Allows is like Authorize, but does not log a denial.
func (g *Guard) Allows(c *route.Caller, n Requirement) bool {
	return !g.Enabled() ||
		g.Authorizer.AuthorizeSilently(g.env.Image(), c.AuthClient(), n.Operation, n.Resource, n.Name)
}

// Authorize returns an error unless the caller is authorized for all requirements.
func (g *Guard) Authorize(c *route.Caller, needed ...Requirement) error {
	if !g.Enabled() {
		return nil
	}
	img := g.env.Image()
	for _, n := range needed {
		if !g.Authorizer.Authorize(img, c.AuthClient(), n.Operation, n.Resource, n.Name) {
			return fault.New(fault.Unauthorized, "%s is not authorized to %v %v %q"+DenialHint, fault.Clip(c.Principal),
				n.Operation, n.Resource, fault.Clip(n.Name))
		}
	}
	return nil
}

// DenialHint ends the message of every authorization error.
const DenialHint = " (duolog acl explain says why)"

package registry

import (
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/access"
)

// requirement returns the permission for an operation on a subject. The subjects TOPIC-key and TOPIC-value of every
// context have the ACLs of that topic. Any other subject has those of a topic of its own name, which need not exist.
func requirement(o image.Operation, subject string) access.Requirement {
	_, name := image.SplitSubject(subject)
	for _, suffix := range []string{"-key", "-value"} {
		if topic, ok := strings.CutSuffix(name, suffix); ok && topic != "" {
			name = topic
			break
		}
	}
	return access.Requirement{Operation: o, Resource: image.TopicResource, Name: name}
}

// toImport is required to choose schema ids, which all subjects of a context share.
var toImport = access.OnCluster(image.AlterConfigs)

// unrestricted is for routes that name no subject. Their handlers omit the subjects that are not visible.
func unrestricted(*call) error { return nil }

func onSubject(o image.Operation) func(*call) error {
	return func(c *call) error { return c.require(requirement(o, c.subject)) }
}

// isScope reports whether a subject stands for a context or for the whole registry.
func isScope(subject string) bool {
	_, name := image.SplitSubject(subject)
	return name == ""
}

// toReadSettings lets every caller read the defaults, which apply to its subjects.
func toReadSettings(c *call) error {
	if isScope(c.subject) {
		return nil
	}
	return c.require(requirement(image.DescribeOp, c.subject))
}

func toChangeSettings(c *call) error {
	if isScope(c.subject) {
		return c.require(access.OnCluster(image.AlterConfigs))
	}
	return c.require(requirement(image.AlterConfigs, c.subject))
}

// require authorizes the caller, and keeps the route's own requirement, which comes first, for the audit log.
func (c *call) require(n access.Requirement) error {
	if c.internal {
		return nil
	}
	if c.granted == (access.Requirement{}) {
		c.granted = n
	}
	return c.service.Guard.Authorize(&c.caller, n)
}

// audit logs a change.
func (c *call) audit() {
	if g, n := c.service.Guard, c.granted; g.Enabled() && !c.internal {
		img := c.service.Image()
		decision := g.Authorizer.Settings().Decide(img, c.caller.AuthClient(), n.Operation, n.Resource, n.Name)
		g.Authorizer.AuditChange(c.caller.AuthClient(), c.route.pattern, c.subject, decision)
	}
}

// visible reports whether a response may include a subject.
func (c *call) visible(subject string) bool { return c.allows(requirement(image.DescribeOp, subject)) }

// allows is require without a log of denials.
func (c *call) allows(n access.Requirement) bool {
	return c.internal || c.service.Guard.Allows(&c.caller, n)
}

// visibleUse returns a visible version that has a schema, or nil. With live, it skips soft-deleted versions.
func (c *call) visibleUse(s *image.Schema, live bool) *image.SchemaVersion {
	for v := range c.all.Uses(s) {
		if live && v.Deleted {
			continue
		}
		if c.visible(v.Subject) {
			return v
		}
	}
	return nil
}

// hidden is the error for a schema that is in no visible subject. It does not name the subjects.
func (c *call) hidden(s *image.Schema) error {
	if c.caughtUp {
		for v := range c.all.Uses(s) {
			_ = c.require(requirement(image.DescribeOp, v.Subject)) // logs the denial with its subject
			break
		}
	}
	return fail(codeForbidden, "%s is not authorized to Describe a subject that has this schema"+access.DenialHint,
		clip(c.caller.Principal))
}

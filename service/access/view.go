package access

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// View decides which topics and groups a response may include when the request does not name them: in lists, statistics
// and suggestions. Omissions are not logged as denials. The zero View includes everything.
type View struct {
	guard  *Guard
	caller route.Caller
	// byCluster is set if a permission on the cluster covers all resources that have no deny rule.
	byCluster bool
}

// View returns the view of the resources for which the caller is authorized.
func (g *Guard) View(c *route.Caller) View {
	if !g.Enabled() {
		return View{}
	}
	return View{guard: g, caller: *c}
}

// ClusterView returns the view for a request whose permission on the cluster covers all topics and groups, such as a
// metrics scrape. It omits only the resources that a deny rule hides from the caller.
func (g *Guard) ClusterView(c *route.Caller) View {
	v := g.View(c)
	v.byCluster = true
	return v
}

// Allows reports whether the view grants a requirement.
func (v *View) Allows(n Requirement) bool {
	switch {
	case v.guard == nil:
		return true
	case v.byCluster:
		return !v.guard.denies(&v.caller, n)
	}
	return v.guard.Allows(&v.caller, n)
}

// AllowsTopic reports whether the view grants an operation on a topic, given by any of its names.
func (v *View) AllowsTopic(o image.Operation, name string) bool {
	return v.guard == nil || v.Allows(OnTopic(o, v.guard.router.Resolve(v.guard.env.Image(), name)))
}

// HidesTopic reports whether a response must omit a topic.
func (v *View) HidesTopic(name string) bool { return !v.AllowsTopic(image.DescribeOp, name) }

// HidesGroup reports whether a response must omit a group.
func (v *View) HidesGroup(name string) bool { return !v.Allows(OnGroup(image.DescribeOp, name)) }

// denies reports whether a deny rule, as opposed to the lack of an allow rule, rejects a requirement.
func (g *Guard) denies(c *route.Caller, n Requirement) bool {
	d := g.Authorizer.Settings().Decide(g.env.Image(), c.AuthClient(), n.Operation, n.Resource, n.Name)
	_, byRule := d.Rule()
	return byRule && !d.Allowed
}

// AuthorizeUnlessDenied authorizes the resources of a request that a permission on the cluster grants. Only a deny rule
// rejects it.
func (g *Guard) AuthorizeUnlessDenied(c *route.Caller, needed ...Requirement) error {
	for _, n := range needed {
		if g.Enabled() && g.denies(c, n) {
			return g.Authorize(c, n)
		}
	}
	return nil
}

// AuthorizeFound authorizes an operation on a topic that the request does not name, such as the topic of the message at
// a position. The error names the topic only if the caller may describe it.
func (g *Guard) AuthorizeFound(c *route.Caller, o image.Operation, topic string) error {
	if !g.Enabled() {
		return nil
	}
	res := g.router.Resolve(g.env.Image(), topic)
	err := g.Authorize(c, OnTopic(o, res))
	if err == nil || g.Allows(c, OnTopic(image.DescribeOp, res)) {
		return err
	}
	return fault.New(fault.Unauthorized, "%s is not authorized to %v a topic that the request refers to"+DenialHint,
		fault.Clip(c.Principal), o)
}

// suggests implements route.Router.Suggests.
func (g *Guard) suggests(c *route.Caller, t *image.Topic) bool {
	return !g.Enabled() || c != nil && g.Allows(c, OnTopic(image.DescribeOp, route.Resource{Name: t.Name, Topic: t}))
}

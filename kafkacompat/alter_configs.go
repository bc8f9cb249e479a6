package kafkacompat

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/filter"
	"github.com/duolog/duolog/service/route"
)

// AlterConfigs, v0-v2: replaces all configs of topics, groups and running nodes. Configs that the request omits revert
// to their defaults.
//
// v2 flexible. v1 changes only throttling. Clients since 2.3 use IncrementalAlterConfigs (KIP-339).

func (f *Front) alterConfigs(r *kafka.Request) kafka.Reply {
	req, caller := r.Body.(*kmsg.AlterConfigsRequest), callerOf(r)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		resp := kmsg.NewPtrAlterConfigsResponse()
		resp.Resources = f.alter(ctx, &caller, alterations(req.Resources), req.ValidateOnly)
		return resp, nil
	})
}

// alterations converts the resources of an AlterConfigs or IncrementalAlterConfigs request.
func alterations[R any](resources []R) []alteration {
	all := make([]alteration, len(resources))
	for i, r := range resources {
		all[i], _ = alterationOf(r)
	}
	return all
}

// alterationOf converts an entry of CreateTopics, AlterConfigs or IncrementalAlterConfigs. Other entries set nothing.
func alterationOf(entry any) (a alteration, ok bool) {
	switch entry := entry.(type) {
	case kmsg.CreateTopicsRequestTopic:
		a.kind, a.name = kmsg.ConfigResourceTypeTopic, entry.Topic
		for _, c := range entry.Configs {
			a.change.Ops = append(a.change.Ops, controller.ConfigOp{Name: c.Name, Value: c.Value})
		}
	case kmsg.AlterConfigsRequestResource:
		a.kind = entry.ResourceType
		a.name = entry.ResourceName
		a.change.Replace = true
		for _, c := range entry.Configs {
			a.change.Ops = append(a.change.Ops, controller.ConfigOp{Name: c.Name, Value: c.Value})
		}
	case kmsg.IncrementalAlterConfigsRequestResource:
		a.kind, a.name = entry.ResourceType, entry.ResourceName
		for _, c := range entry.Configs {
			a.change.Ops = append(a.change.Ops,
				controller.ConfigOp{Name: c.Name, Op: controller.Op(c.Op), Value: c.Value})
		}
	default:
		return a, false
	}
	a.change.Name = a.name
	return a, true
}

// alteration is one resource of a config change request, with its result.
type alteration struct {
	kind   kmsg.ConfigResourceType
	name   string
	change controller.ConfigChange
	err    error
}

// alter changes each resource independently and records its result. All topics share one command, as do all groups.
func (f *Front) alter(
	ctx context.Context, c *route.Caller, resources []alteration, dry bool,
) (results []kmsg.AlterConfigsResponseResource) {
	ctx, cancel := context.WithTimeout(ctx, f.options().RequestTimeout)
	defer cancel()
	topics := &controller.AlterTopicConfigs{ValidateOnly: dry}
	groups := &controller.AlterGroupConfigs{ValidateOnly: dry}
	var topicsAt, groupsAt []*alteration
	f.checkAlterations(c, resources)
	for i := range resources {
		switch a := &resources[i]; {
		case a.err != nil:
		case a.kind == kmsg.ConfigResourceTypeTopic:
			topics.Topics, topicsAt = append(topics.Topics, a.change), append(topicsAt, a)
		case a.kind == kmsg.ConfigResourceTypeGroupConfig:
			groups.Groups, groupsAt = append(groups.Groups, a.change), append(groupsAt, a)
		case a.kind == kmsg.ConfigResourceTypeBroker:
			a.err = f.alterNode(ctx, a, dry)
		}
	}
	propose := func(cmd controller.CommandWithResult[controller.AlterConfigsResult], at []*alteration) {
		if len(at) > 0 {
			result, err := controller.Propose(ctx, f.svc, cmd)
			for i, a := range at {
				a.err = outcome(result, err, i)
			}
		}
	}
	propose(topics, topicsAt)
	propose(groups, groupsAt)
	for _, a := range resources {
		results = append(results, kmsg.AlterConfigsResponseResource{
			ResourceType: a.kind, ResourceName: a.name, ErrorCode: codeOf(a.err), ErrorMessage: errorMessage(a.err),
		})
	}
	return results
}

// checkAlterations rejects changes that can be validated without the controller, and resolves topic names.
func (f *Front) checkAlterations(c *route.Caller, resources []alteration) {
	type key struct {
		kind kmsg.ConfigResourceType
		name string
	}
	img := f.svc.Image()
	counts := map[key]int{}
	tooMany := checkCount(len(resources), controller.MaxTopicsPerCommand, "resources")
	for i := range resources {
		counts[key{resources[i].kind, resources[i].name}]++
	}
	for i := range resources {
		a := &resources[i]
		switch {
		case tooMany != nil:
			a.err = tooMany
		case counts[key{a.kind, a.name}] > 1:
			a.err = faultf(invalidRequest, "duplicate resource %.100q in request", a.name)
		case a.kind == kmsg.ConfigResourceTypeTopic && a.name == "":
			a.err = faultf(invalidRequest, "topic name is empty; defaults for all topics are set in the broker configs")
		case a.kind == kmsg.ConfigResourceTypeTopic:
			topic, err := f.topicFor(c, img, a.name)
			if a.err = err; err == nil {
				a.change.Name = topic.Name
				a.err = checkTopicAlterable(topic.Name, a.change.Ops)
			}
		case a.kind == kmsg.ConfigResourceTypeGroupConfig:
			if a.err = f.checkGroupBounds(a.change.Ops); a.err == nil {
				a.err = checkGroupFilter(f.svc.Image(), a.change.Ops)
			}
		case a.kind == kmsg.ConfigResourceTypeBroker:
		default:
			a.err = unknownResource(a.kind)
		}
	}
}

// checkGroupBounds rejects numeric group configs outside the bounds in the node's settings. The controller rejects
// non-numeric values.
func (f *Front) checkGroupBounds(ops []controller.ConfigOp) error {
	for _, op := range ops {
		shortest, longest := f.svc.Options().Groups.Bounds(op.Name)
		lower, upper := shortest.Milliseconds(), longest.Milliseconds()
		for _, l := range f.options().Share.limits() {
			if l.config == op.Name {
				lower, upper = l.lower, l.upper
			}
		}
		if upper == 0 || op.Value == nil {
			continue
		}
		if n, err := strconv.ParseInt(*op.Value, 10, 32); err == nil && (n < lower || n > upper) {
			kind, _, _ := strings.Cut(op.Name, ".")
			return faultf(invalidConfig, "%s is %d, must be from %d to %d (group.%s.min and max settings)", op.Name, n,
				lower, upper, kind)
		}
	}
	return nil
}

// checkTopicAlterable rejects changes to the internal topic, except the throttle configs that reassignment tools set.
func checkTopicAlterable(topic string, ops []controller.ConfigOp) error {
	if slices.ContainsFunc(ops, func(op controller.ConfigOp) bool {
		return !strings.HasSuffix(op.Name, ".replication.throttled.replicas")
	}) {
		return checkNotInternal(topic)
	}
	return nil
}

// nodeOf resolves a broker resource name to this node, or to all nodes if the name is empty.
func (f *Front) nodeOf(name string) (image.NodeID, error) {
	if name == "" {
		return image.NoNode, nil
	}
	return f.svc.ID(), f.checkBroker(name)
}

// alterNode changes dynamic broker configs. Constant and startup-only configs cannot be set. Two cases are accepted as
// no-ops: replication throttling tools delete such configs unconditionally, and other tools write back every value that
// DescribeConfigs returned.
func (f *Front) alterNode(ctx context.Context, a *alteration, dry bool) error {
	on, err := f.nodeOf(a.name)
	if err != nil {
		return err
	}
	configs, change := f.configs(), a.change
	change.Ops = nil
	for _, op := range a.change.Ops {
		c, known := configs.nodeConfig(op.Name)
		_, constant := nodeConstants[op.Name]
		switch {
		case known && !c.Live && op.Op == controller.OpSet && c.is(op.Value):
		case !constant:
			change.Ops = append(change.Ops, op)
		case op.Op != controller.OpDelete:
			return faultf(invalidRequest, "%s is %s and cannot be changed: %s", op.Name, c.Values[0].Value, c.Doc)
		}
	}
	if len(change.Ops) == 0 && !change.Replace {
		return nil
	}
	if f.options().Settings == nil {
		return faultf(invalidRequest, "this node has no dynamic configs")
	}
	return f.options().Settings.AlterSettings(ctx, on, change, dry)
}

// checkGroupFilter rejects a filter that does not parse. The error includes the position of the syntax error.
func checkGroupFilter(img *image.Image, ops []controller.ConfigOp) error {
	for _, op := range ops {
		if op.Name != controller.ConsumerFilter || op.Value == nil || *op.Value == "" {
			continue
		}
		switch parsed, err := filter.Parse(filter.TypeSQL92, *op.Value); {
		case err != nil:
			return faultf(invalidConfig, "%s: %v", op.Name, err)
		case parsed.HasQuotedNames() && !controller.QuotedFilterNames(img):
			return faultf(invalidConfig, "%s: a quoted property name %s", op.Name, controller.NeedsHigherLevel)
		}
	}
	return nil
}

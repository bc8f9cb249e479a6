package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// A consumer group exists once it is configured or has a retry topic, committed offsets or members, as in Apache
// RocketMQ with autoCreateSubscriptionGroup. Only its settings are stored.

// configuredOn reports whether a group is configured on a broker, or on any broker if broker is "".
func configuredOn(configs map[string]string, broker string) bool {
	if broker == "" {
		return len(configs) > 0
	}
	for _, def := range controller.GroupConfigs() {
		if _, set := controller.ConfigOn(configs, def.Name, broker); set && def.Name != controller.PopTopics {
			// as in Apache RocketMQ, the request mode outlives its group
			return true
		}
	}
	return false
}

// SetGroup serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP (class AdminBrokerProcessor, like the other requests in this
// file).
func SetGroup(ctx context.Context, r *handler.Request) error {
	group, err := remoting.DecodeSubscriptionGroup(r.Body)
	if err != nil {
		return err
	}
	return setGroup(ctx, r.Node, r.Caller.Endpoint, group)
}

// SetGroups serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST. It stops at the first group that is rejected.
func SetGroups(ctx context.Context, r *handler.Request) error {
	var list remoting.SubscriptionGroupList
	if err := remoting.DecodeBody(r.Body, &list); err != nil {
		return err
	}
	for _, group := range list.Groups {
		if err := setGroup(ctx, r.Node, r.Caller.Endpoint, group); err != nil {
			return err
		}
	}
	return nil
}

// setGroup creates or updates a consumer group on the target broker, replacing all its settings. It ignores
// consumeFromMinEnable: Apache RocketMQ's broker never reads it, and mqadmin sends false by default.
func setGroup(ctx context.Context, f *handler.Node, endpoint route.Endpoint, g remoting.SubscriptionGroup) error {
	if err := cmp.Or(route.CheckGroup(g.Name), checkUnsupportedFields(&g)); err != nil {
		return err
	}
	policy, err := controller.ParseRetryPolicy(g.RetryPolicy.Text(controller.LevelPolicy))
	if err != nil {
		return fault.New(fault.Invalid, "group %q: groupRetryPolicy: %v", g.Name, err)
	}
	ops := []controller.ConfigOp{
		setConfig(controller.ConsumeEnable, strconv.FormatBool(g.ConsumeEnable)),
		setConfig(controller.BroadcastEnable, strconv.FormatBool(g.BroadcastEnable)),
		setConfig(controller.MembersNotify, strconv.FormatBool(g.NotifyChange)),
		setConfig(controller.RetryMax, strconv.Itoa(int(g.RetryMax))),
		setConfig(controller.RetryQueues, strconv.Itoa(int(g.RetryQueues))),
		setConfig(controller.RetryPolicy, policy.String()),
	}
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	img := f.Image()
	broker := addressedName(f, img, endpoint)
	if g.Orderly != route.GroupSettings(img, g.Name, broker).Ordered {
		// set only on change: older nodes do not support it, and it is rarely used
		ops = append(ops, setConfig(controller.OrderlyEnable, strconv.FormatBool(g.Orderly)))
	}
	if broker == "" {
		for _, op := range ops {
			ops = append(ops, topics.BrokerOverrides(img, route.GroupConfigs(img, g.Name), op.Name)...)
		}
	}
	return controller.AlterGroup(ctx, f.Node, controller.ConfigChange{Name: g.Name, Ops: ops, Broker: broker})
}

func setConfig(name, value string) controller.ConfigOp {
	return controller.ConfigOp{Name: name, Op: controller.OpSet, Value: &value}
}

// checkUnsupportedFields rejects fields that would have no effect, unless they have their defaults, which tools always
// send.
func checkUnsupportedFields(g *remoting.SubscriptionGroup) error {
	plain := remoting.NewSubscriptionGroup(g.Name)
	description := ""
	switch {
	case len(g.Attributes) > 0:
		description = "attributes: group attributes are not supported"
	case g.BrokerID != plain.BrokerID || g.WhichBrokerIfSlow != plain.WhichBrokerIfSlow && g.WhichBrokerIfSlow != 0:
		description = "brokerId and whichBrokerWhenConsumeSlowly: only leaders serve consumers"
	case g.SysFlag != plain.SysFlag:
		description = "groupSysFlag: units are not supported"
	}
	if description != "" {
		return fault.New(fault.Invalid, "group %q: %s; the value would have no effect", g.Name, description)
	}
	return nil
}

func showPolicy(p controller.Policy) remoting.GroupRetryPolicy {
	switch {
	case p.Initial > 0:
		return remoting.GroupRetryPolicy{Type: remoting.RetryExponential, Exponential: &remoting.ExponentialRetry{
			Initial: p.Initial.Milliseconds(), Max: p.Max.Milliseconds(), Multiplier: p.Multiplier,
		}}
	case len(p.Customized) > 0:
		next := make([]int64, len(p.Customized))
		for i, wait := range p.Customized {
			next[i] = int64(wait / time.Millisecond)
		}
		return remoting.GroupRetryPolicy{
			Type: remoting.RetryCustomized, Customized: &remoting.CustomizedRetry{Next: next},
		}
	}
	return remoting.GroupRetryPolicy{Type: remoting.RetryCustomized}
}

func showGroup(img *image.Image, name, broker string) remoting.SubscriptionGroup {
	s := route.GroupSettings(img, name, broker)
	g := remoting.NewSubscriptionGroup(name)
	g.ConsumeEnable = s.Consume
	g.BroadcastEnable = s.Broadcast
	g.FromMinEnable = s.FromMin
	g.NotifyChange = s.Notify
	g.RetryMax = s.RetryMax
	g.RetryQueues = s.RetryQueues
	g.RetryPolicy = showPolicy(s.Retry)
	g.Orderly = s.Ordered
	return g
}

// GroupConfig serves GET_SUBSCRIPTIONGROUP_CONFIG: a group's configuration on the target broker.
func GroupConfig(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	name := fields.String("group")
	if err := cmp.Or(fields.Err(), route.CheckGroup(name)); err != nil {
		return r.Fail(err)
	}
	f, img := r.Node, r.Node.Image()
	broker := addressedName(f, img, r.Caller.Endpoint)
	if !groupKnown(f, img, name, broker) {
		return r.Fail(noGroup(name))
	}
	return r.WithBody(remoting.EncodeBody(showGroup(img, name, broker)), nil)
}

func noGroup(name string) error {
	return fault.New(fault.UnknownGroup, "consumer group %q does not exist", fault.Clip(name))
}

// groupKnown reports whether a group exists. A group that has only a configuration exists on the brokers where it was
// configured.
func groupKnown(f *handler.Node, img *image.Image, name, broker string) bool {
	if configuredOn(route.GroupConfigs(img, name), broker) {
		return true
	}
	if _, ok := img.Topic(route.RetryTopic(name)); ok || f.Clients.HasMembers(name) {
		return true
	}
	store, err := f.Router.CoordinatorStore(name)
	return err == nil && len(store.Offsets().OfGroup(name)) > 0
}

// groupNames lists every existing group whose name is valid in RocketMQ.
func groupNames(f *handler.Node, img *image.Image, broker string) []string {
	names := groupsWithOffsets(f, img)
	for g := range img.Groups() {
		if configuredOn(g.Configs, broker) {
			names[g.Name] = true
		}
	}
	for t := range img.Topics() {
		if group, ok := route.RetryGroup(t.Name); ok {
			names[group] = true
		}
	}
	for _, group := range f.Clients.Groups() {
		names[group] = true
	}
	maps.DeleteFunc(names, func(name string, _ bool) bool { return route.CheckGroup(name) != nil })
	return slices.Sorted(maps.Keys(names))
}

// AllGroupConfigs serves GET_ALL_SUBSCRIPTIONGROUP_CONFIG: the configuration of every group on the target broker. The
// response is never paged, so the paging field is omitted.
func AllGroupConfigs(ctx context.Context, r *handler.Request) *remoting.Command {
	return groupConfigs(ctx, r, r.View())
}

func groupConfigs(_ context.Context, r *handler.Request, view *access.View) *remoting.Command {
	f, img := r.Node, r.Node.Image()
	broker := addressedName(f, img, r.Caller.Endpoint)
	table := remoting.SubscriptionGroupTable{
		Version: dataVersion(f, img), Forbidden: map[string]map[string]int{},
		Groups: map[string]remoting.SubscriptionGroup{},
	}
	for _, name := range groupNames(f, img, broker) {
		if !view.Allows(access.OnGroup(image.DescribeConfigs, name)) {
			continue
		}
		table.Groups[name] = showGroup(img, name, broker)
		for _, topic := range route.GroupSettings(img, name, broker).Forbidden {
			if view.HidesTopic(topic) {
				continue
			}
			if table.Forbidden[name] == nil {
				table.Forbidden[name] = map[string]int{}
			}
			table.Forbidden[name][topic] = forbidRead
		}
	}
	return r.WithBody(remoting.EncodeBody(table), nil)
}

// forbidRead is the bit of class PermName that marks a forbidden topic.
const forbidRead = 1 << 2

// dataVersion is the version of the cluster's metadata; its counter must fit into 31 bits.
func dataVersion(f *handler.Node, img *image.Image) remoting.DataVersion {
	return remoting.DataVersion{Counter: int64(img.Version() % (1 << 31)), Timestamp: f.Now().UnixMilli()}
}

// DeleteGroup serves DELETE_SUBSCRIPTIONGROUP.
//
// It deletes a group's settings on the target broker and, with cleanOffset, its offsets there. As in Apache RocketMQ,
// the retry and dead-letter topics remain; tools delete them separately.
func DeleteGroup(ctx context.Context, r *handler.Request) error {
	f := r.Node
	endpoint := r.Caller.Endpoint
	fields := r.Reader()
	name := fields.String("groupName")
	clean := fields.OptionalBool("cleanOffset", false)
	if err := cmp.Or(fields.Err(), route.CheckGroup(name)); err != nil {
		return err
	}
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	img := f.Image()
	broker := addressedName(f, img, endpoint)
	if err := controller.AlterGroup(ctx, f.Node,
		controller.ConfigChange{Name: name, Replace: true, Broker: broker}); err != nil || !clean {
		return err
	}
	store, err := f.Offsets.Of(name)
	if err != nil {
		return err
	}
	offsets, err := store.All(ctx, name)
	if err != nil {
		return err
	}
	s := addressed(f, img, endpoint)
	if s == nil || len(offsets) == 0 { // a group without offsets may have baselines
		return store.Delete(ctx, name, nil)
	}
	maps.DeleteFunc(offsets, func(q message.Queue, _ int64) bool { return !isOn(img, q, s) })
	if len(offsets) == 0 {
		return nil
	}
	return store.Delete(ctx, name, slices.Collect(maps.Keys(offsets)))
}

// GroupForbidden serves UPDATE_AND_GET_GROUP_FORBIDDEN; without the field readable it changes nothing.
func GroupForbidden(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	response := remoting.GroupForbidden{Group: fields.String("group"), Topic: fields.String("topic")}
	var change *bool
	if _, ok := r.Fields.Get("readable"); ok {
		change = new(fields.OptionalBool("readable", true))
	}
	err := fields.Err()
	if err == nil {
		response.Readable, err = forbidTopic(ctx, r, response.Group, response.Topic, change)
	}
	return r.WithBody(remoting.EncodeBody(response), err)
}

// forbidTopic reports whether a group may read a topic on the target broker. If readable is not nil, it sets that value
// first.
func forbidTopic(ctx context.Context, r *handler.Request, group, topic string, readable *bool) (bool, error) {
	f, endpoint := r.Node, r.Caller.Endpoint
	img := f.Image()
	t, err := r.Topic(img, topic)
	if err := cmp.Or(route.CheckGroup(group), err); err != nil {
		return false, err
	}
	broker := addressedName(f, img, endpoint)
	if readable != nil {
		op := controller.ConfigOp{Name: controller.ForbiddenTopics, Op: controller.OpAppend, Value: &t.Name}
		if *readable {
			op.Op = controller.OpSubtract
		}
		ctx, cancel := f.WithMetadataWait(ctx)
		defer cancel()
		if err := controller.AlterGroup(ctx, f.Node,
			controller.ConfigChange{Name: group, Ops: []controller.ConfigOp{op}, Broker: broker}); err != nil {
			return false, err
		}
	}
	return !slices.Contains(route.GroupSettings(f.Image(), group, broker).Forbidden, t.Name), nil
}

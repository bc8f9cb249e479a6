package rocketcompat

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/message"
)

// A consumer group exists once it is configured or has a retry topic, committed offsets or members, as in Apache
// RocketMQ with autoCreateSubscriptionGroup. Only its settings are stored.

// groupConfigs returns a group's explicitly set settings, or nil if there are none.
func groupConfigs(img *image.Image, group string) map[string]string {
	if g, ok := img.Group(group); ok {
		return g.Configs
	}
	return nil
}

// groupSettings returns a group's settings on a broker or, if broker is "", the settings for brokers without overrides.
func groupSettings(img *image.Image, group, broker string) controller.GroupSettings {
	return controller.SettingsOfGroup(groupConfigs(img, group), broker)
}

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

// setGroup serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP (class AdminBrokerProcessor, like the other requests in this
// file).
func setGroup(ctx context.Context, r *request) *remoting.Command {
	group, err := remoting.DecodeSubscriptionGroup(r.Body)
	if err != nil {
		return r.failure(err)
	}
	return r.done(r.front.setGroup(ctx, r.endpoint(), group))
}

// setGroups serves UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST. It stops at the first group that is rejected.
func setGroups(ctx context.Context, r *request) *remoting.Command {
	var list remoting.SubscriptionGroupList
	if err := remoting.DecodeBody(r.Body, &list); err != nil {
		return r.failure(err)
	}
	for _, group := range list.Groups {
		if err := r.front.setGroup(ctx, r.endpoint(), group); err != nil {
			return r.failure(err)
		}
	}
	return r.ok()
}

// setGroup creates or updates a consumer group on the target broker, replacing all its settings. It ignores
// consumeFromMinEnable: Apache RocketMQ's broker never reads it, and mqadmin sends false by default.
func (f *Front) setGroup(ctx context.Context, endpoint Endpoint, g remoting.SubscriptionGroup) error {
	if err := checkGroup(g.Name); err != nil {
		return err
	}
	if err := checkUnsupportedFields(&g); err != nil {
		return err
	}
	policy, err := policyOf(&g.RetryPolicy)
	if err != nil {
		return reject(remoting.InvalidParameter, "group %q: groupRetryPolicy: %v", g.Name, err)
	}
	ops := []controller.ConfigOp{
		setConfig(controller.ConsumeEnable, strconv.FormatBool(g.ConsumeEnable)),
		setConfig(controller.BroadcastEnable, strconv.FormatBool(g.BroadcastEnable)),
		setConfig(controller.MembersNotify, strconv.FormatBool(g.NotifyChange)),
		setConfig(controller.RetryMax, strconv.Itoa(int(g.RetryMax))),
		setConfig(controller.RetryQueues, strconv.Itoa(int(g.RetryQueues))),
		setConfig(controller.RetryPolicy, policy.String()),
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	img := f.cluster.Image()
	broker := f.addressedName(img, endpoint)
	if g.Orderly != groupSettings(img, g.Name, broker).Ordered {
		// set only on change: older nodes do not support it, and it is rarely used
		ops = append(ops, setConfig(controller.OrderlyEnable, strconv.FormatBool(g.Orderly)))
	}
	if broker == "" {
		for _, op := range ops {
			ops = append(ops, ownConfigs(img, groupConfigs(img, g.Name), op.Name)...)
		}
	}
	return controller.AlterGroup(ctx, f.cluster, controller.ConfigChange{Name: g.Name, Ops: ops, Broker: broker})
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
		return reject(remoting.InvalidParameter, "group %q: %s; the value would have no effect", g.Name, description)
	}
	return nil
}

// policyOf converts a retry policy. An exponential policy without parameters uses Apache RocketMQ's defaults: 5 s,
// doubled up to 2 h.
func policyOf(p *remoting.GroupRetryPolicy) (controller.Policy, error) {
	text := controller.LevelPolicy
	switch {
	case p.Type == remoting.RetryExponential && p.Exponential == nil:
		text = "exponential:5000,7200000,2"
	case p.Type == remoting.RetryExponential:
		e := p.Exponential
		text = "exponential:" + joinNumbers(e.Initial, e.Max, e.Multiplier)
	case p.Type != "" && p.Type != remoting.RetryCustomized:
		text = p.Type
	case p.Customized != nil && len(p.Customized.Next) > 0:
		text = "customized:" + joinNumbers(p.Customized.Next...)
	}
	return controller.ParseRetryPolicy(text)
}

func joinNumbers(numbers ...int64) string {
	texts := make([]string, len(numbers))
	for i, n := range numbers {
		texts[i] = strconv.FormatInt(n, 10)
	}
	return strings.Join(texts, ",")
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
	s, g := groupSettings(img, name, broker), remoting.NewSubscriptionGroup(name)
	g.ConsumeEnable, g.BroadcastEnable, g.FromMinEnable, g.NotifyChange = s.Consume, s.Broadcast, s.FromMin, s.Notify
	g.RetryMax, g.RetryQueues, g.RetryPolicy, g.Orderly = s.RetryMax, s.RetryQueues, showPolicy(s.Retry), s.Ordered
	return g
}

// groupConfig serves GET_SUBSCRIPTIONGROUP_CONFIG: a group's configuration on the target broker.
func groupConfig(r *request) *remoting.Command {
	fields := r.Reader()
	name := fields.String("group")
	err := fields.Err()
	if err == nil {
		err = checkGroup(name)
	}
	if err != nil {
		return r.failure(err)
	}
	f, img := r.front, r.front.cluster.Image()
	broker := f.addressedName(img, r.endpoint())
	if !f.groupKnown(img, name, broker) {
		return r.failure(noGroup(name))
	}
	return r.body(remoting.EncodeBody(showGroup(img, name, broker)), nil)
}

func noGroup(name string) error {
	return reject(remoting.SubscriptionGroupNotExist, "consumer group %q does not exist", clip(name))
}

// toolGroups are the built-in groups of Apache RocketMQ's tools and proxies (SubscriptionGroupManager.init). They need
// not be created.
var toolGroups = map[string]bool{
	"TOOLS_CONSUMER": true, "SELF_TEST_C_GROUP": true, "FILTERSRV_CONSUMER": true,
	"CID_ONS-HTTP-PROXY": true, "CID_ONSAPI_PULL": true, "CID_ONSAPI_PERMISSION": true, "CID_ONSAPI_OWNER": true,
}

// groupServed reports whether a group may consume. A group with a retry topic qualifies, because it dates from when
// groups were auto-created.
func (f *Front) groupServed(img *image.Image, name string) bool {
	if !f.options().NoAutoCreateGroups || toolGroups[name] || strings.HasPrefix(name, "CID_RMQ_SYS_") {
		return true
	}
	_, isSetUp := img.Group(name)
	_, wasThere := img.Topic(retryTopic(name))
	return isSetUp || wasThere
}

// groupNotCreated returns the rejection for consumers of a group that must be created first.
func groupNotCreated(name string) error {
	return reject(remoting.SubscriptionGroupNotExist,
		"consumer group %q does not exist, and group auto-creation is disabled (rocketmq.auto.create.groups.enable)",
		clip(name))
}

// groupKnown reports whether a group exists. A group that has only a configuration exists on the brokers where it was
// configured.
func (f *Front) groupKnown(img *image.Image, name, broker string) bool {
	if configuredOn(groupConfigs(img, name), broker) {
		return true
	}
	if _, ok := img.Topic(retryTopic(name)); ok || f.clients.has(name) {
		return true
	}
	store, err := f.coordinator(name)
	return err == nil && len(store.GroupOffsets(name)) > 0
}

// groupNames lists every existing group whose name is valid in RocketMQ.
func (f *Front) groupNames(img *image.Image, broker string) []string {
	names := map[string]bool{}
	for g := range img.Groups() {
		if configuredOn(g.Configs, broker) {
			names[g.Name] = true
		}
	}
	for t := range img.Topics() {
		if group, ok := retryGroup(t.Name); ok {
			names[group] = true
		}
	}
	for _, group := range f.clients.groups() {
		names[group] = true
	}
	maps.Copy(names, f.groupsWithOffsets(img))
	maps.DeleteFunc(names, func(name string, _ bool) bool { return checkGroup(name) != nil })
	return slices.Sorted(maps.Keys(names))
}

// allGroupConfigs serves GET_ALL_SUBSCRIPTIONGROUP_CONFIG: the configuration of every group on the target broker. The
// response is never paged, so the paging field is omitted.
func allGroupConfigs(r *request) *remoting.Command {
	f, img := r.front, r.front.cluster.Image()
	broker := f.addressedName(img, r.endpoint())
	table := remoting.SubscriptionGroupTable{
		Version: f.dataVersion(img), Forbidden: map[string]map[string]int{},
		Groups: map[string]remoting.SubscriptionGroup{},
	}
	for _, name := range f.groupNames(img, broker) {
		table.Groups[name] = showGroup(img, name, broker)
		for _, topic := range groupSettings(img, name, broker).Forbidden {
			if table.Forbidden[name] == nil {
				table.Forbidden[name] = map[string]int{}
			}
			table.Forbidden[name][topic] = forbidRead
		}
	}
	return r.body(remoting.EncodeBody(table), nil)
}

// forbidRead is the bit of class PermName that marks a forbidden topic.
const forbidRead = 1 << 2

// dataVersion is the version of the cluster's metadata; its counter must fit into 31 bits.
func (f *Front) dataVersion(img *image.Image) remoting.DataVersion {
	return remoting.DataVersion{Counter: int64(img.Version() % (1 << 31)), Timestamp: f.now().UnixMilli()}
}

// deleteGroup serves DELETE_SUBSCRIPTIONGROUP.
func deleteGroup(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	group, clean := fields.String("groupName"), fields.OptionalBool("cleanOffset", false)
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	return r.done(r.front.deleteGroup(ctx, r.endpoint(), group, clean))
}

// deleteGroup deletes a group's settings on the target broker and, if clean is set, its offsets there. As in Apache
// RocketMQ, the retry and dead-letter topics remain; tools delete them separately.
func (f *Front) deleteGroup(ctx context.Context, endpoint Endpoint, name string, clean bool) error {
	if err := checkGroup(name); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	img := f.cluster.Image()
	broker := f.addressedName(img, endpoint)
	if err := controller.AlterGroup(ctx, f.cluster,
		controller.ConfigChange{Name: name, Replace: true, Broker: broker}); err != nil || !clean {
		return err
	}
	store, err := f.offsetsOf(name)
	if err != nil {
		return err
	}
	offsets, err := store.all(ctx, name)
	if err != nil {
		return err
	}
	s := f.addressed(img, endpoint)
	if s == nil {
		return store.delete(ctx, name, nil)
	}
	maps.DeleteFunc(offsets, func(q message.Queue, _ int64) bool { return !isOn(img, q, s) })
	if len(offsets) == 0 {
		return nil
	}
	return store.delete(ctx, name, slices.Collect(maps.Keys(offsets)))
}

// groupForbidden serves UPDATE_AND_GET_GROUP_FORBIDDEN; without the field readable it changes nothing.
func groupForbidden(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	response := remoting.GroupForbidden{Group: fields.String("group"), Topic: fields.String("topic")}
	var change *bool
	if _, ok := r.Fields.Get("readable"); ok {
		readable := fields.OptionalBool("readable", true)
		change = &readable
	}
	err := fields.Err()
	if err == nil {
		response.Readable, err = r.front.forbidTopic(ctx, r.endpoint(), response.Group, response.Topic, change)
	}
	return r.body(remoting.EncodeBody(response), err)
}

// forbidTopic reports whether a group may read a topic on the target broker. If readable is not nil, it sets that value
// first.
func (f *Front) forbidTopic(ctx context.Context, endpoint Endpoint, group, topic string, readable *bool) (bool, error) {
	if err := checkGroup(group); err != nil {
		return false, err
	}
	img := f.cluster.Image()
	t, err := f.topic(img, topic)
	if err != nil {
		return false, err
	}
	broker := f.addressedName(img, endpoint)
	if readable != nil {
		op := controller.ConfigOp{Name: controller.ForbiddenTopics, Op: controller.OpAppend, Value: &t.Name}
		if *readable {
			op.Op = controller.OpSubtract
		}
		ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
		defer cancel()
		if err := controller.AlterGroup(ctx, f.cluster,
			controller.ConfigChange{Name: group, Ops: []controller.ConfigOp{op}, Broker: broker}); err != nil {
			return false, err
		}
	}
	return !slices.Contains(groupSettings(f.cluster.Image(), group, broker).Forbidden, t.Name), nil
}

// GroupSettings returns a group's settings without per-broker overrides.
func (f *Front) GroupSettings(group string) controller.GroupSettings {
	return groupSettings(f.cluster.Image(), group, "")
}

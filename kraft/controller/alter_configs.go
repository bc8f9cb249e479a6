package controller

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// AlterTopicConfigs changes topic configs, independently and atomically per topic. Its result is *AlterConfigsResult.
// It implements Kafka's IncrementalAlterConfigs and, with Replace, AlterConfigs.
type AlterTopicConfigs struct {
	Topics       []ConfigChange
	Defaults     Defaults
	ValidateOnly bool
}

// AlterGroupConfigs changes consumer group configs. Its result is *AlterConfigsResult.
type AlterGroupConfigs struct {
	Groups       []ConfigChange
	ValidateOnly bool
}

// ConfigChange is the change to one topic or group.
type ConfigChange struct {
	Name    string // a topic's name or alias, or a group's name
	Replace bool   // discard the existing configs
	Ops     []ConfigOp
	// Broker limits the change to one RocketMQ broker, by name. If it is empty, the change applies to all.
	Broker string
}

// ConfigOp changes one config.
type ConfigOp struct {
	Name  string
	Op    Op
	Value *string // unused for OpDelete
}

// Op is an operation on a config, numbered as in Kafka (AlterConfigOp.OpType).
type Op uint8

// The operations. Append and Subtract are for lists only.
const (
	OpSet      Op = 0
	OpDelete   Op = 1
	OpAppend   Op = 2
	OpSubtract Op = 3
)

// AlterConfigsResult has one outcome per topic or group, in order.
type AlterConfigsResult struct{ Outcomes []Outcome }

// Kind implements Command.
func (*AlterTopicConfigs) Kind() Kind { return KindAlterTopicConfigs }

// Kind implements Command.
func (*AlterGroupConfigs) Kind() Kind { return KindAlterGroupConfigs }

func (c *AlterTopicConfigs) version() uint8 { return versionOf(c.Topics) }
func (c *AlterGroupConfigs) version() uint8 { return versionOf(c.Groups) }

func (c *AlterTopicConfigs) fields(e *enc.Codec) {
	c.Defaults.fields(e)
	enc.Bool(e, &c.ValidateOnly)
	changeFields(e, &c.Topics)
}

func (c *AlterGroupConfigs) fields(e *enc.Codec) {
	enc.Bool(e, &c.ValidateOnly)
	changeFields(e, &c.Groups)
}

// changeFields describes a list of changes. Version 2 appends the broker of each; see versionOf.
func changeFields(e *enc.Codec, changes *[]ConfigChange) {
	enc.List(e, changes, MaxTopicsPerCommand, func(c *ConfigChange) {
		enc.String(e, &c.Name, maxTextBytes)
		enc.Bool(e, &c.Replace)
		enc.List(e, &c.Ops, math.MaxInt32, func(op *ConfigOp) {
			enc.String(e, &op.Name, maxTextBytes)
			enc.Uint(e, &op.Op)
			enc.Optional(e, &op.Value, maxTextBytes)
		})
	})
	if e.Version > 1 {
		for i := range *changes {
			enc.String(e, &(*changes)[i].Broker, maxTextBytes)
		}
	}
}

func (c *AlterTopicConfigs) decide(d *draft) any {
	result := &AlterConfigsResult{Outcomes: make([]Outcome, len(c.Topics))}
	for i := range c.Topics {
		change, outcome := &c.Topics[i], &result.Outcomes[i]
		outcome.Name = change.Name
		changed, err := c.plan(d.img, change)
		if outcome.Err = err; err == nil && changed != nil && !c.ValidateOnly {
			d.put(changed)
		}
	}
	return result
}

// plan returns the changed topic record, or nil if nothing changes.
func (c *AlterTopicConfigs) plan(img *image.Image, change *ConfigChange) (*image.Topic, error) {
	t, err := find(img, TopicRef{Name: change.Name})
	if err != nil {
		return nil, err
	}
	check := configCheck{img: img, topic: t.Name, defaults: c.Defaults}
	configs, err := change.keepingOrder(t).apply(t.Configs, topicConfigs, &check, brokersOf(img, t))
	if err != nil {
		return nil, err
	}
	if maps.Equal(configs, t.Configs) {
		return nil, nil
	}
	next := *t
	next.Configs = configs
	if configs[image.Alias] != t.Configs[image.Alias] {
		if next.Alias, err = aliasFor(img, t.Name, configs[image.Alias], t.Internal); err != nil {
			return nil, err
		}
	}
	return &next, nil
}

// keepingOrder returns the change so that it does not discard a topic's ordering limit without naming it. A node sets
// that config, so tools that replace all configs do not know of it.
func (c *ConfigChange) keepingOrder(t *image.Topic) *ConfigChange {
	limit, set := t.Configs[image.OrderingPartitions]
	named := func(op ConfigOp) bool { return op.Name == image.OrderingPartitions }
	if !set || !c.Replace || c.Broker != "" || slices.ContainsFunc(c.Ops, named) {
		return c
	}
	kept := *c
	kept.Ops = append(slices.Clip(c.Ops), ConfigOp{Name: image.OrderingPartitions, Value: &limit})
	return &kept
}

func (c *AlterGroupConfigs) decide(d *draft) any {
	result := &AlterConfigsResult{Outcomes: make([]Outcome, len(c.Groups))}
	for i := range c.Groups {
		change, outcome := &c.Groups[i], &result.Outcomes[i]
		outcome.Name = change.Name
		record, err := change.planGroup(d.img)
		if outcome.Err = err; err == nil && record != nil && !c.ValidateOnly {
			d.put(record)
		}
	}
	return result
}

// planGroup returns the changed group record, its removal if no configs remain, or nil if nothing changes.
func (c *ConfigChange) planGroup(img *image.Image) (image.Record, error) {
	if c.Name == "" || len(c.Name) > image.MaxNameBytes {
		return nil, reject(ErrInvalidRequest, "group name %s: must be 1 to %d bytes", quoted(c.Name),
			image.MaxNameBytes)
	}
	var before map[string]string
	if g, ok := img.Group(c.Name); ok {
		before = g.Configs
	}
	configs, err := c.apply(before, groupConfigs, &configCheck{img: img, group: c.Name}, allBrokers(img))
	switch {
	case err != nil:
		return nil, err
	case maps.Equal(configs, before):
		return nil, nil
	case len(configs) == 0:
		return image.RemoveGroup(c.Name), nil
	default:
		return &image.Group{Name: c.Name, Configs: configs}, nil
	}
}

// apply returns the configs after the change, or nil if none remain. Only new values are validated, so an existing
// value never blocks a change, even if the request repeats it. brokers lists the brokers on which the topic or group
// can have overrides.
func (c *ConfigChange) apply(
	before map[string]string, table *configTable, check *configCheck, brokers []string,
) (map[string]string, error) {
	configs := map[string]string{}
	if !c.Replace || c.Broker != "" {
		maps.Copy(configs, before)
	}
	if c.Broker != "" && !slices.Contains(allBrokers(check.img), c.Broker) {
		return nil, reject(ErrUnknownShard, "%s: unknown broker %s", check.owner(), quoted(c.Broker))
	}
	if c.Replace && c.Broker != "" {
		table.clearBroker(configs, c.Broker, brokers)
	}
	twice := repeated(c.Ops, func(op ConfigOp) string { return op.Name })
	for _, op := range c.Ops {
		if twice[op.Name] {
			return nil, reject(ErrDuplicateConfig, "%s: config %s appears twice in the request", check.owner(),
				quoted(op.Name))
		}
		op.Name = OnBroker(op.Name, c.Broker)
		if old, set := before[op.Name]; set && op.Op == OpSet && op.Value != nil && *op.Value == old &&
			check.img.FeatureLevel() >= writeBackLevel {
			configs[op.Name] = old
			continue
		}
		if err := op.apply(configs, table, check); err != nil {
			return nil, err
		}
	}
	table.mergeOverrides(configs, brokers)
	if err := check.tiers(before, configs); err != nil {
		return nil, err
	}
	if len(configs) == 0 {
		return nil, nil
	}
	if err := check.compactionLags(before, configs); err != nil {
		return nil, err
	}
	return configs, check.count(configs)
}

func (op *ConfigOp) apply(configs map[string]string, table *configTable, check *configCheck) error {
	if err := check.name(table, op.Name); err != nil {
		return err
	}
	if op.Op == OpDelete {
		delete(configs, op.Name)
		return nil
	}
	if op.Value == nil {
		return reject(ErrInvalidRequest, "%s: config %q cannot be set to null; delete it instead", check.owner(),
			op.Name)
	}
	value := table.normalize(op.Name, *op.Value)
	switch op.Op {
	case OpSet:
		if check.unsets(table, op.Name, value) {
			delete(configs, op.Name)
			return nil
		}
	case OpAppend, OpSubtract:
		def, _ := table.find(op.Name)
		if def.Type != TypeList {
			return check.reject(op.Name, "not a list, so append and subtract are not supported")
		}
		name, broker, _ := strings.Cut(op.Name, brokerMark)
		old, ok := ConfigOn(configs, name, broker)
		if !ok {
			old = def.Default
		}
		value = editList(old, value, op.Op)
	default:
		return reject(ErrInvalidRequest, "%s: config %q: unknown operation %d", check.owner(), op.Name, op.Op)
	}
	if err := check.value(table, op.Name, value); err != nil {
		return err
	}
	configs[op.Name] = value
	return nil
}

// editList adds items to or removes them from a comma-separated list, preserving its order.
func editList(list, edit string, op Op) string {
	items := splitList(list)
	for _, item := range splitList(edit) {
		at := slices.Index(items, item)
		switch {
		case op == OpAppend && at < 0:
			items = append(items, item)
		case op == OpSubtract && at >= 0:
			items = slices.Delete(items, at, at+1)
		}
	}
	return strings.Join(items, ",")
}

func splitList(list string) (items []string) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

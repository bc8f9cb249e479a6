package kafkacompat

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// config is one line of DescribeConfigs: what a setting is now, and where that comes from.
type config struct {
	name     string
	kind     controller.ConfigType
	doc      string
	fixed    bool // can't be changed through this API
	secret   bool // its value is not told
	synonyms []synonym
}

// synonym is one place that gives a value. The first of a config's is the one that holds.
type synonym struct {
	name   string
	value  string
	source kmsg.ConfigSource
}

func (c *config) value() string             { return c.synonyms[0].value }
func (c *config) source() kmsg.ConfigSource { return c.synonyms[0].source }

// shown is the value as an answer gives it: null if it is secret.
func (c *config) shown(value string) *string {
	if c.secret {
		return nil
	}
	return &value
}

// topicConfigs are all configs of a topic with these of its own, by name.
func (f *Front) topicConfigs(own map[string]string) []config {
	return f.fromDefinitions(controller.TopicConfigs(), own, kmsg.ConfigSourceDynamicTopicConfig)
}

// groupConfigs are all configs of a group with these of its own, by name.
func (f *Front) groupConfigs(own map[string]string) []config {
	return f.fromDefinitions(controller.GroupConfigs(), own, kmsg.ConfigSourceGroupConfig)
}

// fromDefinitions shows every config, and those that are set for single brokers of RocketMQ's.
func (f *Front) fromDefinitions(defs []controller.ConfigDef, own map[string]string, source kmsg.ConfigSource) []config {
	settings, out := f.settings(), make([]config, 0, len(defs))
	for _, def := range defs {
		all := f.fromDefinition(settings, def, own, source)
		out = append(out, all)
		for name, value := range own {
			if controller.IsForBroker(name, def.Name) {
				one := all
				one.name, one.synonyms = name, append([]synonym{{name, value, source}}, all.synonyms...)
				out = append(out, one)
			}
		}
	}
	return out
}

// fromDefinition finds what holds: what is set on the resource itself, else what the node's settings say.
func (f *Front) fromDefinition(settings map[string]NodeConfig, def controller.ConfigDef, own map[string]string, source kmsg.ConfigSource) config {
	c := config{name: def.Name, kind: def.Type, doc: def.Doc}
	if value, set := own[def.Name]; set {
		c.synonyms = append(c.synonyms, synonym{def.Name, value, source})
	}
	if node, ok := f.nodeConfig(settings, def.Synonym); ok {
		c.synonyms = append(c.synonyms, node.synonyms()...)
	} else {
		c.synonyms = append(c.synonyms, synonym{def.Name, def.Default, kmsg.ConfigSourceDefaultConfig})
	}
	return c
}

// Settings are the node's own settings. All methods are safe for concurrent use.
type Settings interface {
	// NodeConfigs are all of them as they are now, by name. Nobody may change the map.
	NodeConfigs() map[string]NodeConfig
	// AlterSettings changes what is set on running nodes, over what they were started with: on this one, or, for
	// image.NoNode, on all. The change holds here when it returns. dry only says whether it would be refused.
	AlterSettings(ctx context.Context, on image.NodeID, change controller.ConfigChange, dry bool) error
}

// NodeConfig is a setting of the node, as DescribeConfigs shows it.
type NodeConfig struct {
	Name   string
	Type   controller.ConfigType
	Values []NodeValue // who gives a value, the one that holds first; the last is the default
	Doc    string
	Live   bool // it can be changed while the node runs
}

// NodeValue is a value that a setting has from somewhere.
type NodeValue struct {
	Value  string
	Origin Origin
}

// Origin says who gave a setting a value.
type Origin uint8

// The origins, from the one that holds where nobody says otherwise to the one that beats all others.
const (
	ByDefault  Origin = iota
	AtStart           // by a file, the environment or a flag
	OnAllNodes        // while nodes run, for all of them
	OnThisNode        // while the node runs
)

// sources are Kafka's words for origins.
var sources = [...]kmsg.ConfigSource{
	ByDefault: kmsg.ConfigSourceDefaultConfig, AtStart: kmsg.ConfigSourceStaticBrokerConfig,
	OnAllNodes: kmsg.ConfigSourceDynamicDefaultBrokerConfig, OnThisNode: kmsg.ConfigSourceDynamicBrokerConfig,
}

// is says whether a value is the one that DescribeConfigs shows; of a secret that is none.
func (n *NodeConfig) is(value *string) bool {
	if n.Type == controller.TypePassword {
		return value == nil
	}
	return value != nil && *value == n.Values[0].Value
}

func (n *NodeConfig) synonyms() []synonym {
	out := make([]synonym, len(n.Values))
	for i, v := range n.Values {
		out[i] = synonym{n.Name, v.Value, sources[v.Origin]}
	}
	return out
}

func decimal[T ~int | ~int16 | ~int32 | ~int64](v T) string { return strconv.FormatInt(int64(v), 10) }

// nodeConstants are settings that tools look for and that can't be made here. Their values say what a node does.
var nodeConstants = byName(
	constant("min.insync.replicas", controller.TypeInt, "1",
		"An append is answered when a majority of a shard's replicas has it, whatever this says."),
	constant("unclean.leader.election.enable", controller.TypeBoolean, "false", "A leader has all that was acknowledged, always."),
	constant("default.replication.factor", controller.TypeInt, fromShards, "A topic gets as many replicas as the shards have; shard.replication.factor sets their number."),
	constant("offsets.topic.replication.factor", controller.TypeShort, fromShards, "Offsets are replicated as their group's shard is."),
	constant("transaction.state.log.replication.factor", controller.TypeShort, fromShards, "Transactions are not served."),
	constant("transaction.state.log.min.isr", controller.TypeInt, "1", "Transactions are not served."),
	constant("inter.broker.protocol.version", controller.TypeString, "3.3-IV3",
		"The lowest level of a Kafka cluster without ZooKeeper, for tools that look here for a version; nodes speak a protocol of their own."),
	constant("replica.alter.log.dirs.io.max.bytes.per.second", controller.TypeDouble, "1.7976931348623157E308",
		"A node has one data directory, so nothing is moved between several."),
)

// fromShards stands for a value that is no constant.
const fromShards = "the shards' replicas"

func constant(name string, kind controller.ConfigType, value, doc string) NodeConfig {
	return NodeConfig{Name: name, Type: kind, Values: []NodeValue{{Value: value}}, Doc: doc}
}

func byName(configs ...NodeConfig) map[string]NodeConfig {
	all := make(map[string]NodeConfig, len(configs))
	for _, c := range configs {
		all[c.Name] = c
	}
	return all
}

// settings are the node's settings as they are now; none where the front was given none.
func (f *Front) settings() map[string]NodeConfig {
	if f.options().Settings == nil {
		return nil
	}
	return f.options().Settings.NodeConfigs()
}

// nodeConfig finds what holds on this node for a setting.
func (f *Front) nodeConfig(settings map[string]NodeConfig, name string) (NodeConfig, bool) {
	if c, ok := settings[name]; ok {
		return c, true
	}
	c, ok := nodeConstants[name]
	if !ok {
		return c, false
	}
	if c.Values[0].Value == fromShards {
		c.Values = []NodeValue{{Value: decimal(fewestReplicas(f.node.Image()))}}
	}
	return c, true
}

// fewestReplicas is the number of replicas that every partition has at least.
func fewestReplicas(img *image.Image) int {
	fewest := 0
	for shard := range img.Shards() {
		if n := len(shard.Replicas); fewest == 0 || n < fewest {
			fewest = n
		}
	}
	return fewest
}

// brokerConfigs are the settings of this node, in no order.
func (f *Front) brokerConfigs() []config {
	settings := f.settings()
	out := make([]config, 0, len(settings)+len(nodeConstants))
	for _, list := range []map[string]NodeConfig{settings, nodeConstants} {
		for name := range list {
			n, _ := f.nodeConfig(settings, name)
			out = append(out, config{name: n.Name, kind: n.Type, doc: n.Doc, fixed: !n.Live, secret: n.Type == controller.TypePassword, synonyms: n.synonyms()})
		}
	}
	return out
}

// clusterConfigs are what was set on all running nodes at once.
func (f *Front) clusterConfigs() []config {
	var out []config
	for _, n := range f.settings() {
		for _, v := range n.Values {
			if v.Origin == OnAllNodes {
				out = append(out, config{name: n.Name, kind: n.Type, doc: n.Doc, synonyms: []synonym{{n.Name, v.Value, sources[OnAllNodes]}}})
			}
		}
	}
	return out
}

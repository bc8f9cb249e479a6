package controller

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

// ConfigType is the type of a config's value, numbered as in Kafka's DescribeConfigs.
type ConfigType int8

// The config types in use.
const (
	TypeBoolean  ConfigType = 1
	TypeString   ConfigType = 2
	TypeInt      ConfigType = 3
	TypeShort    ConfigType = 4
	TypeLong     ConfigType = 5
	TypeDouble   ConfigType = 6
	TypeList     ConfigType = 7
	TypePassword ConfigType = 9 // the value is never disclosed
)

// ConfigDef describes an accepted config, for DescribeConfigs and help texts.
type ConfigDef struct {
	Name    string
	Type    ConfigType
	Default string
	Synonym string // the node setting that provides the default, or ""
	Doc     string
	Level   int32 // the feature level below which nodes do not know the config

	perBroker bool // can be overridden per RocketMQ broker; see broker_configs.go
	optional  bool // an empty value deletes the config
	// check returns why a value is invalid, as the end of an error message, or "".
	check func(value string, c *configCheck) string
}

// TopicConfigs returns the accepted topic configs, sorted by name. The description of a config without effect says so.
func TopicConfigs() []ConfigDef { return sorted(topicConfigs.accepted) }

// GroupConfigs returns the accepted group configs, sorted by name.
func GroupConfigs() []ConfigDef { return sorted(groupConfigs.accepted) }

// TopicConfig finds the definition of an accepted topic config.
func TopicConfig(name string) (ConfigDef, bool) {
	d, ok := topicConfigs.accepted[name]
	return d, ok
}

func sorted(defs map[string]ConfigDef) []ConfigDef {
	return slices.SortedFunc(maps.Values(defs), func(a, b ConfigDef) int { return strings.Compare(a.Name, b.Name) })
}

// configTable defines the configs of one resource type.
type configTable struct {
	accepted      map[string]ConfigDef
	rejected      map[string]string // Kafka configs that would have no effect, with the reason
	dropsDefaults bool              // the resource exists even without configs
}

func newConfigTable(accepted []ConfigDef, rejected map[string]string) *configTable {
	t := &configTable{accepted: map[string]ConfigDef{}, rejected: rejected}
	for _, d := range accepted {
		if d.perBroker {
			d.Doc += " " + OnBroker(d.Name, "BROKER") + " sets it for one broker."
		}
		t.accepted[d.Name] = d
	}
	return t
}

// withoutDefaults marks the table's resources as existing even without configs, so default values need not be stored.
func (t *configTable) withoutDefaults() *configTable {
	t.dropsDefaults = true
	return t
}

// find returns the definition of a config, whose name may have a broker suffix.
func (t *configTable) find(name string) (ConfigDef, bool) {
	name, _, one := strings.Cut(name, brokerMark)
	def, ok := t.accepted[name]
	return def, ok && (def.perBroker || !one)
}

// nearest returns the config name closest to name.
func (t *configTable) nearest(name string) (string, bool) {
	return image.NearestOf(name, slices.Values(slices.Sorted(maps.Keys(t.accepted))))
}

// configCheck is the context in which a value is validated.
type configCheck struct {
	img      *image.Image
	topic    string
	group    string
	defaults Defaults
}

// unsets reports whether a value means "not set". Tools that write back all configs send an empty value for unset ones.
func (c *configCheck) unsets(table *configTable, name, value string) bool {
	def, _ := table.find(name)
	return value == "" && def.optional && c.img.FeatureLevel() >= writeBackLevel
}

// value validates a config's name and value.
func (c *configCheck) value(table *configTable, name, value string) error {
	if err := c.name(table, name); err != nil {
		return err
	}
	if len(value) > image.MaxConfigBytes {
		return c.reject(name, fmt.Sprintf("the value has %d bytes, the limit is %d", len(value), image.MaxConfigBytes))
	}
	def, _ := table.find(name)
	if wrong := def.check(value, c); wrong != "" {
		return c.reject(name+"="+text.Name(value), wrong)
	}
	return nil
}

// name validates a config's name.
func (c *configCheck) name(table *configTable, name string) error {
	if def, ok := table.find(name); ok && c.img.FeatureLevel() < def.Level {
		return c.reject(name, NeedsHigherLevel)
	} else if ok {
		return c.broker(name)
	}
	if reason, ok := table.rejected[name]; ok {
		return c.reject(name, reason)
	}
	if nearest, ok := table.nearest(name); ok {
		return c.reject(quoted(name), fmt.Sprintf("unknown config; nearest %q", nearest))
	}
	return c.reject(quoted(name), "unknown config")
}

// count rejects more configs than can be stored.
func (c *configCheck) count(configs map[string]string) error {
	if len(configs) > image.MaxOwnConfigs {
		return reject(ErrInvalidConfig, "%s: %d configs, including per-broker overrides; the limit is %d", c.owner(),
			len(configs), image.MaxOwnConfigs)
	}
	return nil
}

// broker validates the broker suffix of a config name, if it has one.
func (c *configCheck) broker(name string) error {
	_, broker, one := strings.Cut(name, brokerMark)
	if !one {
		return nil
	}
	if !PerBroker(c.img) {
		return c.reject(quoted(name), "a per-broker config "+NeedsHigherLevel)
	}
	if _, ok := c.img.ShardByName(broker); !ok {
		return c.reject(quoted(name), fmt.Sprintf("unknown broker %s", quoted(broker)))
	}
	return nil
}

func (c *configCheck) reject(description, reason string) error {
	return reject(ErrInvalidConfig, "%s: %s: %s", c.owner(), description, reason)
}

func (c *configCheck) owner() string {
	if c.group != "" {
		return fmt.Sprintf("group %q", c.group)
	}
	return fmt.Sprintf("topic %q", c.topic)
}

// Value validators.

// intAtLeast accepts integers of the given bit size that are at least low.
func intAtLeast(bits int, low int64) func(string, *configCheck) string {
	return func(value string, _ *configCheck) string {
		n, err := strconv.ParseInt(value, 10, bits)
		if err != nil {
			return fmt.Sprintf("must be an integer of at most %d bits", bits)
		}
		if n < low {
			return fmt.Sprintf("must be at least %d", low)
		}
		return ""
	}
}

// oneOf accepts exactly the listed values.
func oneOf(values ...string) func(string, *configCheck) string {
	return func(value string, _ *configCheck) string {
		if slices.Contains(values, value) {
			return ""
		}
		return "must be one of " + strings.Join(values, ", ")
	}
}

// only accepts only the value that matches the broker's fixed behavior.
func only(fixed, reason string) func(string, *configCheck) string {
	return func(value string, _ *configCheck) string {
		if value == fixed {
			return ""
		}
		if fixed == "" {
			return reason + "; the value must be empty"
		}
		return fmt.Sprintf("%s; only %s is supported", reason, fixed)
	}
}

// checkBool accepts true and false.
func checkBool(value string, c *configCheck) string { return oneOf("true", "false")(value, c) }

// since uses the validator now from a feature level on, and before below it, so that older nodes reach the same
// decision.
func since(level int32, now, before func(string, *configCheck) string) func(string, *configCheck) string {
	return func(value string, c *configCheck) string {
		if c.img.FeatureLevel() >= level {
			return now(value, c)
		}
		problem := before(value, c)
		if problem != "" && !strings.Contains(problem, FinalizeAdvice) && now(value, c) == "" {
			return NeedsHigherLevel
		}
		return problem
	}
}

// ratio accepts numbers from 0 to 1.
func ratio(value string, _ *configCheck) string {
	if n, err := strconv.ParseFloat(value, 64); err != nil || !(n >= 0 && n <= 1) {
		return "must be a number from 0 to 1"
	}
	return ""
}

// normalize returns a value as it is stored: trimmed, and in lower case for booleans (ConfigDef.parseType).
func (t *configTable) normalize(name, value string) string {
	value = strings.TrimSpace(value)
	if def, _ := t.find(name); def.Type == TypeBoolean {
		value = strings.ToLower(value)
	}
	return value
}

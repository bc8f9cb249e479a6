package controller

import (
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// RocketMQ brokers are independent of each other: tools configure a topic or group on each broker separately, possibly
// with different values. The configs that affect RocketMQ clients can therefore be overridden per broker (a shard in
// duolog), as in rocketmq.perm/broker-1.

// brokerMark separates a config name from the broker that it is set for.
const brokerMark = "/"

// OnBroker returns the name of a config for one broker, or for all brokers if broker is "".
func OnBroker(name, broker string) string {
	if broker == "" {
		return name
	}
	return name + brokerMark + broker
}

// IsForBroker reports whether name is a per-broker override of config.
func IsForBroker(name, config string) bool { return strings.HasPrefix(name, config+brokerMark) }

// PerBroker reports whether all nodes support per-broker configs.
func PerBroker(img *image.Image) bool { return img.FeatureLevel() >= brokersLevel }

// ConfigOn returns a config's effective value on a broker, or false if it is not set.
func ConfigOn(configs map[string]string, name, broker string) (string, bool) {
	if len(configs) == 0 {
		return "", false
	}
	if value, ok := configs[OnBroker(name, broker)]; ok {
		return value, true
	}
	value, ok := configs[name]
	return value, ok
}

// ServedOn reports whether RocketMQ clients find a topic on a broker: it has queues there, and exposes at least one.
func ServedOn(t *image.Topic, s *image.Shard) bool {
	if len(t.OnBroker(s.ID)) == 0 {
		return false
	}
	read, _ := ConfigOn(t.Configs, ReadQueues, s.Name)
	write, _ := ConfigOn(t.Configs, WriteQueues, s.Name)
	return read != "0" || write != "0"
}

// deleteOnBroker returns the record for deleting a topic on one broker, or nil if nothing changes. The topic is removed
// when it is deleted on its last broker. Until then its partitions remain, because Kafka clients rely on the partition
// count.
func deleteOnBroker(img *image.Image, t *image.Topic, from *image.Shard) image.Record {
	elsewhere := false
	for s := range img.Shards() {
		elsewhere = elsewhere || s != from && ServedOn(t, s)
	}
	if !elsewhere {
		return image.RemoveTopic(t.Name)
	}
	configs := maps.Clone(t.Configs)
	if configs == nil {
		configs = map[string]string{}
	}
	for _, name := range []string{Perm, Order} {
		delete(configs, OnBroker(name, from.Name))
	}
	for _, name := range []string{ReadQueues, WriteQueues} {
		configs[OnBroker(name, from.Name)] = "0"
	}
	if maps.Equal(configs, t.Configs) {
		return nil
	}
	next := *t
	next.Configs = configs
	return &next
}

// mergeOverrides replaces a value that is set identically on every broker by one value for all, so that configuring
// each broker in turn equals configuring all at once. If the resource exists without configs, redundant values are
// dropped.
func (t *configTable) mergeOverrides(configs map[string]string, brokers []string) {
	for _, def := range t.accepted {
		if def.perBroker && len(brokers) > 0 {
			t.join(&def, configs, brokers)
			if t.dropsDefaults {
				def.trim(configs, brokers)
			}
		}
	}
}

func (t *configTable) join(def *ConfigDef, configs map[string]string, brokers []string) {
	first, ok := configs[OnBroker(def.Name, brokers[0])]
	if !ok || slices.ContainsFunc(brokers, func(broker string) bool {
		value, ok := configs[OnBroker(def.Name, broker)]
		return !ok || value != first
	}) {
		return
	}
	for _, broker := range brokers {
		delete(configs, OnBroker(def.Name, broker))
	}
	configs[def.Name] = first
	if t.dropsDefaults && first == def.Default {
		delete(configs, def.Name)
	}
}

// trim removes per-broker overrides that equal the value for all brokers.
func (d *ConfigDef) trim(configs map[string]string, brokers []string) {
	all, ok := configs[d.Name]
	if !ok {
		all = d.Default
	}
	for _, broker := range brokers {
		if name := OnBroker(d.Name, broker); configs[name] == all {
			delete(configs, name)
		}
	}
}

// clearBroker removes all configs of one broker. A value set for all brokers becomes an override on each of the others.
func (t *configTable) clearBroker(configs map[string]string, broker string, brokers []string) {
	for name, def := range t.accepted {
		if !def.perBroker {
			continue
		}
		value, ok := configs[name]
		delete(configs, name)
		delete(configs, OnBroker(name, broker))
		if !ok {
			continue
		}
		for _, other := range brokers {
			if _, own := configs[OnBroker(name, other)]; !own && other != broker {
				configs[OnBroker(name, other)] = value
			}
		}
	}
}

// versionOf returns the command version for these changes: 2 if any is per broker.
func versionOf(changes []ConfigChange) uint8 {
	if slices.ContainsFunc(changes, func(c ConfigChange) bool { return c.Broker != "" }) {
		return 2
	}
	return 1
}

// brokersOf returns the names of the brokers on which a topic has queues.
func brokersOf(img *image.Image, t *image.Topic) (names []string) {
	for s := range img.Shards() {
		if len(t.OnBroker(s.ID)) > 0 {
			names = append(names, s.Name)
		}
	}
	return names
}

// allBrokers returns the names of all brokers.
func allBrokers(img *image.Image) (names []string) {
	for s := range img.Shards() {
		names = append(names, s.Name)
	}
	return names
}

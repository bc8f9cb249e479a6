// Package rules parses and evaluates the two rule lists of the MQTT front: the mapping of MQTT topics to topics
// (mqtt.topic.rules), and the ACL on topic filters (mqtt.acl). Both are ordered, comma-separated lists.
package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/protocol/mqtt"
)

// DefaultTopic stores the messages that no rule maps.
const DefaultTopic = "mqtt"

// Route maps the names that a filter matches to a topic.
type Route struct {
	Filter, Topic string
	// Strip removes the part of the filter before its first wildcard from the record's key.
	Strip bool
}

const stripSuffix = ":strip"

// String returns the rule as FILTER=TOPIC or FILTER=TOPIC:strip.
func (r Route) String() string {
	if r.Strip {
		return r.Filter + "=" + r.Topic + stripSuffix
	}
	return r.Filter + "=" + r.Topic
}

func (r *Route) prefix() string {
	if !r.Strip {
		return ""
	}
	return mqtt.LiteralPrefix(r.Filter)
}

// Mapping is a list of routes, of which the first match applies.
type Mapping []Route

// ParseMapping parses the value of mqtt.topic.rules. It does not validate the names of topics.
func ParseMapping(list string) (Mapping, error) {
	var m Mapping
	for _, item := range items(list) {
		at := strings.LastIndexByte(item, '=')
		if at < 0 {
			return nil, fmt.Errorf("%q is not of the form FILTER=TOPIC or FILTER=TOPIC%s", item, stripSuffix)
		}
		r := Route{Filter: strings.TrimSpace(item[:at])}
		r.Topic, r.Strip = strings.CutSuffix(strings.TrimSpace(item[at+1:]), stripSuffix)
		ambiguous := func(other Route) bool { return other.Topic == r.Topic && (other.Strip || r.Strip) }
		switch {
		case !mqtt.ValidFilter(r.Filter):
			return nil, fmt.Errorf("%q: %q is not a valid topic filter", item, r.Filter)
		case r.Strip && (r.prefix() == "" || r.prefix() == r.Filter):
			return nil, fmt.Errorf("%q: strip needs a filter with a prefix and a wildcard, such as orders/#", item)
		case r.Strip && r.Topic == DefaultTopic || slices.ContainsFunc(m, ambiguous):
			return nil, fmt.Errorf("%q: a rule with strip needs a topic of its own", item)
		}
		m = append(m, r)
	}
	return m, nil
}

func (m Mapping) String() string { return join(m) }

// Map returns the topic and the record key of a topic name.
func (m Mapping) Map(name string) (topic, key string) {
	for i := range m {
		if r := &m[i]; mqtt.Covers(r.Filter, name) {
			if key, ok := strings.CutPrefix(name, r.prefix()); ok { // a/# also matches a, which lacks the prefix
				return r.Topic, key
			}
		}
	}
	return DefaultTopic, name
}

// Name is the inverse of Map. It returns false if the key is not a valid name, or if the name maps to another topic:
// permission to write one topic must not allow forging the messages of another.
func (m Mapping) Name(topic string, key []byte) (string, bool) {
	name := string(key)
	for i := range m {
		if r := &m[i]; r.Strip && r.Topic == topic {
			name = r.prefix() + name
		}
	}
	mapped, _ := m.Map(name)
	return name, key != nil && mapped == topic && mqtt.ValidName(name)
}

// Topics returns the topics that can hold messages for a filter.
func (m Mapping) Topics(filter string) (topics []string) {
	for i := range m {
		r := &m[i]
		if mqtt.Overlaps(r.Filter, filter) && !slices.Contains(topics, r.Topic) {
			topics = append(topics, r.Topic)
		}
		if mqtt.Covers(r.Filter, filter) && strings.HasPrefix(filter, r.prefix()) &&
			!(r.Strip && mqtt.Covers(filter, strings.TrimSuffix(r.prefix(), "/"))) {
			return topics
		}
	}
	if !slices.Contains(topics, DefaultTopic) {
		topics = append(topics, DefaultTopic)
	}
	return topics
}

func items(list string) (all []string) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			all = append(all, item)
		}
	}
	return all
}

func join[T fmt.Stringer](rules []T) string {
	texts := make([]string, len(rules))
	for i, r := range rules {
		texts[i] = r.String()
	}
	return strings.Join(texts, ",")
}

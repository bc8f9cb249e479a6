package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Config describes one config of a topic, group or node.
type Config struct {
	Name    string  `json:"name"`
	Value   *string `json:"value"` // nil if sensitive
	Source  string  `json:"source"`
	IsSet   bool    `json:"isSet"` // differs from the default source
	Default *string `json:"default"`
	Fixed   bool    `json:"readOnly"`
	Doc     string  `json:"documentation,omitempty"`
}

// ConfigChange sets a config, or deletes the override if Value is nil.
type ConfigChange struct {
	Name  string
	Value *string
}

// TopicConfigs returns the named configs of a topic, or all if names is empty.
func (c *Client) TopicConfigs(ctx context.Context, topic string, names ...string) ([]Config, error) {
	return c.configs(ctx, kmsg.ConfigResourceTypeTopic, topic, names)
}

// GroupConfigs returns the named configs of a group, or all if names is empty.
func (c *Client) GroupConfigs(ctx context.Context, group string, names ...string) ([]Config, error) {
	return c.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, group, names)
}

// NodeConfigs returns the named settings of the bootstrap node, or all if names is empty.
func (c *Client) NodeConfigs(ctx context.Context, names ...string) ([]Config, error) {
	return c.configs(ctx, kmsg.ConfigResourceTypeBroker, c.nodeName(), names)
}

func (c *Client) nodeName() string { return strconv.Itoa(int(c.node)) }

// configs sends DescribeConfigs directly, because kadm supports neither documentation nor group configs.
func (c *Client) configs(
	ctx context.Context, kind kmsg.ConfigResourceType, name string, names []string,
) ([]Config, error) {
	r := kmsg.NewPtrDescribeConfigsRequest()
	r.IncludeSynonyms, r.IncludeDocumentation = true, true
	r.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: names}}
	response, err := r.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	if len(response.Resources) != 1 {
		return nil, fmt.Errorf("%w: %d results when describing the configs of one %v", ErrProtocol,
			len(response.Resources), kind)
	}
	found := &response.Resources[0]
	if err := responseCodeError(found.ErrorCode, found.ErrorMessage); err != nil {
		return nil, err
	}
	configs := make([]Config, len(found.Configs))
	for i := range found.Configs {
		configs[i] = configOf(&found.Configs[i])
	}
	return configs, nil
}

func configOf(from *kmsg.DescribeConfigsResponseResourceConfig) Config {
	c := Config{
		Name: from.Name, Value: from.Value, Source: sourceName(from.Source),
		IsSet: from.Source != kmsg.ConfigSourceDefaultConfig,
		Fixed: from.ReadOnly,
	}
	for _, s := range from.ConfigSynonyms {
		if s.Source == kmsg.ConfigSourceDefaultConfig {
			c.Default = s.Value
		}
	}
	if from.Documentation != nil {
		c.Doc = *from.Documentation
	}
	return c
}

func sourceName(s kmsg.ConfigSource) string {
	switch s {
	case kmsg.ConfigSourceDynamicTopicConfig:
		return "topic"
	case kmsg.ConfigSourceStaticBrokerConfig:
		return "node"
	case kmsg.ConfigSourceDynamicBrokerConfig:
		return "node, while it runs"
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return "all nodes"
	case kmsg.ConfigSourceDefaultConfig:
		return "default"
	case kmsg.ConfigSourceGroupConfig:
		return "group"
	default:
		return s.String()
	}
}

// AlterTopic changes a topic's configs atomically.
func (c *Client) AlterTopic(ctx context.Context, topic string, changes ...ConfigChange) error {
	return c.alter(ctx, kmsg.ConfigResourceTypeTopic, topic, changes)
}

// AlterGroup changes a group's configs atomically.
func (c *Client) AlterGroup(ctx context.Context, group string, changes ...ConfigChange) error {
	return c.alter(ctx, kmsg.ConfigResourceTypeGroupConfig, group, changes)
}

// AlterNode atomically changes dynamic settings of the bootstrap node, or of all nodes.
func (c *Client) AlterNode(ctx context.Context, everywhere bool, changes ...ConfigChange) error {
	name := ""
	if !everywhere {
		name = c.nodeName()
	}
	return c.alter(ctx, kmsg.ConfigResourceTypeBroker, name, changes)
}

func (c *Client) alter(ctx context.Context, kind kmsg.ConfigResourceType, name string, changes []ConfigChange) error {
	r := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, change := range changes {
		one := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: change.Name, Value: change.Value}
		if change.Value == nil {
			one.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, one)
	}
	r.Resources = append(r.Resources, resource)
	response, err := r.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	if len(response.Resources) != 1 {
		return fmt.Errorf("%w: %d results for one config change", ErrProtocol, len(response.Resources))
	}
	return responseCodeError(response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
}

// AtNode returns a client whose NodeConfigs and AlterNode address node id. It shares c's connections.
func (c *Client) AtNode(id int32) *Client {
	other := *c
	other.node = id
	return &other
}

// Changes builds the changes that set the configs in set, sorted by name, and delete those in unset.
func Changes(set map[string]string, unset []string) (changes []ConfigChange) {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		value := set[name]
		changes = append(changes, ConfigChange{Name: name, Value: &value})
	}
	for _, name := range unset {
		changes = append(changes, ConfigChange{Name: name})
	}
	return changes
}

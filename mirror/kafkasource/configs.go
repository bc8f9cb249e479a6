package kafkasource

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
)

// clusterConfigs are the prefixes of the topic configs that describe the source's brokers or storage rather than the
// topic's data.
var clusterConfigs = []string{
	"min.insync.replicas", "unclean.leader.election.enable", "leader.replication.", "follower.replication.",
	"message.format.version", "message.downconversion.enable", "remote.", "local.retention.", "rocketmq.",
}

// timestampDifference limits timestamps in both directions. Kafka 3.6 split it into two configs, and 4.0 removed it.
const timestampDifference = "message.timestamp.difference.max.ms"

// addConfigs sets the configs of a catalog's topics, and removes the topics that were deleted since they were listed.
func (s *Source) addConfigs(ctx context.Context, c *source.Catalog) error {
	r, byName := kmsg.NewPtrDescribeConfigsRequest(), map[string]*source.Topic{}
	for i := range c.Topics {
		t := &c.Topics[i]
		byName[t.Name] = t
		r.Resources = append(r.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name})
		t.Unsupported = "the source does not describe its configs"
	}
	response, err := r.RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	deleted := map[string]bool{}
	for _, d := range response.Resources {
		t := byName[d.ResourceName]
		switch err := kerr.ErrorForCode(d.ErrorCode); {
		case t == nil:
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			deleted[t.Name] = true
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			t.Unsupported = "the source denies DescribeConfigs on it"
		case err != nil:
			t.Unsupported = fmt.Sprintf("its configs cannot be read: %v", err)
		default:
			t.Unsupported = ""
			c.Warnings = append(c.Warnings, setConfigs(t, d.Configs)...)
		}
	}
	c.Topics = slices.DeleteFunc(c.Topics, func(t source.Topic) bool { return deleted[t.Name] })
	return nil
}

// setConfigs takes the values of source.DataConfigs whatever their origin, because Kafka reports a value that it
// derives from a setting such as log.retention.hours as a default. Of the other configs it takes those that are set.
func setConfigs(t *source.Topic, configs []kmsg.DescribeConfigsResponseResourceConfig) (warnings []string) {
	t.Configs = map[string]string{}
	difference := ""
	for _, config := range configs {
		if config.Value == nil {
			continue
		}
		switch name, value := config.Name, *config.Value; {
		case name == timestampDifference:
			difference = value
		case slices.Contains(source.DataConfigs, name):
			t.Configs[name] = value
		case config.Source == kmsg.ConfigSourceDefaultConfig || config.IsDefault:
		case name == image.RemoteStorage && value == "true":
			warnings = append(warnings, fmt.Sprintf("topic %q is tiered at the source: all its records are "+
				"copied to local disks, unless you set remote.storage.enable on the copy", t.Name))
		case !slices.ContainsFunc(clusterConfigs, func(prefix string) bool { return strings.HasPrefix(name, prefix) }):
			t.Configs[name] = value
		}
	}
	unlimited := strconv.FormatInt(math.MaxInt64, 10)
	for _, name := range []string{image.TimestampBeforeMaxMs, image.TimestampAfterMaxMs} {
		hasOwnLimit := t.Configs[name] != "" && t.Configs[name] != unlimited
		if difference != "" && !hasOwnLimit {
			t.Configs[name] = difference
		}
	}
	return warnings
}

package kafkasource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/mirror/source"
)

// groupConfigPrefixes select the group configs that concern Kafka clients. A duolog source has others too.
var groupConfigPrefixes = []string{"consumer.", "share.", "streams.", "errors.deadletterqueue."}

// addGroupConfigs sets the configs of groups (KIP-848).
func (s *Source) addGroupConfigs(ctx context.Context, groups []*source.Group) error {
	for part := range slices.Chunk(groups, groupsPerRequest) {
		r, byName := kmsg.NewPtrDescribeConfigsRequest(), map[string]*source.Group{}
		for _, g := range part {
			byName[g.Name] = g
			r.Resources = append(r.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Name,
			})
		}
		response, err := r.RequestWith(ctx, s.client)
		if err != nil {
			return fmt.Errorf("describe the configs of groups: %w", err)
		}
		for _, d := range response.Resources {
			g := byName[d.ResourceName]
			switch err := kerr.ErrorForCode(d.ErrorCode); {
			case g == nil:
			case err == nil:
				setGroupConfigs(g, d.Configs)
			case errors.Is(err, kerr.InvalidRequest): // Kafka before 4.0 has no group configs
			case errors.Is(err, kerr.GroupAuthorizationFailed):
				g.ConfigsErr = errors.New("the source denies DescribeConfigs on it")
			default:
				g.ConfigsErr = err
			}
		}
	}
	return nil
}

// setGroupConfigs takes a group's own configs and, for a share group, those that it inherits from a broker's settings.
func setGroupConfigs(g *source.Group, configs []kmsg.DescribeConfigsResponseResourceConfig) {
	set := map[string]string{}
	g.Defaults = map[string]string{}
	for _, config := range configs {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(config.Name, prefix) }
		if config.Value == nil || !slices.ContainsFunc(groupConfigPrefixes, hasPrefix) {
			continue
		}
		inherited := g.Share && hasPrefix("share.") && config.Source != kmsg.ConfigSourceDefaultConfig
		if inherited || config.Source == kmsg.ConfigSourceGroupConfig {
			set[config.Name] = *config.Value
		} else {
			g.Defaults[config.Name] = *config.Value
		}
	}
	if len(set) > 0 {
		g.Configs = set
	}
}

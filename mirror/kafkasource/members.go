package kafkasource

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/mirror/source"
)

// Types of groups, in lower case. Brokers before Kafka 3.8 report none.
const (
	classicType  = "classic"
	consumerType = "consumer"
	shareType    = "share"
	streamsType  = "streams"
)

// Members implements source.Source. The Lookup of a group that may have members is its type.
func (s *Source) Members(ctx context.Context, groups []source.Group) error {
	byType, byName := map[string][]string{}, map[string]*source.Group{}
	for i := range groups {
		if g := &groups[i]; g.Lookup != "" && !g.Denied {
			byType[g.Lookup] = append(byType[g.Lookup], g.Name)
			byName[g.Name] = g
		}
	}
	var failed error
	note := func(name string, members int, topics []string, err error) {
		switch g := byName[name]; {
		case g == nil, errors.Is(err, kerr.GroupIDNotFound):
		case err != nil:
			failed = fmt.Errorf("describe group %q: %w", name, err)
		case members > 0 && len(topics) > 0:
			g.Reads = topics
		case members > 0: // a rebalance hides the subscriptions
			for _, o := range g.Offsets {
				g.Reads = append(g.Reads, o.Topic)
			}
		}
	}
	for kind, names := range byType {
		if err := s.describeGroups(ctx, kind, names, note); err != nil {
			return fmt.Errorf("describe %s groups: %w", kind, err)
		}
	}
	return failed
}

func (s *Source) describeGroups(
	ctx context.Context, kind string, names []string, note func(name string, members int, topics []string, err error),
) error {
	switch kind {
	case classicType:
		described, err := s.admin.DescribeGroups(ctx, names...)
		for name, g := range described {
			note(name, len(g.Members), g.JoinTopics(), g.Err)
		}
		return err
	case consumerType:
		described, err := s.admin.DescribeConsumerGroups(ctx, names...)
		for name, g := range described {
			topics := g.AssignedPartitions().Topics() // includes those of a regular expression
			for _, m := range g.Members {
				topics = append(topics, m.SubscribedTopics...)
			}
			note(name, len(g.Members), topics, g.Err)
		}
		return err
	case shareType:
		described, err := s.admin.DescribeShareGroups(ctx, names...)
		for name, g := range described {
			var topics []string
			for _, m := range g.Members {
				topics = append(topics, m.SubscribedTopicNames...)
			}
			note(name, len(g.Members), topics, g.Err)
		}
		return err
	}
	for _, name := range names { // the listing has said that they are not empty
		note(name, 1, nil, nil)
	}
	return nil
}

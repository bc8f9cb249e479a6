package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// checkBrokers reports the parts of the source that could not be inspected.
func (*manager) checkBrokers(_ context.Context, c *comparison) {
	for _, gap := range c.catalog.Gaps {
		c.add(gap)
	}
	if clusters := c.catalog.Clusters; len(clusters) > 1 && c.mirror.Cluster == "" {
		c.add(mirrorapi.Finding{
			Name: "clusters", Evidence: fmt.Sprint(clusters),
			Text: fmt.Sprintf("the name server has the clusters %s, and all are copied; choose some (%s), or "+
				"keep all", strings.Join(clusters, ", "), c.command("update", "--cluster="+clusters[0])),
		})
	}
	absent := map[string][]string{}
	for _, t := range c.topics {
		for i := range t.Partitions {
			broker := t.Partitions[i].Broker
			if !c.isRegistered(broker) && !slices.Contains(absent[broker], t.Name) {
				absent[broker] = append(absent[broker], t.Name)
			}
		}
	}
	for _, broker := range slices.Sorted(maps.Keys(absent)) {
		c.add(mirrorapi.Finding{
			Name: mirrorapi.FindingName("broker", broker), Topics: absent[broker], Temporary: true,
			Text: fmt.Sprintf("broker %q is not registered with the name server; start it, or give up the messages "+
				"and offsets that are not copied from it", broker),
		})
	}
}

// checkTopics reports the topics and partitions of the source that have no copy.
func (*manager) checkTopics(_ context.Context, c *comparison) {
	for i := range c.catalog.Topics {
		from := &c.catalog.Topics[i]
		t, known := c.img.MirrorTopic(from.Name)
		known = known && t.Mirror == c.mirror.Name
		switch {
		case known && c.follows(t):
			c.checkPartitions(t, from)
		case known && hasEnded(t):
			c.skip(from, "promoted or removed, and no longer followed")
		case isUnusedGroupTopic(from):
			c.skip(from, unusedGroupTopic)
		default:
			c.addMissingTopic(from)
		}
	}
	for _, name := range c.catalog.Hidden {
		c.add(mirrorapi.Finding{
			Name: mirrorapi.FindingName("topic", name), Topics: []string{name},
			Text: fmt.Sprintf("topic %q cannot be compared: the source denies Describe on it", name),
		})
	}
}

func (c *comparison) skip(t *source.Topic, reason string) {
	c.skipped = append(c.skipped, mirrorapi.SkippedTopic{Name: t.SourceName, Reason: reason})
}

const unusedGroupTopic = "empty retry or dead-letter topic"

// isUnusedGroupTopic reports whether a topic is an empty retry or dead-letter topic. Consumers create these wherever
// they connect, so one without a copy loses nothing.
func isUnusedGroupTopic(t *source.Topic) bool {
	return image.GroupTopic(t.Name) &&
		!slices.ContainsFunc(t.Partitions, func(p source.Partition) bool { return p.End < 0 || p.End > p.Start })
}

func (c *comparison) addMissingTopic(from *source.Topic) {
	f := mirrorapi.Finding{Name: mirrorapi.FindingName("topic", from.Name), Topics: []string{from.Name}}
	reason, rejected := c.rejected[from.Name]
	switch {
	case c.mirror.State == image.Promoted:
		f.Text = fmt.Sprintf("topic %q is not copied, and the promoted mirror takes no new topics; it has %s",
			from.SourceName, describeQueues(from.Partitions))
	case rejected:
		f.Text = fmt.Sprintf("topic %q cannot be mirrored: %s", from.SourceName, reason)
		if here, exists := c.img.Topic(from.Name); exists {
			if name, ok := here.KafkaName(); ok {
				f.Text += fmt.Sprintf("; delete the one here with its records (%s), or leave the source's behind",
					commandLine("topic delete", name))
			}
		}
	default:
		f.Text = fmt.Sprintf("topic %q has no copy yet: the mirror is paused, or partitions are unavailable",
			from.SourceName)
		f.Temporary = true
	}
	c.add(f)
}

func (c *comparison) checkPartitions(t *image.MirrorTopic, from *source.Topic) {
	if reason, rejected := c.rejected[from.Name]; rejected {
		c.add(mirrorapi.Finding{
			Name: mirrorapi.FindingName("topic", t.Name), Topics: []string{t.Name},
			Text: fmt.Sprintf("topic %q cannot be mirrored: %s", from.SourceName, reason),
		})
		return
	}
	added := newQueues(t, from)
	losesNothing := hasEnded(t) && isUnusedGroupTopic(&source.Topic{Name: t.Name, Partitions: added})
	if len(added) == 0 || losesNothing {
		return
	}
	c.add(mirrorapi.Finding{
		Name: mirrorapi.FindingName("partitions", t.Name), Topics: []string{t.Name}, Temporary: !hasEnded(t),
		Text:     fmt.Sprintf("topic %q has more at the source than is mirrored: %s", t.Name, describeQueues(added)),
		Evidence: fmt.Sprint(added),
	})
}

// describeQueues summarizes partitions of the source.
func describeQueues(partitions []source.Partition) string {
	const maxListed = 8
	var names []string
	offsets := int64(0)
	for i, p := range partitions {
		offsets += p.End - p.Start
		if i < maxListed {
			names = append(names, p.Queue.String())
		} else if i == maxListed {
			names = append(names, "…")
		}
	}
	return fmt.Sprintf("%d offsets in the partitions %s", offsets, strings.Join(names, ", "))
}

// checkRouting reports the RocketMQ topics whose queues have other positions in the route here. Producers select the
// queue of a key by its position, in the order of broker names and queue ids.
func (*manager) checkRouting(_ context.Context, c *comparison) {
	if c.mirror.Source.Protocol != image.ByRocketMQ {
		return
	}
	shards := shardsByName(c.img)
	for _, t := range c.topics {
		sameQueues := t.source != nil && len(t.source.Partitions) == len(t.Partitions) && !slices.Contains(t.from, nil)
		if hasEnded(t.MirrorTopic) || image.GroupTopic(t.Name) || !sameQueues {
			continue
		}
		var there, here []source.Queue
		for _, p := range t.source.Partitions {
			if !p.ReadOnly {
				there = append(there, p.Queue)
			}
		}
		for _, shard := range shards {
			for _, number := range t.here.OnBroker(shard.ID) {
				if p := t.Partition(number); p != nil {
					here = append(here, sourceQueueOf(p))
				}
			}
		}
		if difference := routeDifference(there, here); difference != "" {
			c.add(mirrorapi.Finding{
				Name: mirrorapi.FindingName("routing", t.Name), Topics: []string{t.Name},
				Text: fmt.Sprintf("keys of topic %q will select other queues after the switch: %s; let ordered "+
					"consumers catch up before producers start", t.Name, difference),
				Evidence: fmt.Sprint(there, here),
			})
		}
	}
}

// routeDifference describes how two lists of writable queues differ, or returns "". A topic without any at the source
// has been closed to its producers for the switch.
func routeDifference(there, here []source.Queue) string {
	if len(there) == 0 {
		return ""
	}
	if len(there) != len(here) {
		return fmt.Sprintf("producers write to %d queues at the source, and to %d here", len(there), len(here))
	}
	for i := range there {
		if there[i] != here[i] {
			return fmt.Sprintf("queue %d of the route is %v at the source, and the copy of %v here", i, there[i],
				here[i])
		}
	}
	return ""
}

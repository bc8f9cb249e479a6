package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/service/route"
)

// checkGroups compares each group's offsets per partition, and reports the consumers that remain at the source.
func (*manager) checkGroups(_ context.Context, c *comparison) {
	topics := map[string]*comparedTopic{}
	for _, t := range c.topics {
		topics[t.SourceName] = t
	}
	for _, g := range c.groups {
		switch {
		case g.Denied:
			c.add(mirrorapi.Finding{
				Name: mirrorapi.FindingName("group", g.Name),
				Text: fmt.Sprintf("group %q cannot be compared, and its offsets may be missing: the source denies "+
					"Describe on it", g.Name),
			})
		case g.err != nil:
			c.add(mirrorapi.Finding{
				Name: mirrorapi.FindingName("offsets", g.Name), Temporary: true,
				Text: fmt.Sprintf("the offsets of group %q are not copied: %v", g.Name, g.err),
			})
		}
		for _, name := range slices.Compact(slices.Sorted(slices.Values(g.Reads))) {
			if t := topics[name]; t != nil {
				f := g.finding("members", t, "has members at the source that consume topic %q; stop them, or let "+
					"them go on", t.Name)
				f.Temporary = !hasEnded(t.MirrorTopic)
				c.add(f)
			}
		}
		for t, offsets := range g.byTopic() {
			if hasEnded(t.MirrorTopic) {
				c.checkLaterCommits(g, t, offsets)
			} else if g.err == nil {
				c.checkGroupOffsets(g, t, offsets)
			}
		}
	}
}

// checkGroupConfigs compares the configs of the Kafka groups that consume a topic that is not promoted yet.
func (g *manager) checkGroupConfigs(_ context.Context, c *comparison) {
	if c.mirror.Source.Protocol != image.ByKafka {
		return
	}
	img := g.Image() // the round may have created groups
	for _, group := range c.groups {
		var topics []string
		for t := range group.byTopic() {
			if !hasEnded(t.MirrorTopic) {
				topics = append(topics, t.Name)
			}
		}
		if len(topics) > 0 {
			c.compareGroupConfigs(group, route.GroupConfigs(img, group.Name), topics)
		}
	}
}

// compareGroupConfigs compares the configs that are set on either side.
func (c *comparison) compareGroupConfigs(g *groupCopy, own map[string]string, topics []string) {
	// The configs of other groups only tune their timing, so a warning is enough.
	if g.Share && g.ConfigsErr != nil {
		c.add(mirrorapi.Finding{
			Name: mirrorapi.FindingName("group-config", g.Name), Topics: topics,
			Text: fmt.Sprintf("the configs of share group %q, such as its isolation level, cannot be compared: %v",
				g.Name, g.ConfigsErr),
		})
	}
	wanted := map[string]string{}
	maps.Copy(wanted, g.Configs)
	for name := range own {
		if value, ok := g.Defaults[name]; ok {
			wanted[name] = value
		}
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		there := wanted[name]
		here, set := own[name]
		if !set {
			here = groupDefaults()[name]
		}
		if compareConfig(name, there, here) == equal {
			continue
		}
		c.add(mirrorapi.Finding{
			Name: mirrorapi.FindingName("group-config", g.Name, name), Topics: topics, Evidence: there + " " + here,
			Text:    fmt.Sprintf("group %q has %s=%s at the source, and %s here", g.Name, name, there, here),
			Command: commandLine("group alter", g.Name, "--config="+name+"="+there),
		})
	}
}

func (g *groupCopy) finding(kind string, t *comparedTopic, format string, args ...any) mirrorapi.Finding {
	return mirrorapi.Finding{
		Name: mirrorapi.FindingName(kind, g.Name, t.Name), Topics: []string{t.Name},
		Text: fmt.Sprintf("group %q ", g.Name) + fmt.Sprintf(format, args...),
	}
}

// evidenceOf returns a text that changes with the source's offsets.
func evidenceOf(offsets []*groupOffset) string {
	var evidence []byte
	for _, o := range offsets {
		evidence = fmt.Appendf(evidence, "%d=%d ", o.partition(), o.source)
	}
	return string(evidence)
}

// checkGroupOffsets reports a group that would skip or repeat records of a topic that is not promoted yet.
func (c *comparison) checkGroupOffsets(g *groupCopy, t *comparedTopic, offsets []*groupOffset) {
	var differing, repeating []*groupOffset
	for _, o := range offsets {
		if o.differs() {
			differing = append(differing, o)
		}
		if o.acknowledged != 0 && !o.isLocal() {
			repeating = append(repeating, o)
		}
	}
	if len(differing) > 0 {
		o, here := differing[0], "has no offset"
		if o.here >= 0 {
			here = fmt.Sprint("is at ", o.here)
		}
		f := g.finding("offsets", t, "differs in %d partitions of topic %q: in partition %d it is at %d at the "+
			"source, and %s here", len(differing), t.Name, o.partition(), o.source, here)
		f.Evidence = evidenceOf(differing)
		f.Temporary = o.reads || !o.isLocal() || t.lag(t.ends()) > 0
		resetHelps := o.isLocal() && !o.members && o.here < o.wanted()
		if name, ok := t.here.KafkaName(); ok && resetHelps {
			f.Command = commandLine("group reset", g.Name,
				fmt.Sprintf("--topic=%s:%d", name, o.partition()), fmt.Sprint("--to-offset=", o.wanted()))
		}
		c.add(f)
	}
	if len(repeating) > 0 {
		o, count := repeating[0], "possibly some"
		if o.acknowledged > 0 {
			count = fmt.Sprint(o.acknowledged)
		}
		f := g.finding("acknowledged", t, "would receive acknowledged records again in %d partitions of topic %q: %s "+
			"after offset %d of partition %d; let it catch up at the source, or allow that", len(repeating), t.Name,
			count, o.source, o.partition())
		f.Temporary = slices.Contains(g.Reads, t.SourceName)
		c.add(f)
	}
}

// checkLaterCommits reports a group that has gone on at the source since the promotion of a topic.
func (c *comparison) checkLaterCommits(g *groupCopy, t *comparedTopic, offsets []*groupOffset) {
	later := slices.DeleteFunc(slices.Clone(offsets), func(o *groupOffset) bool {
		// The position of a share group falls back to its start offset when the source gets further records.
		fellBack := o.source < o.recorded && o.acknowledged != 0
		return !o.final || o.source == o.recorded || fellBack
	})
	if len(later) > 0 {
		f := g.finding("commits", t, "has committed at the source since topic %q was promoted, in %d partitions: "+
			"offset %d in partition %d", t.Name, len(later), later[0].source, later[0].partition())
		f.Evidence = evidenceOf(later)
		c.add(f)
	}
}

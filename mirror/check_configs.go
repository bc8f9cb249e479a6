package mirror

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/service/rpc"
)

// serveDefaults returns this node's defaults of source.DataConfigs.
func (s *Service) serveDefaults(context.Context, rpc.Origin, *struct{}) (map[string]string, error) {
	d := s.Options().Topics
	var policies []string
	if d.Compact {
		policies = append(policies, image.CompactPolicy)
	}
	if !d.KeepAll {
		policies = append(policies, image.DeletePolicy)
	}
	defaults := map[string]string{
		image.CleanupPolicy: strings.Join(policies, ","), image.CompressionType: d.Compression,
		image.TimestampType: image.CreateTime, image.DirtyRatio: fmt.Sprint(d.Compaction.DirtyRatio),
	}
	if d.LogAppendTime {
		defaults[image.TimestampType] = image.LogAppendTime
	}
	for name, value := range map[string]int64{
		image.RetentionMs: d.RetentionMs, image.RetentionBytes: d.RetentionBytes,
		image.SegmentMs: d.SegmentMs, image.SegmentBytes: d.SegmentBytes,
		image.MinCompactionLagMs: d.Compaction.MinLagMs, image.MaxCompactionLagMs: d.Compaction.MaxLagMs,
		image.DeleteRetentionMs: d.Compaction.DeleteRetentionMs, image.MaxMessageBytes: int64(d.MaxMessageBytes),
		image.TimestampBeforeMaxMs: d.TimestampBeforeMaxMs, image.TimestampAfterMaxMs: d.TimestampAfterMaxMs,
	} {
		defaults[name] = strconv.FormatInt(value, 10)
	}
	return defaults, nil
}

// nodeDefaults asks all nodes for their defaults, once per comparison.
func (g *manager) nodeDefaults(ctx context.Context, c *comparison) map[image.NodeID]map[string]string {
	if c.defaults != nil {
		return c.defaults
	}
	c.defaults = map[image.NodeID]map[string]string{}
	for node := range c.img.Nodes() {
		if node.Role == image.ControllerRole {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
		defaults, err := g.defaultsCalls.CallNode(ctx, node.ID, &struct{}{})
		cancel()
		if err == nil {
			c.defaults[node.ID] = defaults
			continue
		}
		c.add(mirrorapi.Finding{
			Name: mirrorapi.FindingName("node", fmt.Sprint(node.ID)), Temporary: true,
			Text: fmt.Sprintf("the topic defaults of node %d cannot be compared with the source: %v", node.ID, err),
		})
	}
	return c.defaults
}

// setting is a value that a config has here.
type setting struct{ value, where string }

// settings returns a topic's own value of a config, or else the default of each node.
func (g *manager) settings(ctx context.Context, c *comparison, t *image.Topic, name string) (all []setting) {
	if value, own := t.Configs[name]; own {
		return []setting{{value, "here"}}
	}
	if !slices.Contains(source.DataConfigs, name) {
		def, _ := controller.TopicConfig(name)
		return []setting{{def.Default, "here"}}
	}
	defaults := g.nodeDefaults(ctx, c)
	for _, node := range slices.Sorted(maps.Keys(defaults)) {
		all = append(all, setting{defaults[node][name], fmt.Sprint("on node ", node)})
	}
	return all
}

// checkConfigs compares the effective configs of the topics that are not promoted yet.
func (g *manager) checkConfigs(ctx context.Context, c *comparison) {
	limits := controller.Defaults{MaxMessageBytes: g.MaxMessageBytes()}
	for _, t := range c.topics {
		if hasEnded(t.MirrorTopic) || t.State == image.Failed || t.source == nil {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(t.source.Configs)) {
			if _, known := controller.TopicConfig(name); known { // the others cause a warning
				c.checkConfig(t, name, g.settings(ctx, c, t.here, name), limits)
			}
		}
		deletes := t.source.Configs[image.CleanupPolicy] == image.DeletePolicy
		if deletes && !strings.HasPrefix(t.Name, image.RetryPrefix) {
			c.checkRetention(t, g.settings(ctx, c, t.here, image.RetentionMs), g.Now())
		}
	}
}

func (c *comparison) checkConfig(t *comparedTopic, name string, settings []setting, limits controller.Defaults) {
	there := t.source.Configs[name]
	differs := func(s setting) bool { return compareConfig(name, there, s.value) == different }
	generous := func(s setting) bool { return compareConfig(name, there, s.value) == higher }
	describe := func(s setting) string {
		return fmt.Sprintf("has %s=%s at the source, and %s %s", name, there, s.value, s.where)
	}
	i := slices.IndexFunc(settings, differs)
	if i < 0 {
		if i := slices.IndexFunc(settings, generous); i >= 0 {
			c.warnf("topic %q %s", t.Name, describe(settings[i]))
		}
		return
	}
	f := t.finding("config", "%s", describe(settings[i]))
	f.Name, f.Evidence = mirrorapi.FindingName("config", t.Name, name), there+" "+settings[i].value
	f.Temporary = t.State == image.Paused // it follows the source again when it is resumed
	compacts, _ := image.ParseCleanupPolicy(there)
	switch err := controller.CheckTopicConfig(c.img, t.Name, name, there, limits); {
	case err != nil:
		f.Text += fmt.Sprintf(", which cannot follow (%v)", err)
	case name == image.CleanupPolicy && compacts && t.here.Configs[image.RemoteStorage] == "true":
		f.Text += ", because a tiered topic cannot be compacted"
	default:
		f.Command = t.command("alter", "--config="+name+"="+there)
	}
	c.add(f)
}

// checkRetention reports messages that a RocketMQ source keeps beyond the retention time. It deletes only whole files
// of its commitlog, once a day, so a quiet broker keeps old messages indefinitely.
func (c *comparison) checkRetention(t *comparedTopic, retention []setting, now time.Time) {
	age := int64(0)
	for _, p := range t.from {
		if p != nil && p.Oldest > 0 {
			age = max(age, now.UnixMilli()-p.Oldest)
		}
	}
	for _, s := range retention {
		if limit, ok := parseLimit(s.value); ok && age > limit {
			f := t.finding("retention", "has messages of up to %d hours at the source, but %s=%s would delete them "+
				"here; keep them", age/time.Hour.Milliseconds(), image.RetentionMs, s.value)
			f.Command, f.Evidence = t.command("alter", "--config="+image.RetentionMs+"=-1"), s.value
			c.add(f)
			return
		}
	}
}

// relation is the result of compareConfig.
type relation int

const (
	equal  relation = iota
	higher          // a limit that accepts and keeps more here
	different
)

// limitConfigs are the configs whose higher values lose nothing.
var limitConfigs = []string{
	image.RetentionMs, image.RetentionBytes, image.DeleteRetentionMs, image.MaxMessageBytes,
	image.TimestampBeforeMaxMs, image.TimestampAfterMaxMs,
}

// compareConfig compares two values of a config by their meaning.
func compareConfig(name, there, here string) relation {
	same := strings.EqualFold(strings.TrimSpace(there), strings.TrimSpace(here))
	switch {
	case same:
	case name == image.CleanupPolicy:
		compacts, deletes := image.ParseCleanupPolicy(there)
		compactsHere, deletesHere := image.ParseCleanupPolicy(here)
		same = compacts == compactsHere && deletes == deletesHere
	case name == image.DirtyRatio:
		a, _ := strconv.ParseFloat(there, 64)
		b, err := strconv.ParseFloat(here, 64)
		same = err == nil && a == b
	case slices.Contains(limitConfigs, name):
		a, validThere := parseLimit(there)
		b, validHere := parseLimit(here)
		if validThere && validHere && b > a {
			return higher
		}
		same = validThere && validHere && a == b
	}
	if same {
		return equal
	}
	return different
}

// parseLimit parses a limit, of which negative values mean none.
func parseLimit(value string) (int64, bool) {
	limit, err := strconv.ParseInt(value, 10, 64)
	if limit < 0 {
		limit = math.MaxInt64
	}
	return limit, err == nil
}

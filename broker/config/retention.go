package config

import (
	"cmp"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// TopicPolicy returns the retention policy of a topic's queues, given the node's defaults.
func (o *Options) TopicPolicy(img *image.Image, topic *image.Topic) rocketcore.RetentionPolicy {
	policy := RetentionPolicy(topic.Settings(o.TopicDefaults()))
	policy.Tier = tierPolicy(topic.Tiering(o.Remote.LocalMs, o.Remote.LocalBytes), &policy)
	if img.IsReadOnlyMirror(topic) { // it follows the start offsets of its source
		policy.MaxAge = 0
		policy.MaxBytes = 0
		policy.KeepNothing = false
	}
	if !controller.Compacts(img) { // a node without compaction support might receive a copy
		policy.Compact = nil
	}
	return policy
}

// RetentionPolicy converts a topic's settings, without those of tiered storage.
func RetentionPolicy(settings image.Settings) rocketcore.RetentionPolicy {
	policy := rocketcore.RetentionPolicy{
		SegmentBytes: settings.SegmentBytes, SegmentAge: retentionTime(settings.SegmentMs),
	}
	if c := &settings.Compaction; settings.Compact {
		policy.Compact = &rocketcore.CompactionPolicy{
			MinLag: retentionTime(c.MinLagMs), MaxLag: retentionTime(c.MaxLagMs),
			DeleteRetention: retentionTime(c.DeleteRetentionMs),
			MinDirtyRatio:   c.DirtyRatio,
		}
	}
	if settings.KeepAll {
		return policy
	}
	policy.MaxBytes, policy.KeepNothing = max(settings.RetentionBytes, 0), settings.RetentionBytes == 0
	if settings.RetentionMs >= 0 {
		policy.MaxAge = max(retentionTime(settings.RetentionMs), time.Millisecond)
	}
	return policy
}

// tierPolicy converts a topic's configs. total is its retention policy.
func tierPolicy(t image.Tiering, total *rocketcore.RetentionPolicy) (p rocketcore.TierPolicy) {
	if !t.Enabled {
		return rocketcore.TierPolicy{Mode: rocketcore.TierOff}
	}
	if t.CopyDisabled {
		return rocketcore.TierPolicy{Mode: rocketcore.TierReadOnly}
	}
	p.Mode = rocketcore.TierOn
	if t.LocalMs >= 0 {
		p.LocalAge = max(retentionTime(t.LocalMs), time.Millisecond)
	}
	p.LocalBytes = max(t.LocalBytes, 0)
	if t.LocalBytes == 0 {
		p.LocalAge = time.Millisecond
	}
	if t.CopyLagMs == 0 || t.CopyLagBytes == 0 {
		return p
	}
	p.CopyLag, p.CopyLagBytes = retentionTime(t.CopyLagMs), t.CopyLagBytes
	if t.CopyLagBytes < 0 {
		p.CopyLagBytes = cmp.Or(p.LocalBytes, total.MaxBytes)
	}
	if t.CopyLagMs < 0 {
		p.CopyLag = cmp.Or(p.LocalAge, total.MaxAge)
	}
	return p
}

func retentionTime(ms int64) time.Duration {
	return time.Duration(min(ms, MaxRetentionMs)) * time.Millisecond
}

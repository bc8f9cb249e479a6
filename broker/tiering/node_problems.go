package tiering

import (
	"context"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Problems of single topics, for the log and the metrics: damaged objects, and settings that stop uploads.

// maxProblems limits each list of problems.
const maxProblems = 100

// damagedPartition summarizes the lost records of a partition, or those that wait for a repair.
type damagedPartition struct {
	topic     string
	partition int32
	lost      bool
	from, to  message.Offset // enclose all of them
	object    string         // the first one
	cause     string
}

// trimCommand returns the command that gives up the lost records, with all earlier ones.
func (d *damagedPartition) trimCommand() string {
	return fmt.Sprintf("duolog topic trim --offset %d -p %d %s", d.to, d.partition, shell.Operands(d.topic))
}

// damagedPartitions returns the damage that this node's replicas know of, with the losses first.
func (n *Node) damagedPartitions() []damagedPartition {
	var lost, repairable []damagedPartition
	img := n.metadata().Image()
	for shard := range img.Shards() {
		store, ok := n.local(shard.ID)
		if !ok {
			continue
		}
		for _, d := range store.Tiers().Damage() {
			topic, ok := img.TopicByID(image.UUID(d.Queue.Topic))
			if !ok || !slices.Contains(topic.OnShard(shard.ID), d.Queue.Number) {
				continue
			}
			list := &repairable
			if d.Lost {
				list = &lost
			}
			last := len(*list) - 1
			if last >= 0 && (*list)[last].topic == topic.Name && (*list)[last].partition == d.Queue.Number {
				(*list)[last].to = d.To
				continue
			}
			*list = append(*list, damagedPartition{
				topic: topic.Name, partition: d.Queue.Number, lost: d.Lost, from: d.From, to: d.To, object: d.Object,
				cause: d.Cause.Error(),
			})
		}
	}
	all := append(lost, repairable...)
	return all[:min(len(all), maxProblems)]
}

// stoppedTopic is a topic with remote.storage.enable=true whose records this node would not upload.
type stoppedTopic struct{ topic, reason string }

func (n *Node) stoppedTopics() (all []stoppedTopic) {
	img := n.metadata().Image()
	o := n.now()
	for topic := range img.Topics() {
		tiering := topic.Tiering(o.Remote.LocalMs, o.Remote.LocalBytes)
		if !tiering.Enabled || !n.opts.IsBroker() || len(all) == maxProblems {
			continue
		}
		policy := o.TopicPolicy(img, topic)
		reason := uploadObstacle(tiering, &policy)
		switch {
		case reason != "" || tiering.CopyDisabled:
		case n.store == nil:
			reason = "the node has remote.log.storage.system.enable=false; enable it"
		case o.Remote.ReadOnly:
			reason = "the node has remote.log.storage.read.only=true; unset it when the store has been changed"
		}
		if reason != "" {
			all = append(all, stoppedTopic{topic.Name, reason})
		}
	}
	return all
}

// uploadObstacle explains why a tiered topic's effective configs keep its records from being uploaded although its
// user has not asked for that, or returns "".
func uploadObstacle(t image.Tiering, p *rocketcore.RetentionPolicy) string {
	shorterLocalAge := t.LocalMs >= 0 && (p.MaxAge <= 0 || t.LocalMs < p.MaxAge.Milliseconds())
	smallerLocalSize := t.LocalBytes >= 0 && (p.MaxBytes <= 0 || t.LocalBytes < p.MaxBytes)
	lag := p.Tier
	expiresWithinLag := lag.CopyLag > 0 && p.MaxAge > 0 && lag.CopyLag >= p.MaxAge
	uploadsBySize := lag.CopyLagBytes > 0 && (p.MaxBytes <= 0 || lag.CopyLagBytes < p.MaxBytes)
	switch {
	case p.Compact != nil:
		return "the topic inherits log.cleanup.policy=compact, and compacted topics stay local; set " +
			"cleanup.policy=delete on the topic"
	case t.CopyDisabled && (shorterLocalAge || smallerLocalSize):
		return "remote.log.copy.disable=true keeps new records on local disks beyond the local retention; unset it, " +
			"or set local.retention.ms and local.retention.bytes to -2 on the topic"
	case expiresWithinLag && !uploadsBySize:
		return "retention deletes the records before remote.copy.lag.ms has passed; set a lower remote.copy.lag.ms " +
			"on the topic"
	}
	return ""
}

// logProblems logs each problem when it appears or changes, until ctx is done.
func (n *Node) logProblems(ctx context.Context) {
	var damaged []damagedPartition
	var stopped []stoppedTopic
	for sleep(ctx, n.opts.Remote.Interval) {
		if n.History() == "" {
			continue
		}
		knownDamaged, knownStopped := damaged, stopped
		damaged = n.damagedPartitions()
		stopped = n.stoppedTopics()
		for _, d := range damaged {
			log := n.log.With("topic", d.topic, "partition", d.partition, "first", d.from, "last", d.to-1,
				"object", d.object, "err", d.cause)
			switch {
			case slices.Contains(knownDamaged, d):
			case d.lost:
				log.Error("tiered records are unreadable; restore their objects, or delete the partition's records "+
					"up to there", "command", d.trimCommand())
			default:
				log.Warn("tiered records have a damaged object, which waits to be uploaded again")
			}
		}
		for _, s := range stopped {
			if !slices.Contains(knownStopped, s) {
				n.log.Warn("a tiered topic is not uploaded", "topic", s.topic, "reason", s.reason)
			}
		}
	}
}

package mirror

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// quietPeriod is how long producers must have left a topic of the source alone before a promotion.
const quietPeriod = 5 * time.Second

// activity follows the writes of producers to a topic of the source.
type activity struct {
	marks []int64   // by partition; they change with each such write
	since time.Time // when the marks were first seen with these values
	ends  []int64   // of the source
	asked time.Time // when the ends were requested
}

// next returns the activity after another round, and whether the topic is idle: the copy has reached end offsets that
// were read a quiet period after the last write. Those of the previous round suffice, because a RocketMQ source keeps
// releasing delayed messages, which the mirror also appends after the promotion.
func (a activity) next(t *comparedTopic, asked, now time.Time) (_ activity, idle bool) {
	next := activity{marks: t.ends(), since: a.since, ends: t.ends(), asked: asked}
	for i, p := range t.progress {
		switch {
		case p == nil || next.ends[i] < 0:
		case p.Produced != nil:
			next.marks[i] = *p.Produced
		default:
			next.marks[i] = max(next.ends[i], p.Copied)
		}
	}
	if !slices.Equal(next.marks, a.marks) {
		next.since = now
		return next, false
	}
	covers := func(read activity) bool { return read.asked.Sub(a.since) >= quietPeriod && t.lag(read.ends) == 0 }
	return next, covers(next) || covers(a)
}

// ends returns the source's end offsets, with -1 for a partition that is absent or unavailable.
func (t *comparedTopic) ends() []int64 {
	ends := make([]int64, len(t.from))
	for i, p := range t.from {
		ends[i] = -1
		if p != nil {
			ends[i] = p.End
		}
	}
	return ends
}

// lag counts the offsets below the given ends that are not copied, in the partitions whose progress is known.
func (t *comparedTopic) lag(ends []int64) (lag int64) {
	for i, p := range t.progress {
		if p != nil && i < len(ends) {
			lag += max(ends[i]-p.Copied, 0)
		}
	}
	return lag
}

// checkOffsets compares the start and end offsets of all partitions.
func (*manager) checkOffsets(_ context.Context, c *comparison) {
	for _, t := range c.topics {
		switch t.State {
		case image.Failed:
			f := t.finding("failed", "has failed and is not a complete copy; delete it here to copy it again")
			f.Required, f.Command = true, t.command("delete")
			c.add(f)
		case image.Paused:
			c.addWait(t.finding("paused", "is paused"), c.command("resume", "--topic="+t.Name))
		case image.Promoted:
			c.checkAvailable(t)
			c.checkPromoted(t)
		case image.Mirroring, image.Promoting:
			c.checkAvailable(t)
			c.checkCopy(t)
			c.checkDeleted(t)
		}
		if events := t.events(undeliverableEvent); len(events) > 0 {
			f := t.finding("undeliverable", "has messages that consumers would skip, such as in %s",
				events[len(events)-1].Text)
			f.Evidence = fmt.Sprint(len(events), events[len(events)-1].Text)
			c.add(f)
		}
	}
}

// addWait adds a finding that a promotion must wait for.
func (c *comparison) addWait(f mirrorapi.Finding, command string) {
	f.Temporary = true
	f.Required = true
	f.Command = command
	c.add(f)
}

func (c *comparison) showPartitions(t *comparedTopic) string {
	return c.command("status", "--topic="+t.Name, "--partitions")
}

func (t *comparedTopic) events(kind string) (events []image.MirrorEvent) {
	for _, e := range t.Events {
		if strings.Contains(e.Text, kind) {
			events = append(events, e)
		}
	}
	return events
}

func (c *comparison) checkAvailable(t *comparedTopic) {
	for _, p := range t.from {
		if p != nil && p.End < 0 {
			f := t.finding("unavailable", "is not fully available at the source: partition %v reports no offsets; "+
				"restore it, or give up its records that are not copied", p.Queue)
			f.Temporary = true
			c.add(f)
			return
		}
	}
}

// checkCopy reports why a topic that is being copied is not complete.
func (c *comparison) checkCopy(t *comparedTopic) {
	open := false
	starting := false
	missing := int64(0)
	for i, p := range t.progress {
		number, from := t.Partitions[i].Partition, t.from[i]
		switch {
		case p == nil:
			c.addWait(t.finding("copy", "has no known progress in partition %d yet", number), c.showPartitions(t))
			return
		case from == nil || from.End < 0: // other findings cover it
		case p.Err != "":
			f := t.finding("copy", "is not being copied in partition %d: %s", number, p.Err)
			f.Temporary = !p.Denied
			f.Required = true
			f.Command = c.showPartitions(t)
			c.add(f)
			return
		default:
			starting = starting || !p.Verified
			missing += max(p.Start-from.Start, 0)
		}
		open = open || p.Open
	}
	switch lag := t.lag(t.ends()); {
	case !t.idle && lag > 0 && c.mirror.BytesPerSecond > 0:
		c.addWait(t.finding("lag", "is not fully copied: %d offsets remain, and the mirror is throttled", lag),
			c.command("update", "--throttle=0"))
	case !t.idle && lag > 0:
		c.addWait(t.finding("lag", "is not fully copied: %d offsets remain", lag), c.showPartitions(t))
	case !t.idle:
		c.addDelay(t, "has not been idle at the source for %v; stop its producers", quietPeriod)
	case starting:
		c.addDelay(t, "is being reconnected to the source")
	case open:
		c.addWait(t.finding("transaction", "has an open transaction at the source; end it there, or abort it here "+
			"and switch at once"), c.command("failover", "--topic="+t.Name))
	}
	if missing > 0 {
		f := t.finding("start", "starts later here: the source has %d earlier offsets", missing)
		f.Temporary = true // the source may have deleted them since it was asked
		c.add(f)
	}
}

// addDelay records a reason for a promotion to wait that is no difference between the two sides.
func (c *comparison) addDelay(t *comparedTopic, format string, args ...any) {
	f := t.finding("active", format, args...)
	f.Command = c.showPartitions(t)
	c.delays = append(c.delays, f)
}

// checkDeleted reports the partitions that the source has deleted. A complete copy of them can be promoted.
func (c *comparison) checkDeleted(t *comparedTopic) {
	deleted, lost := 0, int64(0)
	for i, p := range t.progress {
		if !c.isDeleted(t, i) {
			continue
		}
		deleted++
		if p != nil {
			lost += max(max(t.lastEnds[i], p.SourceEnd)-p.Copied, 0)
		}
	}
	switch {
	case lost > 0:
		c.add(t.finding("deleted", "was deleted at the source before its last %d offsets were copied", lost))
	case deleted > 0:
		c.warnf("topic %q: %d of %d partitions no longer exist at the source, and stay here", t.Name, deleted,
			len(t.Partitions))
	}
}

// checkPromoted reports the records that have arrived at the source since a promotion, or are still to come.
func (c *comparison) checkPromoted(t *comparedTopic) {
	if t.recreated {
		f := t.finding("writes", "is promoted, but was recreated at the source")
		f.Evidence = "recreated"
		c.add(f)
		return
	}
	ends := t.ends()
	if c.mirror.Source.Protocol == image.ByKafka {
		later := int64(0)
		for i, p := range t.Partitions {
			later += max(ends[i]-max(p.End, p.Start), 0)
		}
		if later > 0 && !isReversed(c.img, t.MirrorTopic) { // see checkForeign
			f := t.finding("writes", "is promoted, but its source has %d later offsets, which are not copied", later)
			f.Evidence = fmt.Sprint(ends)
			c.add(f)
		}
		return
	}
	if events := t.events(lateWriteEvent); len(events) > 0 {
		f := t.finding("writes", "is promoted, but a producer has written to the source since; the mirror appends "+
			"its messages here only until it is deleted")
		f.Evidence = fmt.Sprint(events[len(events)-1].Time)
		c.add(f)
	}
	if t.lag(ends) > 0 || slices.Contains(t.progress, nil) {
		f := t.finding("lag", "may have messages at the source that are not copied yet")
		f.Temporary, f.Command = true, c.showPartitions(t)
		c.add(f)
	}
	if t.source != nil {
		c.addPending(mirrorapi.FindingName("pending", t.Name), fmt.Sprintf("topic %q", t.Name), t.source.Pending,
			[]string{t.Name})
	}
}

// checkPending reports the pending messages that may belong to any promoted topic.
func (*manager) checkPending(_ context.Context, c *comparison) {
	var promoted []string
	for _, t := range c.topics {
		if t.State == image.Promoted {
			promoted = append(promoted, t.Name)
		}
	}
	if len(promoted) > 0 {
		c.addPending("pending", "unknown topics", c.catalog.Unattributed, promoted)
	}
}

func (c *comparison) addPending(name, subject string, p mirrorapi.Pending, topics []string) {
	if p.Delayed+p.Half > 0 {
		c.add(mirrorapi.Finding{
			Name: name, Topics: topics, Temporary: true,
			Text: fmt.Sprintf("the source still holds %d delayed and %d half messages of %s; wait for them, or give "+
				"them up", p.Delayed, p.Half, subject),
		})
	}
}

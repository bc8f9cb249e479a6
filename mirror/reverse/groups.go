package reverse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

const parallelGroups = 8

type groupQueue struct {
	group string
	queue message.Queue
}

// groupCopy is the work on one group in a round.
type groupCopy struct {
	local  *localGroup
	remote source.GroupAt
	// offsets are those to commit, and queues their local partitions.
	offsets []source.Offset
	queues  []message.Queue
	notes   []groupNote
}

// groupNote says why a group's offsets in a topic are not final at the source.
type groupNote struct {
	topic string
	state string // of the group, if the note is its first; empty for the note that the group has members here
	text  string
	level noteLevel
}

type noteLevel int

const (
	transient noteLevel = iota // a finish waits for it
	harmless                   // a warning
	harmful                    // a warning, for which a finish waits unless it is forced
	failure                    // like harmful, but a problem
)

// notef adds a note, unless the topic has one with that state: the first partition stands for the others.
func (c *groupCopy) notef(topic, state string, level noteLevel, format string, args ...any) {
	if !slices.ContainsFunc(c.notes, func(n groupNote) bool { return n.topic == topic && n.state == state }) {
		c.notes = append(c.notes, groupNote{topic, state, fmt.Sprintf(format, args...), level})
	}
}

// copyGroups commits the translated offsets that differ from those at the source.
func (g *manager) copyGroups(ctx context.Context, r *round, groups []localGroup) {
	if len(groups) == 0 {
		return
	}
	translations, problems := g.translateAll(ctx, r.img, groups)
	r.fail(problems...)
	copies, remote := make([]groupCopy, len(groups)), make([]*source.GroupAt, len(groups))
	for i := range groups {
		copies[i] = groupCopy{local: &groups[i], remote: source.GroupAt{
			Name: groups[i].Name, Settings: route.GroupSettings(r.img, groups[i].Name, ""),
			Share: slices.ContainsFunc(groups[i].Positions, func(p position) bool { return p.LeasedBy != "" }),
		}}
		remote[i] = &copies[i].remote
	}
	ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
	defer cancel()
	if err := g.to.Positions(ctx, remote); err != nil {
		r.fail(text.Message(fmt.Sprintf("group offsets are not copied back: %v", err)))
		return
	}
	partitions := map[message.Queue]*partition{}
	for _, p := range partitionsOf(r.img, r.mirror, r.reversal.Topics) {
		partitions[p.queue] = &p
	}
	written := make(map[groupQueue]int64, len(g.written))
	for i := range copies {
		for j := range groups[i].Positions {
			at := &groups[i].Positions[j]
			if t, ok := translations[at]; ok && partitions[at.Queue] != nil {
				g.planOffset(&copies[i], at, partitions[at.Queue], t, written)
			}
		}
	}
	g.commitAll(ctx, copies, partitions, written)
	g.written = written
	for i := range copies {
		r.reportGroup(&copies[i])
	}
}

// planOffset decides about a group's offset in one partition. It lowers only an offset that it has written itself, and
// carries that over to written.
func (g *manager) planOffset(c *groupCopy, at *position, p *partition, t translation, written map[groupQueue]int64) {
	key := groupQueue{c.local.Name, at.Queue}
	previous, known := g.written[key]
	if known {
		written[key] = previous
	}
	if slices.Contains(c.local.Consuming, image.UUID(at.Queue.Topic)) {
		c.notef(p.topic, "", harmful, "has members here; stop them")
	}
	current, committed := c.remote.Committed[source.Address{Topic: p.at.Topic, Queue: p.at.Queue}]
	switch {
	case c.remote.Err != nil:
		c.notef(p.topic, mirrorapi.GroupFailed, failure, "is not copied back: %v", c.remote.Err)
		return
	case t.Err != "":
		c.notef(p.topic, mirrorapi.GroupClamped, transient, "is not translated yet: %s", t.Err)
		return
	case committed && current == t.Offset:
		written[key] = current
	case !committed, current < t.Offset, known && current == previous:
		c.offsets = append(c.offsets,
			source.Offset{Topic: p.at.Topic, Queue: p.at.Queue, Offset: t.Offset, Metadata: string(at.Metadata)})
		c.queues = append(c.queues, at.Queue)
	case at.Offset <= p.base:
		c.notef(p.topic, mirrorapi.GroupAhead, harmless, "is further at the source than here, and is left alone")
	default:
		c.notef(p.topic, mirrorapi.GroupAhead, harmful, "has consumed on both sides, and is left alone; to continue "+
			"where it is here, reset partition %v to offset %d at the source", p.at.Queue, t.Offset)
	}
	if t.Clamped {
		c.notef(p.topic, mirrorapi.GroupClamped, transient, "has consumed records that are not copied back yet")
	} else if t.Repeats > 0 {
		c.notef(p.topic, mirrorapi.GroupInexact, harmful, "would receive %d records of partition %d again at the "+
			"source; let it catch up here", t.Repeats, at.Queue.Number)
	}
}

func (g *manager) commitAll(
	ctx context.Context, copies []groupCopy, partitions map[message.Queue]*partition, written map[groupQueue]int64,
) {
	var mu sync.Mutex // guards written
	var calls errgroup.Group
	calls.SetLimit(parallelGroups)
	for i := range copies {
		c := &copies[i]
		if len(c.offsets) == 0 {
			continue
		}
		calls.Go(func() error {
			err := g.to.Commit(ctx, &c.remote, c.offsets)
			mu.Lock()
			defer mu.Unlock()
			for j, q := range c.queues {
				switch topic := partitions[q].topic; {
				case err == nil:
					written[groupQueue{c.local.Name, q}] = c.offsets[j].Offset
					c.notef(topic, mirrorapi.GroupCopied, transient, "is being copied back")
				case errors.Is(err, source.ErrGroupActive):
					c.notef(topic, mirrorapi.GroupActive, harmful,
						"has members at the source, so its offsets there are left alone; stop them")
				default:
					c.notef(topic, mirrorapi.GroupFailed, failure, "is not copied back: %v", err)
				}
			}
			return nil
		})
	}
	_ = calls.Wait() // each copy has its own notes
}

// reportGroup turns the notes about a group into its state, and into lines of the status.
func (r *round) reportGroup(c *groupCopy) {
	state := mirrorapi.GroupCopied
	for _, n := range c.notes {
		line := text.Message(fmt.Sprintf("group %q in topic %q %s", c.local.Name, n.topic, n.text))
		overrides := state == mirrorapi.GroupCopied || n.level == failure
		if n.state != "" && overrides {
			state = n.state
		}
		// Running consumers are normally in the middle of their work.
		running := slices.ContainsFunc(c.notes, func(other groupNote) bool { return other.state == "" })
		expected := n.level == transient || n.state == "" || (running && n.state == mirrorapi.GroupInexact)
		switch {
		case n.level == failure:
			r.Problems = append(r.Problems, line)
		case !expected:
			r.Warnings = append(r.Warnings, line)
		}
		switch t := r.reversal.Topic(n.topic); {
		case !isFinishing(*t), n.level == harmless:
		case n.level == transient:
			r.waitf("%s", line)
		case !t.Forced:
			r.waitf("%s%s", line, forceAdvice)
		}
	}
	r.Groups = append(r.Groups, mirrorapi.Group{Name: c.local.Name, State: state})
}

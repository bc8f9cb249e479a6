package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/rpc"
)

const (
	parallelGroups   = 8
	offsetsPerCommit = 1000
)

type groupQueue struct {
	group string
	queue message.Queue
}

// offsetsRequest asks a group's coordinator to store copied offsets.
type offsetsRequest struct {
	Group   string         `json:"group"`
	Offsets []copiedOffset `json:"offsets"`
}

type copiedOffset struct {
	Topic     image.UUID `json:"topic"`
	Partition int32      `json:"partition"`
	Offset    int64      `json:"offset"`
	Metadata  []byte     `json:"metadata,omitempty"`
	Previous  int64      `json:"previous"` // the offset that was last copied, or -1
}

func (o *copiedOffset) queue() message.Queue {
	return message.Queue{Topic: message.TopicID(o.Topic), Number: o.Partition}
}

type offsetsResponse struct {
	Members bool `json:"members,omitempty"` // the group has members, so nothing was stored
	Ahead   bool `json:"ahead,omitempty"`   // some offsets are higher here
}

// serveOffsets never interferes with a group that has moved: it leaves a group with members alone, and lowers only an
// offset that it has copied itself.
func (s *Service) serveOffsets(ctx context.Context, _ rpc.Origin, r *offsetsRequest) (out offsetsResponse, _ error) {
	host, err := s.Coordinators.GroupHost(r.Group)
	if err != nil {
		return out, err
	}
	described, err := host.Describe(r.Group)
	if err != nil && !errors.Is(err, group.ErrUnknownGroup) {
		return out, err
	}
	if out.Members = len(described.Members)+len(described.Consumers) > 0; out.Members {
		return out, nil
	}
	committed, err := s.Offsets.Committed(ctx, r.Group)
	if err != nil {
		return out, err
	}
	var offsets []group.Progress
	for i := range r.Offsets {
		switch o, here := &r.Offsets[i], committed[r.Offsets[i].queue()]; {
		case here == nil, here.Offset < o.Offset, here.Offset == o.Previous:
			// Without an epoch, consumers do not validate the offset. It must not expire while the group is at the
			// source.
			offsets = append(offsets, group.Progress{
				Queue: o.queue(), Offset: message.Offset(o.Offset), LeaderEpoch: -1, Metadata: string(o.Metadata),
				Expires: group.Never,
			})
		case here.Offset > o.Offset:
			out.Ahead = true
		}
	}
	for part := range slices.Chunk(offsets, offsetsPerCommit) {
		err, done := host.Commit(&group.Commit{Group: r.Group, Generation: -1}, part).Wait(ctx, nil)
		if out.Members = errors.Is(err, group.ErrUnknownMember); out.Members {
			break
		}
		if err != nil || !done {
			return out, cmp.Or(err, ctx.Err())
		}
	}
	return out, nil
}

// target is the copy of a partition of the source.
type target struct {
	topic  *image.MirrorTopic
	placed *image.MirrorPartition
}

type sourceQueue struct {
	topic string
	queue source.Queue
}

func targetsOf(img *image.Image, mirror string) map[sourceQueue]target {
	targets := map[sourceQueue]target{}
	for t := range img.MirrorTopics(mirror) {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			targets[sourceQueue{t.SourceName, source.Queue{Broker: p.Broker, Number: p.Queue}}] = target{t, p}
		}
	}
	return targets
}

// readGroups returns the source's groups that consume a mirrored topic or, if the mirror selects all topics, that have
// configs.
func readGroups(
	ctx context.Context, from source.Source, img *image.Image, m *image.Mirror, f *remarks,
) ([]source.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	groups, err := from.Groups(ctx)
	targets := targetsOf(img, m.Name)
	return slices.DeleteFunc(groups, func(g source.Group) bool {
		consumes := slices.ContainsFunc(g.Offsets, func(o source.Offset) bool {
			return targets[sourceQueue{o.Topic, o.Queue}].topic != nil
		})
		if g.Warning != "" && (consumes || len(g.Offsets) == 0) {
			f.warnf("group %q: %s", g.Name, g.Warning)
		}
		return !consumes && (g.Configs == nil || len(m.Topics) > 0 || m.Pattern != "")
	}), err
}

// groupCopy is the work on one group in a round.
type groupCopy struct {
	offsetsRequest
	clamped  bool
	response offsetsResponse
	err      error
}

// copyGroups copies the offsets that have changed at the source, and the configs of groups that do not exist here.
func (g *manager) copyGroups(
	ctx context.Context, img *image.Image, m *image.Mirror, progress map[message.Queue]*progress, f *remarks,
) (states []mirrorapi.Group, failed error) {
	groups, err := readGroups(ctx, g.source, img, m, f)
	if err != nil {
		return nil, err
	}
	if m.State != image.Paused && m.State != image.Promoted {
		failed = g.createGroups(ctx, img, groups, f)
	}
	targets, copied := targetsOf(img, m.Name), make(map[groupQueue]int64, len(g.offsets))
	copies := make([]groupCopy, len(groups))
	var calls errgroup.Group
	calls.SetLimit(parallelGroups)
	for i := range groups {
		c := &copies[i]
		if g.planGroup(c, &groups[i], targets, progress, copied); len(c.Offsets) == 0 {
			continue
		}
		calls.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, 2*rpc.Timeout)
			defer cancel()
			c.response, c.err = g.offsetCalls.Call(ctx, g.Image().Slot(c.Group), &c.offsetsRequest)
			return nil
		})
	}
	_ = calls.Wait() // each copy has its own error
	before := g.groupStates
	g.offsets, g.groupStates = copied, map[string]string{}
	for i := range copies {
		c, state := &copies[i], mirrorapi.GroupCopied
		switch {
		case c.err != nil:
			state, failed = mirrorapi.GroupFailed, cmp.Or(failed, fmt.Errorf("group %q: %w", c.Group, c.err))
		case c.response.Members, c.response.Ahead, len(c.Offsets) == 0 && before[c.Group] == mirrorapi.GroupMoved:
			state = mirrorapi.GroupMoved
		case c.clamped:
			state = mirrorapi.GroupClamped
		}
		for j := 0; j < len(c.Offsets) && c.err == nil && !c.response.Members; j++ {
			copied[groupQueue{c.Group, c.Offsets[j].queue()}] = c.Offsets[j].Offset
		}
		states, g.groupStates[c.Group] = append(states, mirrorapi.Group{Name: c.Group, State: state}), state
	}
	return states, failed
}

// planGroup lists a group's offsets that differ from those last copied, which it carries over to copied.
func (g *manager) planGroup(
	c *groupCopy, from *source.Group, targets map[sourceQueue]target, progress map[message.Queue]*progress,
	copied map[groupQueue]int64,
) {
	c.Group = from.Name
	for _, o := range from.Offsets {
		to := targets[sourceQueue{o.Topic, o.Queue}]
		if to.topic == nil {
			continue
		}
		key := groupQueue{from.Name, queueOf(to.topic, to.placed)}
		previous, known := g.offsets[key]
		if known {
			copied[key] = previous
		} else {
			previous = -1
		}
		end := to.placed.End
		if at := progress[key.queue]; at == nil || to.topic.Detached || to.topic.State == image.Failed {
			continue // the offset may refer to other records
		} else if !to.placed.Stopped {
			end = at.Copied
		}
		offset := min(o.Offset, end)
		c.clamped = c.clamped || offset < o.Offset
		switch {
		case offset == previous:
		case !known && to.topic.State == image.Promoted:
			copied[key] = offset // only later changes count: an operator may have reset or deleted the group here
		default:
			c.Offsets = append(c.Offsets, copiedOffset{
				to.topic.TopicID, key.queue.Number, offset, []byte(o.Metadata), previous,
			})
		}
	}
}

// createGroups copies the configs of the groups that have none here.
func (g *manager) createGroups(ctx context.Context, img *image.Image, groups []source.Group, f *remarks) error {
	for part := range slices.Chunk(newGroups(img, groups, f), controller.MaxTopicsPerCommand) {
		if err := g.propose(ctx, &controller.AlterGroupConfigs{Groups: part}); err != nil {
			return err
		}
	}
	return nil
}

// newGroups returns the changes that create the groups, and warns about those that the controller would reject.
func newGroups(img *image.Image, groups []source.Group, f *remarks) (changes []controller.ConfigChange) {
	for _, from := range groups {
		if _, exists := img.Group(from.Name); exists || from.Configs == nil {
			continue
		}
		change := controller.ConfigChange{Name: from.Name}
		for _, name := range slices.Sorted(maps.Keys(from.Configs)) {
			change.Ops = append(change.Ops, controller.ConfigOp{Name: name, Value: new(from.Configs[name])})
		}
		cmd := &controller.AlterGroupConfigs{Groups: []controller.ConfigChange{change}}
		_, decided := controller.Decide(img, cmd, 0)
		if result, ok := decided.(*controller.AlterConfigsResult); ok && result.Outcomes[0].Err != nil {
			f.warnf("the configs of a group are not copied: %v", result.Outcomes[0].Err)
		} else {
			changes = append(changes, change)
		}
	}
	return changes
}

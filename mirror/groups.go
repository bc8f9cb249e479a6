package mirror

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/rpc"
)

const (
	parallelGroups = 8
	// offsetsPerAmendment limits the offsets of an AmendMirror command, unless one topic has more.
	offsetsPerAmendment = 50_000
)

// groupOffset is a group's state in one partition, on both sides. It holds only replicated state and the state of the
// source, so every manager decides alike.
type groupOffset struct {
	topic *comparedTopic
	index int // in the topic's Partitions

	source       int64
	metadata     string
	acknowledged int64 // see source.Offset
	limit        int64 // the end of the copied records
	recorded     int64 // see image.MirrorTopic.Groups; -1 is none
	ended, final bool  // the topic is promoted; recorded is as of the promotion

	here    int64 // -1 is none
	copied  bool  // the mirror has committed here
	reads   bool  // members here consume the topic
	members bool  // the group has members here
}

func (o *groupOffset) partition() int32 { return o.topic.Partitions[o.index].Partition }

// wanted returns the offset that corresponds to the source's.
func (o *groupOffset) wanted() int64 { return min(o.source, o.limit) }

// isLocal reports whether a client of this cluster has committed the offset.
func (o *groupOffset) isLocal() bool { return o.here >= 0 && !o.copied }

// copies reports whether the mirror replaces the offset here.
func (o *groupOffset) copies() bool {
	switch {
	case o.reads, o.here == o.wanted():
		return false
	case o.here < 0: // after the promotion, an operator may have deleted it
		newSincePromotion := o.final && o.recorded < 0
		return !o.ended || newSincePromotion
	case o.copied:
		return !o.ended || o.here < o.wanted()
	}
	// The group has tried this cluster, and has gone on at the source since.
	movedAtSource := o.recorded >= 0 && o.source != o.recorded
	return !o.ended && !o.members && movedAtSource && o.here < o.wanted()
}

// differs reports whether the group would continue elsewhere than at the source. Members that have moved may be ahead.
func (o *groupOffset) differs() bool {
	if from := o.topic.from[o.index]; from != nil && o.limit < min(o.source, from.End) {
		return true
	}
	if o.reads {
		return o.here < o.wanted()
	}
	return o.here != o.wanted()
}

// toRecord returns the offset that image.MirrorTopic.Groups must hold before the promotion, or -1.
func (o *groupOffset) toRecord() int64 {
	switch {
	case !o.isLocal():
		return -1
	case o.recorded >= 0:
		return o.recorded
	}
	return o.source
}

// groupCopy is the work on one group in a round.
type groupCopy struct {
	source.Group
	offsets []*groupOffset // by topic name and partition
	err     error
}

// byTopic yields the group's offsets in each topic.
func (g *groupCopy) byTopic() iter.Seq2[*comparedTopic, []*groupOffset] {
	return func(yield func(*comparedTopic, []*groupOffset) bool) {
		for rest := g.offsets; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].topic == rest[0].topic {
				n++
			}
			if !yield(rest[0].topic, rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

func groupStates(groups []*groupCopy) (states []mirrorapi.Group) {
	moved := func(o *groupOffset) bool { return o.reads || o.isLocal() && o.here != o.wanted() }
	clamped := func(o *groupOffset) bool { return o.source > o.limit }
	for _, g := range groups {
		state := mirrorapi.GroupCopied
		switch {
		case g.err != nil, g.Denied && len(g.Offsets) == 0:
			state = mirrorapi.GroupFailed
		case slices.ContainsFunc(g.offsets, moved):
			state = mirrorapi.GroupMoved
		case slices.ContainsFunc(g.offsets, clamped):
			state = mirrorapi.GroupClamped
		}
		states = append(states, mirrorapi.Group{Name: g.Name, State: state})
	}
	return states
}

// readGroups returns the source's groups that consume a mirrored topic or cannot be described and, if the mirror
// selects all topics, those that have configs.
func readGroups(
	ctx context.Context, from source.Source, img *image.Image, m *image.Mirror, f *remarks,
) ([]source.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	groups, err := from.Groups(ctx)
	if err != nil {
		return nil, err
	}
	mirrored := map[string]bool{}
	for t := range img.MirrorTopics(m.Name) {
		mirrored[t.SourceName] = true
	}
	hasOffsets := func(g source.Group) bool {
		return slices.ContainsFunc(g.Offsets, func(o source.Offset) bool { return mirrored[o.Topic] })
	}
	copiesConfigs := func(g source.Group) bool { return g.Configs != nil && selectsAll(m) }
	// A group without any offsets may be a consumer that has not committed yet, or one that never does.
	groups = slices.DeleteFunc(groups, func(g source.Group) bool {
		return len(g.Offsets) > 0 && !hasOffsets(g) && !copiesConfigs(g)
	})
	if err := from.Members(ctx, groups); err != nil {
		return nil, err
	}
	slices.SortFunc(groups, func(a, b source.Group) int { return cmp.Compare(a.Name, b.Name) })
	groups = slices.DeleteFunc(groups, func(g source.Group) bool {
		consumes := hasOffsets(g) || slices.ContainsFunc(g.Reads, func(name string) bool { return mirrored[name] })
		if g.Warning != "" && (consumes || len(g.Offsets) == 0) {
			f.warnf("group %q: %s", g.Name, g.Warning)
		}
		return !consumes && !g.Denied && !copiesConfigs(g)
	})
	if m.Source.Protocol == image.ByKafka {
		omitGroupConfigs(groups, f)
	}
	return groups, nil
}

// omitGroupConfigs removes the configs that duolog does not have, and warns about all configs that are not copied.
func omitGroupConfigs(groups []source.Group, f *remarks) {
	supported := groupDefaults()
	var unknown []*source.Group
	for i := range groups {
		g := &groups[i]
		if g.ConfigsErr != nil {
			unknown = append(unknown, g)
		}
		for _, name := range slices.Sorted(maps.Keys(g.Configs)) {
			if _, ok := supported[name]; !ok {
				f.warnf("group %q: config %s=%s is not supported, and is not copied", g.Name, name, g.Configs[name])
				delete(g.Configs, name)
			}
		}
		if len(g.Configs) == 0 {
			g.Configs = nil
		}
	}
	if len(unknown) > 0 {
		f.warnf("the configs of %d groups are not copied, such as %q: %v", len(unknown), unknown[0].Name,
			unknown[0].ConfigsErr)
	}
}

// groupDefaults returns the built-in defaults of all group configs. Callers must not change the map.
var groupDefaults = sync.OnceValue(func() map[string]string {
	defaults := map[string]string{}
	for _, def := range controller.GroupConfigs() {
		defaults[def.Name] = def.Default
	}
	return defaults
})

// copyGroups copies the offsets of all groups, and the configs of groups that do not exist here.
func (g *manager) copyGroups(ctx context.Context, c *comparison) error {
	groups, err := readGroups(ctx, g.source, c.img, c.mirror, &c.remarks)
	if err != nil {
		return err
	}
	if c.mirror.State != image.Paused && c.mirror.State != image.Promoted {
		if err := g.createGroups(ctx, c.img, groups, &c.remarks); err != nil {
			return err
		}
	}
	c.groups = g.pairGroups(c, groups)
	var calls errgroup.Group
	calls.SetLimit(parallelGroups)
	for _, group := range c.groups {
		if len(group.offsets) > 0 {
			calls.Go(func() error {
				group.err = g.copyOffsets(ctx, group)
				return nil
			})
		}
	}
	_ = calls.Wait() // each group has its own error
	for _, group := range c.groups {
		if group.err != nil {
			c.problemf("the offsets of group %q are not copied: %v", group.Name, group.err)
		}
	}
	return g.recordGroups(ctx, c, false)
}

// pairGroups finds the partitions that the offsets of the source's groups refer to.
func (g *manager) pairGroups(c *comparison, groups []source.Group) (copies []*groupCopy) {
	type sourceQueue struct {
		topic string
		queue source.Queue
	}
	partitions := map[sourceQueue]groupOffset{}
	for _, t := range c.topics {
		if t.State == image.Failed || t.recreated || isReversed(c.img, t.MirrorTopic) {
			continue // the offsets may refer to other records
		}
		final := g.recordedGroups(t).Final
		for i := range t.Partitions {
			p := &t.Partitions[i]
			o := groupOffset{
				topic: t, index: i, limit: p.End, recorded: -1, here: -1, ended: hasEnded(t.MirrorTopic), final: final,
			}
			if !p.Stopped && t.progress[i] != nil {
				o.limit = t.progress[i].Copied
			} else if !p.Stopped {
				continue
			}
			partitions[sourceQueue{t.SourceName, sourceQueueOf(p)}] = o
		}
	}
	for _, from := range groups {
		group := &groupCopy{Group: from}
		for _, committed := range from.Offsets {
			if o, ok := partitions[sourceQueue{committed.Topic, committed.Queue}]; ok {
				o.source = committed.Offset
				o.metadata = committed.Metadata
				o.acknowledged = committed.Acknowledged
				group.offsets = append(group.offsets, &o)
			}
		}
		slices.SortFunc(group.offsets, func(a, b *groupOffset) int {
			return cmp.Or(cmp.Compare(a.topic.Name, b.topic.Name), cmp.Compare(a.index, b.index))
		})
		for t, offsets := range group.byTopic() {
			recorded := offsetsOf(g.recordedGroups(t).Groups, from.Name)
			for _, o := range offsets {
				if o.index < len(recorded) {
					o.recorded = recorded[o.index]
				}
			}
		}
		copies = append(copies, group)
	}
	return copies
}

// copyOffsets reads a group's state here, and replaces the offsets that follow the source.
func (g *manager) copyOffsets(ctx context.Context, group *groupCopy) error {
	ctx, cancel := context.WithTimeout(ctx, 2*rpc.Timeout)
	defer cancel()
	coordinator := g.Image().Slot(group.Name)
	here, err := g.positionsCalls.Call(ctx, coordinator, &positionsRequest{group.Name})
	if err != nil {
		return err
	}
	committed, request := here.byQueue(), offsetsRequest{Group: group.Name}
	for _, o := range group.offsets {
		id := o.topic.TopicID
		if p, ok := committed[message.Queue{Topic: message.TopicID(id), Number: o.partition()}]; ok {
			o.here, o.copied = p.Offset, p.Copied
		}
		o.members, o.reads = here.Members, slices.Contains(here.Reads, id)
		if o.copies() {
			request.Offsets = append(request.Offsets,
				copiedOffset{id, o.partition(), o.wanted(), []byte(o.metadata), o.here})
		}
	}
	if len(request.Offsets) == 0 {
		return nil
	}
	response, err := g.offsetCalls.Call(ctx, coordinator, &request)
	if err != nil || response.Members || response.Ahead { // the group has just changed; the next round sees how
		return err
	}
	for _, o := range group.offsets {
		if o.copies() {
			o.here, o.copied = o.wanted(), true
		}
	}
	return nil
}

// recordedGroups returns the offsets of the source that are recorded for a topic.
func (g *manager) recordedGroups(t *comparedTopic) controller.MirrorTopicGroups {
	if remembered, ok := g.memory.groupsOf(t.TopicID); ok {
		return remembered
	}
	return controller.MirrorTopicGroups{TopicID: t.TopicID, Groups: t.Groups, Final: t.GroupsFinal}
}

// offsetsOf returns the recorded offsets of a group, or nil.
func offsetsOf(groups []image.MirrorGroup, name string) []int64 {
	i, ok := slices.BinarySearchFunc(groups, name, func(g image.MirrorGroup, name string) int {
		return cmp.Compare(g.Name, name)
	})
	if !ok {
		return nil
	}
	return groups[i].Offsets
}

// recordGroups brings image.MirrorTopic.Groups up to date. They change only when a group or a topic moves, not with
// every commit. A topic that was promoted without final offsets, as by a failover, gets those that the source has now.
func (g *manager) recordGroups(ctx context.Context, c *comparison, switching bool) error {
	isFinal := func(t *comparedTopic) bool { return hasEnded(t.MirrorTopic) || switching && t.State == image.Promoting }
	wanted := map[*comparedTopic][]image.MirrorGroup{}
	for _, group := range c.groups {
		for t, offsets := range group.byTopic() {
			values := slices.Repeat([]int64{-1}, len(t.Partitions))
			copy(values, offsetsOf(g.recordedGroups(t).Groups, group.Name))
			for _, o := range offsets {
				if isFinal(t) {
					values[o.index] = o.source
				} else if group.err == nil {
					values[o.index] = o.toRecord()
				}
			}
			if slices.Max(values) >= 0 {
				wanted[t] = append(wanted[t], image.MirrorGroup{Name: group.Name, Offsets: values})
			}
		}
	}
	same := func(a, b image.MirrorGroup) bool { return a.Name == b.Name && slices.Equal(a.Offsets, b.Offsets) }
	var changes []controller.MirrorTopicGroups
	for _, t := range c.topics {
		switch old := g.recordedGroups(t); {
		case hasEnded(t.MirrorTopic) && old.Final: // later commits are compared with these offsets
		case switching && t.State != image.Promoting: // the round has already recorded it
		case !isFinal(t) && slices.Contains(t.progress, nil): // some offsets were left out
		case old.Final != isFinal(t) || !slices.EqualFunc(old.Groups, wanted[t], same):
			changes = append(changes,
				controller.MirrorTopicGroups{TopicID: t.TopicID, Groups: wanted[t], Final: isFinal(t)})
		}
	}
	return g.storeGroups(ctx, c.mirror, changes)
}

func (g *manager) storeGroups(ctx context.Context, m *image.Mirror, changes []controller.MirrorTopicGroups) error {
	for len(changes) > 0 {
		n := 0
		for offsets := 0; n < len(changes) && offsets < offsetsPerAmendment; n++ {
			for _, group := range changes[n].Groups {
				offsets += len(group.Offsets)
			}
		}
		if err := g.amend(ctx, &controller.AmendMirror{Mirror: controller.RefOf(m), Topics: changes[:n]}); err != nil {
			return err
		}
		changes = changes[n:]
	}
	return nil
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

package reverse

import (
	"context"
	"fmt"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// Request is a mirrorapi.Reverse that copies records back.
type Request struct {
	mirrorapi.Reverse
	// Selects is nil for the whole mirror. Named lists the topics that must exist.
	Selects func(name string) bool
	Named   []string
}

func (r *Request) selects(name string) bool { return r.Selects == nil || r.Selects(name) }

// Cancel makes the selected finishing topics writable again.
func (s *Service) Cancel(
	ctx context.Context, img *image.Image, m *image.Mirror, r *Request, p *mirrorapi.ReversePlan,
) error {
	d := newDraft(img, m)
	for i := range d.Topics {
		// Retry topics finish with the topics of their groups, and must accept retries as soon as any of those is
		// writable.
		if t := &d.Topics[i]; t.State == image.Finishing && (r.selects(t.Name) || image.GroupTopic(t.Name)) {
			t.State, t.Forced = image.Reversing, false
			p.Topics = append(p.Topics, mirrorapi.PlannedReversal{Name: t.Name})
		}
	}
	if len(p.Topics) == 0 {
		return fault.New(fault.Illegal, "no selected topic of mirror %q is finishing", m.Name)
	}
	return s.apply(ctx, d, r, p)
}

func (s *Service) apply(ctx context.Context, d *draft, r *Request, p *mirrorapi.ReversePlan) error {
	if r.DryRun || len(p.Errors) > 0 {
		return nil
	}
	if err := s.put(ctx, d.mirror, &d.Reversal); err != nil {
		return err
	}
	s.Log.Info("mirror reversal changed", "mirror", d.mirror.Name, "topics", len(p.Topics), "finish", r.Finish,
		"cancel", r.Cancel, "force", r.Force)
	p.Applied = true
	return nil
}

// Start fills in the plan for copying the selected topics back. It applies the plan unless that has errors or the
// request is a dry run.
func (s *Service) Start(
	ctx context.Context, img *image.Image, m *image.Mirror, to source.Destination, r *Request, p *mirrorapi.ReversePlan,
) error {
	d := newDraft(img, m)
	selected, groups, err := s.selectTopics(ctx, d, r, p)
	if err != nil {
		return err
	}
	var names []string
	for name := range selected {
		names = append(names, d.Topic(name).SourceName)
	}
	asked := slices.Concat(names, d.incomplete())
	slices.Sort(asked)
	layout, err := readLayout(ctx, to, m, slices.Compact(asked))
	if err != nil {
		return fault.New(fault.Invalid, "cannot read the source of mirror %q: %v", m.Name, err)
	}
	d.place(layout)
	p.Errors = append(p.Errors, d.refused...)
	for i := range d.Topics {
		t := &d.Topics[i]
		if !selected[t.Name] {
			continue
		}
		if err := s.planTopic(ctx, d, t, layout, p); err != nil {
			return err
		}
		if r.Finish && t.State != image.Finished {
			t.State, t.Forced = image.Finishing, r.Force
		}
	}
	if len(p.Topics) == 0 && len(p.Errors) == 0 {
		p.Errors = append(p.Errors, "no selected topic is promoted; until then, the source has all records")
	}
	for _, g := range groups {
		p.Groups = append(p.Groups, g.Name)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return layout.Topics[name] == nil })
	missing, err := to.MissingRights(ctx, names, p.Groups)
	if err != nil {
		return fault.New(fault.Invalid, "cannot read the source of mirror %q: %v", m.Name, err)
	}
	p.Errors = append(p.Errors, missing...)
	if r.Selects == nil && slices.ContainsFunc(d.Topics, isUnfinished) {
		d.All = true
	}
	return s.apply(ctx, d, r, p)
}

func isUnfinished(t image.ReversedTopic) bool { return t.State != image.Finished }

// selectTopics adds the selected topics to a draft, and returns their names and groups.
func (s *Service) selectTopics(
	ctx context.Context, d *draft, r *Request, p *mirrorapi.ReversePlan,
) (map[string]bool, []localGroup, error) {
	selection, err := s.Selection(d.img, d.mirror)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range r.Named {
		topic, exists := d.img.Topic(name)
		if !exists {
			return nil, nil, fault.New(fault.NotFound, "topic %q does not exist", fault.Clip(name))
		}
		d.add(topic, d.nameAtSource(topic), image.Reversing)
	}
	unpromoted := 0
	for topic := range d.img.Topics() {
		mirrored, ok := d.img.MirrorOf(topic)
		userTopic := !topic.Internal && topic.Name != image.OffsetsTopic
		switch {
		case !r.selects(topic.Name):
		case d.belongs(topic, selection):
			d.add(topic, d.nameAtSource(topic), image.Reversing)
		case ok && mirrored.Mirror == d.mirror.Name && mirrored.ReadOnly():
			unpromoted++
		case !ok && userTopic && d.Topic(topic.Name) == nil:
			p.Warnings = append(p.Warnings, fmt.Sprintf("topic %q is not copied back, because it is older than the "+
				"mirror or not selected by it; name it with --topic to include it", topic.Name))
		}
	}
	if unpromoted > 0 && r.Selects == nil {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%d topics are not promoted yet; each is copied back from its "+
			"promotion on", unpromoted))
	}
	topics := slices.DeleteFunc(slices.Clone(d.Topics), func(t image.ReversedTopic) bool { return !r.selects(t.Name) })
	groups, problems := s.gatherGroups(ctx, d.img, topics)
	if len(problems) > 0 {
		return nil, nil, fault.New(fault.Unavailable, "cannot list the groups: %s", problems[0])
	}
	selected := map[string]bool{}
	for _, t := range topics {
		selected[t.Name] = true
	}
	d.groupTopics(groups, func(_ *image.ReversedTopic, t *image.Topic, sourceName string) {
		d.add(t, sourceName, image.Reversing)
		selected[t.Name] = true
	})
	return selected, groups, nil
}

// planTopic describes the effect on one topic.
func (s *Service) planTopic(
	ctx context.Context, d *draft, t *image.ReversedTopic, layout *source.Layout, p *mirrorapi.ReversePlan,
) error {
	partitions := partitionsOf(d.img, d.mirror, []image.ReversedTopic{*t})
	queues := make([]message.Queue, len(partitions))
	for i := range partitions {
		queues[i] = partitions[i].queue
	}
	bounds, err := s.Offsets.Bounds(ctx, queues)
	if err != nil {
		return err
	}
	ends := map[source.Queue]int64{}
	for _, remote := range layout.Topics[t.SourceName] {
		ends[remote.Queue] = remote.End
	}
	planned := mirrorapi.PlannedReversal{Name: t.Name, Partitions: len(partitions)}
	var missing, deleted, foreign int64
	for i, local := range partitions {
		end, exists := ends[local.at.Queue]
		switch {
		case !exists && i >= len(partitions)-len(t.Added):
			missing++
		case end < local.base || !exists:
			p.Errors = append(p.Errors, fmt.Sprintf("partition %d of topic %q was deleted or truncated at the source",
				local.queue.Number, t.Name))
		case !local.trailed:
			foreign += end - local.base
		}
		here := bounds[local.queue]
		planned.Offsets += int64(here.End) - max(local.base, int64(here.Start))
		deleted += max(int64(here.Start)-local.base, 0)
	}
	if len(ends) == 0 {
		planned.Change = "created"
	} else if missing > 0 {
		planned.Change = fmt.Sprintf("gets %d more partitions", missing)
	}
	if _, running := d.img.Reversed(t.TopicID); running != nil { // the status has its lag and losses
		planned.Offsets = -1
		deleted = 0
		foreign = 0
	}
	p.Topics = append(p.Topics, planned)
	if deleted > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("topic %q: retention has already deleted %d offsets here that the "+
			"source lacks", t.Name, deleted))
	}
	if foreign > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("topic %q: the source has %d offsets that were never copied here; "+
			"they stay there, but groups that have consumed later records here skip them", t.Name, foreign))
	}
	if topic, _ := d.img.TopicByID(t.TopicID); s.Router.SettingsOf(topic).LogAppendTime {
		p.Warnings = append(p.Warnings, fmt.Sprintf("topic %q uses LogAppendTime, so the source may replace the "+
			"timestamps", t.Name))
	}
	return nil
}

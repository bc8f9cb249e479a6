package mirror

import (
	"context"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/service/fault"
)

var actions = map[string]controller.MirrorAction{
	mirrorapi.Pause: controller.Pause, mirrorapi.Resume: controller.Resume, mirrorapi.Promote: controller.Promote,
	mirrorapi.Failover: controller.FailOver, mirrorapi.Delete: controller.Remove,
}

// Alter changes a mirror or its selected topics. A promotion or failover continues after it returns; see Status.
func (s *Service) Alter(ctx context.Context, name string, r *mirrorapi.Alter) error {
	img := s.current(ctx)
	m, err := find(img, name)
	if err != nil {
		return err
	}
	if r.Action == mirrorapi.Update {
		return s.update(ctx, img, *m, r)
	}
	cmd := &controller.ControlMirror{Mirror: controller.RefOf(m), Do: actions[r.Action], All: r.All()}
	if cmd.Do == 0 {
		return invalid("unknown action %q", fault.Clip(r.Action))
	}
	topics, err := selectTopics(img, m, &r.Selection)
	if err != nil {
		return err
	}
	for _, t := range topics {
		cmd.Topics = append(cmd.Topics, controller.ControlledTopic{Name: t.Name})
	}
	switch cmd.Do {
	case controller.FailOver:
		seen, progress, _ := s.observe(ctx, img, m)
		for i, t := range topics {
			for j := range t.Partitions {
				cmd.Topics[i].SourceEnds = append(cmd.Topics[i].SourceEnds,
					seen.sourceEnd(t, j, progress[queueOf(t, &t.Partitions[j])]))
			}
		}
	case controller.Remove:
		if err := s.checkDrained(ctx, img, m, topics); err != nil && !r.Force {
			return err
		}
		if r.DeleteTopics {
			cmd.Do = controller.RemoveWithTopics
		}
	}
	if err := s.propose(ctx, cmd); err != nil {
		return err
	}
	s.Log.Info("mirror changed", "mirror", m.Name, "action", r.Action, "topics", len(topics))
	return nil
}

// checkDrained returns an error if a RocketMQ source may still have messages for promoted topics.
func (s *Service) checkDrained(
	ctx context.Context, img *image.Image, m *image.Mirror, topics []*image.MirrorTopic,
) error {
	followed := map[string]bool{}
	for _, t := range topics {
		if t.State == image.Promoted && !t.Detached && m.Source.Protocol == image.ByRocketMQ {
			followed[t.Name] = false
		}
	}
	if len(followed) == 0 {
		return nil
	}
	const advice = "; wait, or give the messages up (--force)"
	status := s.status(ctx, img, m, followed)
	switch p := status.Pending; {
	case p == nil || s.Now().Sub(status.LastContact) > roundTimeout:
		return fault.New(fault.Illegal,
			"the source does not say whether it still holds delayed or half messages"+advice)
	case p.Delayed+p.Half > 0:
		return fault.New(fault.Illegal, "the source still holds %d delayed and %d half messages"+advice, p.Delayed,
			p.Half)
	}
	for _, t := range status.Topics {
		if t.Offsets != 0 {
			return fault.New(fault.Illegal, "topic %q has messages at the source that are not copied yet"+advice,
				t.Name)
		}
	}
	return nil
}

// update changes the throttle or the connection settings, after checking that the new ones work.
func (s *Service) update(ctx context.Context, img *image.Image, m image.Mirror, r *mirrorapi.Alter) error {
	switch {
	case !r.All() || r.Source == nil && r.BytesPerSecond == nil:
		return invalid("an update takes a source or a throttle, and applies to the whole mirror")
	case r.BytesPerSecond != nil && *r.BytesPerSecond < 0:
		return invalid("the throttle must not be negative")
	case r.BytesPerSecond != nil:
		m.BytesPerSecond = *r.BytesPerSecond
	}
	if r.Source != nil {
		sealed, err := s.sealSource(m.ID, r.Source)
		if err != nil {
			return err
		}
		if sealed.Protocol != m.Source.Protocol {
			return invalid("the source of mirror %q uses the %v protocol, which cannot change", m.Name,
				m.Source.Protocol)
		}
		m.Source = sealed
		if err := s.probe(ctx, img, &m); err != nil {
			return unreadable(&m, err)
		}
	}
	return s.propose(ctx, &controller.PutMirror{Mirror: m, Update: true})
}

func (s *Service) probe(ctx context.Context, img *image.Image, m *image.Mirror) error {
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	from, err := s.open(m)
	if err != nil {
		return err
	}
	defer from.Close()
	_, err = readCatalog(ctx, from, img, m)
	return err
}

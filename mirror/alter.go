package mirror

import (
	"context"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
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
	switch r.Action {
	case mirrorapi.Update:
		return s.update(ctx, img, *m, r)
	case mirrorapi.Accept, mirrorapi.Revoke:
		return s.changeAcceptance(ctx, m, r)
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
	case controller.Promote:
		if err := s.checkPromotion(ctx, img, m, topics, r); err != nil {
			return err
		}
	case controller.Remove:
		if err := s.checkRemoval(ctx, img, m, topics, r); err != nil {
			return err
		}
		if err := s.reverse.CheckRemovable(ctx, img, m, selector(topics, r.All())); err != nil && !r.Force {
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

func (s *Service) changeAcceptance(ctx context.Context, m *image.Mirror, r *mirrorapi.Alter) error {
	if len(r.Findings) == 0 || !r.All() {
		return invalid("name the findings to %s, and no topics", r.Action)
	}
	request := &verifyRequest{Name: m.Name, Accept: r.Findings, Strict: true}
	if r.Action == mirrorapi.Revoke {
		request = &verifyRequest{Name: m.Name, Revoke: r.Findings}
	}
	_, err := s.compare(ctx, request)
	return err
}

// checkPromotion refuses a promotion that waiting would not help. If the comparison is slow or fails, the promotion may
// begin, because the manager compares again before it switches.
func (s *Service) checkPromotion(
	ctx context.Context, img *image.Image, m *image.Mirror, topics []*image.MirrorTopic, r *mirrorapi.Alter,
) error {
	pending := slices.ContainsFunc(topics, func(t *image.MirrorTopic) bool { return !hasEnded(t) })
	promotesSomething := pending || r.All() // the whole mirror is promoted even if all its topics already are
	if m.State == image.Promoted || !promotesSomething {
		return nil
	}
	response, err := s.compare(ctx, &verifyRequest{Name: m.Name, Accept: r.Findings})
	switch {
	case len(r.Findings) > 0 && err != nil:
		return err
	case len(r.Findings) > 0 && response.Seen.Round == 0:
		return errNotCompared
	case err != nil || !response.current():
		return nil
	}
	findings := open(response.Seen.Findings, promotionScope(img, m.Name, topics, r.All()))
	findings = slices.DeleteFunc(findings, func(f mirrorapi.Finding) bool { return f.Temporary })
	return rejection("the promotion", m, findings)
}

var errNotCompared = fault.New(fault.Unavailable, "the mirror is still being compared with its source; try again")

// checkRemoval refuses to stop following promoted topics while the source has something that is not here.
func (s *Service) checkRemoval(
	ctx context.Context, img *image.Image, m *image.Mirror, topics []*image.MirrorTopic, r *mirrorapi.Alter,
) error {
	c := &comparison{img: img, mirror: m}
	var promoted []*image.MirrorTopic
	whole := r.All()
	// After a failover of all these topics from Kafka, the source is presumed lost, and need not respond.
	failedOver := m.Source.Protocol == image.ByKafka
	for _, t := range topics {
		switch {
		case !c.follows(t):
		case t.State == image.Promoted:
			promoted = append(promoted, t)
			failedOver = failedOver && t.Forced
		default:
			whole = false // the migration is abandoned, or the command fails
		}
	}
	if r.Force || len(promoted) == 0 {
		return nil
	}
	response, err := s.compare(ctx, &verifyRequest{Name: m.Name, Accept: r.Findings})
	// A round may take longer than a request can wait. The next attempt then uses its results.
	began := response.Seen.Began
	changedSince := func(t *image.MirrorTopic) bool { return t.Changed > began.UnixMilli() }
	current := err == nil && response.current()
	reusable := s.Now().Sub(began) < 2*roundTimeout && !slices.ContainsFunc(promoted, changedSince)
	recent := current || reusable
	switch {
	case failedOver && !recent:
		return nil
	case err != nil:
		return err
	case !recent:
		return errNotCompared
	}
	findings := slices.DeleteFunc(open(response.Seen.Findings, selector(promoted, whole)),
		func(f mirrorapi.Finding) bool { return failedOver && f.Name == sourceFinding }) // it is known to be lost
	return rejection("the deletion", m, findings)
}

// update changes the selection, the throttle or the connection settings, after checking that the new ones work.
func (s *Service) update(ctx context.Context, img *image.Image, m image.Mirror, r *mirrorapi.Alter) error {
	selects := r.Exclude != nil || r.Cluster != nil
	connects := r.Source != nil || r.BytesPerSecond != nil
	changesMirror := selects || connects
	empty := !changesMirror && r.Registry == nil
	switch {
	case !r.All() || empty:
		return invalid("an update takes a source, a registry, a throttle, an exclusion or a cluster, and no topics")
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
		if _, err := s.probe(ctx, img, &m); err != nil {
			return unreadable(&m, err)
		}
	}
	if err := s.updateRegistry(ctx, img, &m, r.Registry); err != nil || !changesMirror {
		return err
	}
	if selects {
		if err := s.reselect(ctx, img, m, r); err != nil || !connects {
			return err
		}
	}
	return s.propose(ctx, &controller.PutMirror{Mirror: m, Update: true})
}

// reselect changes the excluded topics or the chosen clusters.
func (s *Service) reselect(ctx context.Context, img *image.Image, m image.Mirror, r *mirrorapi.Alter) error {
	cmd := &controller.AmendMirror{Mirror: controller.RefOf(&m), Exclude: r.Exclude, Cluster: r.Cluster}
	if err := controller.Allowed(img, uint8(cmd.Kind()), 1); err != nil {
		return fault.New(fault.Illegal, "%v", err)
	}
	if r.Exclude != nil {
		m.Exclude = *r.Exclude
	}
	if r.Cluster != nil {
		m.Cluster = *r.Cluster
	}
	if err := checkSelection(&m); err != nil {
		return err
	}
	selection, err := selectionOf(img, &m)
	if err != nil {
		return err
	}
	c := &comparison{img: img, mirror: &m}
	for t := range img.MirrorTopics(m.Name) {
		if c.follows(t) && selection.Excludes(t.SourceName) {
			return fault.New(fault.Illegal, "topic %q is already mirrored; remove it first: %s", t.Name,
				c.command("delete", "--topic="+t.Name, "--delete-topics"))
		}
	}
	if r.Cluster != nil {
		catalog, err := s.probe(ctx, img, &m)
		if err != nil {
			return unreadable(&m, err)
		}
		if problem := clusterProblem(img, &m, catalog); problem != "" {
			return invalid("%s", problem)
		}
	}
	return s.propose(ctx, cmd)
}

func (s *Service) probe(ctx context.Context, img *image.Image, m *image.Mirror) (*source.Catalog, error) {
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	from, err := s.open(m)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	return readCatalog(ctx, from, img, m)
}

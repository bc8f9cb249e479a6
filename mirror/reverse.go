package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/kafkasource"
	"github.com/duolog/duolog/mirror/reverse"
	"github.com/duolog/duolog/mirror/rocketsource"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/fault"
)

func (s *Service) newReverse() *reverse.Service {
	return reverse.New(reverse.Config{
		Service: s.Service, Open: s.openDestination, Selection: selectionOf, ManagerShard: firstShard, Budget: s.budget,
		CopySchemas: s.copySchemasBack,
	})
}

func (s *Service) openDestination(m *image.Mirror) (source.Destination, error) {
	c, err := s.sourceConfig(m)
	if err != nil {
		return nil, err
	}
	if m.Source.Protocol == image.ByRocketMQ {
		return rocketsource.NewDestination(c), nil
	}
	return kafkasource.NewDestination(c)
}

// planReversal adds a shard's tasks for a mirror that is reversed.
func (s *Service) planReversal(
	tasks map[string]func(context.Context), img *image.Image, m *image.Mirror, shard image.ShardID,
	store *rocketcore.Store,
) {
	if _, reversed := img.Reversal(m.Name); !reversed {
		return
	}
	tasks["copy back "+sourceKey(m)] = func(ctx context.Context) { s.reverse.Copy(ctx, m, shard, store) }
	if shard == firstShard(img) {
		tasks["manage reversal "+sourceKey(m)] = func(ctx context.Context) { s.reverse.Manage(ctx, m) }
	}
}

// Reverse sends promoted topics back to a mirror's source, unless the plan has errors or the request is a dry run. The
// copy continues after it returns; see Status.
func (s *Service) Reverse(ctx context.Context, name string, a *mirrorapi.Alter) (*mirrorapi.ReversePlan, error) {
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	img := s.current(ctx)
	m, err := find(img, name)
	if err != nil {
		return nil, err
	}
	if err := controller.Allowed(img, uint8(controller.KindPutReversal), 1); err != nil {
		return nil, fault.New(fault.Illegal, "%v", err)
	}
	r, err := reverseRequest(a)
	if err != nil {
		return nil, err
	}
	p := &mirrorapi.ReversePlan{
		Mode: mirrorapi.CopyBack, Addresses: m.Source.Addresses,
		Topics: []mirrorapi.PlannedReversal{}, Groups: []string{},
	}
	if r.Cancel {
		err = s.reverse.Cancel(ctx, img, m, r, p)
	} else {
		err = s.startReversal(ctx, img, m, r, p)
	}
	if err != nil {
		return nil, err
	}
	p.Errors = clipped(p.Errors)
	p.Warnings = clipped(p.Warnings)
	return p, nil
}

func reverseRequest(a *mirrorapi.Alter) (r *reverse.Request, err error) {
	r = &reverse.Request{Named: a.Topics}
	if a.Reverse != nil {
		r.Reverse = *a.Reverse
	}
	swaps := r.Self != nil || r.Registry != nil
	copiesBack := r.Copy || r.Finish || r.Cancel
	switch {
	case r.Finish && r.Cancel:
		return nil, invalid("a reversal cannot be finished and canceled at once")
	case r.Force && !r.Finish:
		return nil, invalid("only the finish of a reversal can be forced")
	case swaps && copiesBack:
		return nil, invalid("this cluster's addresses are needed only to swap the roles of two duolog clusters")
	case !a.All():
		r.Selects, err = matcher(a.Topics, a.Pattern)
	}
	return r, err
}

// startReversal swaps the roles with a duolog source, and copies records back to any other.
func (s *Service) startReversal(
	ctx context.Context, img *image.Image, m *image.Mirror, r *reverse.Request, p *mirrorapi.ReversePlan,
) error {
	to, err := s.openDestination(m)
	if err != nil {
		return unreadable(m, err)
	}
	defer to.Close()
	_, copying := img.Reversal(m.Name)
	swapOnly := r.Self != nil || r.Registry != nil
	if copying && swapOnly {
		return fault.New(fault.Illegal, "mirror %q already copies records back, so the roles cannot be swapped", m.Name)
	}
	// Topics that are not promoted count too: a copy back that starts before a failover would prevent the swap.
	var topics []string
	for t := range img.MirrorTopics(m.Name) {
		topics = append(topics, t.SourceName)
	}
	nothingToSwap := len(topics) == 0 && !swapOnly
	if copying || r.Copy || nothingToSwap {
		return s.reverse.Start(ctx, img, m, to, r, p)
	}
	primary, err := to.Tools(ctx, topics, r.Self != nil)
	if errors.Is(err, source.ErrNotDuolog) && swapOnly {
		return invalid("the source is not a duolog cluster; omit --schema-registry to copy records and schemas back")
	}
	if errors.Is(err, source.ErrNotDuolog) {
		return s.reverse.Start(ctx, img, m, to, r, p)
	}
	if err != nil {
		return unreadable(m, err)
	}
	defer func() { _ = primary.Close() }() // the response has been read
	p.Mode = mirrorapi.SwapRoles
	return s.swap(ctx, img, m, primary, r, p)
}

// addReversal completes the status of a mirror that copies topics back.
func (s *Service) addReversal(ctx context.Context, img *image.Image, m *image.Mirror, status *mirrorapi.Status) {
	r := s.reverse.Status(ctx, img, m)
	if r == nil {
		return
	}
	r.Waiting = clipped(r.Waiting)
	status.Reverse, status.ReverseLag = &r.Reversal, &r.Lag
	status.Problems = clipped(append(status.Problems, r.Problems...))
	status.Warnings = clipped(append(status.Warnings, r.Warnings...))
}

// isReversed reports whether a topic is copied back. Its offsets at the source then differ from those here.
func isReversed(img *image.Image, t *image.MirrorTopic) bool {
	r, _ := img.Reversed(t.TopicID)
	return r != nil
}

// hasReturned reports whether a topic's clients may be using the source again.
func hasReturned(img *image.Image, t *image.MirrorTopic) bool {
	_, reversed := img.Reversed(t.TopicID)
	return reversed != nil && reversed.State == image.Finished
}

// allReturned reports whether a mirror's reversal has finished all its topics.
func allReturned(img *image.Image, m *image.Mirror) bool {
	r, ok := img.Reversal(m.Name)
	return ok && len(r.Topics) > 0 &&
		!slices.ContainsFunc(r.Topics, func(t image.ReversedTopic) bool { return t.State != image.Finished })
}

// hideAdded removes the topics and partitions that a reversal has created from a catalog of the source.
func hideAdded(img *image.Image, m *image.Mirror, c *source.Catalog) {
	r, ok := img.Reversal(m.Name)
	if !ok {
		return
	}
	added, created := map[source.Address]bool{}, map[string]bool{}
	for _, t := range r.Topics {
		mirrored, ok := img.MirrorTopic(t.Name)
		created[t.SourceName] = !ok || mirrored.TopicID != t.TopicID
		for _, p := range t.Added {
			added[source.Address{Topic: t.SourceName, Queue: source.Queue{Broker: p.Broker, Number: p.Queue}}] = true
		}
	}
	c.Topics = slices.DeleteFunc(c.Topics, func(t source.Topic) bool { return created[t.SourceName] })
	for i := range c.Topics {
		t := &c.Topics[i]
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p source.Partition) bool {
			return added[source.Address{Topic: t.SourceName, Queue: p.Queue}]
		})
	}
}

// checkForeign reports the forgotten producers of reversed topics. Only the reversal can tell their records from its
// own.
func (g *manager) checkForeign(ctx context.Context, c *comparison) {
	r := g.reverse.Status(ctx, c.img, c.mirror)
	if r == nil {
		return
	}
	for _, t := range r.Topics {
		if t.Foreign > 0 && t.State != mirrorapi.Finished {
			c.add(mirrorapi.Finding{
				Name: mirrorapi.FindingName("foreign", t.Name), Topics: []string{t.Name},
				Evidence: fmt.Sprint(t.Foreign),
				Text: fmt.Sprintf("topic %q has %d records of other producers at the source, which are not copied",
					t.Name, t.Foreign),
			})
		}
	}
}

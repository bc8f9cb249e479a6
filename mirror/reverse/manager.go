package reverse

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// A round begins this long after the previous one or, unless a topic is finishing, after four times its duration.
const (
	roundInterval  = 5 * time.Second
	finishInterval = 500 * time.Millisecond
)

// observation is the result of a manager's round.
type observation struct {
	Groups   []mirrorapi.Group `json:"groups"`
	Problems []string          `json:"problems"`
	Warnings []string          `json:"warnings"`
	Waiting  []string          `json:"waiting"`
}

// manager follows the topics and group offsets of one reversal.
type manager struct {
	*Service
	to source.Destination

	grown   map[image.UUID]int   // the added partitions that the source is known to have
	written map[groupQueue]int64 // the offsets that the manager has committed or confirmed at the source
	// clean is the revision of the reversal if the last round has found nothing to wait for, or 0.
	clean uint64

	mu   sync.Mutex // guards seen, whose contents are immutable
	seen observation
}

// round is the state of one pass of a manager.
type round struct {
	observation
	img      *image.Image
	mirror   *image.Mirror
	reversal *image.Reversal
}

func (r *round) problemf(format string, args ...any) {
	r.Problems = append(r.Problems, text.Message(fmt.Sprintf(format, args...)))
}

func (r *round) waitf(format string, args ...any) {
	r.Waiting = append(r.Waiting, text.Message(fmt.Sprintf(format, args...)))
}

// fail records a problem that also keeps every topic from finishing.
func (r *round) fail(problems ...string) {
	r.Problems = append(r.Problems, problems...)
	r.Waiting = append(r.Waiting, problems...)
}

func (s *Service) serveObservation(_ context.Context, _ rpc.Origin, mirror *string) (observation, error) {
	found, ok := s.managers.Load(*mirror)
	if !ok {
		return observation{}, fault.New(fault.NotLeader, "node %d does not manage the reversal yet", s.ID())
	}
	g := found.(*manager)
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.seen, nil
}

// Manage runs the manager of a mirror's reversal until ctx is done.
func (s *Service) Manage(ctx context.Context, m *image.Mirror) {
	g := &manager{Service: s, grown: map[image.UUID]int{}}
	s.managers.Store(m.Name, g)
	defer s.managers.CompareAndDelete(m.Name, g)
	defer func() {
		if g.to != nil {
			g.to.Close()
		}
	}()
	for ctx.Err() == nil {
		began := time.Now()
		r := &round{img: s.Image()}
		r.mirror, _ = r.img.Mirror(m.Name)
		r.reversal, _ = r.img.Reversal(m.Name)
		if r.mirror == nil || r.reversal == nil {
			return
		}
		g.run(ctx, r)
		g.mu.Lock()
		g.seen = r.observation
		g.mu.Unlock()
		next := time.Now().Add(max(roundInterval, 4*time.Since(began)))
		pause(ctx, finishInterval)
		if slices.ContainsFunc(r.reversal.Topics, isFinishing) {
			continue
		}
		for ctx.Err() == nil && time.Now().Before(next) && s.Image().SharesMirrors(r.img) {
			pause(ctx, finishInterval)
		}
	}
}

func isReversing(t image.ReversedTopic) bool { return t.State == image.Reversing }

func isFinishing(t image.ReversedTopic) bool { return t.State == image.Finishing }

func (g *manager) run(ctx context.Context, r *round) {
	wasClean := g.clean == r.reversal.Revision
	g.clean = 0
	if g.to == nil {
		to, err := g.Open(r.mirror)
		if err != nil {
			r.fail(text.Message(fmt.Sprintf("records are not copied back: %v", err)))
			return
		}
		g.to = to
	}
	unfinished := slices.DeleteFunc(slices.Clone(r.reversal.Topics), func(t image.ReversedTopic) bool {
		return t.State == image.Finished
	})
	if len(unfinished) > 0 {
		g.copySchemas(ctx, r)
	}
	// The offsets are read after the progress, so those of a finished topic are at least as new as its records.
	progress, problems := g.gatherProgress(ctx, r.img, r.mirror.Name)
	r.Waiting = append(r.Waiting, problems...)
	groups, problems := g.gatherGroups(ctx, r.img, unfinished)
	r.fail(problems...)
	g.followTopics(ctx, r, groups)
	g.copyGroups(ctx, r, groups)
	for i := range unfinished {
		if t := &unfinished[i]; t.State == image.Finishing {
			r.checkPartitions(t, progress)
		}
	}
	switch {
	case !slices.ContainsFunc(unfinished, isFinishing):
		r.Waiting = nil
	case len(r.Waiting) > 0:
	case !wasClean: // a commit that was on its way when the last member left has arrived by the next round
		g.clean = r.reversal.Revision
		r.waitf("the result is being verified")
	default:
		g.finish(ctx, r)
	}
}

func (g *manager) copySchemas(ctx context.Context, r *round) {
	problems, err := g.CopySchemas(ctx, r.mirror)
	if err != nil {
		problems = append(problems, text.Message(fmt.Sprintf("schemas are not copied back: %v", err)))
	}
	r.failUnlessForced(problems)
}

// failUnlessForced is like fail, but only topics that finish without force wait for the problems.
func (r *round) failUnlessForced(problems []string) {
	r.Problems = append(r.Problems, problems...)
	if slices.ContainsFunc(r.reversal.Topics, func(t image.ReversedTopic) bool { return isFinishing(t) && !t.Forced }) {
		for _, problem := range problems {
			r.waitf("%s%s", problem, forceAdvice)
		}
	}
}

// forceAdvice ends a reason for waiting that a forced finish disregards.
const forceAdvice = " (--force accepts that)"

// followTopics adds new topics and partitions to the reversal, and then to the source. In this order, the mirror never
// takes them for new ones of the source.
func (g *manager) followTopics(ctx context.Context, r *round, groups []localGroup) {
	d := newDraft(r.img, r.mirror)
	if selection, err := g.Selection(r.img, r.mirror); err == nil && d.All {
		// A topic that appears while the whole mirror is finishing finishes with it.
		state := image.Reversing
		if slices.ContainsFunc(d.Topics, isFinishing) && !slices.ContainsFunc(d.Topics, isReversing) {
			state = image.Finishing
		}
		for topic := range r.img.Topics() {
			if d.belongs(topic, selection) {
				d.add(topic, d.nameAtSource(topic), state)
			}
		}
	}
	d.groupTopics(groups, func(of *image.ReversedTopic, t *image.Topic, sourceName string) {
		d.add(t, sourceName, of.State)
	})
	if names := d.incomplete(); len(names) > 0 {
		layout, err := readLayout(ctx, g.to, r.mirror, names)
		if err != nil {
			r.fail(text.Message(fmt.Sprintf("new topics and partitions are not copied back: %v", err)))
			return
		}
		d.place(layout)
	}
	r.failUnlessForced(d.refused)
	if d.differs(r.reversal) {
		if err := g.put(ctx, r.mirror, &d.Reversal); err != nil {
			r.problemf("new topics and partitions are not copied back: %v", err)
			d.Topics = nil
		}
		r.waitf("topics or partitions are being added")
	}
	for i := range d.Topics {
		g.grow(ctx, r, &d.Topics[i])
	}
}

func (g *manager) grow(ctx context.Context, r *round, t *image.ReversedTopic) {
	topic, exists := r.img.TopicByID(t.TopicID)
	if !exists || g.grown[t.TopicID] == len(t.Added) || t.State == image.Finished {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := g.to.Grow(ctx, t.SourceName, addedQueues(t), new(g.Router.SettingsOf(topic))); err != nil {
		r.problemf("topic %q cannot be created or extended at the source: %v", t.SourceName, err)
		return
	}
	g.grown[t.TopicID] = len(t.Added)
}

// checkPartitions records the first reason why the records of a finishing topic are not ready.
func (r *round) checkPartitions(t *image.ReversedTopic, progress map[message.Queue]*progress) {
	partitions := partitionsOf(r.img, r.mirror, []image.ReversedTopic{*t})
	for _, local := range partitions {
		switch p := progress[local.queue]; {
		case p != nil && p.Err != "":
			r.waitf("topic %q, partition %d: %s", t.Name, local.queue.Number, p.Err)
		case p != nil && p.Undecided:
			r.waitf("topic %q has an open transaction or a half message here; let its producer end it", t.Name)
		case p == nil || !p.Drained:
			r.waitf("topic %q is not fully copied back", t.Name)
		default:
			continue
		}
		return
	}
	if !t.Forced {
		total, _ := summarize(t, partitions, progress)
		for _, flaw := range flaws(&total) {
			r.waitf("%s%s", flaw, forceAdvice)
		}
	}
}

// finish marks all finishing topics as finished.
func (g *manager) finish(ctx context.Context, r *round) {
	next := *r.reversal
	next.Topics = slices.Clone(next.Topics)
	finished := 0
	for i := range next.Topics {
		if isFinishing(next.Topics[i]) {
			next.Topics[i].State = image.Finished
			finished++
		}
	}
	next.All = next.All && slices.ContainsFunc(next.Topics, isUnfinished)
	if err := g.put(ctx, r.mirror, &next); err != nil {
		r.waitf("%v", err)
		return
	}
	g.Log.Info("reversed topics finished", "mirror", r.mirror.Name, "topics", finished)
}

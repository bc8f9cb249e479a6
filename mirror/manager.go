package mirror

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

const (
	// A round begins this long after the previous one, or after four times its duration if that is longer.
	roundInterval     = 5 * time.Second
	promotionInterval = 500 * time.Millisecond
	// accessInterval is the period at which ACLs and quotas are copied.
	accessInterval = 30 * time.Second
	// roundTimeout limits one step of a round that reads from the source.
	roundTimeout = time.Minute
	// quietPeriod is how long the source's end offsets must be unchanged before a promotion.
	quietPeriod = 5 * time.Second
	// completionInterval is the period of the check whether all switching partitions are writable.
	completionInterval = 100 * time.Millisecond
)

// observation is what a manager knows about its source.
type observation struct {
	LastContact time.Time `json:"lastContact"`
	// Ends holds the source's last known end offsets by topic id, in the order of MirrorTopic.Partitions; -1 is
	// unknown.
	Ends     map[string][]int64 `json:"ends"`
	Groups   []mirrorapi.Group  `json:"groups"`
	Pending  *mirrorapi.Pending `json:"pending"`
	Problems []string           `json:"problems"`
	Warnings []string           `json:"warnings"`
	Waiting  []string           `json:"waiting"`
}

// manager follows the metadata of one mirror's source, and decides its promotions.
type manager struct {
	*Service
	name   string
	source source.Source

	changed      map[image.UUID]time.Time // when each topic's end offsets were first seen with their current values
	offsets      map[groupQueue]int64     // as last copied
	groupStates  map[string]string
	accessCopied time.Time
	access       remarks // of the last copy of ACLs and quotas

	mu      sync.Mutex  // guards the fields below, whose contents are immutable
	seen    observation // of the last round
	summary *mirrorapi.Summary
}

// remarks are the results of a round that operators should see.
type remarks struct{ problems, warnings []string }

func (f *remarks) problemf(format string, args ...any) {
	f.problems = append(f.problems, text.Message(fmt.Sprintf(format, args...)))
}

func (f *remarks) warnf(format string, args ...any) {
	f.warnings = append(f.warnings, text.Message(fmt.Sprintf(format, args...)))
}

// maxRemarks limits the lines of one list in a report.
const maxRemarks = 200

// clipped returns a list of at most maxRemarks+1 lines, which is not nil.
func clipped(lines []string) []string {
	if len(lines) <= maxRemarks {
		return append([]string{}, lines...)
	}
	return append(slices.Clone(lines[:maxRemarks]), fmt.Sprintf("and %d more", len(lines)-maxRemarks))
}

func (s *Service) serveObservation(_ context.Context, _ rpc.Origin, r *mirrorRequest) (observation, error) {
	if m, ok := s.Image().Mirror(r.Name); ok {
		if found, ok := s.managers.Load(m.ID); ok {
			g := found.(*manager)
			g.mu.Lock()
			defer g.mu.Unlock()
			return g.seen, nil
		}
	}
	return observation{}, fault.New(fault.NotLeader, "node %d does not manage the mirror yet", s.ID())
}

func (s *Service) manage(ctx context.Context, m *image.Mirror) {
	g := &manager{Service: s, name: m.Name, changed: map[image.UUID]time.Time{}, offsets: map[groupQueue]int64{}}
	g.seen.Waiting = []string{"the source has not been contacted yet"}
	s.managers.Store(m.ID, g)
	defer s.managers.CompareAndDelete(m.ID, g)
	completion := start(ctx, g.completePromotions) // separately, because a failover must not wait for the source
	defer completion.stop()
	defer func() {
		if g.source != nil {
			g.source.Close()
		}
	}()
	for ctx.Err() == nil {
		began, img := time.Now(), s.Image()
		if current, ok := img.Mirror(m.Name); ok && current.ID == m.ID {
			g.round(ctx, current)
		}
		next := time.Now().Add(max(roundInterval, 4*time.Since(began)))
		for pause(ctx, promotionInterval) && time.Now().Before(next) {
			if now := s.Image(); !now.SharesMirrors(img) || len(topicsIn(now, m.Name, image.Promoting)) > 0 {
				break
			}
		}
	}
}

func topicsIn(img *image.Image, mirror string, state image.MirrorState) (topics []*image.MirrorTopic) {
	for t := range img.MirrorTopics(mirror) {
		if t.State == state {
			topics = append(topics, t)
		}
	}
	return topics
}

// round brings the mirror's metadata up to date, publishes what it has seen, and logs changes of the problems.
func (g *manager) round(ctx context.Context, m *image.Mirror) {
	var f remarks
	seen := g.seen
	if err := g.follow(ctx, m, &seen, &f); err != nil {
		f.problemf("the source is unavailable: %v", err)
		seen.Waiting = f.problems[len(f.problems)-1:]
	} else {
		seen.Warnings = clipped(append(f.warnings, g.access.warnings...))
	}
	if ctx.Err() != nil {
		return
	}
	seen.Problems = clipped(append(f.problems, g.access.problems...))
	img := g.Image()
	progress, unreachable := g.gather(ctx, img, m.Name)
	summary := &g.report(img, m, &seen, progress, unreachable, nil).Summary
	g.mu.Lock()
	defer g.mu.Unlock()
	switch had := g.summary != nil && len(g.summary.Problems) > 0; {
	case len(summary.Problems) > 0 && (!had || g.summary.Problems[0] != summary.Problems[0]):
		g.Log.Warn("mirror has problems", "mirror", m.Name, "count", len(summary.Problems), "first",
			summary.Problems[0])
	case len(summary.Problems) == 0 && had:
		g.Log.Info("mirror has recovered", "mirror", m.Name)
	}
	g.seen, g.summary = seen, summary
}

// follow returns an error if the source's topics cannot be listed.
func (g *manager) follow(ctx context.Context, m *image.Mirror, seen *observation, f *remarks) error {
	if g.source == nil {
		opened, err := g.open(m)
		if err != nil {
			return err
		}
		g.source = opened
	}
	asked := time.Now()
	catalog, err := readCatalog(ctx, g.source, g.Image(), m)
	if err != nil {
		return err
	}
	seen.LastContact, seen.Pending = g.Now(), catalog.Pending
	complete := g.followTopics(ctx, m, catalog, f)
	img := g.Image()
	ends := g.noteEnds(img, catalog, seen)
	progress, _ := g.gather(ctx, img, m.Name)
	promoting := topicsIn(img, m.Name, image.Promoting)
	waiting := g.obstacles(img, m, promoting, ends, progress, asked)
	if !complete && m.State == image.Promoting {
		waiting = append(waiting, "some topics of the source are not mirrored yet")
	}
	switching := len(waiting) == 0 && (len(promoting) > 0 || m.State == image.Promoting)

	// The offsets are read after the progress, so those of a switch are at least as new as its records.
	if groups, err := g.copyGroups(ctx, img, m, progress, f); err != nil {
		f.problemf("group offsets are not copied: %v", err)
		waiting = append(waiting, f.problems[len(f.problems)-1])
	} else {
		seen.Groups = groups
	}
	if m.State != image.Paused && m.State != image.Promoted &&
		(switching || time.Since(g.accessCopied) > accessInterval) {
		g.access, g.accessCopied = remarks{}, time.Now()
		if err := g.copyAccess(ctx, &g.access); err != nil {
			g.access.problemf("ACLs and quotas are not copied: %v", err)
			waiting = append(waiting, g.access.problems...)
		}
	}
	c := &comparison{img: img, mirror: m, catalog: catalog, progress: progress, switching: switching}
	for _, check := range checks {
		check(g, ctx, c)
	}
	for _, found := range c.findings {
		waiting = append(waiting, found.String())
	}
	if seen.Waiting = clipped(waiting); switching && len(waiting) == 0 {
		cmd := &controller.ControlMirror{
			Mirror: controller.RefOf(m), Do: controller.Switch, All: m.State == image.Promoting,
		}
		for _, t := range promoting {
			cmd.Topics = append(cmd.Topics, controller.ControlledTopic{Name: t.Name, SourceEnds: ends[t.TopicID]})
		}
		if err := g.propose(ctx, cmd); err != nil {
			seen.Waiting = []string{text.Message(err.Error())}
		}
	}
	return nil
}

func readCatalog(ctx context.Context, from source.Source, img *image.Image, m *image.Mirror) (*source.Catalog, error) {
	selection, err := selectionOf(img, m)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	return from.Catalog(ctx, selection)
}

// noteEnds returns the end offsets in a catalog, or -1 for a partition that it lacks, and updates the last known ones.
func (g *manager) noteEnds(img *image.Image, c *source.Catalog, seen *observation) map[image.UUID][]int64 {
	topics := map[string]*source.Topic{}
	for i := range c.Topics {
		topics[c.Topics[i].SourceName] = &c.Topics[i]
	}
	current, known, changed := map[image.UUID][]int64{}, map[string][]int64{}, map[image.UUID]time.Time{}
	for t := range img.MirrorTopics(g.name) {
		byQueue := map[source.Queue]int64{}
		if found := topics[t.SourceName]; found != nil && found.ID == t.SourceID && found.Unsupported == "" {
			for _, p := range found.Partitions {
				byQueue[p.Queue] = p.End + 1
			}
		}
		id := image.FormatUUID(t.TopicID)
		ends, before := make([]int64, len(t.Partitions)), seen.Ends[id]
		known[id] = make([]int64, len(ends))
		for i, p := range t.Partitions {
			ends[i] = byQueue[source.Queue{Broker: p.Broker, Number: p.Queue}] - 1
			if known[id][i] = ends[i]; ends[i] < 0 && i < len(before) {
				known[id][i] = before[i]
			}
		}
		if current[t.TopicID], changed[t.TopicID] = ends, time.Now(); slices.Equal(ends, before) {
			changed[t.TopicID] = g.changed[t.TopicID]
		}
		if found := topics[t.SourceName]; found != nil && len(found.Partitions) > len(ends) {
			changed[t.TopicID] = time.Now() // a new partition is not mirrored yet
		}
	}
	seen.Ends, g.changed = known, changed
	return current
}

// obstacles lists what the promoting topics are waiting for or, if there are none, what all others would. ends were
// read after the time asked.
func (g *manager) obstacles(
	img *image.Image, m *image.Mirror, promoting []*image.MirrorTopic, ends map[image.UUID][]int64,
	progress map[message.Queue]*progress, asked time.Time,
) (waiting []string) {
	for t := range img.MirrorTopics(m.Name) {
		if t.State == image.Switching || t.State == image.Promoted ||
			len(promoting) > 0 && m.State != image.Promoting && t.State != image.Promoting {
			continue
		}
		if reason := obstacle(t, ends[t.TopicID], progress, asked.Sub(g.changed[t.TopicID])); reason != "" {
			waiting = append(waiting, fmt.Sprintf("topic %q %s", t.Name, reason))
		}
	}
	return waiting
}

func obstacle(t *image.MirrorTopic, ends []int64, progress map[message.Queue]*progress, quiet time.Duration) string {
	if t.State == image.Failed || t.State == image.Paused {
		return "is " + t.State.String()
	}
	if slices.Contains(ends, -1) {
		return "is not fully available at the source"
	}
	for i := range t.Partitions {
		switch p := progress[queueOf(t, &t.Partitions[i])]; {
		case p == nil || !p.Verified:
			return "has partitions that are not being copied"
		case p.Copied < ends[i]:
			return "is not fully copied"
		case p.Copied > ends[i]:
			quiet = 0
		case p.Open && quiet >= quietPeriod:
			return "has an open transaction at the source"
		}
	}
	if quiet < quietPeriod {
		return fmt.Sprintf("has not been idle at the source for %v", quietPeriod)
	}
	return ""
}

// completePromotions marks switching topics as promoted once all their queues are writable.
func (g *manager) completePromotions(ctx context.Context) {
	for ctx.Err() == nil {
		img := g.Image()
		m, exists := img.Mirror(g.name)
		switching := topicsIn(img, g.name, image.Switching)
		if !exists || len(switching) == 0 {
			select {
			case <-g.Changed(img.Version()):
			case <-ctx.Done():
			}
			continue
		}
		progress, _ := g.gather(ctx, img, g.name)
		cmd := &controller.ControlMirror{Mirror: controller.RefOf(m), Do: controller.Complete}
		for _, t := range switching {
			if _, exists := img.TopicByID(t.TopicID); !exists || !slices.ContainsFunc(t.Partitions,
				func(p image.MirrorPartition) bool {
					at := progress[queueOf(t, &p)]
					return at == nil || !at.Writable
				}) {
				cmd.Topics = append(cmd.Topics, controller.ControlledTopic{Name: t.Name})
			}
		}
		if len(cmd.Topics) > 0 && g.propose(ctx, cmd) == nil {
			g.Log.Info("mirrored topics promoted", "mirror", g.name, "topics", len(cmd.Topics))
		}
		pause(ctx, completionInterval)
	}
}

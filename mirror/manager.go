package mirror

import (
	"context"
	"fmt"
	"slices"
	"strings"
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
	// completionInterval is the period of the check whether all switching partitions are writable.
	completionInterval = 100 * time.Millisecond
)

// observation is what a manager knows about its source.
type observation struct {
	LastContact time.Time `json:"lastContact"`
	// Ends holds the source's last known end offsets by topic id, in the order of MirrorTopic.Partitions; -1 is
	// unknown.
	Ends     map[string][]int64        `json:"ends"`
	Groups   []mirrorapi.Group         `json:"groups"`
	Registry *mirrorapi.RegistryStatus `json:"registry,omitempty"`
	Pending  *mirrorapi.Pending        `json:"pending"`
	Problems []string                  `json:"problems"`
	Warnings []string                  `json:"warnings"`
	Waiting  []string                  `json:"waiting"`
	Findings []mirrorapi.Finding       `json:"findings,omitempty"`
	Deleted  map[string]bool           `json:"deleted,omitempty"` // the ids of the topics that the source has deleted
	Round    uint64                    `json:"round,omitempty"`   // counts the rounds of the manager
	Began    time.Time                 `json:"began,omitzero"`    // of the round

	skipped []mirrorapi.SkippedTopic
}

// manager follows the metadata of one mirror's source, and decides its promotions.
type manager struct {
	*Service
	name   string
	source source.Source

	activity     map[image.UUID]activity
	registry     *registryFollower
	accessCopied time.Time
	access       accessResult // of the last copy of ACLs and quotas
	memory       memory
	wake         chan struct{} // starts a round early

	mu        sync.Mutex  // guards the fields below, whose contents are immutable
	seen      observation // of the last round
	summary   *mirrorapi.Summary
	begun     uint64 // the number of the latest round
	requested bool   // a verification waits for the next round
	stopped   bool
	published chan struct{} // closed and replaced when seen or stopped changes
}

// remarks are the results of a round that operators should see.
type remarks struct {
	problems, warnings []string
	rejected           map[string]string // why topics cannot be mirrored, by name
}

func (f *remarks) reject(topic, reason string) {
	if f.rejected == nil {
		f.rejected = map[string]string{}
	}
	f.rejected[topic] = reason
}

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

// managerOf returns the manager of a mirror if it runs on this node.
func (s *Service) managerOf(name string) (*manager, error) {
	if m, ok := s.Image().Mirror(name); ok {
		if found, ok := s.managers.Load(m.ID); ok {
			return found.(*manager), nil
		}
	}
	return nil, fault.New(fault.NotLeader, "node %d does not manage the mirror yet", s.ID())
}

func (s *Service) serveObservation(_ context.Context, _ rpc.Origin, r *mirrorRequest) (observation, error) {
	g, err := s.managerOf(r.Name)
	if err != nil {
		return observation{}, err
	}
	return g.observed(), nil
}

// observed returns the results of the last round, with the findings that are accepted now.
func (g *manager) observed() observation {
	g.mu.Lock()
	seen := g.seen
	g.mu.Unlock()
	seen.Findings = markAccepted(seen.Findings, g.acceptances())
	return seen
}

func (s *Service) manage(ctx context.Context, m *image.Mirror) {
	g := &manager{Service: s, name: m.Name, wake: make(chan struct{}, 1), published: make(chan struct{})}
	g.seen.Waiting = []string{"the source has not been contacted yet"}
	g.registry = newRegistryFollower()
	s.managers.Store(m.ID, g)
	defer s.managers.CompareAndDelete(m.ID, g)
	completion := start(ctx, g.completePromotions) // separately, because a failover must not wait for the source
	defer completion.stop()
	schemas := start(ctx, g.followRegistry)
	defer schemas.stop()
	defer g.close()
	// The second round comes early, because the copiers start at the same time as the first.
	for interval := promotionInterval; ctx.Err() == nil; interval = roundInterval {
		began, img := time.Now(), s.Image()
		if current, ok := img.Mirror(m.Name); ok && current.ID == m.ID {
			g.round(ctx, current)
		}
		g.rest(ctx, img, time.Now().Add(max(interval, 4*time.Since(began))))
	}
}

func (g *manager) close() {
	if g.source != nil {
		g.source.Close()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopped = true
	close(g.published)
}

// rest waits until the next round is due: at a time, after a change of the mirrors, or on request.
func (g *manager) rest(ctx context.Context, last *image.Image, until time.Time) {
	for time.Now().Before(until) {
		select {
		case <-ctx.Done():
			return
		case <-g.wake:
			return
		case <-time.After(promotionInterval):
		}
		if img := g.Image(); !img.SharesMirrors(last) || len(topicsIn(img, g.name, image.Promoting)) > 0 {
			return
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
	g.mu.Lock()
	g.begun++
	seen, requested := g.seen, g.requested
	seen.Round = g.begun
	g.requested = false
	g.mu.Unlock()
	seen.Began = g.Now()
	c := &comparison{img: g.Image(), mirror: m, requested: requested}
	if err := g.follow(ctx, c, &seen, requested); err != nil {
		c.addUnavailable(err)
		seen.Findings, seen.Waiting = c.findings, []string{c.findings[0].String()}
	} else {
		seen.Warnings = clipped(append(c.warnings, g.access.warnings...))
	}
	if ctx.Err() != nil {
		return
	}
	seen.Registry = g.registryStatus()
	seen.Problems = clipped(append(c.problems, g.access.problems...))
	img := g.Image()
	seen.Findings = markAccepted(seen.Findings, g.acceptances())
	progress, unreachable := g.gather(ctx, img, m.Name)
	status := g.report(img, m, &seen, progress, unreachable, nil)
	g.addReversal(ctx, img, m, status)
	summary := &status.Summary
	g.mu.Lock()
	defer g.mu.Unlock()
	had := g.summary != nil && len(g.summary.Problems) > 0
	has := len(summary.Problems) > 0
	unchanged := had && has && g.summary.Problems[0] == summary.Problems[0]
	switch {
	case has && !unchanged:
		g.Log.Warn("mirror has problems", "mirror", m.Name, "count", len(summary.Problems), "first",
			summary.Problems[0])
	case had && !has:
		g.Log.Info("mirror has recovered", "mirror", m.Name)
	}
	g.seen, g.summary = seen, summary
	close(g.published)
	g.published = make(chan struct{})
}

// addUnavailable reports an unreachable source. That can be accepted only once no topic is being copied.
func (c *comparison) addUnavailable(err error) {
	c.problemf("the source is unavailable: %v", err)
	f := mirrorapi.Finding{Name: sourceFinding, Text: c.problems[len(c.problems)-1], Temporary: true}
	for t := range c.img.MirrorTopics(c.mirror.Name) {
		if c.follows(t) && !hasEnded(t) {
			f.Required = true
		}
	}
	if f.Required {
		f.Text += "; if it is lost, switch without it"
		f.Command = c.command("failover")
	}
	c.add(f)
}

// follow copies the source's metadata, compares both sides, and switches the promoting topics if nothing prevents it.
// It returns an error if the source's topics cannot be listed.
func (g *manager) follow(ctx context.Context, c *comparison, seen *observation, requested bool) (err error) {
	m := c.mirror
	if g.source == nil {
		opened, err := g.open(m)
		if err != nil {
			return err
		}
		g.source = opened
	}
	if err := g.storeMemory(ctx, m); err != nil {
		c.problemf("accepted findings and group offsets cannot be stored: %v", err)
	}
	asked := time.Now()
	if c.catalog, err = readCatalog(ctx, g.source, g.Image(), m); err != nil {
		return err
	}
	hideAdded(g.Image(), m, c.catalog)
	seen.LastContact, seen.Pending = g.Now(), c.catalog.Pending
	g.followTopics(ctx, m, c.catalog, &c.remarks)
	c.img = g.Image()
	c.progress, _ = g.gather(ctx, c.img, m.Name)
	c.pairTopics()
	g.noteEnds(c, seen, asked)
	promoting := topicsIn(c.img, m.Name, image.Promoting)
	promotes := len(promoting) > 0 || m.State == image.Promoting
	busy := slices.ContainsFunc(c.topics, func(t *comparedTopic) bool { return t.State == image.Promoting && !t.idle })
	c.switching = promotes && !busy

	// The offsets are read after the progress, so those of a switch are at least as new as its records.
	groupsErr := g.copyGroups(ctx, c)
	if groupsErr != nil {
		c.problemf("group offsets are not copied: %v", groupsErr)
		c.add(mirrorapi.Finding{Name: "offsets", Text: c.problems[len(c.problems)-1], Temporary: true})
	} else {
		seen.Groups = groupStates(c.groups)
	}
	accessDue := c.switching || requested || time.Since(g.accessCopied) > accessInterval
	if m.State == image.Promoted {
		g.access = accessResult{}
	} else if m.State != image.Paused && accessDue {
		g.access, g.accessCopied = accessResult{}, time.Now()
		if err := g.copyAccess(ctx, &g.access); err != nil {
			g.access.problemf("ACLs and quotas are not copied: %v", err)
		}
	}
	for _, check := range checks {
		check(g, ctx, c)
	}
	seen.Findings = markAccepted(c.findings, g.acceptances())
	seen.skipped = sortedSkipped(c.catalog, c.skipped)
	seen.Waiting = c.obstacles(seen.Findings, promoting)
	if c.switching && len(seen.Waiting) == 0 {
		if err := g.switchTopics(ctx, c, promoting, groupsErr == nil); err != nil {
			seen.Waiting = []string{text.Message(fmt.Sprintf("%v: %s", err, c.command("promote")))}
		}
	}
	return nil
}

func sortedSkipped(c *source.Catalog, more []mirrorapi.SkippedTopic) []mirrorapi.SkippedTopic {
	all := append(append([]mirrorapi.SkippedTopic{}, c.Skipped...), more...)
	slices.SortFunc(all, func(a, b mirrorapi.SkippedTopic) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// obstacles lists what the promoting topics are waiting for or, if there are none, what all others would.
func (c *comparison) obstacles(findings []mirrorapi.Finding, promoting []*image.MirrorTopic) (lines []string) {
	if c.mirror.State == image.Promoted {
		return nil
	}
	all := len(promoting) == 0 || c.mirror.State == image.Promoting
	scope := promotionScope(c.img, c.mirror.Name, promoting, all)
	for _, f := range append(open(findings, scope), concerning(c.delays, scope)...) {
		lines = append(lines, f.String())
	}
	return clipped(lines)
}

// switchTopics ends the copy of the promoting topics. If the groups are known, it first records their offsets.
func (g *manager) switchTopics(ctx context.Context, c *comparison, promoting []*image.MirrorTopic, known bool) error {
	if known {
		if err := g.recordGroups(ctx, c, true); err != nil {
			return err
		}
	}
	cmd := &controller.ControlMirror{
		Mirror: controller.RefOf(c.mirror), Do: controller.Switch, All: c.mirror.State == image.Promoting,
	}
	for _, t := range promoting {
		ends := slices.Repeat([]int64{-1}, len(t.Partitions)) // of a topic that was deleted here
		if last, ok := g.activity[t.TopicID]; ok {
			ends = last.ends
		}
		cmd.Topics = append(cmd.Topics, controller.ControlledTopic{Name: t.Name, SourceEnds: ends})
	}
	return g.propose(ctx, cmd)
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

// noteEnds updates the last known end offsets, and finds the idle topics. The catalog was requested at the time asked.
func (g *manager) noteEnds(c *comparison, seen *observation, asked time.Time) {
	known := map[string][]int64{}
	deleted := map[string]bool{}
	activities := map[image.UUID]activity{}
	for _, t := range c.topics {
		id := image.FormatUUID(t.TopicID)
		t.lastEnds = t.ends()
		for i, end := range seen.Ends[id] {
			if i < len(t.lastEnds) && t.lastEnds[i] < 0 {
				t.lastEnds[i] = end
			}
		}
		known[id] = t.lastEnds
		if t.source == nil && len(t.Partitions) > 0 && c.isDeleted(t, 0) {
			deleted[id] = true
		}
		activities[t.TopicID], t.idle = g.activity[t.TopicID].next(t, asked, time.Now())
	}
	seen.Ends = known
	seen.Deleted = deleted
	g.activity = activities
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
			if _, exists := img.TopicByID(t.TopicID); !exists || isWritable(t, progress) {
				cmd.Topics = append(cmd.Topics, controller.ControlledTopic{Name: t.Name})
			}
		}
		if len(cmd.Topics) > 0 && g.propose(ctx, cmd) == nil {
			g.Log.Info("mirrored topics promoted", "mirror", g.name, "topics", len(cmd.Topics))
		}
		pause(ctx, completionInterval)
	}
}

// isWritable reports whether the leaders of all partitions of a topic have made them writable.
func isWritable(t *image.MirrorTopic, progress map[message.Queue]*progress) bool {
	for i := range t.Partitions {
		if p := progress[queueOf(t, &t.Partitions[i])]; p == nil || !p.Writable {
			return false
		}
	}
	return true
}

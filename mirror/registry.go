package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/registry/schemasync"
)

// SchemaRegistry is this node's schema registry.
type SchemaRegistry interface {
	schemasync.Target
	// SetFetcher sets the function that it calls for an unknown schema while it is mirrored.
	SetFetcher(schemasync.Fetcher)
}

const (
	// topicSettingsInterval is the period at which the subjects of all mirrored topics are asked for their settings,
	// even those without versions.
	topicSettingsInterval = time.Minute
	// maxSchemaFetches limits the concurrent requests of a node's clients that wait for the source.
	maxSchemaFetches = 4
)

// registryPass is the result of one copy or, after the promotion and during a pause, of one comparison.
type registryPass struct {
	read        time.Time
	promoted    bool
	source      *schemasync.Snapshot // the last one that was read
	differences []schemasync.Difference
	err         error
}

// registryFollower keeps the registry here equal to that of a mirror's source.
type registryFollower struct {
	turn          *semaphore.Weighted // held during a pass
	last          atomic.Pointer[registryPass]
	topicsChecked time.Time // see topicSettingsInterval; guarded by turn
}

func newRegistryFollower() *registryFollower {
	return &registryFollower{turn: semaphore.NewWeighted(1)}
}

// followRegistry runs apart from the manager's rounds, so that neither source delays the other.
func (g *manager) followRegistry(ctx context.Context) {
	for ctx.Err() == nil {
		began := time.Now()
		if m, ok := g.Image().Mirror(g.name); ok {
			g.passRegistry(ctx, m, false)
		}
		next := time.Now().Add(max(roundInterval, 4*time.Since(began)))
		for record, _ := g.Image().MirrorRegistry(g.name); pause(ctx, promotionInterval) && time.Now().Before(next); {
			if current, _ := g.Image().MirrorRegistry(g.name); current != record {
				break
			}
		}
	}
}

// passRegistry returns nil for a mirror without a registry. A thorough pass asks for the settings of all topics.
func (g *manager) passRegistry(ctx context.Context, m *image.Mirror, thorough bool) *registryPass {
	record, ok := g.Image().MirrorRegistry(m.Name)
	if !ok {
		return nil
	}
	f := g.registry
	if err := f.turn.Acquire(ctx, 1); err != nil {
		return &registryPass{err: errors.New("a copy is still running")}
	}
	defer f.turn.Release(1)
	var pass registryPass
	if last := f.last.Load(); last != nil {
		pass = *last
	}
	pass.promoted = m.State == image.Promoted
	pass.err = g.copyRegistry(ctx, m, &record.Source, &pass, thorough)
	f.last.Store(&pass)
	return &pass
}

func (g *manager) copyRegistry(
	ctx context.Context, m *image.Mirror, from *image.MirrorSource, pass *registryPass, thorough bool,
) error {
	client, err := g.openRegistry(m, from)
	if err != nil {
		return err
	}
	defer client.close()
	img := g.Image()
	target := schemasync.SnapshotOf(img.Schemas())
	candidates := target.Scopes()
	if thorough || time.Since(g.registry.topicsChecked) > topicSettingsInterval {
		g.registry.topicsChecked = time.Now()
		for t := range img.MirrorTopics(m.Name) {
			candidates = append(candidates, schemasync.SubjectsOfTopic(t.Name)...)
		}
	}
	source, err := client.Read(ctx, pass.source, candidates)
	if err != nil {
		return err
	}
	pass.source, pass.read = source, g.Now()
	switch m.State {
	case image.Promoted:
		pass.differences = schemasync.CompareVersions(source, target)
		return nil
	case image.Paused:
		pass.differences = schemasync.Compare(source, target, client.Origin())
		return nil
	}
	result, err := (&schemasync.Copy{Source: source, Target: target, From: client.Client, To: g.Schemas}).Run(ctx)
	if err != nil {
		return err
	}
	if result.Changes > 0 {
		g.Log.Info("mirror copied schemas", "mirror", m.Name, "changes", result.Changes, "removed", len(result.Removed))
	}
	pass.differences = result.Left
	return nil
}

// status describes a pass.
func (p *registryPass) status(m *image.Mirror, from *image.MirrorSource) *mirrorapi.RegistryStatus {
	s := &mirrorapi.RegistryStatus{URLs: from.Addresses, Writable: m.State == image.Promoted, LastContact: p.read.UTC()}
	var warnings []string
	if p.source != nil {
		s.Subjects, s.Versions = p.source.Count()
		for _, ignored := range p.source.Ignored {
			warnings = append(warnings, text.Message("not copied: "+ignored))
		}
	}
	extra := 0
	for _, d := range p.differences {
		switch {
		case d.Kind != schemasync.Extra:
			s.Differences++
		case p.promoted:
			extra++
		default:
			warnings = append(warnings, text.Message(d.Text))
		}
	}
	if extra > 0 {
		warnings = append(warnings, fmt.Sprintf("the old registry lacks %s; before clients return to it, run %s",
			text.Count(extra, "version"), schemaCommand("export", from)))
	}
	if p.err != nil {
		s.Error = text.Message(p.err.Error())
	}
	s.Warnings = clipped(warnings)
	return s
}

// registryStatus returns nil for a mirror without a registry.
func (g *manager) registryStatus() *mirrorapi.RegistryStatus {
	img := g.Image()
	m, exists := img.Mirror(g.name)
	record, ok := img.MirrorRegistry(g.name)
	if !exists || !ok {
		return nil
	}
	if pass := g.registry.last.Load(); pass != nil {
		return pass.status(m, &record.Source)
	}
	return new(registryPass).status(m, &record.Source)
}

// schemaCommand returns the command that copies schemas from or to a registry, as the mirror's user.
func schemaCommand(action string, from *image.MirrorSource) string {
	var flags []string
	switch {
	case from.Mechanism == bearerMechanism:
		flags = []string{"--schema-registry-token-file=-"}
	case from.User != "":
		flags = []string{"--schema-registry-login=" + from.User, "--schema-registry-login-password-file=-"}
	}
	if from.TLSInsecure {
		flags = append(flags, "--schema-registry-tls-insecure")
	}
	return commandLine("schema "+action, slices.Min(from.Addresses), flags...)
}

// checkRegistry reports the differences between the registries. Before the whole mirror switches, it copies once more.
func (g *manager) checkRegistry(ctx context.Context, c *comparison) {
	record, ok := c.img.MirrorRegistry(g.name)
	if !ok || allReturned(c.img, c.mirror) {
		return
	}
	promoted := c.mirror.State == image.Promoted
	pass := g.registry.last.Load()
	final := c.switching && c.mirror.State == image.Promoting
	outdated := pass != nil && pass.promoted != promoted
	if final || c.requested || outdated {
		ctx, cancel := context.WithTimeout(ctx, roundTimeout)
		defer cancel()
		pass = g.passRegistry(ctx, c.mirror, true)
	}
	if pass == nil {
		pass = &registryPass{err: errors.New("the first copy is still running")}
	}
	if pass.err != nil {
		c.add(mirrorapi.Finding{
			Name: "schemas", Temporary: true,
			Text: fmt.Sprintf("the schema registry at %s is not compared: %v", record.Source.Addresses[0], pass.err),
		})
		return
	}
	bySubject := map[string][]schemasync.Difference{}
	for _, d := range pass.differences {
		if d.Kind != schemasync.Extra {
			bySubject[d.Subject] = append(bySubject[d.Subject], d)
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(bySubject)) {
		c.add(subjectFinding(c, &record.Source, bySubject[subject]))
	}
}

// subjectFinding summarizes the differences of one subject.
func subjectFinding(c *comparison, from *image.MirrorSource, differences []schemasync.Difference) mirrorapi.Finding {
	first, conflict := differences[0], false
	var texts []string
	for _, d := range differences {
		texts = append(texts, d.Text)
		if d.Kind == schemasync.Conflict && !conflict {
			first, conflict = d, true
		}
	}
	f := mirrorapi.Finding{
		Name: mirrorapi.FindingName("schema", first.Subject), Text: first.Text, Evidence: strings.Join(texts, "\n"),
	}
	if len(differences) > 1 {
		f.Text += fmt.Sprintf(", and %d more", len(differences)-1)
	}
	switch {
	case conflict:
	case c.mirror.State == image.Promoted:
		f.Text += "; a client may still use the old registry"
		f.Command = schemaCommand("import", from)
	case c.mirror.State == image.Paused:
		f.Temporary, f.Command = true, c.command("resume")
	default:
		f.Temporary = true
	}
	return f
}

// fetchSchema copies the subjects of one schema at once. It implements schemasync.Fetcher.
func (s *Service) fetchSchema(ctx context.Context, guid string, id int32, subject string) error {
	if err := s.schemaFetches.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.schemaFetches.Release(1)
	img := s.Image()
	m, ok := img.RegistryMirror()
	if !ok {
		return nil
	}
	record, _ := img.MirrorRegistry(m.Name)
	client, err := s.openRegistry(m, &record.Source)
	if err != nil {
		return err
	}
	defer client.close()
	source, err := client.ReadSchema(ctx, guid, id, subject)
	if err != nil {
		return err
	}
	if _, versions := source.Count(); versions == 0 {
		return nil
	}
	target := schemasync.SnapshotOf(img.Schemas())
	_, err = (&schemasync.Copy{Source: source, Target: target, From: client.Client, To: s.Schemas}).Run(ctx)
	return err
}

package mirror

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/service/fault"
)

// preflightTimeout ends a preflight check before its client gives up.
const preflightTimeout = 25 * time.Second

// Create checks a source, and creates the mirror unless the check finds errors or the request is a dry run.
func (s *Service) Create(ctx context.Context, r *mirrorapi.Create) (*mirrorapi.Preflight, error) {
	m := image.Mirror{
		Name: r.Name, ID: s.NewID(), Topics: r.Topics, Pattern: r.Pattern, Exclude: r.Exclude,
		BytesPerSecond: r.BytesPerSecond, NoACLs: r.NoACLs, NoQuotas: r.NoQuotas, KeepBrokerNames: r.KeepBrokerNames,
		Cluster: r.Cluster,
	}
	var err error
	if m.Source, err = s.sealSource(m.ID, &r.Source); err != nil {
		return nil, err
	}
	if r.BytesPerSecond < 0 {
		return nil, invalid("the throttle must not be negative")
	}
	if err := checkSelection(&m); err != nil {
		return nil, err
	}
	if len(r.Replace) > 0 {
		return s.replace(ctx, &m, r)
	}
	cmd, img := &controller.PutMirror{Mirror: m}, s.current(ctx)
	if err := controller.Allowed(img, uint8(cmd.Kind()), 1); err != nil {
		return nil, fault.New(fault.Illegal, "%v", err)
	}
	img, _, rejected := controller.Run(img, cmd, 0)
	if err, ok := rejected.(error); ok {
		return nil, err
	}
	if _, err := selectionOf(img, &m); err != nil {
		return nil, err
	}
	p, err := s.preflight(ctx, img, &m)
	if err != nil {
		return nil, unreadable(&m, err)
	}
	registry, err := s.planRegistry(ctx, img, &m, r.Registry, p)
	if err != nil {
		return nil, err
	}
	if r.DryRun || len(p.Errors) > 0 {
		return p, nil
	}
	if !controller.Verifies(img) {
		cmd.Mirror.Cluster = "" // the preflight check has found that it lists all
	}
	if err := s.propose(ctx, cmd); err != nil {
		return nil, err
	}
	if err := s.attachRegistry(ctx, registry); err != nil {
		return nil, err
	}
	s.Log.Info("mirror created", "mirror", m.Name, "source", m.Source.Addresses, "topics", len(p.Topics))
	p.Created = true
	return p, nil
}

func checkSelection(m *image.Mirror) error {
	switch {
	case len(m.Topics) > image.MaxMirrorNames,
		max(len(m.Pattern), len(m.Exclude), len(m.Cluster)) > image.MaxMirrorText,
		slices.ContainsFunc(m.Topics, func(name string) bool { return len(name) > image.MaxNameBytes }):
		return invalid("a mirror can list %d topics with names of %d bytes, and a pattern can have %d bytes",
			image.MaxMirrorNames, image.MaxNameBytes, image.MaxMirrorText)
	case m.Cluster != "" && m.Source.Protocol != image.ByRocketMQ:
		return invalid("only a RocketMQ source has clusters to choose from")
	}
	return nil
}

// clustersOf returns the RocketMQ clusters that a mirror has chosen.
func clustersOf(m *image.Mirror) []string {
	return strings.FieldsFunc(m.Cluster, func(r rune) bool { return r == ',' || r == ' ' })
}

// clusterProblem says what is wrong with a mirror's choice among the clusters of a name server, or returns "".
func clusterProblem(img *image.Image, m *image.Mirror, c *source.Catalog) string {
	chosen, listed := clustersOf(m), strings.Join(c.Clusters, ",")
	for _, name := range chosen {
		if !slices.Contains(c.Clusters, name) {
			return fmt.Sprintf("the name server has no cluster %q, only %s", name, listed)
		}
	}
	omits := slices.ContainsFunc(c.Clusters, func(name string) bool { return !slices.Contains(chosen, name) })
	switch {
	case len(chosen) == 0 && len(c.Clusters) > 1:
		return fmt.Sprintf("the name server has several clusters; choose one or more with --cluster: %s", listed)
	case len(chosen) > 0 && omits && !controller.Verifies(img):
		return "leaving out a cluster " + controller.NeedsHigherLevel
	}
	return ""
}

func unreadable(m *image.Mirror, err error) error {
	return invalid("cannot read the %v source at %s: %v; check its address, TLS settings and credentials",
		m.Source.Protocol, fault.Clip(strings.Join(m.Source.Addresses, ",")), err)
}

// preflight runs the first round of a mirror on img, a private image that contains the mirror.
func (s *Service) preflight(ctx context.Context, img *image.Image, m *image.Mirror) (*mirrorapi.Preflight, error) {
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	from, err := s.open(m)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	catalog, err := readCatalog(ctx, from, img, m)
	if err != nil {
		return nil, err
	}
	var f remarks
	img = s.checkCatalog(img, m, catalog, &f)
	commands, _ := s.planTopics(img, m, catalog, &f)
	for _, cmd := range commands {
		cmd.Topics = accepted(img, cmd, &f)
		img, _, _ = controller.Run(img, cmd, 0)
	}
	p := &mirrorapi.Preflight{Topics: []mirrorapi.PlannedTopic{}, Groups: []string{}, Pending: catalog.Pending}
	var skipped []mirrorapi.SkippedTopic
	for _, t := range catalog.Topics {
		if reason, rejected := f.rejected[t.Name]; rejected && isUnusedGroupTopic(&t) {
			skipped = append(skipped, mirrorapi.SkippedTopic{Name: t.SourceName, Reason: unusedGroupTopic})
		} else if rejected {
			f.problemf("topic %q cannot be mirrored: %s", t.SourceName, reason)
		}
		if planned, ok := img.MirrorTopic(t.Name); ok && planned.Mirror == m.Name {
			topic := mirrorapi.PlannedTopic{Name: t.Name, Partitions: len(t.Partitions), Configs: planned.Configs}
			for _, partition := range t.Partitions {
				topic.Offsets += partition.End - partition.Start
			}
			p.Topics = append(p.Topics, topic)
		}
	}
	p.Skipped = sortedSkipped(catalog, skipped)
	if n := len(p.Skipped); n > maxListed {
		p.Skipped = p.Skipped[:maxListed]
		f.warnf("%d more topics are skipped", n-maxListed)
	}
	c := &comparison{img: img, mirror: m, catalog: catalog}
	c.pairTopics()
	planner := &manager{Service: s, name: m.Name}
	planner.checkConfigs(ctx, c)
	planner.checkRouting(ctx, c)
	for _, found := range slices.Concat(catalog.Gaps, c.findings) {
		f.warnf("[%s] %s", found.Name, found.Text)
	}
	groups, err := readGroups(ctx, from, img, m, &f)
	if err != nil {
		return nil, err
	}
	newGroups(img, groups, &f)
	for _, g := range groups {
		if g.Denied {
			f.warnf("group %q cannot be compared: the source denies Describe on it", g.Name)
		} else {
			p.Groups = append(p.Groups, g.Name)
		}
	}
	access, err := s.readAccess(ctx, from, img, m, &f)
	if err != nil {
		return nil, err
	}
	(&accessPlan{kept: map[uint64]bool{}}).addQuotas(img, access, &f)
	p.ACLs = len(access.ACLs)
	p.Quotas = len(access.Quotas)
	p.Errors = clipped(f.problems)
	p.Warnings = clipped(f.warnings)
	return p, nil
}

// checkCatalog makes the checks that only a new mirror needs, and returns the image with the shards that it would add.
func (s *Service) checkCatalog(img *image.Image, m *image.Mirror, c *source.Catalog, f *remarks) *image.Image {
	if c.ClusterID == img.ClusterID() {
		f.problemf("the source is this cluster")
	}
	if problem := clusterProblem(img, m, c); problem != "" {
		f.problemf("%s", problem)
	}
	found := map[string]bool{}
	replicas := 0
	sourceReplicas := 0
	for _, t := range c.Topics {
		found[t.SourceName] = true
		sourceReplicas = max(sourceReplicas, t.Replicas)
	}
	for _, name := range m.Topics {
		i := slices.IndexFunc(c.Skipped, func(t mirrorapi.SkippedTopic) bool { return t.Name == name })
		switch {
		case found[name]:
		case slices.Contains(c.Hidden, name):
			f.problemf("topic %q cannot be mirrored: the source denies Describe on it", name)
		case i >= 0:
			f.problemf("topic %q cannot be mirrored: %s", name, c.Skipped[i].Reason)
		default:
			f.problemf("topic %q does not exist at the source", name)
		}
	}
	for shard := range img.Shards() {
		replicas = max(replicas, len(shard.Replicas))
	}
	switch {
	case len(c.Topics) == 0:
		f.warnf("no topic of the source is selected; new topics that match will be mirrored")
	case sourceReplicas > replicas:
		f.warnf("topics have up to %d replicas at the source, but will have %d here", sourceReplicas, replicas)
	}
	if found["_schemas"] {
		f.warnf(`topic "_schemas" is copied as data: to serve its schemas from here, give the mirror --schema-registry`)
	}
	if !m.KeepBrokerNames {
		if names := unknownBrokers(img, c); len(names) > 0 {
			f.warnf("the queues of %s get other broker names, so clients that store offsets by broker name, such as "+
				"broadcast consumers, lose them; --keep-broker-names avoids that", strings.Join(names, ", "))
		}
		return img
	}
	for _, cmd := range s.missingShards(img, c) {
		var result any
		img, _, result = controller.Run(img, cmd, 0)
		if isError(result) {
			f.problemf("the shard for broker %q cannot be created: %v", cmd.Shard.Name, result)
		} else {
			f.warnf("shard %q is created, and needs a RocketMQ port of its own on each of its nodes", cmd.Shard.Name)
		}
	}
	return img
}

func isError(result any) bool {
	_, failed := result.(error)
	return failed
}

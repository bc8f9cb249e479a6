package mirror

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// A mirror creates the ACLs and quotas that do not exist here, and records that it owns them. It changes and deletes
// only those, so a revocation at the source takes effect here, and the rules of this cluster's operators stay.

// hashOf returns a digest that is stored in the metadata, so the formats of its callers must not change.
func hashOf(format string, args ...any) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, format, args...))
	return binary.LittleEndian.Uint64(sum[:])
}

func aclHash(a *image.ACL) uint64 {
	return hashOf("acl %d %d %q %q %q %d %d", a.Type, a.Match, a.Name, a.Principal, a.Host, a.Operation, a.Permission)
}

func quotaHash(e image.QuotaEntity) uint64 {
	return hashOf("quota %q %q %q", string(e.User), string(e.ClientID), string(e.Address))
}

// readAccess returns the source's ACLs and quotas that a mirror copies. It omits the ACLs of other topics.
func (s *Service) readAccess(
	ctx context.Context, from source.Source, img *image.Image, m *image.Mirror, f *remarks,
) (*source.Access, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if m.NoACLs && m.NoQuotas {
		return &source.Access{}, nil
	}
	a, err := from.Access(ctx)
	if err != nil {
		return nil, err
	}
	for _, warning := range a.Warnings {
		f.warnf("%s", warning)
	}
	if m.NoACLs {
		a.ACLs, a.HasACLs = nil, false
	}
	if m.NoQuotas {
		a.Quotas, a.HasQuotas = nil, false
	}
	var topics []string // ascending
	for t := range img.MirrorTopics(m.Name) {
		topics = append(topics, t.Name)
	}
	a.ACLs = slices.DeleteFunc(a.ACLs, func(acl image.ACL) bool {
		if err := controller.CheckACL(&acl); err != nil {
			f.warnf("an ACL of %s is not copied: %v", acl.Principal, err)
			return true
		}
		namesTopics := acl.Type == image.TopicResource && acl.Name != image.Wildcard
		copiesEveryTopic := selectsAll(m) && m.Exclude == ""
		return namesTopics && !copiesEveryTopic && !matchesAny(acl.Pattern, topics)
	})
	for _, q := range a.Quotas {
		maps.DeleteFunc(q.Limits, func(name string, value float64) bool {
			change := controller.QuotaChange{
				Entity: q.Entity, Limits: []controller.LimitChange{{Name: name, Value: value}},
			}
			err := change.Check()
			if err != nil {
				f.warnf("a quota is not copied: %v", err)
			}
			return err != nil
		})
	}
	a.Quotas = slices.DeleteFunc(a.Quotas, func(q image.Quota) bool { return len(q.Limits) == 0 })
	if len(a.ACLs) > 0 && !s.Guard.Enabled() {
		f.warnf("the source's %d ACLs are copied, but have no effect until authorization is enabled here", len(a.ACLs))
	}
	if n := len(a.ACLs) + len(a.Quotas); n > image.MaxMirrorOwned/2 {
		return nil, fmt.Errorf("the source has %d, the limit is %d", n, image.MaxMirrorOwned/2)
	}
	return a, nil
}

// matchesAny reports whether a literal or prefixed pattern matches one of the names, which are sorted.
func matchesAny(p image.Pattern, names []string) bool {
	i, listed := slices.BinarySearch(names, p.Name)
	if listed {
		return true
	}
	return p.Match == image.Prefixed && i < len(names) && strings.HasPrefix(names[i], p.Name)
}

// accessPlan is the difference between the source's ACLs and quotas and the local ones.
type accessPlan struct {
	owned  map[uint64]bool // before the changes
	kept   map[uint64]bool // after them
	create []image.ACL
	remove []controller.ACLFilter
	quotas []controller.QuotaChange
}

// addACLs creates the source's ACLs, and removes the owned ones that the source is known to have dropped.
func (p *accessPlan) addACLs(img *image.Image, a *source.Access) {
	wanted := map[uint64]bool{}
	for _, acl := range a.ACLs {
		h := aclHash(&acl)
		wanted[h] = true
		if !img.RuleSet(acl.Pattern).Has(acl.Rule) {
			p.create = append(p.create, acl)
			p.kept[h] = true
		}
	}
	for rules := range img.AllRules() {
		for _, rule := range rules.Rules {
			acl := &image.ACL{Pattern: rules.Pattern, Rule: rule}
			switch h := aclHash(acl); {
			case !p.owned[h]:
			case wanted[h] || !a.HasACLs:
				p.kept[h] = true
			default:
				p.remove = append(p.remove, controller.ACLFilter{
					Type: acl.Type, Match: acl.Match, Name: &acl.Name, Principal: &acl.Principal, Host: &acl.Host,
					Operation: acl.Operation, Permission: acl.Permission,
				})
			}
		}
	}
}

// addQuotas is like addACLs. It leaves a quota that an operator has set here, and warns about it.
func (p *accessPlan) addQuotas(img *image.Image, a *source.Access, f *remarks) {
	set := func(entity image.QuotaEntity, from, to map[string]float64) {
		change := controller.QuotaChange{Entity: entity}
		for _, name := range slices.Sorted(maps.Keys(from)) {
			change.Limits = append(change.Limits, controller.LimitChange{Name: name, Remove: true})
		}
		for _, name := range slices.Sorted(maps.Keys(to)) {
			change.Limits = append(change.Limits, controller.LimitChange{Name: name, Value: to[name]})
		}
		p.quotas = append(p.quotas, change)
	}
	wanted := map[image.QuotaEntity]bool{}
	for _, q := range a.Quotas {
		wanted[q.Entity] = true
		switch here, exists := img.Quota(q.Entity); {
		case !exists:
			set(q.Entity, nil, q.Limits)
			p.kept[quotaHash(q.Entity)] = true
		case maps.Equal(here.Limits, q.Limits):
		case p.owned[quotaHash(q.Entity)]:
			set(q.Entity, here.Limits, q.Limits)
		default:
			f.warnf("the quota of%s is not copied: this cluster has its own", q.Entity)
		}
	}
	for here := range img.Quotas() {
		switch h := quotaHash(here.Entity); {
		case !p.owned[h]:
		case wanted[here.Entity] || !a.HasQuotas:
			p.kept[h] = true
		default:
			set(here.Entity, here.Limits, nil)
		}
	}
}

// accessResult is the outcome of a copy of ACLs and quotas.
type accessResult struct {
	remarks
	deniesACLs, deniesQuotas bool
}

// checkAccess reports the ACLs and quotas that the mirror is meant to copy, and could not.
func (g *manager) checkAccess(_ context.Context, c *comparison) {
	if problems := g.access.problems; len(problems) > 0 {
		c.add(mirrorapi.Finding{Name: "access", Text: problems[0], Temporary: true})
	}
	if g.access.deniesACLs {
		c.add(mirrorapi.Finding{
			Name: "acls", Text: "ACLs are not copied: the source denies Describe on the cluster",
		})
	}
	if g.access.deniesQuotas {
		c.add(mirrorapi.Finding{
			Name: "quotas", Text: "quotas are not copied: the source denies DescribeConfigs on the cluster",
		})
	}
}

// copyAccess brings the ACLs and quotas up to date. The mirror owns each from before its creation until after its
// deletion, so a crash in between orphans none.
func (g *manager) copyAccess(ctx context.Context, result *accessResult) error {
	f := &result.remarks
	m, ok := g.Image().Mirror(g.name)
	if !ok {
		return nil
	}
	a, err := g.readAccess(ctx, g.source, g.Image(), m, f)
	if err != nil {
		return err
	}
	result.deniesACLs, result.deniesQuotas = a.DeniesACLs && !m.NoACLs, a.DeniesQuotas && !m.NoQuotas
	p := accessPlan{owned: map[uint64]bool{}, kept: map[uint64]bool{}}
	for _, h := range m.Owned {
		p.owned[h] = true
	}
	p.addACLs(g.Image(), a)
	p.addQuotas(g.Image(), a, f)
	var commands []controller.Command
	own := func(before, after map[uint64]bool) {
		if !maps.Equal(before, after) {
			commands = append(commands,
				&controller.OwnMirrorRules{Mirror: controller.RefOf(m), Owned: slices.Sorted(maps.Keys(after))})
		}
	}
	both := maps.Clone(p.owned)
	maps.Copy(both, p.kept)
	own(p.owned, both)
	for part := range slices.Chunk(p.create, controller.MaxACLsPerCommand) {
		commands = append(commands, &controller.CreateACLs{ACLs: part})
	}
	for part := range slices.Chunk(p.remove, controller.MaxFiltersPerCommand) {
		commands = append(commands, &controller.DeleteACLs{Filters: part})
	}
	for part := range slices.Chunk(p.quotas, controller.MaxQuotasPerCommand) {
		commands = append(commands, &controller.AlterQuotas{Changes: part})
	}
	own(both, p.kept)
	for _, cmd := range commands {
		if err := g.propose(ctx, cmd); err != nil {
			return err
		}
	}
	if len(p.create)+len(p.remove)+len(p.quotas) > 0 {
		g.Log.Info("mirror changed ACLs and quotas", "mirror", m.Name, "acls_created", len(p.create),
			"acls_deleted", len(p.remove), "quotas", len(p.quotas))
	}
	return nil
}

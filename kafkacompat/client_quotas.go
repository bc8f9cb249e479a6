package kafkacompat

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// DescribeClientQuotas and AlterClientQuotas, v0-v1: per-node client quotas (throttle.go). A quota applies to a user, a
// client id, both, or an IP address. An entity without a name is the default for clients that have no quota of their
// own.

// Entity types (ClientQuotaEntity).
const (
	quotaUser     = "user"
	quotaClientID = "client-id"
	quotaAddress  = "ip"
)

// entityField returns the field of e for an entity type, or nil if the type is unknown.
func entityField(e *image.QuotaEntity, kind string) *image.QuotaName {
	switch kind {
	case quotaUser:
		return &e.User
	case quotaClientID:
		return &e.ClientID
	case quotaAddress:
		return &e.Address
	}
	return nil
}

func quotaName(name *string) image.QuotaName {
	if name == nil {
		return image.DefaultQuota
	}
	return image.QuotaOf(*name)
}

func (f *Front) describeClientQuotas(r *kafka.Request) kafka.Reply {
	req, resp := r.Body.(*kmsg.DescribeClientQuotasRequest), kmsg.NewPtrDescribeClientQuotasResponse()
	if err := checkQuotaFilter(req); err != nil {
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = errorMessage(err)
		return kafka.Now(resp)
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	for q := range f.svc.Image().Quotas() {
		if !quotaMatches(q.Entity, req) {
			continue
		}
		out := kmsg.NewDescribeClientQuotasResponseEntry()
		for _, kind := range []string{quotaUser, quotaClientID, quotaAddress} {
			n := *entityField(&q.Entity, kind)
			if n == "" {
				continue
			}
			entity := kmsg.NewDescribeClientQuotasResponseEntryEntity()
			entity.Type = kind
			if n != image.DefaultQuota {
				name, _ := n.Name()
				entity.Name = &name
			}
			out.Entity = append(out.Entity, entity)
		}
		for _, key := range slices.Sorted(maps.Keys(q.Limits)) {
			value := kmsg.NewDescribeClientQuotasResponseEntryValue()
			value.Key, value.Value = key, q.Limits[key]
			out.Values = append(out.Values, value)
		}
		resp.Entries = append(resp.Entries, out)
	}
	return kafka.Now(resp)
}

// Match types of a filter component.
const (
	quotaMatchExact   = 0
	quotaMatchDefault = 1
	quotaMatchAny     = 2
)

func checkQuotaFilter(req *kmsg.DescribeClientQuotasRequest) error {
	seen := map[string]bool{}
	for i := range req.Components {
		c := &req.Components[i]
		switch {
		case entityField(new(image.QuotaEntity), c.EntityType) == nil:
			return faultf(unsupportedVersion, "entity type must be user, client-id or ip, not %.64q", c.EntityType)
		case seen[c.EntityType]:
			return faultf(invalidRequest, "duplicate entity type %s in filter", c.EntityType)
		case int(c.MatchType) > quotaMatchAny || c.MatchType == quotaMatchExact && c.Match == nil ||
			c.MatchType != quotaMatchExact && c.Match != nil:
			return faultf(invalidRequest, "invalid match type or value for entity type %s", c.EntityType)
		}
		seen[c.EntityType] = true
	}
	if seen[quotaAddress] && len(seen) > 1 {
		return faultf(invalidRequest, "entity type ip cannot be combined with user or client-id")
	}
	return nil
}

func quotaMatches(e image.QuotaEntity, req *kmsg.DescribeClientQuotasRequest) bool {
	parts := 0
	for _, n := range []image.QuotaName{e.User, e.ClientID, e.Address} {
		if n != "" {
			parts++
		}
	}
	for i := range req.Components {
		c := &req.Components[i]
		n := *entityField(&e, c.EntityType)
		if n == "" || c.MatchType != quotaMatchAny && n != quotaName(c.Match) {
			return false
		}
	}
	return !req.Strict || parts == len(req.Components)
}

func (f *Front) alterClientQuotas(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.AlterClientQuotasRequest)
	if err := checkEntries(len(req.Entries)); err != nil {
		return nil, err
	}
	errs := f.alterQuotas(ctx, req)
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	for i := range req.Entries {
		out := kmsg.AlterClientQuotasResponseEntry{ErrorCode: codeOf(errs[i]), ErrorMessage: errorMessage(errs[i])}
		for _, entity := range req.Entries[i].Entity {
			out.Entity = append(out.Entity,
				kmsg.AlterClientQuotasResponseEntryEntity{Type: entity.Type, Name: entity.Name})
		}
		resp.Entries = append(resp.Entries, out)
	}
	return resp, nil
}

// alterQuotas applies the valid entries and returns one error, or nil, per entry.
func (f *Front) alterQuotas(ctx context.Context, req *kmsg.AlterClientQuotasRequest) []error {
	errs := make([]error, len(req.Entries))
	cmd := &controller.AlterQuotas{}
	indexes := []int{}
	for i := range req.Entries {
		change, err := quotaChange(&req.Entries[i])
		if err == nil {
			err = change.Check()
		}
		errs[i] = err
		if err == nil {
			cmd.Changes, indexes = append(cmd.Changes, change), append(indexes, i)
		}
	}
	if len(indexes) == 0 || req.ValidateOnly {
		return errs
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().RequestTimeout)
	defer cancel()
	result, err := proposeUpTo(ctx, f, cmd, len(indexes), controller.MaxQuotasPerCommand, "quota changes")
	for n, i := range indexes {
		errs[i] = outcome(result, err, n)
	}
	return errs
}

func quotaChange(e *kmsg.AlterClientQuotasRequestEntry) (c controller.QuotaChange, err error) {
	for _, entity := range e.Entity {
		switch n := entityField(&c.Entity, entity.Type); {
		case n == nil:
			return c, faultf(invalidRequest, "entity type must be user, client-id or ip, not %.64q", entity.Type)
		case *n != "":
			return c, faultf(invalidRequest, "duplicate entity type %s in entity", entity.Type)
		default:
			*n = quotaName(entity.Name)
		}
	}
	if len(e.Ops) > image.MaxLimits {
		return c, faultf(invalidRequest, "too many operations for one quota entity: %d", len(e.Ops))
	}
	for _, op := range e.Ops {
		c.Limits = append(c.Limits, controller.LimitChange{Name: op.Key, Remove: op.Remove, Value: op.Value})
	}
	return c, nil
}

package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Quota limits a client's usage per node.
type Quota struct {
	Entity map[string]string  `json:"entity"` // user, client-id or ip; the name "" is the default entity
	Limits map[string]float64 `json:"limits"`
}

// Quotas lists all client quotas.
func (c *Client) Quotas(ctx context.Context) ([]Quota, error) {
	described, err := c.admin.DescribeClientQuotas(ctx, false, nil)
	if err != nil {
		return nil, err
	}
	all := []Quota{}
	for _, d := range described {
		q := Quota{map[string]string{}, map[string]float64{}}
		for _, part := range d.Entity {
			q.Entity[part.Type] = ""
			if part.Name != nil {
				q.Entity[part.Type] = *part.Name
			}
		}
		for _, v := range d.Values {
			q.Limits[v.Key] = v.Value
		}
		all = append(all, q)
	}
	return all, nil
}

// SetQuota sets the limits of one entity and deletes the limits named in remove.
func (c *Client) SetQuota(ctx context.Context, q Quota, remove ...string) error {
	e := kadm.AlterClientQuotaEntry{}
	for kind, name := range q.Entity {
		part := kadm.ClientQuotaEntityComponent{Type: kind}
		if name != "" {
			part.Name = &name
		}
		e.Entity = append(e.Entity, part)
	}
	slices.SortFunc(e.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
	for key, value := range q.Limits {
		e.Ops = append(e.Ops, kadm.AlterClientQuotaOp{Key: key, Value: value})
	}
	for _, key := range remove {
		e.Ops = append(e.Ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
	}
	altered, err := c.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{e})
	if err != nil {
		return err
	}
	return responseError(altered[0].Err, altered[0].ErrMessage)
}

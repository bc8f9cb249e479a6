package image

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/internal/ordered"
)

// QuotaName is one component of a quota entity: absent (""), a specific name, or the default.
type QuotaName string

// DefaultQuota is Kafka's default entity name. It matches every name that has no quota of its own.
const DefaultQuota QuotaName = "*"

// QuotaOf returns the QuotaName for a specific name.
func QuotaOf(name string) QuotaName { return QuotaName("=" + name) }

// Name returns the specific name, or false if n is absent or the default.
func (n QuotaName) Name() (string, bool) {
	if n == "" || n == DefaultQuota {
		return "", false
	}
	return string(n[1:]), true
}

// QuotaEntity identifies the subject of a quota: a user, a client id, both, or an address (ClientQuotaEntity).
type QuotaEntity struct{ User, ClientID, Address QuotaName }

// Quota limits an entity's usage of each node.
type Quota struct {
	Entity QuotaEntity
	Limits map[string]float64 // by Kafka's quota names; see kraft/quota
}

// Limits of a quota record.
const (
	MaxLimits         = 16
	maxQuotaNameBytes = 1 + MaxRuleBytes
)

// Quota returns the quota of exactly this entity.
func (i *Image) Quota(e QuotaEntity) (*Quota, bool) {
	return i.quotas.Get(ordered.String(e.key()))
}

// Quotas yields all quotas.
func (i *Image) Quotas() iter.Seq[*Quota] { return i.quotas.Values() }

// HasQuotas reports whether any quota exists.
func (i *Image) HasQuotas() bool { return i.quotas.Len() > 0 }

// RemoveQuota removes an entity's quota.
func RemoveQuota(e QuotaEntity) Removal { return Removal{KindQuota, string(e.key())} }

// Kind implements Record.
func (*Quota) Kind() Kind { return KindQuota }

func (q *Quota) key() []byte { return q.Entity.key() }

func (e QuotaEntity) key() []byte {
	var w enc.Writer
	for _, n := range []QuotaName{e.User, e.ClientID, e.Address} {
		w.String(string(n))
	}
	return w.Bytes()
}

// String formats an entity for display.
func (e QuotaEntity) String() string {
	text := ""
	for _, part := range []struct {
		kind string
		name QuotaName
	}{{"user", e.User}, {"client-id", e.ClientID}, {"ip", e.Address}} {
		if name, one := part.name.Name(); one {
			text += fmt.Sprintf(" %s %q", part.kind, name)
		} else if part.name == DefaultQuota {
			text += fmt.Sprintf(" default %s", part.kind)
		}
	}
	return text
}

func entityOf(key []byte) (e QuotaEntity, err error) {
	r := enc.NewReader(key)
	for _, n := range []*QuotaName{&e.User, &e.ClientID, &e.Address} {
		*n = QuotaName(r.String(maxQuotaNameBytes))
		if *n != "" && *n != DefaultQuota && (*n)[0] != '=' {
			return e, fmt.Errorf("invalid quota entity name %q", string(*n))
		}
	}
	return e, r.Close()
}

func encodeQuota(w *enc.Writer, q *Quota) {
	w.Uint(uint64(len(q.Limits)))
	for _, name := range slices.Sorted(maps.Keys(q.Limits)) {
		w.String(name)
		w.Uint(math.Float64bits(q.Limits[name]))
	}
}

func decodeQuota(key []byte, r *enc.Reader) *Quota {
	q := &Quota{Limits: map[string]float64{}}
	q.Entity, _ = entityOf(key) // validated by checkKey
	for range r.Count(MaxLimits) {
		name := r.String(MaxNameBytes)
		q.Limits[name] = math.Float64frombits(r.Uint(math.MaxUint64))
	}
	return q
}

func describeQuota(q *Quota) string {
	text := "quota of" + q.Entity.String()
	for _, name := range slices.Sorted(maps.Keys(q.Limits)) {
		text += fmt.Sprintf(" %s=%v", name, q.Limits[name])
	}
	return text
}

// Package quota computes how long clients are throttled, so that their usage of a node stays within the quotas in the
// metadata.
//
//	wait := limits.Take(img, quota.Client{User: "alice", ID: "billing"}, controller.ProducerByteRate, 4096)
//
// Each node enforces quotas independently, as in Apache Kafka. Each quota is a token bucket, so a client with low
// recent usage can burst. A client that takes more than the bucket holds is in debt, and is throttled until the debt is
// paid.
package quota

import (
	"hash/maphash"
	"math"
	"net/netip"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

const (
	// rateBurst is the bucket size of byte rates and request time, as the time that it takes to fill. It keeps the mean
	// over half a minute within 10 % of the quota.
	rateBurst = 2 * time.Second
	// countBurst is the bucket size for mutations and connections, which come in bursts when an application starts.
	countBurst = 10 * time.Second
	// MaxWait is the maximum single throttle time. After a longer one, a client would consider the node dead.
	MaxWait = 20 * time.Second
	// maxDebt limits how long a client stays throttled after it stops exceeding its quota.
	maxDebt = 10 * time.Minute
	// maxAccounts limits the tracked accounts, because clients choose their ids freely.
	maxAccounts = 100_000
	// evictionSample is the number of accounts that one eviction compares.
	evictionSample = 16
)

// Client identifies a client for quota purposes.
type Client struct {
	User, ID string
	NoID     bool // the protocol has no client ids, so client id quotas and their default do not apply
}

// account identifies the clients that share a limit.
type account struct {
	limit   string
	entity  image.QuotaEntity // with the client's names in place of image.DefaultQuota
	address netip.Addr
}

// Limits tracks client usage. The zero value is ready to use and safe for concurrent use.
type Limits struct {
	Now func() time.Time // default time.Now
	// Waits counts throttled requests by limit name; may be nil.
	Waits *metrics.CounterFamily

	mu   sync.Mutex
	paid map[uint64]balance // by the hash of the account, because a client id can have 32 KiB
}

var accountSeed = maphash.MakeSeed()

// balance is the time at which an account's usage is paid off at a rate. One burst later, the bucket is full.
type balance struct {
	paidUntil time.Time
	rate      float64
}

// find returns the quota that applies to a client, and the account that shares it. It uses the first that exists of:
// user and client id, user, client id. A specific name takes precedence over the default (DefaultQuotaCallback).
func find(img *image.Image, c Client, limit string) (rate float64, of account, ok bool) {
	name := func(own bool, name string) image.QuotaName {
		if own {
			return image.QuotaOf(name)
		}
		return image.DefaultQuota
	}
	match := func(e, shared image.QuotaEntity) bool {
		q, there := img.Quota(e)
		if there && (!c.NoID || e.ClientID == "") {
			rate, ok = q.Limits[limit]
		}
		of = account{limit: limit, entity: shared}
		return ok
	}
	both := image.QuotaEntity{User: image.QuotaOf(c.User), ClientID: image.QuotaOf(c.ID)}
	for _, ownUser := range []bool{true, false} {
		for _, ownID := range []bool{true, false} {
			if match(image.QuotaEntity{User: name(ownUser, c.User), ClientID: name(ownID, c.ID)}, both) {
				return rate, of, true
			}
		}
		if match(image.QuotaEntity{User: name(ownUser, c.User)}, image.QuotaEntity{User: both.User}) {
			return rate, of, true
		}
	}
	for _, ownID := range []bool{true, false} {
		if match(image.QuotaEntity{ClientID: name(ownID, c.ID)}, image.QuotaEntity{ClientID: both.ClientID}) {
			return rate, of, true
		}
	}
	return 0, of, false
}

// Applies reports whether a client has any quota.
func Applies(img *image.Image, c Client) bool {
	if !img.HasQuotas() {
		return false
	}
	for _, user := range [...]image.QuotaName{image.QuotaOf(c.User), image.DefaultQuota, ""} {
		for _, id := range [...]image.QuotaName{"", image.QuotaOf(c.ID), image.DefaultQuota} {
			if _, ok := img.Quota(image.QuotaEntity{User: user, ClientID: id}); ok && (!c.NoID || id == "") {
				return true
			}
		}
	}
	return false
}

// Take records a client's usage and returns its throttle time. A negative amount is a refund.
func (l *Limits) Take(img *image.Image, c Client, limit string, amount float64) time.Duration {
	rate, of, ok := find(img, c, limit)
	if !ok {
		return 0
	}
	debt, _ := l.take(of, rate, amount, true)
	return throttle(debt)
}

// TryTake records a client's usage unless the client is already in debt, and reports whether it did.
func (l *Limits) TryTake(img *image.Image, c Client, limit string, amount float64) bool {
	rate, of, ok := find(img, c, limit)
	if !ok {
		return true
	}
	_, taken := l.take(of, rate, amount, false)
	return taken
}

// Credit returns the amount that a client can take without debt: at least 1, or 0 if the client is in debt.
func (l *Limits) Credit(img *image.Image, c Client, limit string) float64 {
	rate, of, ok := find(img, c, limit)
	if !ok {
		return math.Inf(1)
	}
	if debt, _ := l.take(of, rate, 0, true); debt <= 0 {
		return max(-debt.Seconds()*rate, 1)
	}
	return 0
}

func throttle(debt time.Duration) time.Duration { return min(max(debt, 0), MaxWait) }

func burstOf(limit string) time.Duration {
	if limit == controller.MutationRate || limit == controller.ConnectionRate {
		return countBurst
	}
	return rateBurst
}

// Connect records a connection from an address and returns its throttle time.
func (l *Limits) Connect(img *image.Image, from netip.Addr) time.Duration {
	if !img.HasQuotas() {
		return 0
	}
	from = from.Unmap().WithZone("")
	for _, name := range []image.QuotaName{image.QuotaOf(from.String()), image.DefaultQuota} {
		if q, ok := img.Quota(image.QuotaEntity{Address: name}); ok {
			if rate, ok := q.Limits[controller.ConnectionRate]; ok {
				debt, _ := l.take(account{limit: controller.ConnectionRate, address: from}, rate, 1, true)
				return throttle(debt)
			}
		}
	}
	return 0
}

// take charges an account, and returns the time until its debt is paid, which is negative if it has credit. An account
// that is in debt is charged only with force.
func (l *Limits) take(a account, rate, amount float64, force bool) (debt time.Duration, charged bool) {
	now := time.Now
	if l.Now != nil {
		now = l.Now
	}
	key := maphash.Comparable(accountSeed, a)
	l.mu.Lock()
	defer l.mu.Unlock()
	at := now()
	if l.paid == nil {
		l.paid = map[uint64]balance{}
	}
	b, tracked := l.paid[key]
	if !tracked && len(l.paid) >= maxAccounts {
		l.evict()
	}
	// Past usage is re-evaluated at the current rate, so a changed quota applies immediately.
	burst, used := burstOf(a.limit), 0.0
	full := at.Add(-burst)
	if b.paidUntil.After(full) {
		used = b.paidUntil.Sub(full).Seconds() * b.rate
	}
	debtOf := func(used float64) time.Duration {
		return time.Duration(math.Round(min(max(used, 0)/rate, maxDebt.Seconds())*float64(time.Second))) - burst
	}
	charged = force || debtOf(used) <= 0
	if charged {
		used += amount
	}
	debt = debtOf(used)
	l.paid[key] = balance{at.Add(debt), rate}
	if charged && debt > 0 && amount > 0 && l.Waits != nil {
		l.Waits.With(a.limit).Inc()
	}
	return debt, charged
}

// evict removes the least indebted account of a random sample, so that a flood of new client ids displaces idle
// accounts and not debts. The caller holds mu.
func (l *Limits) evict() {
	var least uint64
	var earliest time.Time
	sampled := 0
	for key, b := range l.paid { // iteration starts at a random entry
		if sampled == 0 || b.paidUntil.Before(earliest) {
			least, earliest = key, b.paidUntil
		}
		sampled++
		if sampled == evictionSample {
			break
		}
	}
	delete(l.paid, least)
}

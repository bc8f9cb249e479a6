// Package quota says how long clients have to wait, so that they take no more of a node than the metadata's quotas allow.
//
//	wait := limits.Take(img, quota.Client{User: "alice", ID: "billing"}, controller.ProducerByteRate, 4096)
//
// Each node counts for itself, as with Apache Kafka. A client that has taken little may take more for a while: what counts is the mean of the window.
package quota

import (
	"math"
	"net/netip"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

const (
	// window is the time over which the mean is taken, as Apache Kafka's by default (quota.window.num, quota.window.size.seconds).
	window = 10 * time.Second
	// MaxWait is the longest that a client has to wait at once: longer, and it takes the node for dead.
	MaxWait = 20 * time.Second
	// maxDebt bounds for how long a client is slowed after it has stopped taking too much.
	maxDebt = 10 * time.Minute
	// maxAccounts bounds what is kept. Clients may call themselves whatever they like.
	maxAccounts = 100_000
)

// Client is who takes something.
type Client struct {
	User, ID string
	NoID     bool // its protocol has no client ids, so quotas of those, and their default, don't count
}

// account is who shares a limit.
type account struct {
	limit   string
	entity  image.QuotaEntity // with the client's names in place of image.AllOthers
	address netip.Addr
}

// Limits count what clients take. The zero value is ready, and safe for concurrent use.
type Limits struct {
	Now func() time.Time // default time.Now
	// Waits counts who has to wait, by the name of the limit; nil: nobody counts.
	Waits *metrics.CounterFamily

	mu   sync.Mutex
	paid map[account]balance
}

// balance is until when what an account has taken would last at a rate. One that lies a window back has taken nothing.
type balance struct {
	until time.Time
	rate  float64
}

// find is the quota that counts for a client, and who shares it: the first that there is, of its user and client id, of its user, and of its client id,
// each time its own before that of all others (DefaultQuotaCallback).
func find(img *image.Image, c Client, limit string) (rate float64, of account, ok bool) {
	name := func(own bool, name string) image.QuotaName {
		if own {
			return image.QuotaOf(name)
		}
		return image.AllOthers
	}
	look := func(e, shared image.QuotaEntity) bool {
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
			if look(image.QuotaEntity{User: name(ownUser, c.User), ClientID: name(ownID, c.ID)}, both) {
				return rate, of, true
			}
		}
		if look(image.QuotaEntity{User: name(ownUser, c.User)}, image.QuotaEntity{User: both.User}) {
			return rate, of, true
		}
	}
	for _, ownID := range []bool{true, false} {
		if look(image.QuotaEntity{ClientID: name(ownID, c.ID)}, image.QuotaEntity{ClientID: both.ClientID}) {
			return rate, of, true
		}
	}
	return 0, of, false
}

// Take counts what a client takes, and says how long it has to wait for more.
func (l *Limits) Take(img *image.Image, c Client, limit string, amount float64) time.Duration {
	if !img.HasQuotas() {
		return 0
	}
	rate, of, ok := find(img, c, limit)
	if !ok {
		return 0
	}
	return l.take(of, rate, amount)
}

// Connect counts a connection of an address.
func (l *Limits) Connect(img *image.Image, from netip.Addr) time.Duration {
	if !img.HasQuotas() {
		return 0
	}
	from = from.Unmap().WithZone("")
	for _, name := range []image.QuotaName{image.QuotaOf(from.String()), image.AllOthers} {
		if q, ok := img.Quota(image.QuotaEntity{Address: name}); ok {
			if rate, ok := q.Limits[controller.ConnectionRate]; ok {
				return l.take(account{limit: controller.ConnectionRate, address: from}, rate, 1)
			}
		}
	}
	return 0
}

func (l *Limits) take(a account, rate, amount float64) time.Duration {
	now := time.Now
	if l.Now != nil {
		now = l.Now
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	at := now()
	if l.paid == nil {
		l.paid = map[account]balance{}
	}
	if len(l.paid) >= maxAccounts {
		for a, b := range l.paid {
			if at.Sub(b.until) >= window {
				delete(l.paid, a)
			}
		}
		if len(l.paid) >= maxAccounts {
			clear(l.paid)
		}
	}
	// What was taken is counted at the present rate, so a changed quota holds at once.
	idle, taken := at.Add(-window), amount
	if b := l.paid[a]; b.until.After(idle) {
		taken += b.until.Sub(idle).Seconds() * b.rate
	}
	until := idle.Add(time.Duration(math.Round(min(taken/rate, maxDebt.Seconds()) * float64(time.Second))))
	l.paid[a] = balance{until, rate}
	wait := min(max(until.Sub(at), 0), MaxWait)
	if wait > 0 && amount > 0 && l.Waits != nil {
		l.Waits.With(a.limit).Inc()
	}
	return wait
}

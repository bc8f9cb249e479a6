package access

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/service/route"
)

const (
	// A throttled read resumes between one and three times resumeAfter later than its debt is paid. The credit that
	// accrues meanwhile keeps responses from shrinking to one record, and the random order gives every reader of a
	// shared quota its turn.
	resumeAfter = 50 * time.Millisecond
	// recheckInterval is how often a waiting read checks its quota, which may have been raised.
	recheckInterval = time.Second
)

// Budget limits one read to its client's consumer_byte_rate. Records are charged as they are added to the response, so
// concurrent reads together exceed the quota by at most one record or batch. A nil Budget has no limit.
type Budget struct {
	account
	charged int
}

// Budget returns the budget of a read under the quotas of its user.
func (g *Guard) Budget(c *route.Caller) *Budget {
	if a, limited := g.accountOf(c, false); limited {
		return &Budget{account: a}
	}
	return nil
}

// KafkaBudget is like Budget, and also applies client id quotas.
func (g *Guard) KafkaBudget(c *route.Caller) *Budget {
	if a, limited := g.accountOf(c, true); limited {
		return &Budget{account: a}
	}
	return nil
}

// Available returns the bytes that can be read without debt. It is 0 only if the client is in debt.
func (b *Budget) Available() int {
	if b == nil {
		return math.MaxInt
	}
	return int(min(b.guard.Quotas.Credit(b.guard.env.Image(), b.client, controller.ConsumerByteRate), math.MaxInt32))
}

// Take charges a record or batch, unless the client is in debt. It accepts any size, so that every client makes
// progress.
func (b *Budget) Take(bytes int) bool {
	if b == nil {
		return true
	}
	ok := b.guard.Quotas.TryTake(b.guard.env.Image(), b.client, controller.ConsumerByteRate, float64(bytes))
	if ok {
		b.charged += bytes
	}
	return ok
}

// Refund undoes the Take of a record that was not delivered.
func (b *Budget) Refund(bytes int) {
	if b != nil {
		b.Settle(b.charged - bytes)
	}
}

// Settle corrects the read's total charge, after records were discarded or converted.
func (b *Budget) Settle(bytes int) {
	if b != nil && bytes != b.charged {
		b.charge(controller.ConsumerByteRate, float64(bytes-b.charged))
		b.charged = bytes
	}
}

// Throttle returns how long the client must wait before it reads again. Request time counts only for clients whose
// connections are not paused for it, as those of Kafka clients are.
func (b *Budget) Throttle() time.Duration {
	if b == nil {
		return 0
	}
	debt := b.Debt(controller.ConsumerByteRate)
	if b.client.NoID {
		debt = max(debt, b.Debt(controller.RequestPercentage))
	}
	if debt == 0 {
		return 0
	}
	return debt + resumeAfter + rand.N(2*resumeAfter)
}

// Await waits until the client may read, and reports false if the deadline passes or the wait is interrupted first.
func (b *Budget) Await(ctx context.Context, deadline time.Time, draining <-chan struct{}) bool {
	for {
		wait := b.Throttle()
		if wait == 0 {
			return true
		}
		if left := time.Until(deadline); left <= 0 || !Sleep(ctx, min(wait, left, recheckInterval), draining) {
			return false
		}
	}
}

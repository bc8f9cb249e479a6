package consume

import (
	"context"
	"time"

	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Reads are charged on the node that leads the queue, as those of Kafka consumers are. A consumer that is in debt
// waits, and gets no messages if its poll ends first.

// sizeOf returns the bytes that a message counts against a quota.
func sizeOf(m *delivery.Message) int {
	size := len(m.Body) + len(m.Table)
	for _, p := range m.Properties {
		size += len(p.Name) + len(p.Value)
	}
	return size
}

// readQuota is the quota state of one pull or pop.
type readQuota struct {
	budget  *access.Budget
	refused bool // the quota has refused a message
}

// charge makes a read charge each message to its caller's quota, and end when the caller is in debt.
func (q *readQuota) charge(guard *access.Guard, r *Read) (restore func()) {
	take := r.Take
	q.budget = guard.Budget(&r.Caller)
	if q.budget != nil {
		r.Take = func(m *delivery.Message) bool {
			size := sizeOf(m)
			q.refused = !q.budget.Take(size)
			if q.refused {
				return false
			}
			fits := take(m)
			if !fits {
				q.budget.Refund(size)
			}
			return fits
		}
	}
	return func() { r.Take = take }
}

// quotaDeadline returns the time until which a read waits for its quota. A read that is not a long poll waits too, or
// its client would repeat it at once.
func (s *Service) quotaDeadline(r *Read) time.Time {
	if r.Suspend > 0 || r.NoDelay {
		return time.Now().Add(min(r.Suspend, s.env.Options().MaxSuspend))
	}
	return time.Now().Add(access.MaxDelay)
}

// throttled returns the result of a pull whose consumer is in debt. Its outcome is Skipped, because tools take Empty
// for the end of the queue.
func (p *puller) throttled(at int64) (Pulled, error) {
	b, err := p.at.Store.Bounds(p.at.Queue)
	return Pulled{
		Outcome: Skipped, Status: QuotaExceeded, Next: at, Min: int64(b.Start), Max: int64(b.Stable),
		Throttle: p.budget.Throttle(),
	}, err
}

// awaitLookup returns the budget of a lookup by key or position. An empty result would be wrong for a lookup, so it
// fails if the caller stays in debt.
func (s *Service) awaitLookup(ctx context.Context, c *route.Caller) (*access.Budget, error) {
	budget := s.guard.Budget(c)
	if !budget.Await(ctx, time.Now().Add(access.MaxDelay), nil) {
		return nil, fault.New(fault.Throttled, "%s has exceeded its consumer_byte_rate or request_percentage quota; "+
			"retry later", fault.Clip(c.Principal))
	}
	return budget, nil
}

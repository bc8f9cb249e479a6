package access

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

const (
	// MaxDelay is the longest delay of a response to a throttled caller, except for long polls. RocketMQ clients time
	// out after three seconds and would then resend a message that is already stored.
	MaxDelay = 2 * time.Second
	// deadlineMargin is the part of a request's deadline that no delay uses.
	deadlineMargin = 500 * time.Millisecond
)

// account is a client's view of the quotas.
type account struct {
	guard  *Guard
	client quota.Client
}

// accountOf returns false if no quota applies to the caller. Client id quotas apply only to Kafka clients, because
// RocketMQ client ids contain an address and a process id.
func (g *Guard) accountOf(c *route.Caller, byClientID bool) (account, bool) {
	if g.Quotas == nil {
		return account{}, false
	}
	client := quota.Client{User: strings.TrimPrefix(c.Principal, "User:"), NoID: !byClientID}
	if byClientID {
		client.ID = c.ClientID
	}
	return account{g, client}, quota.Applies(g.env.Image(), client)
}

// charge records usage and returns the time until the client is within the quota again.
func (a account) charge(limit string, amount float64) time.Duration {
	return a.guard.Quotas.Take(a.guard.env.Image(), a.client, limit, amount)
}

// Debt returns the time until the client is within a quota again.
func (a account) Debt(limit string) time.Duration { return a.charge(limit, 0) }

// Meter charges one request to its client's quotas: request time, produced bytes, and the partitions that it creates or
// deletes. Reads use a [Budget].
type Meter struct {
	account
	// RejectMutations makes a topic change fail with ErrMutationQuota while the client is in debt. Otherwise it is
	// delayed.
	RejectMutations bool

	began    time.Time
	throttle time.Duration // for request time and produced bytes
	mutation atomic.Int64  // throttle time for mutations, in ns
}

// Meter starts to meter a request under the quotas of its user. It returns nil if there are none.
func (g *Guard) Meter(c *route.Caller) *Meter { return newMeter(g.accountOf(c, false)) }

// KafkaMeter is like Meter, and also applies client id quotas.
func (g *Guard) KafkaMeter(c *route.Caller) *Meter { return newMeter(g.accountOf(c, true)) }

func newMeter(a account, limited bool) *Meter {
	if !limited {
		return nil
	}
	return &Meter{account: a, began: time.Now()}
}

// ErrProducerQuota rejects a send; see Meter.AdmitSend.
var ErrProducerQuota = fault.New(fault.Throttled,
	"the producer_byte_rate quota is exceeded and the message was not stored; retry later")

// AdmitSend rejects a RocketMQ client's send if its debt exceeds MaxDelay. Delays alone do not limit a producer that
// has more than that in flight, or that awaits no responses. The rejection should be delayed too. m may be nil.
func (m *Meter) AdmitSend() error {
	if m == nil {
		return nil
	}
	debt := m.Debt(controller.ProducerByteRate)
	if debt <= MaxDelay {
		return nil
	}
	m.throttle = debt
	return ErrProducerQuota
}

// Produced charges the bytes that the request sends.
func (m *Meter) Produced(bytes int) {
	if bytes > 0 {
		m.throttle = max(m.throttle, m.charge(controller.ProducerByteRate, float64(bytes)))
	}
}

// Worked charges request time.
func (m *Meter) Worked(d time.Duration) {
	m.throttle = max(m.throttle, m.charge(controller.RequestPercentage, 100*d.Seconds()))
}

type meterKey struct{}

// Run calls f, and charges its work time and the topic changes that it proposes. m may be nil.
func (m *Meter) Run(ctx context.Context, f func(context.Context)) {
	if m == nil {
		f(ctx)
		return
	}
	m.Worked(worktime.Measure(context.WithValue(ctx, meterKey{}, m), f))
}

// Throttle returns the throttle time for the request's time and produced bytes.
func (m *Meter) Throttle() time.Duration { return m.throttle }

// MutationThrottle returns the throttle time for the request's topic changes.
func (m *Meter) MutationThrottle() time.Duration { return time.Duration(m.mutation.Load()) }

// Delay holds back the response to a client whose protocol has no throttle time, and returns for how long. m may be
// nil.
func (m *Meter) Delay(ctx context.Context, draining <-chan struct{}) time.Duration {
	if m == nil {
		return 0
	}
	return m.delay(ctx, max(m.throttle, m.MutationThrottle()), draining)
}

func (m *Meter) delay(ctx context.Context, wait time.Duration, draining <-chan struct{}) time.Duration {
	wait = min(wait, MaxDelay-time.Since(m.began))
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)-deadlineMargin)
	}
	Sleep(ctx, wait, draining)
	return max(wait, 0)
}

// Sleep waits for the duration, and reports false if draining is closed or ctx is done first.
func Sleep(ctx context.Context, wait time.Duration, draining <-chan struct{}) bool {
	if wait <= 0 {
		return true
	}
	defer worktime.Pause(ctx).Resume()
	select {
	case <-time.After(wait):
		return true
	case <-draining:
	case <-ctx.Done():
	}
	return false
}

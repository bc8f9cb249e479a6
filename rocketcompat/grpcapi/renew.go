package grpcapi

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// A push consumer keeps its messages for as long as it processes them: the node that delivered them renews the leases
// on its behalf (class DefaultReceiptHandleManager). When the session ends, the messages are redelivered promptly; if
// the node fails, after at most renewedFor.

const (
	renewedFor  = time.Minute      // lease duration per renewal
	renewBefore = 30 * time.Second // renew when less than this remains
	renewLimit  = 3 * time.Hour    // after this, the consumer is considered stuck
	renewTick   = 5 * time.Second
	// returnAfter is the redelivery delay for messages that a consumer has abandoned.
	returnAfter = time.Second
	// returnTime is the timeout for returning such messages.
	returnTime = 5 * time.Second
	// maxConcurrentAcks limits the messages that are acknowledged, renewed or returned concurrently.
	maxConcurrentAcks = 32
)

// held is a lease with the caller that acquired it, in whose name it is renewed and released.
type held struct {
	Caller               route.Caller
	Group, Topic, Handle string
}

// onBehalf returns a client for operations on a lease outside of any call.
func (s *Server) onBehalf(h *held) (*client, *lease) {
	return &client{server: s, caller: h.Caller}, &lease{h.Group, h.Topic, h.Handle}
}

// renewals holds a session's automatically renewed leases.
type renewals struct {
	mu          sync.Mutex          // guards the rest, and the fields of renewal and receipt
	leases      map[string]*renewal // by handle
	closed      bool                // the session has ended
	unconfirmed []*receipt          // see receipts.go
	breaks      []time.Time         // the latest connection failures
	// when a receive last began, and last broke, on any node
	receiveBegan, receiveBroke time.Time
}

type renewal struct {
	held
	until, limit time.Time // when the lease expires, and when renewal stops
	receipt      *receipt  // nil if another node delivered the message
	extending    sync.Mutex
}

// put adds a renewal. The caller must hold mu.
func (r *renewals) put(l *renewal) {
	if r.leases == nil {
		r.leases = map[string]*renewal{}
	}
	r.leases[l.Handle] = l
}

// remove drops a renewal and returns it, or nil if there is none. The caller must hold mu.
func (r *renewals) remove(handle string) *renewal {
	l := r.leases[handle]
	delete(r.leases, handle)
	if l != nil && l.receipt != nil {
		r.resolve(l.receipt)
		l.receipt.settled, l.receipt.doubtful = true, l.receipt.presumedLost(time.Now())
	}
	return l
}

// stop ends the renewal of a lease, and reports whether there was one. It waits for an extension in progress, which
// would otherwise overwrite the caller's change of the lease.
func (r *renewals) stop(handle string) bool {
	r.mu.Lock()
	l := r.remove(handle)
	r.mu.Unlock()
	if l != nil {
		l.extending.Lock()
		defer l.extending.Unlock()
	}
	return l != nil
}

// due returns the leases that must be renewed now, and those of doubtful responses, which must be released. These are
// lost if the consumer has continued to receive, and otherwise abandoned: the messages may have made it crash. due
// drops both, and the leases that have reached their limit.
func (r *renewals) due(now time.Time) (due []*renewal, lost, abandoned []held) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for handle, l := range r.leases {
		switch {
		case l.receipt.presumedLost(now) && r.receiveBegan.After(l.receipt.sent):
			lost = append(lost, r.remove(handle).held)
		case l.receipt.presumedLost(now):
			abandoned = append(abandoned, r.remove(handle).held)
		case l.until.Sub(now) >= renewBefore:
		case now.After(l.limit):
			r.remove(handle)
		default:
			due = append(due, l)
		}
	}
	return due, lost, abandoned
}

// renew extends a lease with f. A lost or denied lease is dropped; other failures are retried on the next tick.
func (r *renewals) renew(l *renewal, f func() error) {
	l.extending.Lock()
	defer l.extending.Unlock()
	r.mu.Lock()
	current := r.leases[l.Handle] == l
	r.mu.Unlock()
	if !current {
		return
	}
	now := time.Now()
	err := f()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		l.until = now.Add(renewedFor)
	} else if kind := fault.KindOf(err); kind == fault.NotLeased || kind == fault.Unauthorized {
		r.remove(l.Handle)
	}
}

// close stops all renewals for good, and returns their leases.
func (r *renewals) close() (left []held) {
	r.mu.Lock()
	r.closed = true
	for _, l := range r.leases {
		left = append(left, l.held)
	}
	r.mu.Unlock()
	for i := range left {
		r.stop(left[i].Handle)
	}
	return left
}

// export returns the renewals for another node.
func (r *renewals) export() (all []handedLease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.leases {
		limit := l.limit
		if l.receipt != nil && l.receipt.doubtful {
			limit = l.receipt.sent.Add(doubtfulLimit)
		}
		all = append(all, handedLease{l.held, time.Until(limit)})
	}
	return all
}

// adopt takes over a renewal from another node. It is due on the next tick.
func (r *renewals) adopt(l handedLease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.put(&renewal{held: l.held, limit: time.Now().Add(l.Left)})
}

// release makes messages available again. If the consumer never received them, their delivery is not counted.
func (s *Server) release(leases []held, undelivered bool) {
	if len(leases) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), returnTime)
	defer cancel()
	each(leases, func(h held) {
		c, l := s.onBehalf(&h)
		if a, err := c.ackOf(l); err == nil {
			a.Extend = true
			a.Invisible = returnAfter
			a.Abandoned = true
			a.Undelivered = undelivered
			// on failure, the message is redelivered when the lease expires
			_, _ = onLeader(ctx, s, s.service.Acknowledge.Do, a)
		}
	})
}

// renewAll renews the leases that are due.
func (s *Server) renewAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, renewTick) // a shard without a quorum must not delay the next round
	defer cancel()
	var renewing sync.WaitGroup
	for _, found := range s.sessions.all() {
		due, lost, abandoned := found.renewals.due(time.Now())
		if len(lost) > 0 {
			renewing.Go(func() { s.release(lost, true) })
		}
		if len(abandoned) > 0 {
			renewing.Go(func() { s.release(abandoned, false) })
		}
		if len(due) == 0 {
			continue
		}
		renewing.Go(func() {
			each(due, func(r *renewal) {
				c, l := s.onBehalf(&r.held)
				found.renewals.renew(r, func() error { return c.setInvisible(ctx, l, renewedFor) })
			})
		})
	}
	renewing.Wait()
}

// each calls f concurrently for several messages, so that their commands share a log sync.
func each[T any](all []T, f func(T)) {
	if len(all) == 1 {
		f(all[0])
		return
	}
	var g errgroup.Group
	g.SetLimit(maxConcurrentAcks)
	for i := range all {
		g.Go(func() error { f(all[i]); return nil })
	}
	_ = g.Wait() // f returns no errors
}

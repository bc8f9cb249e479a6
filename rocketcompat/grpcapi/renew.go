package grpcapi

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/protocol/remoting"
)

// Push consumers have messages for as long as they work on them: the node to which one is connected says for it that it still does (class
// ReceiptHandleProcessor). When the consumer leaves, others get its messages at once; when the node goes, after renewedFor at most.

const (
	renewedFor  = time.Minute      // how long a message is invisible, each time
	renewBefore = 30 * time.Second // how long before its end that is said anew
	renewLimit  = 3 * time.Hour    // after which a consumer is taken to hang
	renewTick   = 5 * time.Second
	// returnAfter is when others get a message that a consumer has left behind.
	returnAfter = time.Second
	// returnTime bounds how long a node tries to say so.
	returnTime = 5 * time.Second
	// settledAtOnce is how many messages are acknowledged, renewed or returned at a time.
	settledAtOnce = 32
)

// renewals are the messages that a client has and that are renewed for it.
type renewals struct {
	mu   sync.Mutex
	lent map[string]*renewal // guarded by mu; by their handles
}

type renewal struct {
	lent
	since, until time.Time
}

func (r *renewals) add(got []lent) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lent == nil {
		r.lent = map[string]*renewal{}
	}
	for _, l := range got {
		r.lent[l.handle] = &renewal{l, now, now.Add(renewedFor)}
	}
}

func (r *renewals) remove(handle string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.lent, handle)
}

// due returns what has to be renewed now, and forgets what a consumer has had for too long.
func (r *renewals) due(now time.Time) []lent {
	r.mu.Lock()
	defer r.mu.Unlock()
	var due []lent
	for handle, l := range r.lent {
		switch {
		case now.Sub(l.since) > renewLimit:
			delete(r.lent, handle)
		case l.until.Sub(now) < renewBefore:
			due = append(due, l.lent)
		}
	}
	return due
}

func (r *renewals) renewed(handle string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.lent[handle]; l != nil {
		l.until = now.Add(renewedFor)
	}
}

// renew renews a client's messages. One that the client does not have any more is forgotten; what fails otherwise is tried again.
func (r *renewals) renew(ctx context.Context, c *client) {
	each(r.due(time.Now()), func(l lent) {
		now := time.Now()
		switch err := c.hide(ctx, &l, renewedFor); {
		case err == nil:
			r.renewed(l.handle, now)
		case isRefused(err, remoting.NoMessage):
			r.remove(l.handle)
		}
	})
}

// drop gives messages back that a client has not got, or that it leaves behind.
func (r *renewals) drop(c *client, left []lent) {
	ctx, cancel := context.WithTimeout(context.Background(), returnTime)
	defer cancel()
	each(left, func(l lent) {
		r.remove(l.handle)
		_ = c.hide(ctx, &l, returnAfter) // else they come back when their time is over
	})
}

// end gives back all that a client has.
func (r *renewals) end(c *client) {
	r.mu.Lock()
	var left []lent
	for _, l := range r.lent {
		left = append(left, l.lent)
	}
	r.mu.Unlock()
	if len(left) > 0 {
		r.drop(c, left)
	}
}

// each does something about several messages at a time, so that their commands share a sync of the log.
func each[T any](all []T, f func(T)) {
	if len(all) == 1 {
		f(all[0])
		return
	}
	var g errgroup.Group
	g.SetLimit(settledAtOnce)
	for i := range all {
		g.Go(func() error { f(all[i]); return nil })
	}
	_ = g.Wait() // no f fails
}

// renew renews the messages of all clients until the server is closed.
func (s *Server) renew() {
	tick := time.NewTicker(renewTick)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-s.closed:
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), renewTick) // a shard without a majority must not hold up the next round
		var renewing sync.WaitGroup
		s.clients.Range(func(key, _ any) bool {
			c := key.(*client)
			renewing.Go(func() { c.renewals.renew(ctx, c) })
			return true
		})
		renewing.Wait()
		cancel()
	}
}

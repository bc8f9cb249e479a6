package txn

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/notify"
)

const (
	// markerTimeout limits one attempt to send a transaction's markers to all members.
	markerTimeout = 10 * time.Second
	// The retry backoff doubles from firstPause up to maxPause.
	firstPause = 10 * time.Millisecond
	maxPause   = time.Second
	// markerWarnInterval is the delay before, and between, warnings about undelivered markers.
	markerWarnInterval = 30 * time.Second
)

// sendMarkers ends a transaction in all its members, retrying until all have the marker or leadership ends. An
// unreachable member delays only the transactions that include it. If local is not nil, it returns the members that get
// the marker through the coordinator's own shard.
func (h *Host) sendMarkers(l *leadership, e *End, local func(context.Context) []Member) {
	began := h.cfg.Now()
	if h.durable(l.ctx, l, e.Number) != nil {
		return
	}
	if local != nil {
		e = e.without(local(l.ctx))
	}
	warned := began
	for pause := firstPause; len(e.Members) > 0; pause = min(2*pause, maxPause) {
		ctx, cancel := context.WithTimeout(l.ctx, markerTimeout)
		left, err := h.cfg.SendMarkers(ctx, int32(l.term), e)
		cancel()
		if len(left) == 0 && l.ctx.Err() == nil {
			break
		}
		if now := h.cfg.Now(); now.Sub(warned) >= markerWarnInterval {
			warned = now
			h.log.Warn("transaction markers not yet written to all partitions and groups", "transactional_id",
				fmt.Sprintf("%.100q", e.ID), "left", len(left), "for", now.Sub(began).Round(time.Second), "err", err)
		}
		select {
		case <-l.ctx.Done():
			return
		case <-time.After(pause):
		}
		h.counters.retries.Inc()
		rest := *e
		rest.Members = left
		e = &rest
	}
	if e.Commit {
		h.counters.committed.Inc()
	} else {
		h.counters.aborted.Inc()
	}
	h.counters.ending.Observe(h.cfg.Now().Sub(began).Seconds())
	_ = h.decide(func(now *leadership) Effects {
		if now != l {
			return Effects{} // the reloaded machine sends the markers again
		}
		effects := l.machine.Ended(h.cfg.Now(), e)
		if c := l.complete[e.ID]; c != nil {
			delete(l.complete, e.ID)
			c.Notify()
		}
		return effects
	})
}

// without returns e without the members in done, which must be a subsequence of e.Members.
func (e *End) without(done []Member) *End {
	rest := *e
	rest.Members = slices.DeleteFunc(slices.Clone(e.Members), func(m Member) bool {
		if len(done) == 0 || done[0] != m {
			return false
		}
		done = done[1:]
		return true
	})
	return &rest
}

// completeWait is how long a request waits for the previous transaction to complete. After that, the client retries.
const completeWait = time.Second

// completion returns a channel that is closed when the id's ending transaction is complete.
func (h *Host) completion(id string) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.leading
	if l == nil {
		return notify.Closed
	}
	if t := l.machine.all[id]; t == nil || !t.state.ending() {
		return notify.Closed
	}
	if l.complete[id] == nil {
		l.complete[id] = &notify.Broadcast{}
	}
	return l.complete[id].Next()
}

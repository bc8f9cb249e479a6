package grpcapi

import (
	"errors"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/service/fault"
)

// A lease is renewed in time until its consumer is considered stuck, or until the lease is lost or denied.
func TestRenewalEnds(t *testing.T) {
	for _, tc := range []struct {
		result error
		lasts  time.Duration
	}{
		{nil, renewLimit},
		{errors.New("no leader"), renewLimit},
		{fault.New(fault.NotLeased, "expired"), renewBefore},
		{fault.New(fault.Unauthorized, "denied"), renewBefore},
	} {
		bubble.Test(t, func(t *testing.T) {
			var r renewals
			began, expires, p := time.Now(), time.Now().Add(renewedFor), &receipt{}
			r.begin(p)
			r.finish(p, []held{{Handle: "a"}, {Handle: "settled"}})
			r.stop("settled")
			for ; len(r.leases) > 0; bubble.Sleep(renewTick) {
				due, _, _ := r.due(time.Now())
				for _, l := range due {
					if l.Handle != "a" || time.Now().After(expires) {
						t.Fatalf("%q is due after %v", l.Handle, time.Since(began))
					}
					r.renew(l, func() error { return tc.result })
					expires = time.Now().Add(renewedFor)
				}
			}
			if took := time.Since(began); took < tc.lasts || took > tc.lasts+renewedFor || len(r.unconfirmed) > 0 {
				t.Errorf("with result %v, renewal ended after %v with %d receipts", tc.result, took, len(r.unconfirmed))
			}
		})
	}
}

// A response that is followed by a broken connection counts as a delivery, unless the consumer continues to receive.
func TestDoubtfulResponseCountsAfterCrash(t *testing.T) {
	for _, survives := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			var r renewals
			p := &receipt{began: time.Now()}
			r.begin(p)
			r.finish(p, []held{{Handle: "a"}})
			bubble.Sleep(time.Millisecond)
			r.disconnected(time.Now(), false)
			bubble.Sleep(time.Second)
			if survives {
				r.observe(receiveID{}, time.Now(), false)
			}
			bubble.Sleep(doubtfulLimit)
			_, lost, abandoned := r.due(time.Now())
			if len(lost)+len(abandoned) != 1 || (len(lost) == 1) != survives {
				t.Errorf("consumer survives: %v; %d lost and %d abandoned leases", survives, len(lost), len(abandoned))
			}
		})
	}
}

package rocketcore

import (
	"fmt"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestLeaseHolders checks that a stalled member's name survives many later acquisitions, whose names are dropped once
// they are acknowledged.
func TestLeaseHolders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newLeaseModel(t, 1, InjectedFaults{})
		defer l.close()
		s := l.net.leader(t)
		for holder := uint64(1); holder <= 50; holder++ {
			l.write()
			acquiring, err := s.Leases().Acquire(t.Context(), &Acquisition{
				Group: "g", Queue: l.queue, Holder: holder, Member: fmt.Sprint("member-", holder), For: time.Hour,
				Records: 1, Limit: 10,
				Take: func(*Found, *message.Record, *message.Attributes, message.Offset, int) Choice { return Take },
			})
			must.OK(t, err)
			got, err := acquiring.Wait(t.Context())
			must.OK(t, err)
			if holder != 3 {
				_, _, err = s.Leases().Acknowledge(t.Context(), "g", l.queue,
					[]Acknowledgement{{Offset: got.Records[0].Offset, Holder: holder, Do: Accept}})
				must.OK(t, err)
			}
		}
		if h := s.Leases().Holders("g", l.queue); len(h) != 1 || h[0].Member != "member-3" || h[0].First != 2 ||
			h[0].Records != 1 || h[0].DeliveryCount != 1 {
			t.Errorf("the holders are %+v", h)
		}
		if n := len(s.leases.names.all); n > 2 {
			t.Errorf("%d names are remembered", n)
		}
	})
}

package grpcapi

import (
	"testing"
	"time"
)

// TestRenewals checks that a lease is renewed in time until its consumer finishes or is considered stuck.
func TestRenewals(t *testing.T) {
	var r renewals
	r.add([]lease{{handle: "a"}, {handle: "b"}})
	now := time.Now()
	if due := r.due(now); len(due) != 0 {
		t.Errorf("at once %v are due", due)
	}
	r.remove("b")
	for at := now; at.Sub(now) < renewLimit; at = at.Add(renewedFor - renewBefore + renewTick) {
		if due := r.due(at.Add(renewedFor - renewBefore + renewTick)); len(due) > 1 ||
			len(due) == 1 && due[0].handle != "a" {
			t.Fatalf("after %v %v are due", at.Sub(now), due)
		}
		r.renewed("a", at)
	}
	if due := r.due(now.Add(renewLimit + time.Minute)); len(due) != 0 || len(r.leases) != 0 {
		t.Errorf("in the end %v are due, and %d known", due, len(r.leases))
	}
}

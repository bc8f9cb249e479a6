package peers

import (
	"context"
	"fmt"
	"testing"

	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/service/fault"
)

func TestOnlyUnsentCallsAreRepeatable(t *testing.T) {
	tests := []struct {
		name string
		err  error
		want fault.Kind
	}{
		{"success", nil, ""},
		{"not sent", peer.ErrUnreachable, fault.NotLeader},
		{"rejected as busy", peer.ErrBusy, fault.NotLeader},
		{"timed out", fmt.Errorf("%w: %w", peer.ErrNoResponse, context.DeadlineExceeded), fault.UnknownOutcome},
		{"connection broke", fmt.Errorf("%w: %w", peer.ErrNoResponse, peer.ErrUnreachable), fault.UnknownOutcome},
	}
	for _, test := range tests {
		if got := fault.KindOf(transportError(test.err)); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

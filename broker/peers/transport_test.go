package peers

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/kraft"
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
		{"connection broke", fmt.Errorf("%w: %v", peer.ErrNoResponse, peer.ErrUnreachable), fault.UnknownOutcome},
	}
	for _, test := range tests {
		if got := fault.KindOf(transportError(test.err)); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

// The quorum and the shards repeat a command that was not sent, so one that a node has received must not count as such.
func TestReceivedCallIsNotRepeatable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network := &memnet.Network{}
		caller := openNetwork(t, network, 1, unchanged)
		callee := openNetwork(t, network, 2, unchanged)
		caller.Identify(kraft.Identity{ClusterID: "c", NodeID: 1})
		callee.Identify(kraft.Identity{ClusterID: "c", NodeID: 2})
		callee.Serve(nil, func(context.Context, []byte) ([]byte, error) {
			caller.Mesh().Disconnect(2)
			bubble.Sleep(time.Second)
			return nil, nil
		})
		_, err := caller.Call(t.Context(), 2, []byte("command"))
		if !errors.Is(err, peer.ErrNoResponse) || errors.Is(err, peer.ErrUnreachable) ||
			errors.Is(err, kraft.ErrNotSent) {
			t.Errorf("the connection broke after the request: %v", err)
		}
		if _, err := caller.Call(t.Context(), 3, []byte("command")); !errors.Is(err, kraft.ErrNotSent) {
			t.Errorf("the node is down: %v", err)
		}
		bubble.Sleep(time.Second)
	})
}

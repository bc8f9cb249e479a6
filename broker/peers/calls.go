package peers

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/rpc"
)

// NewCalls returns the node's registry of typed calls, which other nodes can reach from then on.
func (p *Network) NewCalls(metadata func() *image.Image) *rpc.Registry {
	calls := rpc.New(p.id(), metadata, p.send)
	for _, channel := range rpc.Channels() {
		p.mesh.Handle(peer.Service(channel), func(ctx context.Context, from peer.Identity, m []byte) ([]byte, error) {
			return calls.Serve(ctx, image.NodeID(from.Node), channel, m)
		})
	}
	return calls
}

// send implements rpc.Transport.
func (p *Network) send(ctx context.Context, to image.NodeID, channel uint8, bulk bool, message []byte) ([]byte, error) {
	response, err := p.mesh.Call(ctx, int32(to), peer.Service(channel), bulk, message)
	return response, transportError(err)
}

// transportError classifies the error of a call. Callers repeat a request after rocketcore.ErrNotLeader, so that error
// must mean that the request had no effect.
func transportError(err error) error {
	switch {
	case err == nil:
		return nil
	case peer.NotServed(err, rpc.Channel):
		return rpc.ErrLegacyNode
	case errors.Is(err, peer.ErrUnreachable), errors.Is(err, peer.ErrBusy):
		return fmt.Errorf("%w: %w", rocketcore.ErrNotLeader, err)
	}
	return fmt.Errorf("%w: %w", rocketcore.ErrUnknownOutcome, err)
}

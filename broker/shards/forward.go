package shards

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/rocketcore"
)

// A forwarded command consists of the shard id (4 bytes), the command's kind and version, and its body. The response is
// a status byte, followed by an error message if the status is forwardRejected.
const forwardHead = 4 + 1 + 1

const (
	forwardStored    = 0
	forwardNotLeader = 1 // not stored: this node does not lead the shard
	forwardUnknown   = 2 // the outcome is unknown
	forwardRejected  = 3
	forwardSlotMoved = 4 // not stored for the groups of closed coordinator slots
)

// forward returns the function with which a local replica forwards commands to its shard's leader.
func (s *Set) forward(id image.ShardID) rocketcore.Forward {
	return func(ctx context.Context, kind, version uint8, body []byte) error {
		store, ok := s.Store(id)
		if !ok {
			return rocketcore.ErrClosed
		}
		replica, _ := store.Log().Leader()
		leader := s.nodeOf(id, replica)
		if leader == image.NoNode || leader == image.NodeID(s.opts.NodeID) {
			return rocketcore.ErrNotLeader // leadership is changing
		}
		request := append(binary.LittleEndian.AppendUint32(nil, uint32(id)), kind, version)
		response, err := s.peers.Mesh().Call(ctx, int32(leader), peers.ServiceShard, false, append(request, body...))
		switch {
		case errors.Is(err, peer.ErrUnreachable), errors.Is(err, peer.ErrBusy):
			return fmt.Errorf("%w: %w", rocketcore.ErrNotLeader, err)
		case err != nil:
			return fmt.Errorf("%w: %w", rocketcore.ErrUnknownOutcome, err)
		case len(response) == 0 || response[0] == forwardUnknown:
			return rocketcore.ErrUnknownOutcome
		case response[0] == forwardNotLeader:
			return rocketcore.ErrNotLeader
		case response[0] == forwardSlotMoved:
			return rocketcore.ErrSlotMoved
		case response[0] == forwardRejected:
			return fmt.Errorf("shard leader rejected the command: %s", response[1:])
		}
		return nil
	}
}

// handleForward stores a command forwarded by another node's replica.
func (s *Set) handleForward(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	if len(body) < forwardHead {
		return nil, errors.New("forwarded command is truncated")
	}
	store, ok := s.Store(image.ShardID(binary.LittleEndian.Uint32(body)))
	if !ok {
		return []byte{forwardNotLeader}, nil
	}
	err := store.Accept(ctx, body[4], body[5], body[forwardHead:])
	switch {
	case err == nil:
		return []byte{forwardStored}, nil
	case errors.Is(err, rocketcore.ErrNotLeader), errors.Is(err, rocketcore.ErrBusy):
		return []byte{forwardNotLeader}, nil
	case errors.Is(err, rocketcore.ErrUnknownOutcome), errors.Is(err, rocketcore.ErrClosed):
		return []byte{forwardUnknown}, nil
	case errors.Is(err, rocketcore.ErrSlotMoved):
		return []byte{forwardSlotMoved}, nil
	}
	return append([]byte{forwardRejected}, err.Error()...), nil
}

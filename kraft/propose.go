package kraft

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// Propose appends a command to the metadata log and returns the controller's result: a pointer to the command's result
// type, or an error; see controller.Propose. Topics without an id are assigned one. When a result is returned, Image
// includes the change. If ctx is done first, the error wraps raftlog.ErrUnknownOutcome: the command may still be
// applied.
func (n *Node) Propose(ctx context.Context, cmd controller.Command) (any, error) {
	if create, ok := cmd.(*controller.CreateTopics); ok {
		for i := range create.Topics {
			if create.Topics[i].ID == (image.UUID{}) {
				create.Topics[i].ID = n.NewID()
			}
		}
	}
	if move, ok := cmd.(*controller.MovePartitions); ok {
		for i := range move.Moves {
			if len(move.Moves[i].Nodes) > 0 {
				move.Moves[i].UID = n.NewID()
			}
		}
	}
	kind, version, data := controller.EncodeCommand(cmd)
	if err := controller.Allowed(n.Image(), kind, version); err != nil {
		return nil, err
	}
	for {
		changed := n.log.LeaderChanged()
		result, err := n.proposeOrForward(ctx, kind, version, data, isRepeatable(cmd))
		if errors.Is(err, raftlog.ErrNotLeader) || errors.Is(err, errNotStored) || errors.Is(err, errRepeat) {
			select {
			case <-changed:
				continue
			case <-time.After(forwardRetryDelay):
				continue
			case <-n.ctx.Done():
				err = raftlog.ErrClosed
			case <-ctx.Done():
				err = fmt.Errorf("the metadata quorum has no reachable leader: %w", context.Cause(ctx))
			}
		}
		if err != nil {
			return nil, fmt.Errorf("metadata log: %w", err)
		}
		if err, ok := result.(error); ok {
			return nil, err
		}
		return result, nil
	}
}

// proposeOrForward proposes a command locally or forwards it to the quorum leader. An error from the state machine is
// returned as the result.
func (n *Node) proposeOrForward(ctx context.Context, kind, version uint8, data []byte, repeatable bool) (any, error) {
	leader := n.QuorumLeader()
	if leader == n.cfg.NodeID || n.cfg.Network == nil {
		return n.proposeLocal(ctx, raftlog.Command{Kind: kind, Version: version, Body: data})
	}
	if leader == image.NoNode {
		return nil, errNotStored
	}
	return n.forward(ctx, leader, kind, version, data, repeatable)
}

// proposeLocal appends a command to the log if this node leads the quorum.
func (n *Node) proposeLocal(ctx context.Context, c raftlog.Command) (any, error) {
	for {
		result, err := n.log.Propose(c).Wait(ctx)
		switch {
		case errors.Is(err, raftlog.ErrFull): // not stored: wait for capacity and retry
			if err = n.log.WaitCapacity(ctx); err == nil {
				continue
			}
			return nil, err
		case isLogError(err):
			return nil, err
		case err != nil:
			return err, nil // rejected by the state machine
		}
		return result, nil
	}
}

// isLogError distinguishes log errors from rejections by the state machine.
func isLogError(err error) bool {
	for _, e := range []error{raftlog.ErrNotLeader, raftlog.ErrUnknownOutcome, raftlog.ErrClosed, raftlog.ErrFailed,
		raftlog.ErrTooLarge} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// ReportLeader records a shard's leader and term. A stale report is not an error.
func (n *Node) ReportLeader(ctx context.Context, shard image.ShardID, leader image.NodeID, term int64) error {
	_, err := n.Propose(ctx, &controller.ReportLeader{Shard: shard, Node: leader, Term: term})
	if errors.Is(err, controller.ErrStaleTerm) {
		return nil
	}
	return err
}

// ReportInSync records the lagging replicas of a shard that this node leads in a term; the others are in sync. A stale
// report is not an error, and neither is a feature level that is too low: until all nodes are upgraded, replicas on
// live nodes count as in sync.
func (n *Node) ReportInSync(ctx context.Context, shard image.ShardID, term int64, behind []uint64) error {
	_, err := n.Propose(ctx, &controller.ReportInSync{Shard: shard, Node: n.cfg.NodeID, Term: term, Behind: behind})
	if errors.Is(err, controller.ErrStaleTerm) || errors.Is(err, controller.ErrFeatureLevel) {
		return nil
	}
	return err
}

// AllocateProducerIDs returns an exclusive block of producer ids: first, first+1, …, first+count-1. The node must be
// registered.
func (n *Node) AllocateProducerIDs(ctx context.Context) (first int64, count int, err error) {
	block, err := controller.Propose(ctx, n, &controller.AllocateProducerIDs{
		Node: n.cfg.NodeID, Incarnation: n.Identity().Incarnation,
	})
	if err != nil {
		return 0, 0, err
	}
	return block.First, block.Count, nil
}

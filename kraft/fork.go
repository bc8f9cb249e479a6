package kraft

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/raftlog"
)

// A node's metadata log can diverge from the quorum's if the other nodes continued from an older state, as after a
// restore from copies made at different times. Its replica then follows no leader. At startup the node requests a new
// replica id, which only a leader with a majority can grant, and replicates the log from the others. Its shard data is
// kept.

// errForked means that the local metadata log has diverged from the quorum leader's.
var errForked = errors.New("the metadata log has diverged from the quorum leader's")

const (
	forkInterval    = 200 * time.Millisecond // interval between checks
	forkGracePeriod = 5 * time.Second        // for a running node, because another leader may be elected
)

// unlessForked runs f with a context that is cancelled if the log turns out to have diverged.
func (n *Node) unlessForked(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range ticks.Every(ctx, forkInterval) {
			if n.log.Fork() != nil {
				cancel(errForked)
			}
		}
	}()
	err := f(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errForked) {
		err = errForked
	}
	cancel(nil)
	<-done
	return err
}

// rejoin requests a new, empty replica of the metadata log from the quorum leader. The old replica is deleted when the
// log is reopened.
func (n *Node) rejoin(ctx context.Context) error {
	fork := n.log.Fork()
	if fork == nil {
		return nil // the leader has changed
	}
	id := n.Identity()
	replica, err := n.requestAdmission(ctx, n.nodeOf(fork.Leader), id.MetadataReplica)
	if err != nil {
		n.cfg.Logger.Warn("metadata log has diverged and cannot be replaced yet", "why", fork.String(), "err", err)
		select {
		case <-time.After(introduceInterval):
			return nil
		case <-ctx.Done():
			return fmt.Errorf("%w: %v: %w", errForked, fork, err)
		}
	}
	n.cfg.Logger.Error(
		"discarding diverged metadata log because the other nodes continued without it; replicating theirs",
		"why", fork.String(), "entries", fork.Entries())
	id.MetadataReplica = replica
	id.Incarnation, id.Previous = [16]byte{}, [16]byte{} // the other nodes have no record of its registration
	if err := writeIdentity(n.cfg.FS, n.cfg.Dir, id); err != nil {
		return err
	}
	n.setIdentity(id)
	return n.reopenLog(ctx, nil)
}

// replaceLost assigns a new replica id to a directory if this node leads the quorum with a majority. The request is not
// forwarded, because the requester diverged from this node's log specifically.
func (n *Node) replaceLost(ctx context.Context, cmd *controller.AdmitNode) (*controller.AdmitNodeResult, error) {
	kind, version, data := controller.EncodeCommand(cmd)
	if err := controller.Allowed(n.Image(), kind, version); err != nil {
		return nil, err
	}
	result, err := n.proposeLocal(ctx, raftlog.Command{Kind: kind, Version: version, Body: data})
	if err != nil {
		return nil, err
	}
	if rejected, ok := result.(error); ok {
		return nil, rejected
	}
	return result.(*controller.AdmitNodeResult), nil
}

// Forked blocks until the metadata log has diverged from the quorum leader's for forkGracePeriod, and returns an error:
// the node cannot continue, and a restart repairs it. It returns nil when ctx is done.
func (n *Node) Forked(ctx context.Context) error {
	var since time.Time
	for range ticks.Every(ctx, forkInterval) {
		fork := n.log.Fork()
		switch {
		case fork == nil:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) > forkGracePeriod:
			return fmt.Errorf("%w: %v; restart the node to replicate the leader's log", errForked, fork)
		}
	}
	return nil
}

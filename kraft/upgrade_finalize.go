package kraft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/upgrade"
	"github.com/duolog/duolog/raftlog"
)

// The quorum leader finalizes an upgrade in two phases. First every node records the new feature level in its identity
// file, after which no older release starts from its directory. Only then does the leader append RaiseLevel. A rollback
// that races with finalization therefore either prevents it or is rejected; an older release never runs at the new
// level. If the second phase does not happen, the nodes restore their files; see releaseLevel.

// The leader's status for a finalization request: the first byte of a response. The reason follows a rejection.
const (
	finalizeDone     = 0
	finalizeRejected = 1
)

// FinalizeUpgrade raises the cluster's feature level to the highest one that its nodes support. It does nothing if the
// upgrade is already finalized. It can be called on any node, and when it returns, Image has the new level.
func (n *Node) FinalizeUpgrade(ctx context.Context) error {
	for {
		// An older node may lead the quorum, and does not know the request.
		status, err := n.UpgradeStatus(ctx)
		switch {
		case errors.Is(err, raftlog.ErrNotLeader):
		case err != nil:
			return err
		case status.State == upgrade.Finalized:
			return nil
		case status.State == upgrade.Blocked:
			return upgradeBlocked(status.Reason)
		default:
			if err = n.requestFinalization(ctx); err == nil {
				return n.awaitQuorum(ctx)
			}
			if errors.Is(err, controller.ErrUpgradeBlocked) {
				return err
			}
		}
		select {
		case <-time.After(forwardRetryDelay):
		case <-n.ctx.Done():
			return raftlog.ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("finalizing the upgrade: %w: %w", context.Cause(ctx), err)
		}
	}
}

func upgradeBlocked(reason string) error {
	return reject(controller.ErrUpgradeBlocked, "cannot finalize the upgrade: %s", reason)
}

// requestFinalization asks the quorum leader to finalize the upgrade.
func (n *Node) requestFinalization(ctx context.Context) error {
	leader := n.QuorumLeader()
	if leader == image.NoNode {
		return raftlog.ErrNotLeader
	}
	ctx, cancel := context.WithTimeout(ctx, 2*forwardTimeout)
	defer cancel()
	response, err := n.call(ctx, leader, []byte{requestFinalize})
	switch {
	case err != nil:
		return err
	case len(response) == 0:
		return errors.New("empty response")
	case response[0] == finalizeRejected:
		return reject(controller.ErrUpgradeBlocked, "%s", response[1:])
	}
	return nil
}

// handleFinalize passes a request to runFinalizer and waits for the result.
func (n *Node) handleFinalize(ctx context.Context) ([]byte, error) {
	result := make(chan error, 1)
	changed := n.log.LeaderChanged()
	if !n.log.IsLeader() {
		return nil, raftlog.ErrNotLeader
	}
	select {
	case n.upgrade.requests <- result:
	case <-changed:
		return nil, raftlog.ErrNotLeader
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	select {
	case err := <-result:
		if errors.Is(err, controller.ErrUpgradeBlocked) {
			return append([]byte{finalizeRejected}, err.Error()...), nil
		}
		return []byte{finalizeDone}, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

const (
	// finalizeInterval is the interval at which the quorum leader checks whether automatic finalization is due.
	finalizeInterval = time.Second
	// finalizeBackoff is the pause after a failed automatic finalization, during which a rollback is possible.
	finalizeBackoff = time.Minute
)

// runFinalizer runs while this node leads the quorum. It finalizes the upgrade on request, or when the delay has
// expired.
func (n *Node) runFinalizer(ctx context.Context) {
	for pause := finalizeInterval; ; {
		var check <-chan time.Time
		if n.Image().FeatureLevel() < n.cfg.maxLevel {
			check = time.After(pause)
		}
		select {
		case <-ctx.Done():
			return
		case result := <-n.upgrade.requests:
			result <- n.finalize(ctx)
		case <-check:
			pause = finalizeInterval
			if !n.finalizationDue(ctx) {
				continue
			}
			if err := n.finalize(ctx); err != nil && ctx.Err() == nil {
				n.cfg.Logger.Warn("automatic finalization of the upgrade failed", "retry_in", finalizeBackoff,
					"err", err)
				pause = finalizeBackoff
			}
		}
	}
}

// finalizationDue reports whether all nodes are upgraded and the delay has expired.
func (n *Node) finalizationDue(ctx context.Context) bool {
	// This node's report gives a lower bound, which saves the requests.
	if own := n.ownUpgradeReport(); own.Delay < 0 || upgrade.Remaining(upgrade.Member{Report: own}) > 0 {
		return false
	}
	img := n.Image()
	members := n.upgradeReports(ctx, img)
	status := upgrade.Evaluate(img.FeatureLevel(), members, n.wallClock())
	return status.State == upgrade.Ready && status.Automatic && upgrade.Remaining(members...) == 0
}

// finalize runs both phases. ctx must last as long as the leadership, because finalizing must stay set until the
// outcome of the proposal is decided.
func (n *Node) finalize(ctx context.Context) error {
	img := n.Image()
	status := upgrade.Evaluate(img.FeatureLevel(), n.upgradeReports(ctx, img), n.wallClock())
	switch status.State {
	case upgrade.Finalized:
		return nil
	case upgrade.Blocked:
		return upgradeBlocked(status.Reason)
	}
	n.upgrade.finalizing.Store(true)
	defer n.upgrade.finalizing.Store(false)
	if err := n.prepareNodes(ctx, memberIDs(img), status.TargetLevel); err != nil {
		return err
	}
	if !slices.Equal(directories(img), directories(n.Image())) {
		return upgradeBlocked("a node has just joined or left the cluster; try again")
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	kind, version, data := controller.EncodeCommand(&controller.RaiseLevel{Level: status.TargetLevel})
	if _, err := n.proposeLocal(ctx, raftlog.Command{Kind: kind, Version: version, Body: data}); err != nil {
		return fmt.Errorf("metadata log: %w", err)
	}
	n.cfg.Logger.Info("feature level raised", "feature_level", status.TargetLevel, "previous", status.FeatureLevel)
	return nil
}

// directories returns the data directories that are admitted to the cluster.
func directories(img *image.Image) (ids []image.UUID) {
	if q, known := img.Quorum(); known {
		for _, m := range q.Members {
			ids = append(ids, m.Directory)
		}
		return ids
	}
	for node := range img.Nodes() {
		ids = append(ids, node.Directory)
	}
	return ids
}

// prepareNodes makes all nodes record a feature level in their identity files.
func (n *Node) prepareNodes(ctx context.Context, nodes []image.NodeID, level int32) error {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	request := append([]byte{requestPrepare}, enc.Encode(func(e *enc.Codec) { enc.Int(e, &level) })...)
	errs := make([]error, len(nodes))
	var requests sync.WaitGroup
	for i, id := range nodes {
		requests.Go(func() { _, errs[i] = n.call(ctx, id, request) })
	}
	requests.Wait()
	for i, err := range errs {
		if err != nil {
			return upgradeBlocked(fmt.Sprintf("node %d did not record feature level %d: %v", nodes[i], level, err))
		}
	}
	return nil
}

// handlePrepare records a feature level that the leader is about to raise.
func (n *Node) handlePrepare(ctx context.Context, data []byte) ([]byte, error) {
	var level int32
	if err := enc.Decode(data, func(e *enc.Codec) { enc.Int(e, &level) }); err != nil {
		return nil, err
	}
	if level > n.cfg.maxLevel {
		return nil, fmt.Errorf("the node supports only feature level %d", n.cfg.maxLevel)
	}
	if n.cfg.Stopping() {
		return nil, errors.New("the node is stopping")
	}
	return nil, n.updateIdentity(ctx, func(id *Identity) {
		n.upgrade.prepares.Add(1)
		id.FeatureLevel = max(id.FeatureLevel, level)
	})
}

// releaseLevel restores the identity file after a finalization that has failed between its phases, so that the node can
// be rolled back again. That is safe once the leader is not finalizing, and all of its earlier proposals are applied
// here.
func (n *Node) releaseLevel(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	prepares := n.upgrade.prepares.Load()
	_, term := n.log.Leader()
	leader := n.QuorumLeader()
	if leader == image.NoNode {
		return raftlog.ErrNotLeader
	}
	report, err := n.upgradeReport(ctx, leader)
	if err != nil || report.Finalizing {
		return err
	}
	if err := n.Barrier(ctx); err != nil {
		return err
	}
	return n.updateIdentity(ctx, func(id *Identity) {
		if _, now := n.log.Leader(); now == term && n.upgrade.prepares.Load() == prepares {
			id.FeatureLevel = recordedLevel(n.Image().FeatureLevel())
		}
	})
}

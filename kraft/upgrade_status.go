package kraft

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/upgrade"
)

// reportTimeout limits the wait for the upgrade report of a hung node.
const reportTimeout = 2 * time.Second

// UpgradeStatus reports the feature level, the levels that the nodes support, and when the upgrade is finalized.
func (n *Node) UpgradeStatus(ctx context.Context) (*upgrade.Status, error) {
	// An operator may start a rollback based on the result, so it must not be stale.
	if err := n.Barrier(ctx); err != nil {
		return nil, err
	}
	img := n.Image()
	return upgrade.Evaluate(img.FeatureLevel(), n.upgradeReports(ctx, img), n.wallClock()), nil
}

// memberIDs returns the registered nodes and those that are admitted but not yet registered, in ascending order.
func memberIDs(img *image.Image) (ids []image.NodeID) {
	for node := range img.Nodes() {
		ids = append(ids, node.ID)
	}
	if q, known := img.Quorum(); known {
		for _, m := range q.Members {
			ids = append(ids, m.Node)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// upgradeReports returns the reports of all nodes. That of a fenced or unreachable node is empty.
func (n *Node) upgradeReports(ctx context.Context, img *image.Image) []upgrade.Member {
	ids := memberIDs(img)
	members := make([]upgrade.Member, len(ids))
	var requests sync.WaitGroup
	for i, id := range ids {
		members[i].ID = id
		if node, ok := img.Node(id); !ok || node.Fenced {
			continue
		}
		requests.Go(func() {
			report, err := n.upgradeReport(ctx, id)
			if err != nil {
				n.cfg.Logger.Debug("node did not report its feature level", "node", id, "err", err)
				return
			}
			members[i].Report = report
		})
	}
	requests.Wait()
	return members
}

func (n *Node) upgradeReport(ctx context.Context, id image.NodeID) (report upgrade.Report, _ error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	body, err := n.call(ctx, id, []byte{requestLevel})
	if err != nil {
		return report, err
	}
	if err := enc.Decode(body, func(e *enc.Codec) { enc.Int(e, &report.Level) }); err != nil {
		return report, err
	}
	if report.Level < controller.FinalizationLevel {
		return report, nil
	}
	if body, err = n.call(ctx, id, []byte{requestUpgrade}); err != nil {
		return report, err
	}
	err = json.Unmarshal(body, &report)
	return report, err
}

// call sends a request to a node of the cluster, which may be this one.
func (n *Node) call(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	switch {
	case to == n.cfg.NodeID:
		return n.handleRequest(ctx, body)
	case n.cfg.Network == nil:
		return nil, ErrNotSent
	}
	return n.cfg.Network.Call(ctx, to, body)
}

func (n *Node) ownLevel() []byte {
	return enc.Encode(func(e *enc.Codec) { enc.Int(e, &n.cfg.maxLevel) })
}

func (n *Node) ownUpgradeReport() upgrade.Report {
	return upgrade.Report{
		Level: n.cfg.maxLevel, Version: n.cfg.Version, Age: n.upgradeAge(), Uptime: n.uptime(),
		Delay: n.cfg.FinalizeDelay(), Finalizing: n.upgrade.finalizing.Load(), Stopping: n.cfg.Stopping(),
	}
}

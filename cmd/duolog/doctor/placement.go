package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/summary"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/placement"
)

// checkPlacement checks that shards are fully replicated, spread over the racks and balanced, and reports drains.
func (d *doctor) checkPlacement(ctx context.Context, c *admin.Client) {
	r, err := c.Placement(ctx, false)
	switch {
	case errors.Is(err, admin.ErrNoPlacement):
	case err != nil:
		d.note(Warning, "placement", "", "cannot check placement: %v", err)
	case len(r.Nodes) > 1:
		d.evaluatePlacement(r)
		d.evaluatePartitions(r)
	}
}

// evaluatePartitions reports partition moves, and shards that cannot be retired.
func (d *doctor) evaluatePartitions(r *placement.Report) {
	const check = "partition moves"
	stalled := slices.IndexFunc(r.Moving, func(m placement.PartitionMoveReport) bool {
		return m.Detail != "" && m.State != placement.Waiting
	})
	switch {
	case stalled >= 0:
		move := shell.Operands(r.Moving[stalled].Topic, fmt.Sprint(r.Moving[stalled].Partition))
		d.note(Warning, check,
			"if this persists, check both shards, or cancel it: duolog partition cancel "+move,
			"%s", summary.Moves(r.Moving[stalled:stalled+1]))
	case len(r.Moving) > 0:
		d.note(OK, check, "", "%s in progress; see duolog partition moves", text.Count(len(r.Moving), "move"))
	case len(r.PartitionMoves) > 0 && !r.PartitionBalancer:
		d.note(Warning, check, "run duolog node rebalance, or enable balancer.enable and "+
			"balancer.partitions.enable on all nodes", "%s would even out the nodes",
			text.Count(len(r.PartitionMoves), "move"))
	}
	if r.ExcessShards > 0 && !slices.ContainsFunc(r.Shards, func(s placement.ShardReport) bool { return s.Surplus }) {
		d.note(OK, "surplus shards", "", "%s kept: %s", text.Count(r.ExcessShards, "shard"), keptShards(r))
	}
}

// keptShards explains why the balancer retires no shard.
func keptShards(r *placement.Report) string {
	var addressed, blocked []string
	for _, s := range r.Shards[min(1, len(r.Shards)):] { // the first is never retired
		if s.Addresses > 0 {
			addressed = append(addressed, s.Name)
		} else if s.Blocked > 0 {
			blocked = append(blocked, s.Name)
		}
	}
	var reasons []string
	if len(addressed) > 0 {
		reasons = append(reasons,
			"RocketMQ clients address partitions by the broker names "+strings.Join(addressed, ", "))
	}
	if len(blocked) > 0 {
		reasons = append(reasons, "partitions cannot leave "+strings.Join(blocked, ", ")+
			" (duolog partition move gives the reason)")
	}
	if r.PinnedPartitions > 0 || len(reasons) == 0 {
		reasons = append(reasons, "partitions are pinned (duolog node rebalance --unpin)")
	}
	return strings.Join(reasons, "; ")
}

func (d *doctor) evaluatePlacement(r *placement.Report) {
	before := d.findings.Count(Warning)
	remedy := "run duolog node rebalance, or set balancer.enable=true on all nodes"
	if r.Balancer && r.Paused != "" {
		remedy = "the balancer continues when the cluster is stable: " + r.Paused
	} else if r.Balancer {
		remedy = "the balancer is correcting it; duolog node rebalance --dry-run shows the moves"
	}
	const unpin = "reassign it, or let the balancer move it: duolog node rebalance --unpin"
	pinned := 0
	for _, s := range r.Shards {
		check, nodes := "shard "+s.Name, output.NodeList(s.Replicas)
		if s.Pinned {
			pinned++
		}
		switch {
		case s.Moving:
			d.note(Warning, check, "if this persists, check that these nodes are running and have free space",
				"a replica is being added, replaced or removed; the target nodes are %s", nodes)
		case s.RackViolation && s.Pinned:
			d.note(Warning, check, unpin, "rack violation: it is pinned to nodes %s, which share a rack", nodes)
		case s.RackViolation:
			d.note(Warning, check, remedy,
				"rack violation: nodes %s share a rack, although another rack is available", nodes)
		}
	}
	for _, n := range r.Nodes {
		if check := fmt.Sprintf("node %d, drain", n.ID); n.Drained && n.CanStop {
			d.note(OK, check, "", "complete; the node can be stopped and removed")
		} else if n.Drained {
			d.note(Warning, check, "do not stop the node yet", "%s", n.Waiting)
		}
	}
	skew := fmt.Sprintf("nodes differ by up to %s and %s", text.Count(r.ReplicaSkew, "replica"),
		text.Count(r.LeaderSkew, "preferred leader"))
	balancing := slices.ContainsFunc(r.Moves, func(m placement.MoveReport) bool {
		return m.Reason == placement.BalanceReplicas || m.Reason == placement.BalanceLeaders
	})
	switch {
	case balancing:
		d.note(Warning, "placement", remedy, "skew: %s", skew)
	case len(r.SlotMoves) > 0:
		d.note(Warning, "placement", remedy, "group and transaction coordinators are not spread evenly")
	case d.findings.Count(Warning) > before:
	case max(r.ReplicaSkew, r.LeaderSkew) <= 1:
		d.note(OK, "placement", "", "%s, balanced and without rack violations",
			text.Count(len(r.Shards), "shard"))
	case pinned > 0:
		d.note(Warning, "placement", "if that is not intended: duolog node rebalance --unpin",
			"skew: %s, with %s", skew, text.Count(pinned, "pinned shard"))
	default:
		d.note(Warning, "placement", "give all racks the same number of nodes, and all nodes free disk space",
			"skew: %s, and no move can reduce that", skew)
	}
}

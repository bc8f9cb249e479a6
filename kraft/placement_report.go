package kraft

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/raftlog"
)

// Placement reports the replica placement, including all metadata committed before the call, because an operator may
// stop a node based on it. With unpinned, the moves are planned as if no shard were pinned.
func (n *Node) Placement(ctx context.Context, unpinned bool) (*placement.Report, error) {
	if err := n.Barrier(ctx); err != nil {
		return nil, err
	}
	img := n.Image()
	usage := n.usage(ctx, img)
	c := usage.sized(n.cluster(img))
	r := &placement.Report{
		Balancer: usage.balancer(), Paused: n.balancerPaused(img, c),
		Nodes: []placement.NodeReport{}, Shards: shardReports(img, c), Moves: []placement.MoveReport{},
	}
	if r.Paused == "" && usage.observingClients() {
		r.Paused = observingReason
	}
	r.ReplicaSkew, r.LeaderSkew = placement.Skew(c)
	bytes := map[image.ShardID]int64{}
	for i := range c.Shards {
		s := &c.Shards[i]
		bytes[s.ID], s.Pinned = s.Bytes, s.Pinned && !unpinned
	}
	for m := range placement.Plan(c) {
		if len(r.Moves) == placement.MaxReportedMoves {
			break
		}
		r.Moves = append(r.Moves, moveReport(img, m, bytes[m.Shard]))
	}
	n.reportPartitions(r, img, usage, unpinned)
	for node := range img.Nodes() {
		out := placement.NodeReport{ID: node.ID, Rack: node.Rack, Drained: node.Drained}
		for _, s := range r.Shards {
			if i := slices.Index(s.Replicas, node.ID); i >= 0 {
				out.Replicas, out.Bytes = out.Replicas+1, out.Bytes+s.Bytes
				if i == 0 {
					out.Leaders, out.Partitions = out.Leaders+1, out.Partitions+s.Partitions
				}
			}
		}
		// Below feature level 9 a drain does not always set the flag.
		if node.Drained || !controller.Balances(img) && out.Replicas == 0 && node.Role != image.ControllerRole {
			out.Drained = true
			out.Waiting, out.Blocked = n.drainWaiting(img, node.ID, r, usage.routesTo(node.ID))
			out.CanStop = out.Waiting == ""
		}
		r.Nodes = append(r.Nodes, out)
	}
	reportSlots(img, r)
	return r, nil
}

func shardReports(img *image.Image, c placement.Cluster) []placement.ShardReport {
	all, violations := []placement.ShardReport{}, placement.RackViolations(c)
	for _, in := range c.Shards {
		s, _ := img.Shard(in.ID)
		out := placement.ShardReport{
			Name: s.Name, Replicas: in.Nodes, Leaving: []image.NodeID{}, Partitions: img.QueuesOn(s.ID),
			Bytes:  in.Bytes,
			Moving: s.Moving(), Pinned: s.Pinned, RackViolation: slices.Contains(violations, s.ID),
		}
		for _, r := range s.Retiring {
			out.Leaving = append(out.Leaving, r.Node)
		}
		all = append(all, out)
	}
	return all
}

func moveReport(img *image.Image, m placement.Move, bytes int64) placement.MoveReport {
	out := placement.MoveReport{From: append([]image.NodeID{}, m.From...), To: m.To, Reason: m.Reason}
	if s, ok := img.Shard(m.Shard); ok {
		out.Shard = s.Name
	}
	for _, id := range m.To {
		if !slices.Contains(m.From, id) {
			out.Bytes += bytes
		}
	}
	return out
}

// drainWaiting describes what still depends on a drained node, or returns "". It also reports whether the operator must
// intervene.
func (n *Node) drainWaiting(
	img *image.Image, id image.NodeID, r *placement.Report, routes time.Duration,
) (string, bool) {
	for s := range img.Shards() {
		_, desired := s.ReplicaOn(id)
		planned := slices.ContainsFunc(r.Moves, func(m placement.MoveReport) bool {
			return m.Shard == s.Name && m.Reason == placement.Evacuate
		})
		if desired && !planned && len(r.Moves) < placement.MaxReportedMoves {
			return fmt.Sprintf("no running node has enough free space for a replica of shard %s", s.Name), false
		}
	}
	for s := range img.Shards() {
		if _, kept := s.KeptOn(id); !kept && s.Leader != id {
			continue
		}
		for _, other := range s.Nodes() {
			if node, ok := img.Node(other); other != id && (!ok || node.Fenced) {
				return fmt.Sprintf("shard %s is moving, and needs node %d, which is down", s.Name, other), false
			}
		}
		return fmt.Sprintf("shard %s is moving", s.Name), false
	}
	if q, known := img.Quorum(); known {
		m, _ := q.Member(id)
		if _, replaceable := controller.VoteSuccessor(img, id); m.Voter && replaceable {
			return fmt.Sprintf(
				"the node is a voter in the metadata quorum; run duolog node drain %d to transfer its vote", id), true
		} else if m.Voter {
			return fmt.Sprintf("the node is a voter in the metadata quorum, and no running node can replace it; "+
				"start a node with the controller role and drain again, or remove the voter with duolog quorum "+
				"remove %d", id), true
		}
		// The log's own membership follows the image one step at a time, and the successor must catch up first.
		if slices.Contains(n.log.Status().Voters, raftlog.ReplicaID(m.Replica)) {
			return "the node's vote in the metadata quorum is being transferred", false
		}
	}
	if routes > 0 {
		return "RocketMQ clients have not refreshed their routes yet, which takes up to 30 seconds", false
	}
	return "", false
}

package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/summary"
	"github.com/duolog/duolog/internal/text"
)

// clusterState is one node's view of the cluster.
type clusterState struct {
	quorum     admin.Quorum
	leaderless error // why the quorum has no leader; nil if it has one
	denied     error // set if the user is not authorized to describe the quorum
	closed     int   // partitions that are unavailable for writes
	all        int
}

// checkNodes reports the nodes that are down and the impact. It runs first because most other findings follow from it.
func (d *doctor) checkNodes(ctx context.Context, c *admin.Client) clusterState {
	var now clusterState
	now.quorum, now.leaderless = c.Quorum(ctx)
	if dial.IsDenied(now.leaderless) {
		now.denied, now.leaderless = now.leaderless, nil
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		d.note(Warning, "nodes", "", "cannot list nodes: %v", err)
	}
	topics, err := c.Topics(ctx)
	if err != nil {
		d.note(Warning, "topics", "", "cannot list topics: %v", err)
	}
	d.unfit = d.findUnfit(ctx, nodes)
	d.classifyNodes(&now, nodes, topics)
	return now
}

// classifyNodes distinguishes nodes that are down from those that are running but not ready, and reports both.
func (d *doctor) classifyNodes(now *clusterState, nodes []admin.Node, topics []admin.Topic) {
	members := map[int32]admin.QuorumNode{}
	for _, m := range slices.Concat(now.quorum.Voters, now.quorum.Observers) {
		members[m.ID] = m
	}
	down, fenced := summary.InactiveVoters(&now.quorum), map[int32]bool{}
	for _, n := range nodes {
		fenced[n.ID] = n.Hidden
		if n.Hidden && !members[n.ID].Active {
			down = append(down, n.ID)
		}
	}
	inSync, behind := map[int32]int{}, map[int32]int{} // partitions by node
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			now.all++
			if !p.Writable() {
				now.closed++
			}
			for _, r := range p.Replicas {
				if slices.Contains(p.InSync, r) {
					inSync[r]++
				} else {
					behind[r]++
				}
			}
		}
	}
	if now.leaderless != nil { // without a leader, no node is fenced
		for id := range behind {
			if inSync[id] == 0 && !members[id].Active {
				down = append(down, id)
			}
		}
	}
	down = slices.DeleteFunc(down, func(id int32) bool { return len(d.unfit[id]) > 0 }) // it has just responded
	slices.Sort(down)
	d.down = slices.Compact(down)
	d.reportDownNodes(*now)

	const wait = "do not stop another node until /readyz of this one returns 200; it shows the progress"
	ids := slices.AppendSeq(slices.Collect(maps.Keys(members)), maps.Keys(behind))
	ids = slices.AppendSeq(ids, maps.Keys(d.unfit))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		switch node := fmt.Sprintf("node %d", id); {
		case d.isDown(id):
		case len(d.unfit[id]) > 0:
			d.reportUnfit(id)
		case members[id].Rejoining:
			d.note(Warning, node, wait,
				"rejoining with a new data directory; copying the metadata log, then its replicas")
		case fenced[id]:
			d.note(Warning, node, wait,
				"starting or shutting down; it responds to other nodes but does not serve clients")
		case behind[id] > 0:
			d.note(Warning, node+", replicas", wait, "%s out of sync; copying from the leaders",
				text.Count(behind[id], "partition"))
		}
	}
}

// isDown reports whether a node is unreachable.
func (d *doctor) isDown(id int32) bool { return slices.Contains(d.down, id) }

// reportDownNodes reports which nodes to start and what is unavailable without them.
func (d *doctor) reportDownNodes(now clusterState) {
	verdict, impact := Wrong, ""
	switch {
	case now.closed > 0 && now.closed == now.all:
		impact = "all partitions are unavailable for writes"
	case now.closed > 0:
		impact = fmt.Sprintf("%d of %d partitions are unavailable for writes", now.closed, now.all)
	case now.leaderless != nil:
		impact = "topics and settings cannot be changed, and no node can start"
	default:
		verdict, impact = Warning, "the cluster is available but may not tolerate another failure"
	}
	if len(d.down) == 0 {
		if verdict == Wrong {
			d.note(Wrong, "cluster", "check the logs of the nodes", "%s, although all nodes respond", impact)
		}
		return
	}
	status := "it does not respond to other nodes"
	ran := "it"
	runs := "it runs"
	if len(d.down) > 1 {
		status = "they do not respond to other nodes"
		ran = "they"
		runs = "they run"
	}
	remedy := fmt.Sprintf("run duolog start where %s ran, with the same settings; if %s, /readyz there shows the cause",
		ran, runs)
	if verdict == Warning {
		remedy += fmt.Sprintf("; if a machine is permanently lost: duolog node remove %d", d.down[0])
	}
	d.note(verdict, "cluster", remedy, "start %s: %s, and %s", output.NodeNames(d.down, "and"), status, impact)
}

// checkQuorum reports whether the metadata quorum is available and whether all its voters are active.
func (d *doctor) checkQuorum(now clusterState) {
	const what = "metadata quorum"
	start := "start the missing nodes (duolog quorum status)"
	if slices.ContainsFunc(summary.InactiveVoters(&now.quorum), func(id int32) bool { return len(d.unfit[id]) > 0 }) {
		start = "repair the nodes that are unfit to lead, and start any that are down (duolog quorum status)"
	}
	q := now.quorum
	if now.denied != nil {
		d.note(Warning, what, "use --login with a user that has Describe on the cluster", "not checked: %v",
			now.denied)
		return
	}
	if len(q.Voters) == 0 {
		d.note(Warning, what, "", "no response: %v", now.leaderless)
		return
	}
	var rejoining []int32
	for _, v := range q.Voters {
		if v.Rejoining && v.Active {
			rejoining = append(rejoining, v.ID)
		}
	}
	silent := len(summary.InactiveVoters(&q))
	active := len(q.Voters) - silent - len(rejoining)
	message := fmt.Sprintf("%d of %s active", active, text.Count(len(q.Voters), "voter"))
	if len(rejoining) > 0 {
		message += fmt.Sprintf(", %s rejoining", output.NodeNames(rejoining, "and"))
	}
	if q.Leader < 0 {
		message += ", no leader"
	} else {
		message += fmt.Sprintf(", led by node %d", q.Leader)
	}
	switch {
	case q.Leader < 0 || active <= len(q.Voters)/2:
		d.note(Wrong, what, start, "%s; topics and settings cannot be changed", message)
	case silent > 0:
		d.note(Warning, what, start, "%s", message)
	case len(rejoining) > 0:
		d.note(Warning, what, "do not stop another voter until all are active", "%s", message)
	default:
		d.note(OK, what, "", "%s", message)
	}
}

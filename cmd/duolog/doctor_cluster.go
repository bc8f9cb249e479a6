package main

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/duolog/duolog/admin"
)

// clusterState is what a node says of the cluster as a whole.
type clusterState struct {
	quorum     admin.Quorum
	leaderless error // why the quorum has no leader; nil if it has one
	closed     int   // partitions that take no writes
	all        int
}

// lookAtNodes finds out which nodes are down and what does not work without them. That comes first: all else follows from it.
func (d *doctor) lookAtNodes(ctx context.Context, c *admin.Client) clusterState {
	var now clusterState
	now.quorum, now.leaderless = c.Quorum(ctx)
	down := silentVoters(&now.quorum)
	nodes, err := c.Nodes(ctx)
	if err != nil {
		d.note(dubious, "nodes", "", "they can't be listed: %v", err)
	}
	for _, n := range nodes {
		if n.Hidden {
			down = append(down, n.ID)
		}
	}
	topics, err := c.Topics(ctx)
	if err != nil {
		d.note(dubious, "topics", "", "they can't be listed: %v", err)
	}
	here, missing := map[int32]bool{}, map[int32]bool{} // replicas of nodes
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if now.all++; !p.TakesWrites() {
				now.closed++
			}
			for _, r := range p.Replicas {
				if slices.Contains(p.InSync, r) {
					here[r] = true
				} else {
					missing[r] = true
				}
			}
		}
	}
	if now.leaderless != nil { // then nobody says of brokers that they are down
		for id := range missing {
			if !here[id] {
				down = append(down, id)
			}
		}
	}
	slices.Sort(down)
	d.down = slices.Compact(down)
	d.tellOfNodes(now)
	d.tellOfReplicas(missing)
	return now
}

// tellOfReplicas names nodes that run and lack what others have: they are copying it, or can't.
func (d *doctor) tellOfReplicas(missing map[int32]bool) {
	for _, id := range slices.Sorted(maps.Keys(missing)) {
		if !d.isDown(id) {
			d.note(dubious, fmt.Sprintf("node %d, replicas", id), "don't stop another node until they are whole; that node's /readyz names the shards, and its log says why",
				"some lack what their leaders have")
		}
	}
}

// isDown says that a node does not answer the others.
func (d *doctor) isDown(id int32) bool { return slices.Contains(d.down, id) }

// tellOfNodes says what to start, and what waits for it.
func (d *doctor) tellOfNodes(now clusterState) {
	verdict, waits := wrong, ""
	switch {
	case now.closed > 0 && now.closed == now.all:
		waits = "nothing can be written"
	case now.closed > 0:
		waits = fmt.Sprintf("%d of %d partitions take no writes", now.closed, now.all)
	case now.leaderless != nil:
		waits = "topics and settings can't be changed, and no node can start"
	default:
		verdict, waits = dubious, "all works without, but may not if another node stops"
	}
	if len(d.down) == 0 {
		if verdict == wrong {
			d.note(wrong, "cluster", "the nodes' logs say why", "%s, although all nodes answer", waits)
		}
		return
	}
	answer, ran, runs := "it does not answer the others", "it", "it runs"
	if len(d.down) > 1 {
		answer, ran, runs = "they don't answer the others", "they", "they run"
	}
	mend := fmt.Sprintf("duolog start, where %s ran and as before; if %s, /readyz there says what is missing", ran, runs)
	if verdict == dubious {
		mend += fmt.Sprintf("; if a machine is gone for good: duolog node remove %d", d.down[0])
	}
	d.note(verdict, "cluster", mend, "start %s: %s, and %s", nodeNames(d.down, "and"), answer, waits)
}

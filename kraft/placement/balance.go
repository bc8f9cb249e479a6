package placement

import (
	"cmp"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// step moves one replica of a shard, or its preferred leadership if the target has a replica already.
type step struct {
	shard    *shard
	from, to *node
}

// scope reports whether a step may change a shard's replica on a node or, for image.NoNode, its preferred leader.
type scope func(*shard, image.NodeID) bool

// unpinned is the balancer's scope.
func unpinned(s *shard, _ image.NodeID) bool { return !s.Pinned }

// planned limits steps to the replicas and leaders that the required moves are about to change.
func planned(s *shard, replica image.NodeID) bool {
	if replica == image.NoNode {
		return s.reason != "" && (!s.Pinned || s.Nodes[0] != s.from[0])
	}
	return s.reason != "" && !slices.Contains(s.from, replica)
}

func (l *layout) apply(st *step) {
	nodes := slices.Clone(st.shard.Nodes)
	if i := slices.Index(nodes, st.to.ID); i >= 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	} else {
		nodes[slices.Index(nodes, st.from.ID)] = st.to.ID
	}
	l.assign(st.shard, nodes)
}

// improve returns a step that improves the first criterion that can be improved, and leaves the criteria before it
// unchanged; nil if there is none.
func (l *layout) improve(in scope) (*step, Reason) {
	if len(l.nodes) > likelyTargets {
		// Comparing every replica with every node is quadratic, and the least loaded nodes nearly always suffice.
		st, reason := l.improveWith(in, slices.SortedStableFunc(slices.Values(l.nodes), compareLoad)[:likelyTargets])
		if reason == SpreadRacks ||
			reason == BalanceReplicas && st.replicaGain() > 0 && !slices.ContainsFunc(l.shards, l.violatesRacks) {
			return st, reason
		}
	}
	return l.improveWith(in, l.nodes)
}

// likelyTargets is the number of nodes that improve tries first.
const likelyTargets = 8

// improveWith is improve for steps that copy replicas only to the targets.
func (l *layout) improveWith(in scope, targets []*node) (*step, Reason) {
	var spreading, neutral, leading []*step
	even := l.skew(replicas) <= 1
	for _, s := range l.shards {
		for i, id := range s.Nodes {
			n, leader := l.byID[id], l.byID[s.Nodes[0]]
			if n == nil || n.Down {
				continue
			}
			if i > 0 && leader != nil && !leader.Down && in(s, image.NoNode) {
				leading = append(leading, &step{s, leader, n})
			}
			if !in(s, id) || even && l.rackMates(s, n, id) == 0 {
				continue
			}
			for _, to := range targets {
				if !to.accepts(s) {
					continue
				}
				if gain := l.rackGain(s, n, to); gain > 0 {
					spreading = append(spreading, &step{s, n, to})
				} else if gain == 0 {
					neutral = append(neutral, &step{s, n, to})
				}
			}
		}
	}
	if len(spreading) > 0 {
		return slices.MinFunc(spreading, compareSteps), SpreadRacks
	}
	if st := l.level(neutral, replicas); st != nil {
		return st, BalanceReplicas
	}
	return l.level(leading, leaders), BalanceLeaders
}

func replicas(n *node) int { return n.replicas }
func leaders(n *node) int  { return n.leaders }

// skew is the difference between the highest and the lowest load.
func (l *layout) skew(load func(*node) int) int {
	if len(l.nodes) == 0 {
		return 0
	}
	byLoad := func(a, b *node) int { return cmp.Compare(load(a), load(b)) }
	return load(slices.MaxFunc(l.nodes, byLoad)) - load(slices.MinFunc(l.nodes, byLoad))
}

// level returns the first step of a shortest chain that takes one unit of load from a node to another that has at least
// two fewer; nil if there is no such chain. A chain is needed where no shard can move between the two directly.
//
// Each step either lowers the sum of the squared loads or shortens the shortest chain, so repeated planning terminates.
func (l *layout) level(steps []*step, load func(*node) int) *step {
	if l.skew(load) <= 1 {
		return nil
	}
	lowest := make([]int, len(l.nodes)) // for each node, the lowest load that the chains so far reach from it
	for i, n := range l.nodes {
		lowest[i] = load(n)
	}
	for {
		var best *step
		longer := slices.Clone(lowest)
		for _, st := range steps {
			end := lowest[st.to.position]
			if end <= load(st.from)-2 && (best == nil || compareSteps(st, best) < 0) {
				best = st
			}
			longer[st.from.position] = min(longer[st.from.position], end)
		}
		if best != nil || slices.Equal(longer, lowest) {
			return best
		}
		lowest = longer
	}
}

// compareSteps orders steps by how much they even out replicas, leaders and bytes, then by how little they copy.
func compareSteps(a, b *step) int {
	return cmp.Or(
		cmp.Compare(b.replicaGain(), a.replicaGain()),
		cmp.Compare(b.leaderGain(), a.leaderGain()),
		cmp.Compare(b.byteGain(), a.byteGain()),
		cmp.Compare(a.shard.Bytes, b.shard.Bytes),
	)
}

// The gains are half of the amount by which a step lowers the sum of the squared loads.

func (st *step) copies() bool { return !slices.Contains(st.shard.Nodes, st.to.ID) }

func (st *step) replicaGain() int {
	if !st.copies() {
		return 0
	}
	return st.from.replicas - st.to.replicas - 1
}

func (st *step) leaderGain() int {
	if st.shard.Nodes[0] != st.from.ID {
		return 0
	}
	return st.from.leaders - st.to.leaders - 1
}

func (st *step) byteGain() float64 {
	if !st.copies() {
		return 0
	}
	return float64(st.shard.Bytes) * float64(st.from.bytes-st.to.bytes-st.shard.Bytes)
}

package placement

import (
	"cmp"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// require plans the required moves. A shard for which too few nodes are available is left as it is.
func (l *layout) require(minShards, factor int) (moves []Move) {
	usual := Replicas(factor, len(l.nodes))
	for _, s := range l.shards {
		want := len(s.Nodes)
		switch {
		case want < usual && (!s.Pinned || want == 1): // even a pinned shard must not stay without redundancy
			want = usual
		case factor > 0 && want > factor && want > len(l.nodes):
			// the factor was lowered so that the cluster can shrink
			want = Replicas(factor, want)
		}
		switch {
		case slices.ContainsFunc(s.Nodes, func(id image.NodeID) bool { return !l.mayKeep(s, id) }):
			l.fill(s, want, Evacuate)
		case want > len(s.Nodes):
			l.fill(s, want, Replicate)
		}
	}
	for len(l.shards) < minShards {
		s := &shard{Shard: Shard{ID: image.NoShard}}
		l.fill(s, usual, Create)
		if s.reason == "" {
			break
		}
		l.shards = append(l.shards, s)
	}
	if !slices.ContainsFunc(l.shards, func(s *shard) bool { return s.reason != "" }) {
		return nil
	}
	// The shards were filled one by one. Nothing is copied yet, so correcting those choices costs nothing.
	for step, _ := l.improve(planned); step != nil; step, _ = l.improve(planned) {
		l.apply(step)
	}
	for _, s := range l.shards {
		if s.reason != "" {
			moves = append(moves, Move{Shard: s.ID, From: s.from, To: slices.Clone(s.Nodes), Reason: s.reason})
		}
	}
	return moves
}

func (l *layout) mayKeep(s *shard, id image.NodeID) bool {
	return l.byID[id] != nil && !slices.Contains(s.Avoid, id)
}

// fill gives a shard the wanted number of replicas, and keeps those that may stay.
func (l *layout) fill(s *shard, want int, reason Reason) {
	kept := slices.DeleteFunc(slices.Clone(s.Nodes), func(id image.NodeID) bool { return !l.mayKeep(s, id) })
	kept = kept[:min(len(kept), want)]
	candidates := slices.DeleteFunc(slices.Clone(l.nodes), func(n *node) bool { return !n.accepts(s) })
	if len(kept)+len(candidates) < want {
		return
	}
	s.reason = reason
	for l.assign(s, kept); len(s.Nodes) < want; {
		best := slices.MinFunc(candidates, func(a, b *node) int {
			return cmp.Or(
				cmp.Compare(l.rackMates(s, a, image.NoNode), l.rackMates(s, b, image.NoNode)),
				compareLoad(a, b),
				cmp.Compare(l.distance(s, a), l.distance(s, b)),
			)
		})
		candidates = slices.DeleteFunc(candidates, func(n *node) bool { return n == best })
		l.assign(s, append(slices.Clone(s.Nodes), best.ID))
	}
}

// distance breaks ties: the nodes that follow the shard's preferred leader in the ring of all nodes come first.
func (l *layout) distance(s *shard, n *node) int {
	if len(s.Nodes) == 0 {
		return n.position
	}
	return (n.position - l.byID[s.Nodes[0]].position + len(l.nodes)) % len(l.nodes)
}

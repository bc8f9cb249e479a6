package placement

import (
	"cmp"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// layout is the placement while it is being planned. It shares no memory with the input.
type layout struct {
	nodes  []*node
	byID   map[image.NodeID]*node
	shards []*shard
}

// node is a Node and its load.
type node struct {
	Node
	position          int // in layout.nodes
	replicas, leaders int
	bytes             int64
}

type shard struct {
	Shard
	from   []image.NodeID // the nodes before planning
	reason Reason         // of its required move; empty if it has none
}

func newLayout(c Cluster) *layout {
	l := &layout{byID: map[image.NodeID]*node{}}
	for i, n := range c.Nodes {
		l.nodes = append(l.nodes, &node{Node: n, position: i})
		l.byID[n.ID] = l.nodes[i]
	}
	for _, in := range c.Shards {
		s := &shard{Shard: in, from: slices.Clone(in.Nodes)}
		s.Nodes = slices.Clone(in.Nodes)
		l.shards = append(l.shards, s)
		l.count(s, 1)
	}
	return l
}

// count adds a shard to the load of its nodes, or subtracts it.
func (l *layout) count(s *shard, sign int) {
	for i, id := range s.Nodes {
		if n := l.byID[id]; n != nil {
			n.replicas += sign
			n.bytes += int64(sign) * s.Bytes
			if i == 0 {
				n.leaders += sign
			}
		}
	}
}

// assign gives a shard other nodes. The space of a replica that leaves is not counted as free: it is released only
// after the copy is complete.
func (l *layout) assign(s *shard, nodes []image.NodeID) {
	for _, id := range nodes {
		if n := l.byID[id]; n != nil && !slices.Contains(s.Nodes, id) {
			n.Free -= s.Bytes
		}
	}
	l.count(s, -1)
	s.Nodes = nodes
	l.count(s, 1)
}

// accepts reports whether the node can receive a new replica of the shard.
func (n *node) accepts(s *shard) bool {
	return !n.Down && n.Free > s.Bytes && !slices.Contains(s.Nodes, n.ID) && !slices.Contains(s.Avoid, n.ID)
}

// rackMates counts the shard's replicas in the rack of n, except the one on the node ignored.
func (l *layout) rackMates(s *shard, n *node, ignored image.NodeID) (mates int) {
	for _, id := range s.Nodes {
		if other := l.byID[id]; other != nil && id != ignored && n.Rack != "" && other.Rack == n.Rack {
			mates++
		}
	}
	return mates
}

// rackGain is the decrease in the number of replica pairs that share a rack if a replica moves.
func (l *layout) rackGain(s *shard, from, to *node) int {
	return l.rackMates(s, from, from.ID) - l.rackMates(s, to, from.ID)
}

func (l *layout) violatesRacks(s *shard) bool {
	for _, id := range s.Nodes {
		from := l.byID[id]
		if from == nil || l.rackMates(s, from, id) == 0 {
			continue
		}
		for _, to := range l.nodes {
			if !slices.Contains(s.Nodes, to.ID) && l.rackGain(s, from, to) > 0 {
				return true
			}
		}
	}
	return false
}

// compareLoad orders nodes by the criteria after the racks, the least loaded first.
func compareLoad(a, b *node) int {
	return cmp.Or(cmp.Compare(a.replicas, b.replicas), cmp.Compare(a.leaders, b.leaders), cmp.Compare(a.bytes, b.bytes))
}
